"""Runs Cairn under the name `minio`, with MinIO's flags and variables."""

import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from botocore.client import BaseClient

from .brokers import Certificates
from .deployment import Deployment
from .processes import Daemon, clean_environment, free_port, http_status
from .waiting import wait_until

USER, PASSWORD = "tester", "-with/odd@signs:+"
ROOT = {"MINIO_ROOT_USER": USER, "MINIO_ROOT_PASSWORD": PASSWORD}


@contextmanager
def minio(
    links: Path,
    data: str,
    flags: Iterable[str | Path] = (),
    cwd: Path | None = None,
    probe: str = "",
    launcher: Iterable[str] = (),
    log: Path | None = None,
    **variables: str,
) -> Iterator[str]:
    """Runs `minio server`, and yields its URL as soon as the path `probe` gets any answer."""
    address = f"127.0.0.1:{free_port()}"
    command = [links / "minio", "server", links / data, "--address", address, "--console-address", "127.0.0.1:0"]
    environment = clean_environment(HOME=str(links), **{"CAIRN_ADMIN_LISTEN": "127.0.0.1:0", **variables})
    daemon = Daemon([*launcher, *command, *flags], log or links / f"{data}.log", environment, cwd)
    try:
        wait_until(lambda: daemon.require_running() and http_status(f"http://{address}{probe}"), "the server answers")
        yield f"http://{address}"
    finally:
        daemon.kill()


@contextmanager
def dropin(folder: Path, data: str, **options: object) -> Iterator[Deployment]:
    """Runs `minio server` with the bucket `site`, and yields it as a store."""
    with minio(folder, data, MINIO_DEFAULT_BUCKETS="site", **ROOT, **options) as url:
        store = Deployment()
        store.endpoints, store.access_key, store.secret_key = [url], USER, PASSWORD
        yield store


def client(endpoint: str, access_key: str = "minioadmin", secret_key: str = "minioadmin") -> BaseClient:
    store = Deployment()
    store.endpoints, store.access_key, store.secret_key = [endpoint], access_key, secret_key
    return store.s3()


def buckets(s3: BaseClient) -> list[str]:
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def notify(kind: str, suffix: str = "", **settings: object) -> dict[str, str]:
    return {f"MINIO_NOTIFY_{kind}_{name}{suffix}": str(value) for name, value in {"ENABLE": "on", **settings}.items()}


def trusting(folder: Path, *certificates: Certificates) -> list[str | Path]:
    """Returns the flags of `minio server` that make it trust these authorities."""
    (folder / "CAs").mkdir()
    for number, trusted in enumerate(certificates):
        shutil.copy(trusted.authority, folder / "CAs" / f"{number}.crt")
    return ["--certs-dir", folder]
