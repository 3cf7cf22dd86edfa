"""The console behind nginx and HAProxy, with the files of deploy/loadbalancer. TLS ends at the proxy."""

from pathlib import Path

import pytest
from playwright.sync_api import expect

from harness.balancers import HAProxy, Nginx
from harness.console_http import Visitor
from harness.deployment import configure
from harness.files import pattern
from harness.waiting import DEADLINE_SECONDS, wait_until

PART = 8 * 1024 * 1024
# A proxy that decodes the URL would change this name.
NAME = "a 100% %2F+ü#?.bin"
SLOW = {"timeout": DEADLINE_SECONDS * 1_000}


@pytest.fixture
def cluster(own_cluster):
    """Two gateways that trust the proxy, and the bucket `films` with one object."""
    own_cluster.storage_count = 1
    gateways = own_cluster.start().processes("gateway")
    for gateway in gateways:
        configure(gateway, "trusted-proxies", '["127.0.0.1/32"]')
    own_cluster.stop_processes(gateways)
    own_cluster.start_processes(gateways)
    own_cluster.s3().create_bucket(Bucket="films")
    own_cluster.s3().put_object(Bucket="films", Key="notes.txt", Body=b"notes")
    return own_cluster


def open_films(visit, cluster, proxy):
    console = visit(cluster, url=proxy.console_url, ignore_https_errors=True)
    console.click("films")
    console.sees("notes.txt")
    return console


def begin_upload(console, folder, body):
    """Returns when the first part is on its way."""
    (folder / NAME).write_bytes(body)
    with console.page.expect_file_chooser() as chooser:
        console.click("Upload files")
    with console.page.expect_request(lambda request: "partNumber=" in request.url, **SLOW):
        chooser.value.set_files(folder / NAME)


def assert_arrives(console, s3, body):
    expect(console.card("Uploads").locator("strong").first).to_have_text("1 file uploaded", **SLOW)
    stored = s3.get_object(Bucket="films", Key=NAME)
    assert stored["Body"].read() == body and stored["ETag"].endswith(f'-{len(body) // PART}"')


def stranger_at(proxy):
    return Visitor(proxy.console_url, ca_certs=str(proxy.certificate))


def assert_hides_local_routes(cluster, proxy):
    for path in ("metrics", "health/live"):
        assert Visitor(cluster.console_url).send("GET", path).status == 200
        assert stranger_at(proxy).send("GET", path).status == 403


def test_a_file_is_uploaded_downloaded_and_shared_below_a_path_of_nginx(visit, cluster, tmp_path):
    body = pattern(3 * PART, 1)
    with Nginx(cluster) as proxy:
        assert_hides_local_routes(cluster, proxy)
        for path in ("/", "/console"):
            assert stranger_at(proxy).send("GET", path).headers["location"] == "/console/"
        console = open_films(visit, cluster, proxy)
        [cookie] = console.context.cookies()
        assert cookie["secure"] and cookie["path"] == "/console/api"

        begin_upload(console, tmp_path, body)
        assert_arrives(console, cluster.s3(), body)
        console.page.get_by_role("table", name="Objects").get_by_role("link", name=NAME).click()
        with console.page.expect_download() as download:
            console.click("Download")
        assert download.value.path().read_bytes() == body

        console.click("Share")
        link = console.field("Link").input_value()
        assert link.startswith(f"{proxy.console_url}share/")
        assert stranger_at(proxy).send("GET", link).data == body


def test_behind_haproxy_an_upload_outlives_a_gateway_and_the_page_outlives_the_metadata(visit, cluster, tmp_path):
    body = pattern(6 * PART, 2)
    with HAProxy(cluster) as proxy:
        assert_hides_local_routes(cluster, proxy)
        console = open_films(visit, cluster, proxy)
        gateways = cluster.processes("gateway")
        [issuer] = [one for one in gateways if "sign-in to the console" in Path(one["log"]).read_text()]
        begin_upload(console, tmp_path, body)
        cluster.kill_processes([issuer])
        assert_arrives(console, cluster.s3(gateway=1 - gateways.index(issuer)), body)
        console.page.reload()
        console.sees(NAME)

        cluster.kill_processes(cluster.processes("metadata")[:2])
        wait_until(lambda: "Running on backup" in proxy.daemon.log(), "HAProxy finds no ready gateway")
        assert b"web/main.js" in stranger_at(proxy).send("GET", "").data
