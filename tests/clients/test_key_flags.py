"""Tiers and remotes take `--url` and `--key-file`. Their other spellings, `--key-stdin` and `--endpoint`, work too."""

import os

import pytest

from harness.accounts import AdminCli, random_name
from harness.tiers import TIER_KEY, small_server

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs servers of its own")

ACCESS_KEY, SECRET_KEY = TIER_KEY.values()
RIGHT = f"{ACCESS_KEY}\n{SECRET_KEY}\n"
WRONG = f"{ACCESS_KEY}\nmistyped\n"


@pytest.fixture(scope="module")
def other(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("other")) as server:
        server.s3().create_bucket(Bucket="cold")
        yield server


@pytest.fixture(scope="module")
def cli(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("own")) as server:
        yield AdminCli(server)


@pytest.mark.parametrize(
    ("noun", "url_flag", "key_flags"),
    [
        ("tier", "--url", "--key-file FILE"),
        ("tier", "--url", "--key-file -"),
        ("tier", "--url", "--key-stdin"),
        ("remote", "--url", "--key-file FILE"),
        ("remote", "--url", "--key-file -"),
        ("remote", "--endpoint", "--key-file FILE"),
    ],
)
def test_each_spelling_adds_a_server_and_changes_its_key(cli, other, tmp_path, noun, url_flag, key_flags):
    name = random_name(noun)
    file = tmp_path / "key"

    def run(verb, key):
        file.write_text(key)
        flags = [file if word == "FILE" else word for word in key_flags.split()]
        typed = "" if file in flags else key
        return cli.run(noun, verb, name, url_flag, other.endpoint, "--bucket", "cold", *flags, input=typed.encode())

    assert b"must have two lines" in run("add", SECRET_KEY).stderr
    assert other.endpoint.encode() in run("add", RIGHT).stdout
    assert b"SignatureDoesNotMatch" in run("set", WRONG).stderr
    assert run("set", RIGHT).returncode == 0
    cli.text(noun, "check", name)


@pytest.mark.parametrize(
    "words",
    [
        "tier set cold --key-file key --key-stdin",
        "tier set cold --key-file key --credentials-file keys",
        "remote set old --url http://127.0.0.1:1 --endpoint http://127.0.0.1:2",
    ],
)
def test_two_keys_or_two_addresses_are_refused(cli, words):
    assert b"cannot be used" in cli.run(*words.split()).stderr
