"""Runs HAProxy and nginx with the configurations in deploy/loadbalancer. Only addresses and paths are replaced."""

import re
import socket
from pathlib import Path

from .processes import Daemon, clean_environment, free_port, run
from .waiting import wait_until

SHIPPED = Path(__file__).resolve().parents[3] / "deploy" / "loadbalancer"

# The main configuration file, which a Linux distribution normally provides. It includes our nginx.conf.
NGINX_MAIN = """
daemon off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path temporary;
    proxy_temp_path temporary;
    fastcgi_temp_path temporary;
    uwsgi_temp_path temporary;
    scgi_temp_path temporary;
    include nginx.conf;
}
"""


class Balancer:
    """A load balancer in front of up to three gateways of a cluster. It runs during a `with` block."""

    console_path = "/"

    def __init__(self, cluster):
        self.directory = cluster.directory
        self.gateways = cluster.processes("gateway")
        self.port, self.console_port = free_port(), free_port()
        self.url = f"https://127.0.0.1:{self.port}"
        self.console_url = f"https://127.0.0.1:{self.console_port}{self.console_path}"
        self.certificate = self.directory / "balancer.pem"

    def __enter__(self):
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-"]
        names = ["-subj", "/CN=balancer", "-addext", "subjectAltName=IP:127.0.0.1"]
        self.certificate.write_bytes(run(["openssl", "req", "-x509", *key, *names]).stdout)
        self.daemon = Daemon(self.command(), self.directory / f"{self.name}.log", clean_environment())
        try:
            wait_until(self._is_listening, f"{self.name} listens", 30)
        except BaseException:
            self.daemon.stop()
            raise
        return self

    def __exit__(self, *_):
        self.daemon.stop()

    def _is_listening(self):
        self.daemon.require_running()
        with socket.create_connection(("127.0.0.1", self.port)):
            return True

    def copy_configuration(self, name):
        """Copies a file from deploy/loadbalancer, and puts in the addresses of this test. Returns the copy's path."""
        text = (SHIPPED / name).read_text()
        text = text.replace("0.0.0.0:443", f"127.0.0.1:{self.port}").replace("/etc/cairn/s3.pem", str(self.certificate))
        text = text.replace("0.0.0.0:9443", f"127.0.0.1:{self.console_port}")
        for absent in range(len(self.gateways) + 1, 4):
            text = re.sub(rf" *server .*10\.0\.2\.{absent}:.*\n", "", text)
        for number, gateway in enumerate(self.gateways, 1):
            shipped, admin_port = f"10.0.2.{number}:9000", gateway["admin_address"].rpartition(":")[2]
            text = text.replace(f"{shipped} port 7001", f"{shipped} port {admin_port}")
            text = text.replace(shipped, gateway["address"])
            text = text.replace(f"10.0.2.{number}:9001", gateway["console_address"])
        assert "0.0.0.0" not in text and "10.0.2." not in text, f"{name} has an address that the test does not know"
        (self.directory / name).write_text(text)
        return self.directory / name


class HAProxy(Balancer):
    name = "HAProxy"

    def command(self):
        return ["/usr/sbin/haproxy", "-db", "-f", self.copy_configuration("haproxy.cfg")]


class Nginx(Balancer):
    name = "nginx"
    console_path = "/console/"

    def command(self):
        self.copy_configuration("nginx.conf")
        (self.directory / "main.conf").write_text(NGINX_MAIN)
        return ["/usr/sbin/nginx", "-p", self.directory, "-e", "stderr", "-c", "main.conf"]
