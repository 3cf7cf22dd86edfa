"""Adapter for the AWS SDK for Java 2.x. It calls a small program that install.py compiles from tests/clients/java."""

import shutil

from ..places import CACHE
from .json_driver import JsonDriver

DIRECTORY = CACHE / "java-driver"
# Options that make a short-lived Java process start faster.
QUICK_START = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto"]


class JavaSdk(JsonDriver):
    name = "aws-sdk-java"

    cannot = {"presign POST": "the SDK for Java cannot sign forms"}

    def command(self):
        java = shutil.which("java")
        assert java and (DIRECTORY / "classes" / "Driver.class").is_file(), (
            "the Java driver is not compiled: run tests/clients/install.py sdks"
        )
        search = f"{DIRECTORY / 'classes'}:{DIRECTORY / 'lib'}/*"
        return [java, *QUICK_START, "-cp", search, "Driver", self.store.endpoint]
