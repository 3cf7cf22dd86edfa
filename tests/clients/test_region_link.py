"""`cairn admin region`, and the security of the link between regions."""

import http.client
import http.server
import os
import socket
import ssl
import threading
import time
from contextlib import closing, contextmanager

import pytest

from harness.processes import cairn_binary, free_port, run
from harness.regions import admin_environment, administer, versions_of
from harness.tls import ELLIPTIC, issue, new_certificate
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs servers of its own")

LINK_NAME = "link.cairn.internal"
BALANCER = "127.0.0.5"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """A folder with two certificate authorities, `ca` and `other-ca`. `ca` has issued `host.crt` for 127.0.0.1."""
    folder = tmp_path_factory.mktemp("link-certificates")
    for name in ("ca", "other-ca"):
        new_certificate(folder, name, ELLIPTIC, "-addext", "keyUsage=keyCertSign")
    issue(folder, "host", "IP:127.0.0.1")
    return folder


@pytest.fixture
def third(own_server):
    """A third server, which is linked to neither region."""
    own_server.disk_count = 1
    return own_server.start()


def region(store, *words):
    return administer(store, "region", *words)


def refusal(store, *words):
    done = run([cairn_binary(), "admin", "region", *words], admin_environment(store), check=False)
    assert done.returncode == 1, (words, done.stdout, done.stderr)
    return done.stderr.decode()


def states(store):
    return {entry["name"]: entry["state"] for entry in region(store, "list")["regions"]}


def restart_with(server, *flags):
    assert server.stop() == 0
    server.extra += flags
    server.start()


def link_url(store):
    return f"https://{store.host}"


def link_connection(store):
    """Returns a connection with the TLS settings of the link between regions. It does not check certificates."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connection = http.client.HTTPConnection(*store.address)
    stream = socket.create_connection(store.address, DEADLINE_SECONDS)
    connection.sock = context.wrap_socket(stream, server_hostname=LINK_NAME)
    return connection


def status_of(connection, headers, method="POST", path="/.cairn/link/hello"):
    connection.request(method, path, b"", headers)
    answer = connection.getresponse()
    answer.read()
    return answer.status


@contextmanager
def balancer(folder, store, forwarded=(("X-Forwarded-Proto", "https"),)):
    """Runs a load balancer that terminates TLS and speaks plain HTTP to `store`. The balancer stores the headers of the
    last request in `last_headers`."""

    class Forward(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            server.last_headers = dict(self.headers)
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            with closing(http.client.HTTPConnection(*store.address, source_address=(BALANCER, 0))) as behind:
                behind.request("POST", self.path, body, {**self.headers, **dict(forwarded)})
                answer = behind.getresponse()
                self.send_response_only(answer.status)
                for name, value in answer.getheaders():
                    if name.lower() != "transfer-encoding":
                        self.send_header(name, value)
                self.end_headers()
                self.wfile.write(answer.read())

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "host.crt", folder / "host.key")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Forward) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.options = ["--endpoint", f"https://127.0.0.1:{server.server_port}", "--ca", folder / "ca.crt"]
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@pytest.fixture
def balanced(own_regions, folder):
    """Linked regions, with west behind a load balancer. The result has three more attributes:

    - `front` is the balancer.
    - `hello` holds the headers of a real call from east to west.
    - `key` holds only that call's `authorization` header. It contains the link key, the secret that identifies east.
    """
    both = own_regions
    restart_with(both.west, "--trusted-proxies", BALANCER)
    with balancer(folder, both.west) as front:
        token = region(both.west, "invite", "--name", "east", *front.options)["token"]
        region(both.east, "join", token, "--name", "west")
        assert states(both.east) == {"west": "connected"}
        both.front = front
        link_headers = {name: value for name, value in front.last_headers.items() if name.startswith("x-cairn-link")}
        both.key = {"authorization": front.last_headers["authorization"]}
        both.hello = {**link_headers, **both.key, "x-cairn-link-head-bytes": "0"}
        yield both


def test_two_plain_servers_are_linked_by_the_printed_command(own_regions):
    east, west = own_regions.east, own_regions.west
    printed = run([cairn_binary(), "admin", "region", "invite"], admin_environment(west)).stdout.decode()
    _, *words, token, flag, _ = printed.splitlines()[-1].split()
    run([cairn_binary(), *words, token, flag, "west"], admin_environment(east))

    here, there = region(east, "list"), region(west, "list")
    assert here["number"] != there["number"]
    (entry,) = here["regions"]
    assert (entry["cluster"], entry["endpoints"]) == (there["cluster"], [link_url(west)])
    assert region(east, "join", token, "--name", "west")["known_there_as"] == "us-east-1-2", "a join can be repeated"
    for store in (east, west):
        restart_with(store)
    assert (states(east), states(west)) == ({"west": "connected"}, {"us-east-1-2": "connected"})
    assert token not in east.logs() + west.logs()


def test_a_port_with_its_own_certificate_takes_the_link_too(own_regions, folder):
    east, west = own_regions.east, own_regions.west
    restart_with(west, "--tls-certificate", f"{folder}/host.crt", "--tls-key", f"{folder}/host.key")
    own_regions.link()
    assert (states(east), states(west)) == ({"west": "connected"}, {"east": "connected"})
    pin = ["set", "west", "--endpoint", link_url(west), "--ca"]
    assert region(east, *pin, folder / "ca.crt")["state"] == "connected"
    assert region(east, *pin, folder / "other-ca.crt")["state"] == "wrong-ca"


def test_a_token_works_once_and_for_a_limited_time(own_regions, third):
    east, west = own_regions.east, own_regions.west
    short, token = (region(west, "invite", *more)["token"] for more in (["--valid-for", "1"], ["--name", "east"]))
    expired = time.monotonic() + 1.1
    assert "made the token itself" in refusal(west, "join", token, "--name", "me")
    assert "not a whole token" in refusal(east, "join", token[:-9], "--name", "west")
    assert "not a name for a region" in refusal(east, "join", token, "--name", "West")
    assert "no account 'nobody'" in refusal(east, "join", token, "--name", "west", "--accounts", "nobody")
    nowhere = f"https://127.0.0.1:{free_port()}"
    assert "cannot call back" in refusal(east, "join", token, "--name", "west", "--endpoint", nowhere)
    assert states(east) == states(west) == {}

    region(east, "join", token, "--name", "west")
    assert "used already or has expired" in refusal(third, "join", token, "--name", "west")
    wait_until(lambda: time.monotonic() > expired, "the short token expires")
    assert "used already or has expired" in refusal(third, "join", short, "--name", "west")
    assert "1 to 3600 seconds" in refusal(west, "invite", "--valid-for", "3601")
    assert "is called 'west' already" in refusal(east, "join", region(third, "invite")["token"], "--name", "west")
    region(west, "remove", "east")
    assert "used already or has expired" in refusal(east, "join", token, "--name", "west")
    assert states(west) == states(third) == {}


def test_each_fault_of_the_link_has_its_own_state(own_regions, third):
    east, west = own_regions.link().east, own_regions.west

    def state_at(url):
        return region(east, "set", "west", "--endpoint", url)["state"]

    assert state_at(link_url(third)) == "other-cluster"
    region(third, "invite")
    assert state_at(link_url(third)) == "other-cluster", "a link CA in that cluster must not change the state"
    assert state_at(f"https://127.0.0.1:{free_port()}") == "unreachable"
    assert state_at(own_regions.to_west.url) == "connected"
    own_regions.to_west.freeze()
    assert states(east)["west"] in ("timed-out", "unreachable")
    own_regions.restore()
    assert states(east) == {"west": "connected"}

    region(west, "remove", "east")
    assert states(east) == {"west": "key-refused"}
    assert "linked already" in refusal(east, "join", region(west, "invite")["token"], "--name", "west")
    region(east, "remove", "west")
    own_regions.link()
    assert (states(east), states(west)) == ({"west": "connected"}, {"east": "connected"})


def test_replication_goes_on_after_the_link_key_is_replaced(own_regions):
    east, west = own_regions.link().east, own_regions.west
    bucket = own_regions.replicate("photos", "--two-way")
    region(west, "remove", "east")
    for store, key in ((east, "from-east"), (west, "from-west")):
        store.s3().put_object(Bucket=bucket, Key=key, Body=os.urandom(3 << 20))
    wait_until(lambda: "link key" in (own_regions.route(bucket)["reason"] or ""), "status names the revoked key")
    assert len(versions_of(east, bucket)) == len(versions_of(west, bucket)) == 1
    region(east, "remove", "west")
    own_regions.link().assert_equal(bucket)
    assert len(versions_of(west, bucket)) == 2


def test_set_changes_only_what_it_names(own_regions):
    east = own_regions.link().east

    def after(*words):
        entry = region(east, "set", *words)
        return entry["name"], entry["bytes_per_second"], entry["requests_per_second"], entry["state"]

    assert after("west", "--bandwidth", "2MiB", "--requests", "50") == ("west", 2 << 20, 50, "connected")
    assert b" 2MiB/s " in run([cairn_binary(), "admin", "region", "list"], admin_environment(east)).stdout
    assert after("west", "--name", "oregon", "--requests", "0") == ("oregon", 2 << 20, None, "connected")
    assert "no region 'west'" in refusal(east, "set", "west", "--requests", "1")
    assert "no region 'west'" in refusal(east, "remove", "west")
    assert "Write https://" in refusal(east, "set", "oregon", "--endpoint", "http://127.0.0.1:9000")


def test_a_balancer_is_trusted_only_with_its_ca_and_only_for_its_cluster(balanced, folder):
    def set_west(*options):
        return region(balanced.east, "set", "west", *options)

    endpoint = balanced.front.options[:2]
    assert set_west(*endpoint)["state"] == "wrong-ca", "the balancer has no certificate of the link CA"
    assert set_west(*endpoint, "--ca", folder / "other-ca.crt")["state"] == "wrong-ca"
    with balancer(folder, balanced.west, forwarded=()) as silent:
        assert "trusted-proxies" in set_west(*silent.options)["problem"]
    with balancer(folder, balanced.west, [("X-Forwarded-Proto", "https"), ("x-cairn-link-to", "1" * 32)]) as astray:
        assert set_west(*astray.options)["state"] == "other-cluster"
    with balancer(folder, balanced.west, [("X-Forwarded-Proto", "https"), ("x-cairn-link-versions", "8-9")]) as newer:
        assert set_west(*newer.options)["state"] == "incompatible-release"
    with balancer(folder, balanced.west, [("X-Forwarded-Proto", "https"), ("x-cairn-link-versions", "1-2")]) as next_:
        assert set_west(*next_.options)["state"] == "connected"


def test_the_link_key_opens_only_the_link_and_only_over_tls(balanced):
    west, hello, key = balanced.west, balanced.hello, balanced.key
    west.s3().create_bucket(Bucket="secret")

    def plain(port, *request):
        with closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
            return status_of(connection, *request)

    def over_tls(*request):
        with closing(link_connection(west)) as connection:
            return status_of(connection, *request)

    assert over_tls(hello) == 200
    assert plain(west.port, hello) == 403
    assert plain(west.port, {**hello, "X-Forwarded-Proto": "https"}) == 403, "only a trusted proxy is believed"
    assert over_tls({**hello, "authorization": "Bearer " + "0" * 64}) == 401
    assert over_tls({**hello, "x-cairn-link-from": "1" * 32}) == 401
    assert over_tls({**hello, "x-cairn-link-head-bytes": str(1 << 40)}) == 400
    for headers in (key, hello):
        assert plain(west.port, headers, "PUT", "/secret/key") in (400, 403)
        assert over_tls(headers, "PUT", "/secret/key") == 400
        assert plain(west.admin_port, headers, "POST", "/admin/v1/account/list") == 403
    assert west.s3().list_objects_v2(Bucket="secret")["KeyCount"] == 0

    secret = key["authorization"].split()[1]
    for store in (balanced.east, west):
        assert secret not in store.logs()
        assert store.stop() == 0
        files = [file for disk in store.disks() for file in disk.glob("meta*/**/*") if file.is_file()]
        stored = b"".join(file.read_bytes() for file in files)
        assert b"https://127.0.0.1:" in stored, "these files hold the settings of the link"
        assert bytes.fromhex(secret) not in stored and b"PRIVATE KEY" not in stored


def test_a_revoked_key_is_refused_on_an_open_connection(balanced):
    with closing(link_connection(balanced.west)) as connection:
        assert status_of(connection, balanced.hello) == 200
        region(balanced.west, "remove", "east")
        # A call that is sent five seconds after the removal must be refused: the cached key has expired by then.
        wait_until(lambda: status_of(connection, balanced.hello) == 401, "the key is refused", seconds=5)
