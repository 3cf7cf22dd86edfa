"""Runs the S3 servers of other vendors, and their tools. The servers have the root key pair of the tests."""

import base64
import json
import shutil
import subprocess
from pathlib import Path
from typing import Self

from botocore.client import BaseClient
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from .accounts import random_name
from .deployment import Deployment
from .places import CACHE
from .processes import Daemon, clean_environment, free_port, http_status, run
from .sessions import new_client
from .sign_on import PrivateAuthority
from .waiting import wait_until

MINIO = CACHE / "minio/bin/minio"
MC = CACHE / "mc/bin/mc"
WEED = CACHE / "seaweedfs/bin/weed"
RECENT_RCLONE = CACHE / "rclone/bin/rclone"


def new_bucket(store: Deployment, name: str | None = None, *, versioned: bool = False, locked: bool = False) -> str:
    """Creates a bucket, and returns its name."""
    name, s3 = name or random_name("bucket"), store.s3()
    s3.create_bucket(Bucket=name, **({"ObjectLockEnabledForBucket": True} if locked else {}))
    if versioned:
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    return name


class ForeignStore(Deployment):
    def __init__(self, directory: Path) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.directory, self.daemon = directory, None

    def close(self) -> None:
        """Kills the server. It can be started again."""
        if self.daemon:
            self.daemon.kill()


class Minio(ForeignStore):
    """MinIO on one drive, with a KMS key. It takes SSE-C only with `tls`."""

    kind = "minio"
    domain = "oss.cairn.test"
    kms_key = "minio-key"

    def __init__(self, directory: Path, *, tls: bool = False) -> None:
        super().__init__(directory)
        self.endpoints = [f"{'https' if tls else 'http'}://127.0.0.1:{free_port()}"]
        self.ca_file = None
        (certificates := directory / "certificates").mkdir()
        if tls:
            authority = PrivateAuthority(directory)
            shutil.copy(authority.chain, certificates / "public.crt")
            shutil.copy(authority.key, certificates / "private.key")
            self.ca_file = str(authority.pem)

    def start(self) -> Self:
        assert MINIO.exists(), "MinIO is not installed: run tests/clients/install.py migration"
        environment = clean_environment(
            HOME=str(self.directory),
            MINIO_ROOT_USER=self.access_key,
            MINIO_ROOT_PASSWORD=self.secret_key,
            MINIO_UPDATE="off",
            MINIO_BROWSER="off",
            MINIO_DOMAIN=self.domain,
            MINIO_KMS_SECRET_KEY=f"{self.kms_key}:{base64.b64encode(bytes(range(32))).decode()}",
        )
        command = [MINIO, "server", "--address", self.host, "--certs-dir", "certificates", "data"]
        self.daemon = Daemon(command, self.directory / "log", environment, self.directory)
        wait_until(lambda: self.daemon.require_running() and self._is_ready(), "MinIO is ready")
        return self

    def _is_ready(self) -> bool:
        if not self.ca_file:
            return http_status(f"{self.endpoint}/minio/health/cluster") == 200
        command = ["curl", "--fail", "--cacert", self.ca_file, f"{self.endpoint}/minio/health/cluster"]
        return run(command, check=False).returncode == 0

    def client(self, service: str, endpoint: str | None = None, config: Config | None = None) -> BaseClient:
        return new_client(service, self, self.region, endpoint or self.endpoint, config, verify=self.ca_file)

    def mc(self, *words: str | Path, cwd: Path | None = None) -> str:
        """Runs MinIO's `mc`, in which this server has the alias `old`. Returns the output."""
        settings = self.directory / "mc"
        if not settings.exists():
            run([MC, "--config-dir", settings, "alias", "set", "old", self.endpoint, self.access_key, self.secret_key])
        return run([MC, "--config-dir", settings, *words], cwd=cwd or self.directory).stdout.decode()


class SeaweedFs(ForeignStore):
    """All parts of SeaweedFS in one process, with the bucket `tier`."""

    kind = "seaweedfs"

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        parts = ("master", "volume", "filer", "s3")
        self.ports = {f"{part}.{kind}": free_port() for part in parts for kind in ("port", "port.grpc")}
        self.endpoints = [f"http://127.0.0.1:{self.ports['s3.port']}"]
        key = {"accessKey": self.access_key, "secretKey": self.secret_key}
        identity = {"name": "cairn", "credentials": [key], "actions": ["Admin", "Read", "Write", "List"]}
        (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))

    def start(self) -> Self:
        flags = [
            "-dir=.",
            "-ip=127.0.0.1",
            "-master.telemetry=false",
            "-master.peers=none",
            "-master.volumeSizeLimitMB=64",
            "-volume.max=1000",
            "-volume.minFreeSpace=0",
            "-filer.localSocket=filer.sock",
            "-s3",
            "-s3.config=s3.json",
            "-s3.port.iceberg=0",
            "-s3.localSocket=s3.sock",
        ]
        flags += [f"-{name}={port}" for name, port in self.ports.items()]
        self.daemon = Daemon([WEED, "server", *flags], self.directory / "log", clean_environment(), self.directory)
        wait_until(lambda: self.daemon.require_running() and self._takes_writes(), "SeaweedFS takes writes")
        return self

    def _takes_writes(self) -> dict:
        s3 = self.s3()
        try:
            if not s3.list_buckets()["Buckets"]:
                s3.create_bucket(Bucket="tier")
            s3.put_object(Bucket="tier", Key="ready", Body=bytes(10_000))
            return s3.delete_object(Bucket="tier", Key="ready")
        except (BotoCoreError, ClientError) as error:
            raise ValueError from error


def rclone(*words: str | Path, check: bool = True, **stores: Deployment) -> subprocess.CompletedProcess:
    """Runs rclone with a remote for each store: `rclone("check", "a:photos", "b:photos", a=one, b=other)`."""
    settings = {
        f"RCLONE_CONFIG_{name.upper()}_{key}": value
        for name, store in stores.items()
        for key, value in {
            "TYPE": "s3",
            "PROVIDER": {"minio": "Minio", "seaweedfs": "SeaweedFS", "ceph": "Ceph"}.get(store.kind, "Other"),
            "ENV_AUTH": "false",
            "ENDPOINT": store.endpoint,
            "REGION": store.region,
            "ACCESS_KEY_ID": store.access_key,
            "SECRET_ACCESS_KEY": store.secret_key,
        }.items()
    }
    program = RECENT_RCLONE if RECENT_RCLONE.exists() else "rclone"
    return run([program, "--config", "/dev/null", *words], clean_environment(**settings), seconds=3600, check=check)
