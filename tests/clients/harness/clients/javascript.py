"""Adapters for both versions of the AWS SDK for JavaScript. They call the drivers in tests/clients/js in Node."""

import shutil
from pathlib import Path

from ..places import CACHE
from .json_driver import JsonDriver

DRIVERS = Path(__file__).resolve().parents[2] / "js"
PACKAGES = CACHE / "npm"


class JavaScript(JsonDriver):
    name = "aws-sdk-js"
    driver = "driver.cjs"

    def command(self):
        node = shutil.which("node")
        assert node and (PACKAGES / "node_modules").is_dir(), (
            "the JavaScript SDK is not installed: run tests/clients/install.py sdks"
        )
        return [node, str(DRIVERS / self.driver), str(PACKAGES), self.store.endpoint]


class JavaScriptV2(JavaScript):
    name = "aws-sdk-js-v2"
    driver = "driver_v2.cjs"

    cannot = {"conditions": "version 2 of the SDK has no If-Match for a PUT"}
