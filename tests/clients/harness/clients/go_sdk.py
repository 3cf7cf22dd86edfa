"""Adapter for aws-sdk-go-v2. It calls a small Go program (the driver) that install.py builds from tests/clients/go."""

from pathlib import Path

from .json_driver import JsonDriver

PROGRAM = Path.home() / ".cache" / "cairn" / "go-driver" / "driver"


class GoSdk(JsonDriver):
    name = "aws-sdk-go-v2"

    def command(self):
        assert PROGRAM.is_file(), "the Go driver is not built: run tests/clients/install.py"
        return [str(PROGRAM), self.store.endpoint]
