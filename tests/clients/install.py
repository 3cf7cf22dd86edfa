#!/usr/bin/env python3
"""Installs the tools that some parts of the tests need, apart from Python packages: `install.py PART...`.

harness/parts.py describes the parts. Without arguments, the script installs the tools of all parts that
`make test-all` runs.
`check` and `bench` name the tools of `make check` and `make bench`, and `peers` those of `make bench ONLY=peers`.
Skips everything that is installed already.
If the script cannot become root, it prints the `apt-get` command that root must run, and fails.
It does not install Go, Java, Maven and Node.js, because Debian's are too old. It fails if a part lacks one of them.
For `sdks`, it also builds the drivers: small programs through which the tests call the SDKs for Go and Java.
Everything except Debian's packages goes to the cache directory, so that nothing is written to the source tree.
"""

import filecmp
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
from pathlib import Path

from harness.places import CACHE, CHECKOUT

HERE = Path(__file__).resolve().parent
NPM_DIRECTORY = CACHE / "npm"
CONSOLE_NPM_DIRECTORY = CACHE / "npm-console"
GO_DIRECTORY = CACHE / "go-driver"
OSS_GO_DIRECTORY = CACHE / "oss-go-driver"
OSS_NPM_DIRECTORY = CACHE / "npm-oss"
JAVA_DIRECTORY = CACHE / "java-driver"
KAFKA_DIRECTORY = CACHE / "kafka"
MC_DIRECTORY = CACHE / "mc"
SEAWEEDFS_DIRECTORY = CACHE / "seaweedfs"
VAULT_DIRECTORY = CACHE / "vault"
DUCKDB_DIRECTORY = CACHE / "duckdb"
OPENTOFU_DIRECTORY = CACHE / "opentofu"
OLD_BOTO3_DIRECTORY = CACHE / "old-boto3"
MINIO_DIRECTORY = CACHE / "minio"
OLDEST_MINIO_DIRECTORY = CACHE / "minio-oldest"
RCLONE_DIRECTORY = CACHE / "rclone"
AZURITE_DIRECTORY = CACHE / "azurite"
HADOOP_DIRECTORY = CACHE / "hadoop"
PYSPARK_DIRECTORY = CACHE / "pyspark"
LITESTREAM_DIRECTORY = CACHE / "litestream"
PYTHON_APPS_DIRECTORY = CACHE / "apps"
DVC_DIRECTORY = CACHE / "dvc"
ACTIONLINT_DIRECTORY = CACHE / "actionlint"
SWIFT_DIRECTORY = CACHE / "swift"
# swift/suite_outcomes.toml lists the outcomes of this release's tests.
SWIFT_RELEASE = "2.38.3"
SWIFT_SOURCES = CACHE / "swift-sources" / f"swift-{SWIFT_RELEASE}"
# Oracle's CLI finds its commands only below a folder of this name.
OCI_DIRECTORY = CACHE / "oci" / "site-packages"
SBOM_DIRECTORY = CACHE / "sbom"
# Maven Central lacks the server of later releases.
NESSIE_RELEASE = "0.99.0"
NESSIE_DIRECTORY = CACHE / "nessie"
KEYCLOAK_RELEASE = "26.7.3"
KEYCLOAK_DIRECTORY = CACHE / "keycloak" / f"keycloak-{KEYCLOAK_RELEASE}"
# docs/reference/minio-differences.md lists the answers of this release.
MINIO_RELEASE = "2025.01.20.14.49.07"
# The oldest releases that conda-forge has. The differential tests read the documents that they write.
OLDEST_MINIO = ["minio-server=2023.08.23.10.07.06", "minio-client=2025.3.12.17.29.24"]

# Each of these tables maps a command, or the path of a file, to its Debian package.
CLIENTS = {"s3cmd": "s3cmd", "rclone": "rclone", "restic": "restic", "curl": "curl", "openssl": "openssl"}
CLIENTS |= {"goaccess": "goaccess"}
SMALL_BROKERS = {"/usr/sbin/nats-server": "nats-server", "redis-server": "redis-server"}
LDAP = {"/usr/sbin/slapd": "slapd", "ldapadd": "ldap-utils"}
BALANCERS = {"/usr/sbin/haproxy": "haproxy", "/usr/sbin/nginx": "nginx"}
CEPH = {"ceph": "ceph-common", "ceph-mon": "ceph-mon", "ceph-osd": "ceph-osd", "radosgw": "radosgw"}
BROWSER = {"chromium": "chromium"}
CONTAINER_RUNTIME = {
    "/usr/sbin/runc": "runc",
    "/usr/lib/cni/bridge": "containernetworking-plugins",
    "/usr/sbin/iptables": "iptables",
    "ip": "iproute2",
    "curl": "curl",
    "busybox": "busybox-static",
    "openssl": "openssl",
}
FILE_SYSTEMS = {
    "/sbin/mkfs.exfat": "exfatprogs",
    "/sbin/mount.exfat-fuse": "exfat-fuse",
    "/sbin/zpool": "zfs-fuse",  # a machine with OpenZFS has this program, and keeps its own package
    "/usr/lib/python3/dist-packages/fusepy.py": "python3-fusepy",
    "fusermount3": "fuse3",
}
COMMANDS_OF_PARTS = {
    "check": {},
    "bench": {**BROWSER, "rclone": "rclone"},
    "peers": {"ip": "iproute2", "curl": "curl", "openssl": "openssl"},
    "core": {**CLIENTS, **SMALL_BROKERS, **LDAP, **BROWSER},
    "server": {**CLIENTS, **SMALL_BROKERS, **LDAP},
    "cluster": CLIENTS,
    "regions": CLIENTS,
    "migration": {
        **CLIENTS,
        **CEPH,
        "/usr/sbin/nginx": "nginx",
        "tinyproxy": "tinyproxy-bin",
        "ip": "iproute2",
        f"/usr/lib/{platform.machine()}-linux-gnu/libnss_wrapper.so": "libnss-wrapper",
    },
    "oss": {
        **CLIENTS,
        **BROWSER,
        "sftp": "openssh-client",
        "fusermount3": "fuse3",
        "/usr/share/fonts/truetype/wqy/wqy-microhei.ttc": "fonts-wqy-microhei",
    },
    "swift": CLIENTS,
    "oci": CLIENTS,
    "differential": {**CLIENTS, **SMALL_BROKERS, **LDAP},
    "apps": {
        "docker-registry": "docker-registry",
        "skopeo": "skopeo",
        "pgbackrest": "pgbackrest",
        "/usr/lib/postgresql/15/bin/postgres": "postgresql-15",
        "s3fs": "s3fs",
        "fusermount3": "fuse3",  # s3fs would choose the package `fuse`, which conflicts with this one
        "ip": "iproute2",
        "curl": "curl",
        "git": "git",
        "openssl": "openssl",
    },
    "hadoop": {},
    "brokers": {
        **SMALL_BROKERS,
        "/usr/sbin/rabbitmq-server": "rabbitmq-server",
        "openssl": "openssl",
    },
    "floods": CLIENTS,
    "faults": {
        **CLIENTS,
        **BALANCERS,
        **LDAP,
        **FILE_SYSTEMS,
        "/sbin/mkfs.btrfs": "btrfs-progs",
        "/sbin/mkfs.xfs": "xfsprogs",
        "strace": "strace",
    },
    "power": {"/sbin/mkfs.xfs": "xfsprogs"},
    "histories": {"ip": "iproute2", "/usr/sbin/nft": "nftables"},
    "soak": {**CLIENTS, **SMALL_BROKERS},
    "sdks": {**BROWSER, "promtool": "prometheus"},
    "console": {
        **CLIENTS,
        **BROWSER,
        **LDAP,
        **BALANCERS,
        "ip": "iproute2",
        "unzip": "unzip",
        "/usr/share/fonts/opentype/inter": "fonts-inter",
    },
    "containers": {
        **CONTAINER_RUNTIME,
        "podman": "podman",
        "/usr/lib/cni/dnsname": "golang-github-containernetworking-plugin-dnsname",  # resolves names of containers
        "/usr/sbin/dnsmasq": "dnsmasq-base",
        "qemu-x86_64": "qemu-user",
        "systemd-analyze": "systemd",
        "docker-registry": "docker-registry",
        "skopeo": "skopeo",
        "shellcheck": "shellcheck",
        "jq": "jq",
        "git": "git",
        "aarch64-linux-gnu-gcc": "crossbuild-essential-arm64",
        "x86_64-linux-gnu-gcc": "crossbuild-essential-amd64",
        "sftp": "openssh-client",
    },
    "kubernetes": {**CONTAINER_RUNTIME, "promtool": "prometheus"},
    "arm64": {"qemu-aarch64-static": "qemu-user-static"},
}

JAVA_RELEASE = "25"
PARTS_WITH_JAVA = {"apps", "brokers", "console", "hadoop", "sdks"}
# The name, the oldest release that is enough, the command that prints the release, and the parts that need it.
TOOLCHAINS = [
    ("Go", "1.27", ["go", "version"], {"kubernetes", "oss", "sdks"}),
    ("the JDK", JAVA_RELEASE, ["javac", "--version"], PARTS_WITH_JAVA),
    ("Maven", "3.10", ["mvn", "--batch-mode", "--version"], PARTS_WITH_JAVA),
    ("Node.js", "26", ["node", "--version"], {"check", "console", "migration", "oss", "sdks"}),
]


def main(parts):
    """Installs the missing tools of these parts. Returns exit status 0 if everything is there afterwards."""
    if unknown := [part for part in parts if part not in COMMANDS_OF_PARTS]:
        print(f"install: unknown part {unknown[0]}; choose from {', '.join(COMMANDS_OF_PARTS)}", file=sys.stderr)
        return 2
    if "arm64" in parts:
        parts = [*parts, "core", "containers"]
    if missing := missing_toolchains(parts):
        print("\n".join(f"install: {text}" for text in missing), file=sys.stderr)
        return 1
    commands = {command: package for part in parts for command, package in COMMANDS_OF_PARTS[part].items()}
    failed = install_debian_packages(commands)
    # Compiling mc would take too long for `core`.
    failed += install_mc() if {"core", "server", "cluster"} & set(parts) and shutil.which("micromamba") else []
    failed += install_sdks() if "sdks" in parts else []
    failed += install_mc() + install_minio() + install_oldest_minio() if "differential" in parts else []
    failed += install_applications() if "apps" in parts else []
    failed += install_release_checkers() if "containers" in parts else []
    failed += install_oss_sdks() if "oss" in parts else []
    failed += install_swift() + install_rclone() if "swift" in parts else []
    if "oci" in parts:
        failed += install_python_packages("oci/requirements.txt", OCI_DIRECTORY) + install_rclone()
    if {"check", "console"} & set(parts):
        failed += install_javascript(CHECKOUT / "src" / "operate" / "console", CONSOLE_NPM_DIRECTORY)
    failed += install_keycloak() if "console" in parts else []
    if {"core", "server", "cluster", "sdks"} & set(parts):
        failed += install_python_packages("requirements-duckdb.txt", DUCKDB_DIRECTORY)
    if "brokers" in parts:
        failed += built(KAFKA_DIRECTORY, HERE / "kafka_broker", fetch_jars)
    failed += install_seaweedfs() if {"faults", "migration"} & set(parts) else []
    failed += install_minio() if {"faults", "migration", "console", "bench"} & set(parts) else []
    failed += install_rclone() if {"migration", "bench", "oss", "containers"} & set(parts) else []
    failed += install_mc() if {"migration", "console"} & set(parts) else []
    if "migration" in parts:
        failed += install_javascript(HERE / "azurite", AZURITE_DIRECTORY)
    if "hadoop" in parts:
        failed += built(HADOOP_DIRECTORY, HERE / "hadoop" / "java", build_java)
        failed += install_python_packages("requirements-pyspark.txt", PYSPARK_DIRECTORY)
    failed += install_vault() if {"core", "server", "faults"} & set(parts) else []
    failed += install_kubernetes() if "kubernetes" in parts else []
    # The comparison goes on without a missing peer.
    missing_peers = install_minio() + install_seaweedfs() if "peers" in parts else []
    for failure in failed + missing_peers:
        print(f"install: {failure}", file=sys.stderr)
    return 1 if failed else 0


def missing_toolchains(parts):
    """Returns an error text for each toolchain that these parts need, and that is missing or too old."""

    def numbers(release):
        return [int(number) for number in release.split(".")]

    missing = []
    for name, oldest, command, users in TOOLCHAINS:
        if users.isdisjoint(parts):
            continue
        said = shutil.which(command[0]) and subprocess.run(command, check=False, capture_output=True, text=True).stdout
        found = re.search(r"(?:go|v| )(\d+(?:\.\d+)*)", said or "")
        if not found or numbers(found[1]) < numbers(oldest):
            state = f"is release {found[1]}" if found else "is missing or does not start"
            missing.append(f"`{command[0]}` {state}. Install {name} {oldest} or newer, and put it first in PATH")
    return missing


def install_sdks():
    """Installs the SDKs, an old boto3, Keycloak, OpenTofu, and MinIO with its mc. Returns error texts."""
    failed = install_javascript(HERE, NPM_DIRECTORY)
    failed += built(GO_DIRECTORY, HERE / "go", build_go)
    failed += built(JAVA_DIRECTORY, HERE / "java", build_java)
    failed += install_python_packages("requirements-old.txt", OLD_BOTO3_DIRECTORY)
    failed += install_keycloak()
    return failed + install_opentofu() + install_mc() + install_minio()


def install_oss_sdks():
    """Installs Alibaba's SDKs for browsers and for Go. Returns error texts."""
    failed = install_javascript(HERE / "oss" / "js", OSS_NPM_DIRECTORY)
    return failed + built(OSS_GO_DIRECTORY, HERE / "oss" / "go", build_go)


def install_swift():
    """Installs the `swift` command, and Swift's sources: its wheel lacks the functional tests. Returns error texts."""
    failed = install_python_packages("swift/requirements.txt", SWIFT_DIRECTORY)
    if (stamp := SWIFT_SOURCES / "installed").exists():
        return failed
    (folder := SWIFT_SOURCES.parent).mkdir(parents=True, exist_ok=True)
    steps = [
        [sys.executable, "-m", "pip", "download", "-q", "--no-deps", "--no-binary", "swift", f"swift=={SWIFT_RELEASE}"],
        ["tar", "--extract", "--no-same-owner", "--file", f"swift-{SWIFT_RELEASE}.tar.gz"],
    ]
    if not all(succeeds(step, folder) for step in steps):
        return [*failed, "the sources of Swift could not be installed"]
    stamp.touch()
    return failed


def install_applications():
    """Installs the applications that Debian lacks, and MinIO with its mc. Returns error texts."""
    failed = install_python_packages("apps/requirements.txt", PYTHON_APPS_DIRECTORY)
    failed += install_python_packages("apps/requirements-dvc.txt", DVC_DIRECTORY)
    failed += install_from_conda_forge("litestream=0.5.10", LITESTREAM_DIRECTORY / "bin" / "litestream")
    return failed + install_nessie() + install_mc() + install_minio()


def install_release_checkers():
    """Installs the programs that check the workflows and the lists of components. Returns error texts."""
    failed = install_python_packages("requirements-sbom.txt", SBOM_DIRECTORY)
    # Without micromamba, the test of actionlint is skipped.
    if shutil.which("micromamba"):
        failed += install_from_conda_forge("actionlint=1.7", ACTIONLINT_DIRECTORY / "bin" / "actionlint")
    return failed


def install_from_conda_forge(package, program):
    """Installs a package in the folder above the `bin` of `program`, unless that exists. Returns error texts."""
    if program.exists():
        return []
    create = ["micromamba", "create", "-q", "-y", "-p", program.parents[1], "--override-channels", "-c", "conda-forge"]
    installed = shutil.which("micromamba") and succeeds([*create, package], HERE)
    return [] if installed else [f"{package} could not be installed: it needs micromamba"]


def install_nessie():
    """Installs Nessie, a catalog for Iceberg, from Maven Central. Returns error texts."""
    if (NESSIE_DIRECTORY / f"nessie-quarkus-{NESSIE_RELEASE}-runner.jar").exists():
        return []
    shutil.rmtree(NESSIE_DIRECTORY, ignore_errors=True)
    NESSIE_DIRECTORY.mkdir(parents=True)
    artifact = f"-Dartifact=org.projectnessie.nessie:nessie-quarkus:{NESSIE_RELEASE}:jar:runner"
    fetch = ["mvn", "-q", "-B", "dependency:copy", artifact, f"-DoutputDirectory={NESSIE_DIRECTORY}"]
    return [] if succeeds(fetch, NESSIE_DIRECTORY) else ["Nessie could not be installed"]


def install_kubernetes():
    """Installs Helm and, if this machine can run pods, Kubernetes. Returns error texts."""
    installed = succeeds([sys.executable, "-m", "harness.kubernetes.tools"], HERE)
    return [] if installed else ["the tools of Kubernetes could not be installed"]


def install_debian_packages(commands):
    """Installs missing commands with apt. `commands` maps each command to its Debian package. Returns error texts."""
    packages = missing_packages(commands)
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
    servers = [name for name in packages if name in ("haproxy", "nginx", "prometheus", "containerd", "slapd")]
    servers += [name for name in packages if name.endswith("-server") or name in ("docker-registry", "zfs-fuse")]
    servers += ["postgresql"] if "postgresql-15" in packages else []
    if servers and Path("/run/systemd/system").is_dir():
        subprocess.run([*privilege, "systemctl", "disable", "--now", *servers], check=False)
    return [f"{package} could not be installed" for package in missing_packages(commands)]


def missing_packages(commands):
    def is_there(name):
        return Path(name).exists() if name.startswith("/") else shutil.which(name)

    return [package for name, package in commands.items() if not is_there(name)]


def become_root():
    """Returns the command prefix that runs a command as root, or None if that would need a password."""
    if os.geteuid() == 0:
        return []
    sudo = shutil.which("sudo")
    if sudo and subprocess.run([sudo, "-n", "true"], check=False, capture_output=True).returncode == 0:
        return [sudo, "-n"]
    return None


def install_seaweedfs():
    """Installs SeaweedFS from conda-forge. Without micromamba, its tests are skipped. Returns error texts."""
    if (SEAWEEDFS_DIRECTORY / "bin" / "weed").exists() or not shutil.which("micromamba"):
        return []
    create = ["micromamba", "create", "-q", "-y", "-p", SEAWEEDFS_DIRECTORY, "--override-channels", "-c", "conda-forge"]
    return [] if succeeds([*create, "seaweedfs"], HERE) else ["SeaweedFS could not be installed"]


def install_rclone():
    """Installs a recent rclone from conda-forge. Without micromamba, Debian's is used. Returns error texts."""
    if (RCLONE_DIRECTORY / "bin" / "rclone").exists() or not shutil.which("micromamba"):
        return []
    create = ["micromamba", "create", "-q", "-y", "-p", RCLONE_DIRECTORY, "--override-channels", "-c", "conda-forge"]
    return [] if succeeds([*create, "rclone=1.73"], HERE) else ["rclone could not be installed"]


def install_vault():
    """Installs Vault from conda-forge. Without micromamba, its tests are skipped. Returns error texts."""
    if (VAULT_DIRECTORY / "bin" / "vault").exists() or not shutil.which("micromamba"):
        return []
    create = ["micromamba", "create", "-q", "-y", "-p", VAULT_DIRECTORY, "--override-channels", "-c", "conda-forge"]
    return [] if succeeds([*create, "vault=1.21"], HERE) else ["Vault could not be installed"]


def install_python_packages(requirements, directory):
    """Installs the packages of a requirements file in a folder of their own. Returns error texts."""
    wanted, stamp = HERE / requirements, directory / "requirements.installed"
    # Compiled modules fit only one release of Python.
    contents = f"# {sys.implementation.cache_tag}\n{wanted.read_text()}"
    if stamp.is_file() and stamp.read_text() == contents:
        return []
    shutil.rmtree(directory, ignore_errors=True)
    pip = [sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--target", directory]
    if not succeeds([*pip, "-r", wanted], HERE):
        return [f"the packages of {requirements} could not be installed"]
    stamp.write_text(contents)
    return []


def install_opentofu():
    """Installs OpenTofu and its AWS provider from conda-forge. Without micromamba, their test is skipped."""
    if (OPENTOFU_DIRECTORY / "bin" / "tofu").exists() or not shutil.which("micromamba"):
        return []
    create = ["micromamba", "create", "-q", "-y", "-p", OPENTOFU_DIRECTORY, "--override-channels", "-c", "conda-forge"]
    installed = succeeds([*create, "opentofu=1.11", "terraform-provider-aws=6"], HERE)
    return [] if installed else ["OpenTofu could not be installed"]


def install_keycloak():
    """Installs Keycloak from Maven Central, and prepares it for a quick start. Returns error texts."""
    if (stamp := KEYCLOAK_DIRECTORY / "installed").exists():
        return []
    (folder := KEYCLOAK_DIRECTORY.parent).mkdir(parents=True, exist_ok=True)
    artifact = f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{KEYCLOAK_RELEASE}:tar.gz"
    steps = [
        ["mvn", "-q", "-B", "dependency:copy", artifact, f"-DoutputDirectory={folder}"],
        ["tar", "--extract", "--file", f"keycloak-quarkus-dist-{KEYCLOAK_RELEASE}.tar.gz"],
        [KEYCLOAK_DIRECTORY / "bin" / "kc.sh", "build", "--db=dev-mem"],
    ]
    if not all(succeeds(step, folder) for step in steps):
        return ["Keycloak could not be installed"]
    stamp.touch()
    return []


def install_mc():
    """Installs MinIO's client from conda-forge if micromamba is there. Otherwise compiles it, which takes minutes."""
    program = MC_DIRECTORY / "bin" / "mc"
    if not program.exists() and shutil.which("micromamba"):
        succeeds(["micromamba", "create", "-q", "-y", "-p", MC_DIRECTORY, "-c", "conda-forge", "minio-client"], HERE)
    if not program.exists() and shutil.which("go"):
        succeeds(["env", f"GOBIN={program.parent}", "go", "install", "github.com/minio/mc@latest"], HERE)
    return [] if program.exists() else ["MinIO's mc could not be installed"]


def install_minio():
    """Installs MinIO's server from conda-forge if micromamba is there. Otherwise compiles it, which takes minutes."""
    program = MINIO_DIRECTORY / "bin" / "minio"
    if not program.exists() and shutil.which("micromamba"):
        create = ["micromamba", "create", "-q", "-y", "-p", MINIO_DIRECTORY, "--override-channels", "-c", "conda-forge"]
        succeeds([*create, f"minio-server={MINIO_RELEASE}"], HERE)
    if not program.exists() and shutil.which("go"):
        tag = "RELEASE.{}-{}-{}T{}-{}-{}Z".format(*MINIO_RELEASE.split("."))
        succeeds(["env", f"GOBIN={program.parent}", "go", "install", f"github.com/minio/minio@{tag}"], HERE)
    return [] if program.exists() else ["MinIO's server could not be installed"]


def install_oldest_minio():
    """Installs an old MinIO and an old mc from conda-forge. Returns error texts."""
    if (OLDEST_MINIO_DIRECTORY / "bin" / "minio").exists():
        return []
    create = ["micromamba", "create", "-q", "-y", "-p", OLDEST_MINIO_DIRECTORY, "--override-channels"]
    installed = shutil.which("micromamba") and succeeds([*create, "-c", "conda-forge", *OLDEST_MINIO], HERE)
    return [] if installed else ["the oldest MinIO could not be installed: it needs micromamba"]


def install_javascript(sources, directory):
    """Installs in `directory` the JavaScript packages that the folder `sources` pins. Returns error texts."""
    manifests = ["package.json", "package-lock.json"]
    unchanged, _, _ = filecmp.cmpfiles(sources, directory, manifests, shallow=False)
    # npm writes this file after it has unpacked all packages.
    if unchanged == manifests and (directory / "node_modules" / ".package-lock.json").is_file():
        return []
    shutil.rmtree(directory / "node_modules", ignore_errors=True)
    directory.mkdir(parents=True, exist_ok=True)
    for name in manifests:
        shutil.copy(sources / name, directory)
    return [] if succeeds(["npm", "ci", "--no-audit", "--no-fund"], directory) else [f"npm ci failed in {directory}"]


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


def fetch_jars(sources, target):
    """Downloads the dependencies in a pom.xml. Maven runs on a copy, so that it writes nothing to the source tree."""
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    shutil.copy(sources / "pom.xml", target / "pom.xml")
    fetch = ["mvn", "-q", "-B", "validate", "dependency:copy-dependencies", "-DincludeScope=runtime"]
    return succeeds([*fetch, f"-DoutputDirectory={target / 'lib'}"], target)


def build_java(sources, target):
    """Downloads the Java driver's dependencies and compiles the driver."""
    if not fetch_jars(sources, target):
        return False
    files = [str(path) for path in sorted(sources.glob("*.java"))]
    javac = ["javac", "--release", JAVA_RELEASE, "-cp", f"{target / 'lib'}/*"]
    return succeeds([*javac, "-d", str(target / "classes"), *files], target)


def succeeds(command, directory):
    """Runs a command; returns whether it succeeded."""
    return subprocess.run(command, cwd=directory, check=False).returncode == 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] or [part for part in COMMANDS_OF_PARTS if part not in ("hadoop", "soak", "arm64")]))
