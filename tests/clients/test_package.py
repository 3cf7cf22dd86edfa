"""The `.tar.gz` and the `.deb` of `make package`, packed from the tested binary and unpacked outside the checkout."""

import os
import re
import tarfile

import pytest

from harness.images import ARCHITECTURE, MACHINE, VERSION, program_for_newer_libraries
from harness.places import CHECKOUT, XTASK
from harness.processes import cairn_binary, run

TARBALL = f"cairn-{VERSION}-linux-{ARCHITECTURE}"
DEB = f"cairn_{VERSION}_{ARCHITECTURE}.deb"
KINDS = ["tar", "deb"]
ROLES = ["gateway", "metadata", "replicator", "server", "storage"]


def pack(binary, cache, check=True, architecture=ARCHITECTURE, **variables):
    """Runs `xtask package` with a cache directory of its own."""
    settings = {"CARGO_MANIFEST_DIR": str(CHECKOUT / "xtask"), "XDG_CACHE_HOME": str(cache), **variables}
    command = [XTASK, "package", "--arch", architecture, "--binary", binary]
    return run(command, {**os.environ, **settings}, check=check)


@pytest.fixture(scope="module")
def packages(work_directory):
    """The folder with both packages."""
    pack(cairn_binary(), work_directory / "packing")
    return work_directory / "packing/cairn/package"


@pytest.fixture(scope="module")
def unpacked(packages, work_directory):
    """For each kind of package, the folder that holds `bin`, `lib` and `share`."""
    root = work_directory / "unpacked"
    run(["dpkg-deb", "--extract", packages / DEB, root])
    assert run(["tar", "-xzf", packages / f"{TARBALL}.tar.gz", "-C", root]).stderr == b""
    assert {path.name for path in root.iterdir()} == {"usr", TARBALL}
    return {"tar": root / TARBALL, "deb": root / "usr"}


@pytest.mark.parametrize("kind", KINDS)
def test_the_unpacked_binary_stores_and_returns_an_object(kind, unpacked, own_server, monkeypatch):
    monkeypatch.setenv("CAIRN_BIN", str(unpacked[kind] / "bin/cairn"))
    monkeypatch.delenv("LD_LIBRARY_PATH", raising=False)
    monkeypatch.chdir(own_server.directory)
    s3, body = own_server.start().s3(), b"packed" * 200_000
    assert str(unpacked[kind] / "bin/cairn") in own_server.daemon.arguments
    s3.create_bucket(Bucket="packed")
    s3.put_object(Bucket="packed", Key="object", Body=body)
    assert s3.get_object(Bucket="packed", Key="object")["Body"].read() == body


@pytest.mark.parametrize(("kind", "binary"), [("tar", "/usr/local/bin/cairn"), ("deb", "/usr/bin/cairn")])
def test_the_units_start_the_installed_binary_and_none_is_enabled(kind, binary, unpacked):
    units = unpacked[kind] / "lib/systemd/system"
    assert {path.name for path in units.iterdir()} == {f"cairn-{name}.service" for name in (*ROLES, "ftp", "sftp")}
    for protocol in ("ftp", "sftp"):
        assert f'--auth-proxy "{binary} auth-proxy"' in (units / f"cairn-{protocol}.service").read_text()
    for role in ROLES:
        start = f"ExecStart={binary} {role} --config /etc/cairn/{role}.toml"
        assert start in (units / f"cairn-{role}.service").read_text().splitlines()


@pytest.mark.parametrize(("kind", "zsh_folder"), [("tar", "site-functions"), ("deb", "vendor-completions")])
def test_a_package_has_a_stripped_binary_the_completions_and_the_licences(kind, zsh_folder, unpacked):
    binary, share = unpacked[kind] / "bin/cairn", unpacked[kind] / "share"
    assert b".symtab" not in run(["readelf", "--sections", binary]).stdout
    for shell, path in {
        "bash": "bash-completion/completions/cairn",
        "zsh": f"zsh/{zsh_folder}/_cairn",
        "fish": "fish/vendor_completions.d/cairn.fish",
    }.items():
        assert (share / path).read_bytes() == run([binary, "completions", shell]).stdout != b""
    assert (share / "doc/cairn/LICENSE").read_bytes() == (CHECKOUT / "LICENSE").read_bytes()
    assert "librocksdb-sys" in (share / "doc/cairn/crates.txt").read_text()
    assert "GCC-exception-3.1" in (share / "doc/cairn/libstdc++.txt").read_text()
    assert list(share.glob("doc/cairn/crates/librocksdb-sys-*/rocksdb/LICENSE*"))


def test_root_owns_every_file(packages):
    with tarfile.open(packages / f"{TARBALL}.tar.gz") as archive:
        assert {(member.uid, member.gid) for member in archive} == {(0, 0)}
    listing = run(["dpkg-deb", "--contents", packages / DEB]).stdout.decode()
    assert {line.split()[1] for line in listing.splitlines()} == {"root/root"}


def test_the_deb_depends_on_the_libraries_of_the_binary(packages):
    depends = run(["dpkg-deb", "--field", packages / DEB, "Depends"]).stdout.decode()
    assert run(["dpkg-deb", "--field", packages / DEB, "Architecture"]).stdout.decode().strip() == ARCHITECTURE
    assert [package.split(" (>= ")[0] for package in depends.strip().split(", ")] == ["libc6", "libgcc-s1", "passwd"]
    assert "libc6 (>= " in depends and "libgcc-s1 (>= " in depends


def test_the_scripts_of_the_deb_start_nothing_and_delete_nothing(packages):
    for name in ("postinst", "prerm", "postrm"):
        script = run(["dpkg-deb", "--info", packages / DEB, name]).stdout
        run(["sh", "-n"], input=script)
        words = set(re.findall(r"[a-z]+", re.sub(r"#.*", "", script.decode())))
        assert not words & {"start", "restart", "enable", "preset", "rm", "rmdir", "userdel", "deluser"}, name


@pytest.mark.parametrize(
    ("flags", "reason"),
    [
        (["-Wl,--enable-new-dtags,-rpath,/build/cache"], "runpath: [/build/cache]"),
        (["-Wl,--disable-new-dtags,-rpath,/build/cache"], "rpath: [/build/cache]"),
        (["-Wl,--no-as-needed", "-L.", "-lrocksdb"], "librocksdb.so"),
        (["-Wl,--no-as-needed", "-lstdc++"], "[libstdc++.so.6]"),
    ],
)
def test_a_binary_that_needs_the_build_cache_is_refused(flags, reason, tmp_path):
    run(["cc", "-shared", "-o", "librocksdb.so", "-xc", "-"], input=b"int unused;", cwd=tmp_path)
    run(["cc", "-o", "program", "-xc", "-", *flags], input=b"int main(void) { return 0; }", cwd=tmp_path)
    done = pack(tmp_path / "program", tmp_path, check=False, architecture=MACHINE)
    assert done.returncode == 1 and reason in done.stderr.decode()
    assert not (tmp_path / "cairn/package").exists()


def test_a_binary_that_needs_newer_libraries_is_refused(tmp_path):
    done = pack(program_for_newer_libraries(tmp_path), tmp_path, check=False, architecture=MACHINE)
    assert done.returncode == 1 and "lack GCC_99.0 of libgcc_s.so.1" in done.stderr.decode()
    assert not list(tmp_path.glob("cairn/package/cairn*"))


def test_a_binary_of_another_architecture_is_refused(tmp_path):
    run(["cc", "-o", "program", "-xc", "-"], input=b"int main(void) { return 0; }", cwd=tmp_path)
    program = bytearray((tmp_path / "program").read_bytes())
    program[18:20] = (243).to_bytes(2, "little")  # EM_RISCV
    (tmp_path / "program").write_bytes(program)
    done = pack(tmp_path / "program", tmp_path, check=False)
    assert done.returncode == 1 and f"is not a program for {ARCHITECTURE}" in done.stderr.decode()


def test_a_missing_tool_is_named_with_its_package(tmp_path):
    for tool in ("readelf", "strip", "tar", "gzip", "dpkg-deb"):
        (tmp_path / tool).touch()
    done = pack(cairn_binary(), tmp_path, check=False, architecture=MACHINE, PATH=str(tmp_path))
    assert done.returncode == 1
    assert "missing: dpkg-shlibdeps. Run: sudo apt-get install dpkg-dev" in done.stderr.decode()
