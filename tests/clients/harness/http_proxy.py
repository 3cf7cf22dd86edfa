"""Runs tinyproxy as a company's HTTP proxy."""

import socket
from pathlib import Path
from typing import Self

from .oss import NSS_WRAPPER
from .processes import Daemon, clean_environment, free_port
from .waiting import wait_until

# Only the proxy reaches this host. For Cairn, the name leads to an address where nothing listens.
FAR = "far.cairn.test"
# Both reach this host.
NEAR = "near.cairn.test"


def with_hosts(file: Path, far: str) -> dict[str, str]:
    """Returns the variables that give a process its own hosts file."""
    file.write_text(f"127.0.0.1 localhost\n127.0.0.1 {NEAR}\n{far} {FAR}\n")
    return {"LD_PRELOAD": str(NSS_WRAPPER), "NSS_WRAPPER_HOSTS": str(file), "NSS_WRAPPER_DISABLE_DEEPBIND": "1"}


class HttpProxy:
    """Demands a login. Like most proxies, it opens tunnels only to some ports."""

    def __init__(self, directory: Path, tunnel_ports: list[int]) -> None:
        self.directory = directory
        self.port = free_port()
        self.url = f"http://ann:sesame@127.0.0.1:{self.port}"
        lines = [f"Port {self.port}", "Listen 127.0.0.1", "Timeout 60", "MaxClients 200", "BasicAuth ann sesame"]
        lines += ["LogLevel Connect", *(f"ConnectPort {port}" for port in tunnel_ports)]
        (directory / "tinyproxy.conf").write_text("\n".join(lines) + "\n")

    def start(self) -> Self:
        environment = clean_environment(**with_hosts(self.directory / "proxy-hosts", "127.0.0.1"))
        command = ["tinyproxy", "-d", "-c", self.directory / "tinyproxy.conf"]
        self.daemon = Daemon(command, self.directory / "proxy.log", environment)
        wait_until(lambda: self.daemon.require_running() and self._listens(), "the proxy listens")
        return self

    def _listens(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def settings(self) -> dict[str, str]:
        """Returns the variables of a Cairn that lies behind the proxy."""
        return {"CAIRN_OUTBOUND_PROXY": self.url, **with_hosts(self.directory / "cairn-hosts", "127.0.0.99")}

    def close(self) -> None:
        self.daemon.kill()
