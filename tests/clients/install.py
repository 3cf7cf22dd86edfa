#!/usr/bin/env python3
"""Installs the clients that are not Python packages.

From Debian: s3cmd, rclone, restic, Chromium, Prometheus, HAProxy, nginx, podman, QEMU and systemd.
From their own registries: the SDKs for JavaScript, Go and Java, and MinIO's mc.
Skips everything that is installed already.
If the script cannot become root, it prints the `apt-get` command that root must run, and fails.
Also builds the drivers: small programs through which the tests call the SDKs for Go and Java.
Everything except Debian's packages goes to ~/.cache/cairn, so that nothing is written to the source tree.
"""

import filecmp
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
CACHE = Path.home() / ".cache" / "cairn"
NPM_DIRECTORY = CACHE / "npm"
GO_DIRECTORY = CACHE / "go-driver"
JAVA_DIRECTORY = CACHE / "java-driver"
MC_DIRECTORY = CACHE / "mc"
DEBIAN_COMMANDS = {
    "s3cmd": "s3cmd",
    "rclone": "rclone",
    "restic": "restic",
    "chromium": "chromium",
    "node": "nodejs",
    "npm": "npm",
    "go": "golang-go",
    "javac": "default-jdk-headless",
    "mvn": "maven",
    "/usr/sbin/haproxy": "haproxy",
    "/usr/sbin/nginx": "nginx",
    "openssl": "openssl",
    "promtool": "prometheus",
    "podman": "podman",
    "/usr/sbin/runc": "runc",
    "/usr/lib/cni/bridge": "containernetworking-plugins",
    "/usr/lib/cni/dnsname": "golang-github-containernetworking-plugin-dnsname",  # containers find each other by name
    "/usr/sbin/dnsmasq": "dnsmasq-base",
    "/usr/sbin/iptables": "iptables",
    "ip": "iproute2",
    "curl": "curl",
    "busybox": "busybox-static",
    "qemu-x86_64": "qemu-user",
    "systemd-analyze": "systemd",
}


def main():
    """Installs the missing clients. Returns exit status 0 if everything is there afterwards."""
    failed = install_debian_packages(DEBIAN_COMMANDS)
    failed += install_javascript() if shutil.which("npm") else []
    failed += built(GO_DIRECTORY, HERE / "go", build_go) if shutil.which("go") else []
    failed += built(JAVA_DIRECTORY, HERE / "java", build_java) if shutil.which("mvn") else []
    failed += install_mc()
    for failure in failed:
        print(f"install: {failure}", file=sys.stderr)
    return 1 if failed else 0


def install_debian_packages(commands):
    """Installs missing commands with apt. `commands` maps each command to its Debian package. Returns error texts."""
    packages = [package for command, package in commands.items() if not shutil.which(command)]
    if not packages:
        return []
    line = ["apt-get", "install", "-y", "--no-install-recommends", *packages]
    privilege = become_root()
    if privilege is None or not shutil.which("apt-get"):
        return ["run this as root, then again: " + " ".join(line)]
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    subprocess.run([*privilege, "apt-get", "update", "-q"], check=False, env=environment)
    subprocess.run([*privilege, *line], check=False, env=environment)
    # Debian starts each newly installed server, such as nginx on port 80. Stop them: the tests need only the programs.
    servers = [package for package in packages if package in ("haproxy", "nginx", "prometheus", "containerd")]
    if servers and Path("/run/systemd/system").is_dir():
        subprocess.run([*privilege, "systemctl", "disable", "--now", *servers], check=False)
    return [f"{package} could not be installed" for command, package in commands.items() if not shutil.which(command)]


def become_root():
    """Returns the command prefix that runs a command as root, or None if that would need a password."""
    if os.geteuid() == 0:
        return []
    sudo = shutil.which("sudo")
    if sudo and subprocess.run([sudo, "-n", "true"], check=False, capture_output=True).returncode == 0:
        return [sudo, "-n"]
    return None


def install_mc():
    """Installs MinIO's client from conda-forge if micromamba is there. Otherwise compiles it, which takes minutes."""
    program = MC_DIRECTORY / "bin" / "mc"
    if not program.exists() and shutil.which("micromamba"):
        succeeds(["micromamba", "create", "-q", "-y", "-p", MC_DIRECTORY, "-c", "conda-forge", "minio-client"], HERE)
    if not program.exists() and shutil.which("go"):
        succeeds(["env", f"GOBIN={program.parent}", "go", "install", "github.com/minio/mc@latest"], HERE)
    return [] if program.exists() else ["MinIO's mc could not be installed"]


def install_javascript():
    """Installs the pinned JavaScript packages; returns a list of error texts."""
    if javascript_is_current():
        return []
    NPM_DIRECTORY.mkdir(parents=True, exist_ok=True)
    shutil.copy(HERE / "package.json", NPM_DIRECTORY / "package.json")
    shutil.copy(HERE / "package-lock.json", NPM_DIRECTORY / "package-lock.json")
    shutil.rmtree(NPM_DIRECTORY / "node_modules", ignore_errors=True)
    done = subprocess.run(["npm", "ci", "--no-audit", "--no-fund"], cwd=NPM_DIRECTORY, check=False)
    return [] if done.returncode == 0 else ["npm ci failed"]


def javascript_is_current():
    """Returns whether the installed packages match our package.json."""
    installed = NPM_DIRECTORY / "package.json"
    return (
        (NPM_DIRECTORY / "node_modules" / "@aws-sdk" / "client-s3").is_dir()
        and installed.is_file()
        and filecmp.cmp(installed, HERE / "package.json", shallow=False)
    )


def built(target, sources, build):
    """Builds a driver, unless the existing one was built from the same sources. Returns a list of error texts."""
    stamp, wanted = target / "sources", digest_of(sources)
    if stamp.is_file() and stamp.read_text() == wanted:
        return []
    stamp.unlink(missing_ok=True)
    target.mkdir(parents=True, exist_ok=True)
    if not build(sources, target):
        return [f"the driver in {sources.name} could not be built"]
    stamp.write_text(wanted)
    return []


def digest_of(sources):
    """Returns a digest over the names and bytes of all files in a folder."""
    digest = hashlib.sha256()
    for path in sorted(sources.iterdir()):
        digest.update(path.name.encode() + b"\0" + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()


def build_go(sources, target):
    """Compiles the Go driver. Go keeps downloaded packages in its own cache."""
    return succeeds(["go", "build", "-trimpath", "-o", str(target / "driver"), "."], sources)


def build_java(sources, target):
    """Downloads the Java driver's dependencies and compiles the driver. Maven runs on a copy of pom.xml, so that it
    writes nothing to the source tree."""
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    shutil.copy(sources / "pom.xml", target / "pom.xml")
    fetch = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DincludeScope=runtime"]
    if not succeeds([*fetch, f"-DoutputDirectory={target / 'lib'}"], target):
        return False
    files = [str(path) for path in sorted(sources.glob("*.java"))]
    return succeeds(["javac", "-cp", f"{target / 'lib'}/*", "-d", str(target / "classes"), *files], target)


def succeeds(command, directory):
    """Runs a command; returns whether it succeeded."""
    return subprocess.run(command, cwd=directory, check=False).returncode == 0


if __name__ == "__main__":
    sys.exit(main())
