"""The command line as a newcomer meets it: one file to source, natural sizes, guesses, and the help."""

import json
import re
import subprocess

import pytest

from harness import manual
from harness.processes import cairn_binary, clean_environment, run
from harness.websites import with_website_port


def said(*words):
    done = run([cairn_binary(), *words], clean_environment(), check=False)
    return done.returncode, (done.stdout + done.stderr).decode()


def test_a_page_that_runs_aws_says_how_it_finds_cairn():
    for page in manual.CHECKOUT.glob("docs/**/*.md"):
        text = page.read_text()
        if re.search(r"^(.*\| )?aws (?!--endpoint-url|configure)", text, re.MULTILINE) and page.name != "shell.md":
            assert re.search(r"shell\.md|env\.sh|export AWS_ENDPOINT_URL", text), page


def test_the_help_of_the_server_begins_with_a_dozen_flags_in_groups():
    common, rest = said("server", "--help")[1].split("\nOther options:\n")
    assert re.findall(r"^(\w+):$", common, re.MULTILINE) == ["Options", "Data", "Addresses", "TLS", "Logs"]
    flags = re.findall(r"^ +(--[\w-]+)", common, re.MULTILINE)
    assert len(flags) == 12 and flags[0] == "--data" and "--sweep-rate" in rest


def test_a_guess_gets_a_hint_and_runs_nothing(tmp_path):
    for words, hint in {
        ("status",): "`cairn admin status`",
        ("admin", "user", "add", "ann"): "`cairn admin user create`",
        ("server", f"{tmp_path}/my data"): f"`cairn server --data '{tmp_path}/my data'`",
    }.items():
        code, text = said(*words)
        assert code == 2 and hint in text, text
    assert not list(tmp_path.iterdir())
    assert "env.sh" in said("admin", "status")[1]


@pytest.mark.slow
def test_the_file_of_a_store_is_enough_for_aws_and_cairn_admin(store, bucket):
    shell = manual.shell_of(store)
    shown = manual.run("Set up a shell", replace={". /srv/cairn/disk1/env.sh": ""}, environment=shell)
    assert "usable space" in shown and bucket in shown
    assert not [name for name in shell if name.startswith("CAIRN_ROOT")]
    assert store.secret_key not in manual.shell_file(store).read_text()
    for size, exact in {"500GB": 500 * 10**9, "1.5TiB": 3 * 2**39}.items():
        quota = [cairn_binary(), "admin", "quota", "set", "--bucket", bucket, "--bytes", size]
        assert json.loads(run([*quota, "--json"], shell).stdout)["bytes"]["quota"] == exact
    assert b"0 B of 1.5 TiB" in run(quota, shell).stdout


@pytest.mark.slow
def test_the_file_follows_the_server_and_overrides_another_account(own_server, tmp_path):
    own_server.disk_count, own_server.data = 1, tmp_path / "Ann's $disks"
    server = own_server.start()
    old_aws = tmp_path / "aws"
    old_aws.write_text('#!/bin/sh\necho "$@" "${AWS_SESSION_TOKEN:-}" "$AWS_SECRET_ACCESS_KEY"')
    old_aws.chmod(0o755)

    def source():
        stale = {"AWS_SESSION_TOKEN": "stale", "AWS_SECRET_ACCESS_KEY": "amazon", "PATH": f"{tmp_path}:/usr/bin:/bin"}
        script = ["sh", "-c", '. "$0" || echo failed; aws s3 ls', manual.shell_file(server)]
        return subprocess.run(script, env=stale, capture_output=True, text=True, timeout=30)

    without_pair = source()
    assert without_pair.stdout.split() == ["failed", f"--endpoint-url={server.endpoint}", "s3", "ls"]
    assert "set CAIRN_ROOT_ACCESS_KEY" in without_pair.stderr
    (server.disks()[0] / "root-credentials").write_text("CAIRN_ROOT_ACCESS_KEY=ann\nCAIRN_ROOT_SECRET_KEY=a$(b)'c\n")
    assert source().stdout.split()[-1] == "a$(b)'c"

    server.stop()
    manual.shell_file(server).write_text("export AWS_ENDPOINT_URL=http://127.0.0.1:1\n")
    server.start()
    assert f"--endpoint-url={server.endpoint}" in source().stdout


@pytest.mark.slow
def test_the_consoles_of_a_cluster_follow_its_other_ports(own_cluster):
    own_cluster.metadata_count = own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    assert cluster.console_url == f"http://127.0.0.1:{cluster.first_port + 7}/"


@pytest.mark.slow
def test_the_page_on_sharing_works_from_top_to_bottom(own_server, tmp_path):
    own_server.disk_count = 1
    server = with_website_port(own_server)
    script = "".join(manual.blocks("Share and publish"))
    (tmp_path / "cairn").symlink_to(cairn_binary())
    shell = manual.shell_of(server)
    printed = run([*manual.BASH, script], shell | {"PATH": f"{tmp_path}:{shell['PATH']}"}).stdout.decode()
    assert "The report" in printed and "The press kit" in printed

    def get(*arguments):
        return run(["curl", "--silent", *arguments], shell).stdout.decode()

    assert "AccessDenied" in get(f"{server.endpoint}/shared/press/kit.txt")
    assert get("--header", "Host: pages.localhost", f"http://127.0.0.1:{server.website[1]}/") == "<h1>Welcome</h1>\n"
