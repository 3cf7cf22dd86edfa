"""Oracle's SDK and CLI, and rclone. Each gets a key and the endpoint, so that none looks for a cloud."""

import importlib
import sys
from pathlib import Path
from types import ModuleType

from install import OCI_DIRECTORY, RCLONE_DIRECTORY

from ..deployment import Deployment
from ..oci import Oci
from ..processes import clean_environment
from .face import VENV_BIN, CommandFace

REGION = "us-east-1"


def oci_sdk() -> ModuleType:
    """Imports the SDK, which only the part `oci` installs."""
    if str(OCI_DIRECTORY) not in sys.path:
        sys.path.append(str(OCI_DIRECTORY))
    return importlib.import_module("oci")


def profile_of(caller: Oci) -> dict[str, str]:
    return {"user": caller.user, "tenancy": caller.tenancy, "fingerprint": caller.key.fingerprint, "region": REGION}


def sdk_client(caller: Oci):  # noqa: ANN201
    config = profile_of(caller) | {"key_content": caller.key.private_pem().decode()}
    return oci_sdk().object_storage.ObjectStorageClient(config, service_endpoint=caller.port.url)


def oci_environment(**extra: str) -> dict[str, str]:
    """Returns an environment in which `oci` is a command, and no variable names another store."""
    kept = {name: value for name, value in clean_environment().items() if not name.startswith("OCI_")}
    path = ":".join([str(OCI_DIRECTORY / "bin"), str(RCLONE_DIRECTORY / "bin"), str(VENV_BIN), kept["PATH"]])
    return {**kept, "PATH": path, "PYTHONPATH": str(OCI_DIRECTORY), **extra}


class OciFace(CommandFace):
    def __init__(self, store: Deployment, directory: Path, caller: Oci) -> None:
        super().__init__(store, directory)
        self.caller = caller
        self.config = directory / "oci-config"
        key = directory / "oci.pem"
        key.write_bytes(caller.key.private_pem())
        lines = (profile_of(caller) | {"key_file": key}).items()
        self.config.write_text("[DEFAULT]\n" + "".join(f"{name}={value}\n" for name, value in lines))
        for file in (key, self.config):
            file.chmod(0o600)

    def environment(self) -> dict[str, str]:
        return oci_environment(HOME=str(self.directory))


class OciCommand(OciFace):
    name = command = "oci"

    def program(self) -> str:
        return str(OCI_DIRECTORY / "bin" / "oci")

    def options(self) -> list[str]:
        return ["--config-file", str(self.config), "--endpoint", self.caller.port.url, "os"]


class RcloneOverOci(OciFace):
    name = command = "rclone"

    def program(self) -> str:
        return str(RCLONE_DIRECTORY / "bin" / "rclone")

    def environment(self) -> dict[str, str]:
        remote = {
            "TYPE": "oracleobjectstorage",
            "PROVIDER": "user_principal_auth",
            "CONFIG_FILE": str(self.config),
            "CONFIG_PROFILE": "DEFAULT",
            "ENDPOINT": self.caller.port.url,
            "NAMESPACE": self.caller.namespace(),
            "COMPARTMENT": self.caller.tenancy,
            "REGION": REGION,
        }
        return super().environment() | {f"RCLONE_CONFIG_CAIRN_{name}": value for name, value in remote.items()}

    def options(self) -> list[str]:
        return ["--config", "/dev/null", "--low-level-retries", "1", "--retries", "1"]
