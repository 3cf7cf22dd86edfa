"""`minio server` starts as root on volumes whose owner it cannot change. `mc` copies to such volumes."""

import os
import re
import shutil
import socket
import tempfile
from pathlib import Path

import pytest

from harness import file_systems
from harness.dropin import client, minio
from harness.processes import Daemon, cairn_binary, clean_environment, free_port, run

pytestmark = [
    pytest.mark.faults,
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes"),
    pytest.mark.skipif(os.geteuid() != 0, reason="only root changes its user"),
]

CAIRN_UID, DEVELOPER_UID = 65532, 1234
BODY = b"kept" * 50_000


@pytest.fixture(scope="module")
def links():
    """Like the usual `links`, with copies of the binary and of its libraries. Those may lie in the home of root."""
    with tempfile.TemporaryDirectory(prefix="cairn-owners-") as name:
        path = Path(name)
        path.chmod(0o755)
        shutil.copy(cairn_binary(), path / "minio")
        (path / "mc").symlink_to("minio")
        for library in re.findall(rf"=> ({Path.home()}/\S+)", run(["ldd", cairn_binary()]).stdout.decode()):
            shutil.copy(library, path)
        yield path


@pytest.fixture
def developer(links):
    """The start of a command that runs as an ordinary user."""
    ids = [f"--reuid={DEVELOPER_UID}", f"--regid={DEVELOPER_UID}", "--clear-groups"]
    return ["env", f"LD_LIBRARY_PATH={links}", "setpriv", *ids]


@pytest.fixture
def folder(links):
    """A new folder that every user can reach."""
    path = Path(tempfile.mkdtemp(dir=links))
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


def open_folder(path):
    path.mkdir(parents=True)
    path.chmod(0o777)
    return path


def serve(links, data, uid, launcher=()):
    """Starts a server that must run as `uid`, and have the object of any earlier start. Returns its log."""
    is_first = not (data / "cluster-key").exists()
    with minio(links, str(data), launcher=launcher, log=links / f"{os.urandom(4).hex()}.log") as url:
        daemon, s3 = Daemon.recent[-1], client(url)
        if is_first:
            s3.create_bucket(Bucket="photos")
            s3.put_object(Bucket="photos", Key="cat", Body=BODY)
        assert s3.get_object(Bucket="photos", Key="cat")["Body"].read() == BODY
        assert f"Uid:\t{uid}\t{uid}\t{uid}\t{uid}\n" in Path(f"/proc/{daemon.pid}/status").read_text()
    return daemon.log_path.read_text()


def refusal(links, *data, launcher=(), console="127.0.0.1:0"):
    command = [*launcher, links / "minio", "server", *data, "--address=127.0.0.1:0", f"--console-address={console}"]
    environment = clean_environment(HOME=str(links), CAIRN_ADMIN_LISTEN="127.0.0.1:0")
    done = run(command, environment, seconds=60, check=False)
    assert done.returncode == 1, done
    return done.stderr.decode()


def owners(tree):
    return {path: (path.lstat().st_uid, path.lstat().st_gid) for path in [tree, *tree.rglob("*")]}


def test_the_server_starts_twice_on_exfat(links, folder):
    with file_systems.exfat(folder) as mounted:
        for _ in range(2):
            assert "That user can write there" in serve(links, mounted, CAIRN_UID)


@pytest.mark.parametrize("error", ["EPERM", "ENOSYS", "EOPNOTSUPP", "EINVAL"])
def test_the_server_starts_twice_on_a_share_that_refuses_chown(links, folder, error):
    open_folder(folder / "backing")
    with file_systems.pass_through(folder, file_systems.SHARE | {"chown": error}) as mounted:
        for _ in range(2):
            assert "That user can write there" in serve(links, mounted, CAIRN_UID)


def test_a_share_that_the_new_user_cannot_write_is_refused_with_advice(links, folder):
    with file_systems.pass_through(folder) as mounted:
        message = refusal(links, mounted)
        assert "that user cannot write there (Permission denied" in message and "uid=65532" in message
        assert not list(mounted.iterdir())


def test_a_chown_that_changes_nothing_counts_as_refused(links, folder):
    """strace skips each `chown`, and reports success."""
    calls = "fchown,fchownat"
    ignoring = ["strace", "--daemonize", "-qq", "-o", os.devnull, f"--trace={calls}", f"--inject={calls}:retval=0"]
    data = folder / "data"
    assert "the file system ignores it), and that user cannot write" in refusal(links, data, launcher=ignoring)
    data.chmod(0o777)
    for _ in range(2):
        assert "That user can write there" in serve(links, data, CAIRN_UID, ignoring)
    (data / "cluster-key").chmod(0o400)
    assert "That user can write there" in serve(links, data, CAIRN_UID, ignoring)
    (data / "auto_backups/@eaDir").mkdir(mode=0o700, parents=True)
    assert "cannot write every file (auto_backups" in serve(links, data, CAIRN_UID, ignoring)
    (data / "fragments/identity").chmod(0o400)
    assert "that user cannot write there (fragments/identity" in refusal(links, data, launcher=ignoring)


def test_the_files_of_an_earlier_user_on_a_share_are_served_as_that_user(links, folder, developer):
    open_folder(folder / "backing")
    with file_systems.pass_through(folder) as mounted:
        serve(links, mounted, DEVELOPER_UID, developer)
        serve(links, mounted, DEVELOPER_UID)
        serve(links, mounted, DEVELOPER_UID, developer)


def test_no_start_as_root_takes_the_files_of_an_earlier_user(links, folder, developer):
    data = open_folder(folder / "data")
    serve(links, data, DEVELOPER_UID, developer)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert "Address already in use" in refusal(links, data, console=f"127.0.0.1:{taken.getsockname()[1]}")
    serve(links, data, DEVELOPER_UID, developer)
    (data / "auto_backups/@eaDir").mkdir(parents=True)  # a folder of root, as Synology makes them
    serve(links, data, DEVELOPER_UID)
    assert data.stat().st_uid == 0


@pytest.fixture
def data_of_root(links, folder):
    """A data directory in which all files belong to root, as after a restore with `cp -r`."""
    data = folder / "data"
    assert f"uid {CAIRN_UID} is the new owner of {data}" in serve(links, data, CAIRN_UID)
    run(["chown", "-R", "0:0", data])
    return data


def test_a_refused_start_gives_the_files_of_all_directories_back(links, folder, data_of_root):
    before = owners(data_of_root)
    with file_systems.pass_through(folder) as mounted:
        message = refusal(links, data_of_root, mounted)
    assert owners(data_of_root) == before and "All files have the same owners as before" in message


def test_a_copy_made_of_hard_links_keeps_its_owners(links, folder, data_of_root):
    run(["cp", "-al", data_of_root, folder / "copy"])
    before = owners(folder)
    assert "it has hard links or is mounted" in refusal(links, data_of_root)
    assert owners(folder) == before


def test_one_unreadable_file_refuses_the_start_before_the_owners_change(links, folder, data_of_root):
    (folder / "elsewhere").hardlink_to(data_of_root / "claim")
    before = owners(folder)
    assert "claim cannot be read" in refusal(links, data_of_root)
    assert owners(folder) == before


def test_a_mounted_cluster_key_keeps_its_owner(links, folder, data_of_root):
    key = Path(shutil.copy(data_of_root / "cluster-key", folder / "key"))
    os.chown(key, 0, CAIRN_UID)
    key.chmod(0o440)
    mounting = ["unshare", "--mount", "sh", "-c", f'mount --bind {key} {data_of_root}/cluster-key && exec "$@"', "sh"]
    assert "cluster-key: left out" in serve(links, data_of_root, CAIRN_UID, mounting)
    assert key.stat().st_uid == 0


def test_a_backup_to_a_folder_of_root_names_the_command_that_helps(links, folder):
    backups, admin = folder / "backups", f"127.0.0.1:{free_port()}"
    backups.mkdir()
    with minio(links, str(folder / "data"), CAIRN_BACKUP_TO=str(backups), CAIRN_ADMIN_LISTEN=admin):
        keys = {"CAIRN_ADMIN_ACCESS_KEY": "minioadmin", "CAIRN_ADMIN_SECRET_KEY": "minioadmin"}
        environment = clean_environment(HOME=str(folder), CAIRN_ADMIN_ENDPOINT=f"http://{admin}", **keys)
        back_up = [cairn_binary(), "admin", "job", "run", "backup", "--wait"]
        failed = run(back_up, environment, check=False)
        assert f"`chown -R {CAIRN_UID} {backups}`" in (failed.stdout + failed.stderr).decode()
        run(["chown", "-R", str(CAIRN_UID), backups])
        run(back_up, environment)
        assert any(backups.iterdir())


def test_no_file_is_handed_over_if_root_may_not_change_its_user(links, folder):
    data = open_folder(folder / "data")
    assert "cannot change from root" in refusal(links, data, launcher=["setpriv", "--bounding-set=-setuid"])
    assert owners(data) == {data: (0, 0)}


def test_a_root_without_rights_to_files_becomes_the_owner_of_a_private_folder(links, folder):
    """An NFS server with `root_squash` treats root like that."""
    data = folder / "data"
    data.mkdir(mode=0o700)
    os.chown(data, DEVELOPER_UID, DEVELOPER_UID)
    serve(links, data, DEVELOPER_UID, ["setpriv", "--bounding-set=-chown,-dac_override,-dac_read_search,-fowner"])


def test_in_a_user_namespace_with_one_id_only_an_ordinary_user_stays_its_root(links, folder, developer):
    namespace = ["unshare", "--user", "--map-root-user"]
    if run([*developer, *namespace, "true"], check=False).returncode != 0:
        pytest.skip("this machine gives ordinary users no user namespace")
    data = folder / "data"
    assert "this user namespace lacks uid 65532" in refusal(links, data, launcher=namespace)
    nested = ["unshare", "--user", "--map-user=1000", "--map-group=1000", *namespace]
    assert "this user namespace lacks uid 65532" in refusal(links, data, launcher=nested)
    os.chown(data, DEVELOPER_UID, DEVELOPER_UID)
    log = serve(links, data, DEVELOPER_UID, [*developer, *namespace])
    assert f"the server stays its root, which is uid {DEVELOPER_UID} outside" in log


def test_mc_copies_to_a_share_that_refuses_chmod(links, folder):
    source = folder / "cat"
    source.write_bytes(BODY)
    with minio(links, str(folder / "data")) as url, file_systems.pass_through(folder, {"chmod": "EPERM"}) as mounted:
        client(url).create_bucket(Bucket="photos")
        environment = clean_environment(HOME=str(folder), MC_HOST_own=url.replace("//", "//minioadmin:minioadmin@"))
        run([links / "mc", "cp", "--preserve", source, "own/photos/cat"], environment)
        done = run([links / "mc", "cp", "--preserve", "own/photos/cat", mounted / "cat"], environment)
        assert (mounted / "cat").read_bytes() == BODY and b"is copied without its mode" in done.stderr
