"""Adapter for the AWS SDK for JavaScript (@aws-sdk/client-s3). It calls tests/clients/js/driver.cjs in Node."""

import shutil
from pathlib import Path

from ..places import CACHE
from .json_driver import JsonDriver

DRIVER = Path(__file__).resolve().parents[2] / "js" / "driver.cjs"
PACKAGES = CACHE / "npm"


class JavaScript(JsonDriver):
    name = "aws-sdk-js"

    def command(self):
        node = shutil.which("node")
        assert node and (PACKAGES / "node_modules").is_dir(), (
            "the JavaScript SDK is not installed: run tests/clients/install.py sdks"
        )
        return [node, str(DRIVER), str(PACKAGES), self.store.endpoint]
