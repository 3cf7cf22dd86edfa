"""Adapter for aws-sdk-go-v2. It calls a small Go program (the driver) that install.py builds from tests/clients/go."""

from ..places import CACHE
from .json_driver import JsonDriver

PROGRAM = CACHE / "go-driver" / "driver"


class GoSdk(JsonDriver):
    name = "aws-sdk-go-v2"

    def command(self):
        assert PROGRAM.is_file(), "the Go driver is not built: run tests/clients/install.py sdks"
        return [str(PROGRAM), self.store.endpoint]
