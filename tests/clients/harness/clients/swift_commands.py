"""The command-line clients of Swift. Each gets the URL of the sign-in and an access key, and keeps its defaults."""

import sys
from pathlib import Path

from install import RCLONE_DIRECTORY, SWIFT_DIRECTORY

from ..accounts import Keys
from ..deployment import Deployment
from ..processes import clean_environment
from ..swift import AUTH_PATH
from .face import VENV_BIN, CommandFace


def swift_environment(**extra: str) -> dict[str, str]:
    """Returns an environment in which `swift` is a command, and no variable names another store."""
    kept = {name: value for name, value in clean_environment().items() if not name.startswith(("OS_", "ST_"))}
    path = ":".join([str(SWIFT_DIRECTORY / "bin"), str(RCLONE_DIRECTORY / "bin"), str(VENV_BIN), kept["PATH"]])
    return {**kept, "PATH": path, "PYTHONPATH": str(SWIFT_DIRECTORY), **extra}


class SwiftFace(CommandFace):
    def __init__(self, store: Deployment, directory: Path, keys: Keys) -> None:
        super().__init__(store, directory)
        self.keys = keys
        self.auth_url = store.swift_url + AUTH_PATH

    def environment(self) -> dict[str, str]:
        sign_in = {"ST_AUTH": self.auth_url, "ST_USER": self.keys.access_key, "ST_KEY": self.keys.secret_key}
        return swift_environment(HOME=str(self.directory), **sign_in)


class SwiftCommand(SwiftFace):
    name = command = "swift"

    def program(self) -> str:
        return sys.executable

    def options(self) -> list[str]:
        return ["-m", "swiftclient.shell", "--retries", "0"]


class RcloneOverSwift(SwiftFace):
    name = command = "rclone"

    def program(self) -> str:
        recent = RCLONE_DIRECTORY / "bin" / "rclone"
        return str(recent) if recent.exists() else super().program()

    def environment(self) -> dict[str, str]:
        remote = {"TYPE": "swift", "AUTH": self.auth_url, "USER": self.keys.access_key, "KEY": self.keys.secret_key}
        return super().environment() | {f"RCLONE_CONFIG_CAIRN_{name}": value for name, value in remote.items()}

    def options(self) -> list[str]:
        return ["--config", "/dev/null", "--low-level-retries", "1", "--retries", "1"]


class ResticOverSwift(SwiftFace):
    name = command = "restic"

    def environment(self) -> dict[str, str]:
        return super().environment() | {"RESTIC_PASSWORD": "only for tests", "RESTIC_REPOSITORY": self.repository}

    @property
    def container(self) -> str:
        return f"Backups_{self.keys.access_key}"

    @property
    def repository(self) -> str:
        return f"swift:{self.container}:/laptop"

    def options(self) -> list[str]:
        return ["--no-cache"]
