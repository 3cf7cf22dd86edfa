"""Runs the commands of docs/start/swift.md as they are written."""

import tomllib

from harness import manual
from harness.clients.swift_commands import swift_environment
from harness.processes import run

SECTIONS = ["Sign in to Swift", "The swift command", "rclone over Swift", "restic over Swift"]


def test_the_commands_of_the_start_page_work(own_server, tmp_path):
    [(setting, address)] = tomllib.loads(manual.block("Open Swift's port", language="toml")).items()
    server = own_server.open_dialects().start()
    assert f"CAIRN_{setting.upper().replace('-', '_')}" in server.settings
    script = "".join(block for section in SECTIONS for block in manual.blocks(section))
    shell = {name: value for name, value in manual.shell_of(server).items() if name.startswith("AWS_")}
    environment = swift_environment(
        **shell, HOME=str(tmp_path), XDG_CONFIG_HOME=str(tmp_path), XDG_CACHE_HOME=str(tmp_path)
    )
    script = script.replace(f"http://{address}", server.swift_url).replace(
        "aws s3", f"aws --endpoint-url {server.endpoint} s3"
    )
    printed = run([*manual.BASH, script], environment, cwd=tmp_path).stdout.decode()
    assert printed.count("Hello, Cairn\n") == 3 and "13 hello.txt" in printed
    assert server.s3().list_objects_v2(Bucket="backups", Prefix="laptop/snapshots/")["KeyCount"] == 1
