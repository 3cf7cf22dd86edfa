"""Packs the tested binary into the container images, and runs them with podman."""

import fcntl
import os
import platform
import resource
import shutil
import tempfile
import tomllib
from pathlib import Path

from .places import CHECKOUT, XTASK
from .processes import cairn_binary, clean_environment, run

VERSION = tomllib.loads((CHECKOUT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
MACHINE = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine())
# The architecture of the tested binary. It differs from the machine's in the part `arm64`.
ARCHITECTURE = os.environ.get("CAIRN_TEST_ARCHITECTURE", MACHINE)

CAIRN = f"localhost/cairn:{VERSION}"
CAIRN_MINIO = f"localhost/cairn-minio:{VERSION}"


def archive(image):
    """Returns the path of the tar file with the image `CAIRN` or `CAIRN_MINIO`. The files are kept beside the tested
    binary. They are packed again when that binary or the build tool `xtask` has changed."""
    binary = Path(cairn_binary())
    folder = binary.with_name(f"{binary.name}.images")
    folder.mkdir(exist_ok=True)
    stamp, wanted = folder / "stamp", f"{binary.stat().st_mtime_ns} {XTASK.stat().st_mtime_ns}"
    with open(folder / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.is_file() or stamp.read_text() != wanted:
            pack(binary, folder)
            stamp.write_text(wanted)
    name = image.removeprefix("localhost/").partition(":")[0]
    return folder / f"{name}-{ARCHITECTURE}.tar"


def pack(binary, folder, checkout=CHECKOUT, **options):
    """Writes the archives of both images into a folder. The options are those of `run`."""
    environment = {**os.environ, "CARGO_MANIFEST_DIR": str(checkout / "xtask")}
    return run([XTASK, "pack", ARCHITECTURE, binary, folder], environment, **options)


def program_for_newer_libraries(folder):
    """Returns a program for this machine that needs the version `GCC_99.0` of `libgcc_s.so.1`."""
    (folder / "versions").write_text("GCC_99.0 { global: future; };")
    library = ["-shared", "-Wl,-soname,libgcc_s.so.1,--version-script=versions", "-o", "future.so"]
    run(["cc", *library, "-xc", "-"], input=b"int future(void) { return 0; }", cwd=folder)
    source = b"int future(void); int main(void) { return future(); }"
    run(["cc", "-o", "program", "-xc", "-", "-xnone", "future.so"], input=source, cwd=folder)
    return folder / "program"


def obstacle_to_containers():
    """Returns the reason why this machine cannot run containers, or None."""
    if os.geteuid() != 0:
        return "containers need root"
    if not any(os.access(f"/sys/fs/cgroup/{path}", os.W_OK) for path in ("cgroup.procs", "pids/cgroup.procs")):
        return "containers need writable cgroups"
    if run(["unshare", "--mount", "--net", "true"], check=False).returncode != 0:
        return "containers need the right to make namespaces"
    return None


class Podman:
    """Runs podman without touching this machine's own images and containers."""

    def __init__(self, directory):
        directory.mkdir()
        self.directory = directory
        self.state = Path(tempfile.mkdtemp(prefix="cairn-podman-", dir="/run"))  # podman demands a short path
        files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        # These settings also work without systemd, with cgroups of version 1, and without the right to raise limits.
        (directory / "containers.conf").write_text(
            f"""
            [containers]
            default_ulimits = ["nofile={files}:{files}", "nproc=4096:4096"]
            http_proxy = false
            log_driver = "k8s-file"
            [engine]
            cgroup_manager = "cgroupfs"
            events_logger = "file"
            lock_type = "file"
            runtime = "runc"
            tmp_dir = "{self.state}/engine"
            """
        )
        is_on_overlay = b"overlay" in run(["stat", "--file-system", "--format=%T", directory]).stdout
        (directory / "storage.conf").write_text(
            f"""
            [storage]
            driver = "{"vfs" if is_on_overlay else "overlay"}"
            graphroot = "{directory}/store"
            runroot = "{self.state}/store"
            """
        )
        self.settings = {
            "CONTAINERS_CONF": str(directory / "containers.conf"),
            "CONTAINERS_STORAGE_CONF": str(directory / "storage.conf"),
        }
        self.command = ["env", *(f"{name}={value}" for name, value in self.settings.items()), "podman"]

    def __call__(self, *words, **options):
        """Runs podman, and returns the finished process. The options are those of `run`."""
        return run([*self.command, *words], **options)

    def environment(self):
        """Returns an environment in which a plain `podman` command uses the images and containers of this instance."""
        return clean_environment(**self.settings)

    def load_images(self):
        for image in (CAIRN, CAIRN_MINIO):
            self("load", "--input", archive(image))
        return self

    def close(self):
        self("rm", "--all", "--force", "--time=0", check=False)
        run(["umount", self.directory / "store/overlay"], check=False)
        shutil.rmtree(self.state, ignore_errors=True)
