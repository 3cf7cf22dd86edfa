"""The admin listener tells strangers no names, bounds the work that they cause, and logs what administrators do."""

import os
import re
import signal
from contextlib import ExitStack, closing
from http.client import HTTPConnection

import pytest

from harness.processes import cairn_binary, run
from harness.waiting import wait_until
from test_faults import create_filled_bucket, empty
from test_healing import HEAL_SECONDS, disks_without_metadata

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs a server of its own")


def ask(server, path):
    """Sends an unsigned request, and returns the connection without waiting for the answer."""
    connection = HTTPConnection("127.0.0.1", server.admin_port, timeout=60)
    connection.request("GET", path)
    return closing(connection)


def page(server, path):
    with ask(server, path) as connection:
        return connection.getresponse().read().decode()


def wait_for_log_line(server, *words):
    def is_logged():
        return any(all(word in line for word in words) for line in server.daemon.log_path.read_text().splitlines())

    wait_until(is_logged, f"a line of the log has {words}", 10)


def test_waiting_status_requests_share_a_page_and_later_ones_get_a_new_page(own_server):
    server = own_server.start()

    def pages_built():
        return int(re.search(r"^cairn_status_pages_total (\d+)", page(server, "/metrics"), re.MULTILINE)[1])

    server.admin.status()
    before = pages_built()
    with ExitStack() as stack:
        server.daemon.process.send_signal(signal.SIGSTOP)  # so that all requests arrive together
        try:
            waiting = [stack.enter_context(ask(server, "/admin/v1/status")) for _ in range(100)]
        finally:
            server.daemon.process.send_signal(signal.SIGCONT)
        assert {connection.getresponse().status for connection in waiting} == {200}
    after = pages_built()
    assert after - before < 50
    server.admin.status()
    assert pages_built() == after + 1


def test_the_log_has_the_parameters_and_the_outcome_of_an_operation(own_server):
    server = own_server.start()
    server.admin.refusal("metadata", "remove", "4711")
    wait_for_log_line(server, "operation failed", "metadata/remove", ":4711}", "not a metadata node", server.access_key)
    server.admin.show("collect")
    wait_for_log_line(server, "operation done", "collect", server.access_key)
    for noun, verb in (("disk", "remove"), ("disk", "replace"), ("node", "remove")):
        server.admin.refusal(noun, verb, "44", "--lose", "17")
        wait_for_log_line(server, f"{noun}/{verb}", "may lose 17 blobs")


@pytest.mark.faults
@pytest.mark.timeout(600)
def test_only_administrators_see_the_names_of_objects_that_cannot_be_rebuilt(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    lost = disks_without_metadata(server)
    for disk in lost:
        empty(disk)
    server.start()
    wait_until(lambda: server.admin.show("heal", "status")["unreadable"], "blobs are unreadable", 60)
    for line in server.admin.show("disk", "list"):
        if line["directory"] in map(str, lost):
            server.admin.show("disk", "replace", str(line["disk"]), "--lose", "100000")
    stuck = wait_until(lambda: server.admin.show("heal", "status")["stuck"], "blobs are stuck", HEAL_SECONDS)
    assert all(line["bucket"] == bucket and line["key"] in expected for line in stuck), stuck
    unsigned = page(server, "/admin/v1/heal")
    assert bucket not in unsigned and '"bucket":null,"key":null,"version":null' in unsigned
    without_keys = run([cairn_binary(), "admin", "heal", "status", "--endpoint", server.admin.url])
    assert b"cannot be rebuilt: blob" in without_keys.stdout and b"CAIRN_ADMIN_ACCESS_KEY" in without_keys.stderr
