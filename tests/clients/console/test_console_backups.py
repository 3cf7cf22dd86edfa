"""Backups of the metadata that the console downloads."""

import http.client
import socket
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from harness.accounts import new_account
from harness.console_http import Visitor
from harness.console_roles import marked_role
from harness.identity import deny, policy
from harness.restores import lose_metadata, restore_server
from harness.tiers import small_server
from harness.waiting import wait_until


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("backups"), "--backup-to", "off") as running:
        yield running


def test_a_downloaded_backup_restores_the_server_and_its_age_is_shown(visit, own_server):
    own_server.extra = ["--backup-to", "off"]
    server, bodies = own_server.start(), {"small": b"1", "large": bytes(range(256)) * 4096}
    server.s3().create_bucket(Bucket="photos")
    for key, body in bodies.items():
        server.s3().put_object(Bucket="photos", Key=key, Body=body)
    console = visit(server, "services-backups")
    for text in [
        "Last backup: none known",
        "lacks the data of larger objects",
        "useless without",
        "outside the console",
    ]:
        console.sees(text)
    assert b"last backup: none known" in server.admin.command("status").stdout
    with console.page.expect_download() as download:
        console.click("Download backup")
    download.value.save_as(file := server.directory / "cairn.backup")
    assert download.value.suggested_filename.endswith("Z.backup")
    assert (server.disks()[0] / "cluster-key").read_bytes().strip() not in file.read_bytes()
    expect(console.card("Metadata backups")).to_contain_text("The last backup is")
    console.examine("services-backups")
    console.page.close()
    assert b"last backup: 0 min ago (downloaded)" in server.admin.command("status").stdout

    server.stop()
    lose_metadata(server.disks())
    restore_server(server)
    assert server.admin.show("metadata", "check-restore")["lost"] == []
    assert {key: server.s3().get_object(Bucket="photos", Key=key)["Body"].read() for key in bodies} == bodies


def test_the_status_knows_the_backup_of_the_command(server, tmp_path):
    before = server.admin.status()["backup"]["downloaded"]
    server.admin.command("metadata", "backup", tmp_path / "cairn.backup")
    backup = server.admin.status()["backup"]
    assert backup["downloaded"] > (before or "") and backup["downloaded_age_seconds"] is not None
    assert backup["taken"] is None


def test_only_an_administrator_without_a_deny_gets_a_backup(server):
    denial = deny("cairn:AdministerCluster", "arn:aws:cairn:::admin/metadata/backup")
    for who in [(new_account(server),), marked_role(server, "viewer"), marked_role(server, "admin", denial)]:
        assert Visitor(server.console_url).sign_in(*who).send("POST", "api/links/backup", json={}).status == 403
    keys, role = marked_role(server, "admin")
    visitor = Visitor(server.console_url).sign_in(keys, role)
    url = visitor.link("backup")
    assert visitor.send("GET", url).data.startswith(b"CAIRNBAK")
    assert visitor.send("GET", url.partition("&ticket")[0]).status == Visitor(url).send("GET", url).status == 401
    server.client("iam").put_role_policy(RoleName=role, PolicyName="own", PolicyDocument=policy(denial))
    wait_until(lambda: visitor.send("GET", url).status == 403, "the Deny holds for the earlier link")


def begin_download(visitor, protocol="HTTP/1.1"):
    """Returns the answer with its body unread. The small buffer makes the server wait for the reader."""
    url, connection = urlsplit(visitor.link("backup")), socket.socket()
    with connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.settimeout(60)
        connection.connect((url.hostname, url.port))
        head = f"GET {url.path}?{url.query} {protocol}\r\nHost: {url.netloc}\r\nCookie: {visitor.headers['cookie']}"
        connection.sendall(f"{head}\r\n\r\n".encode())
        answer = http.client.HTTPResponse(connection)
    answer.begin()
    return answer


def test_a_backup_that_breaks_off_neither_looks_whole_nor_counts(server):
    s3, rule = server.s3(), {"Status": "Disabled", "Expiration": {"Days": 1}}
    rules = [rule | {"ID": str(number), "Filter": {"Prefix": f"{number:01000}"}} for number in range(400)]
    for number in range(24):
        s3.create_bucket(Bucket=f"filler-{number}")
        s3.put_bucket_lifecycle_configuration(Bucket=f"filler-{number}", LifecycleConfiguration={"Rules": rules})
    before = server.admin.status()["backup"]["downloaded"]
    keys, role = marked_role(server, "admin")
    visitor = Visitor(server.console_url).sign_in(keys, role)
    with begin_download(visitor, "HTTP/1.0") as answer:
        assert answer.status == 400 and b"HTTP/1.1" in answer.read()
    with begin_download(visitor) as answer:
        assert answer.status == 200
        server.admin.command("role", "mark", role, "none")
        wait_until(lambda: visitor.admin("domain/list").status != 200, "the mark is gone")
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            answer.read()
    assert server.admin.status()["backup"]["downloaded"] == before
