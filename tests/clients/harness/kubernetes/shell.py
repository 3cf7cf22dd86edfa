"""`make kubernetes-shell`: opens a shell in the test Kubernetes. The argument is the number of nodes."""

import signal
import socket
import subprocess
import sys
import tempfile
import threading
from contextlib import suppress
from pathlib import Path

from ..images import CHECKOUT, obstacle_to_containers
from .lab import running
from .monitoring import PORT, start_prometheus

PROMETHEUS = ("127.0.0.1", PORT)


def main(nodes="3"):
    if obstacle := obstacle_to_containers():
        sys.exit(obstacle)
    try:
        # Prometheus runs in the network namespace of Kubernetes. This socket is opened first, so it stays in the
        # machine's own network. Its connections are forwarded, so that a browser and Grafana can reach Prometheus.
        listener = socket.create_server(PROMETHEUS)
    except OSError as error:
        sys.exit(f"Prometheus needs port {PORT}: {error}")
    print(f"starting Kubernetes with {nodes} nodes", flush=True)
    with tempfile.TemporaryDirectory(prefix="cairn-kubernetes-") as folder, running(Path(folder), int(nodes)) as lab:
        start_prometheus(lab)
        in_background(forward_connections, listener)
        print('go on with "Install the chart" in docs/deploy/kubernetes.md. `exit` deletes everything', flush=True)
        signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C is meant for the shell
        environment = {**lab.environment, "PS1": r"(kubernetes) \w \$ "}
        subprocess.run(["bash", "--norc"], cwd=CHECKOUT, env=environment, check=False)


def forward_connections(listener):
    while True:
        in_background(forward, listener.accept()[0])


def forward(outside):
    with suppress(OSError), outside, socket.create_connection(PROMETHEUS) as inside:
        in_background(copy, outside, inside)
        copy(inside, outside)


def copy(source, target):
    with suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
