"""`minio server` starts as root on volumes whose owner it cannot change. `mc` copies to such volumes."""

import os
import re
import shutil
import tempfile
from pathlib import Path

import pytest

from harness import file_systems
from harness.dropin import client, minio
from harness.processes import Daemon, cairn_binary, clean_environment, run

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


def refusal(links, *data, launcher=()):
    command = [*launcher, links / "minio", "server", *data, "--address=127.0.0.1:0", "--console-address=127.0.0.1:0"]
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


def test_the_files_of_an_earlier_user_on_a_share_are_named_and_stay_usable(links, folder, developer):
    open_folder(folder / "backing")
    with file_systems.pass_through(folder) as mounted:
        serve(links, mounted, DEVELOPER_UID, developer)
        assert "that user cannot write there (fragments/" in refusal(links, mounted)
        serve(links, mounted, DEVELOPER_UID, developer)


def test_a_refused_start_gives_the_files_of_all_directories_back(links, folder, developer):
    data = open_folder(folder / "data")
    serve(links, data, DEVELOPER_UID, developer)
    before = owners(data)
    with file_systems.pass_through(folder) as mounted:
        message = refusal(links, data, mounted)
    assert owners(data) == before and "All files have the same owners as before" in message
    serve(links, data, DEVELOPER_UID, developer)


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
