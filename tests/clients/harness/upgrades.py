"""Runs a server of the previous release, and finishes the upgrade of a server."""

import threading

from .deployment import Server
from .identity import code_of
from .kept_data import FOLDER, restore
from .regions import SmallServer
from .releases import OLD, PREVIOUS_BINARY, running
from .waiting import wait_until

FINISHED = "is finished: older releases cannot start any more"
# `running` changes the environment of this whole process, and two regions start in two threads.
STARTING = threading.Lock()


class PreviousServer(SmallServer):
    """Runs the previous release until `release` changes. Without its binary, this build writes its format."""

    release = OLD

    def __init__(self, *arguments: object, **options: object) -> None:
        super().__init__(*arguments, **options)
        if not PREVIOUS_BINARY:
            restore(self, FOLDER / "format-2")

    def start(self) -> Server:
        with STARTING, running(self.release):
            return super().start()

    def upgrade(self) -> None:
        self.stop()
        self.release = {}
        self.start()

    def finish_upgrade(self) -> None:
        self.extra = [*self.extra, "--finish-upgrade-after", "0s"]
        self.upgrade()
        wait_until(lambda: FINISHED in (self.directory / "server.log").read_text(), "the upgrade is finished")


class PresentServer(SmallServer):
    """Runs this build, also while a `PreviousServer` starts in another thread."""

    def start(self) -> Server:
        with STARTING:
            return super().start()


def finish_upgrade(server: Server) -> None:
    server.stop()
    server.extra += ["--finish-upgrade-after", "0s"]
    iam = server.start().client("iam")
    wait_until(lambda: code_of(iam.list_users) is None, "the upgrade is finished")
