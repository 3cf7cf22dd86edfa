"""TLS on the S3 port and on the admin port, and clients behind proxies. The certificates come from OpenSSL.

A proxy reports its client's address in the HTTP header X-Forwarded-For, or with the PROXY protocol. That protocol
sends one header at the start of the connection, before TLS and HTTP."""

import os
import socket
import ssl
import struct
from contextlib import ExitStack, contextmanager

import pytest
from botocore.config import Config

from harness.bucket_logs import allow_logs, lines_in
from harness.bucket_policies import set_policy, statement
from harness.deployment import DOMAIN, Admin, Server
from harness.processes import cairn_binary, root_environment, run
from harness.raw_http import connect, read_response, send
from harness.sessions import new_client
from harness.signing import plain
from harness.telemetry import wait_for_log_line
from harness.tls import ELLIPTIC, issue, new_certificate
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs servers of its own")

# The servers trust PROXY but not STRANGER. CLIENT is the address that a proxy reports for its client.
PROXY, STRANGER, CLIENT = "127.0.0.5", "127.0.0.9", "192.0.2.7"
FORWARDED = [("X-Forwarded-For", CLIENT), ("X-Forwarded-Proto", "https")]
CUSTOMER_KEY = [  # 32 zero bytes
    ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
    ("x-amz-server-side-encryption-customer-key", "A" * 43 + "="),
    ("x-amz-server-side-encryption-customer-key-md5", "cLyPS3KoaSFGi/joRB3OUQ=="),
]

# A "fact" is something that a bucket policy can test about a request: the client's address, or its use of TLS. The
# bucket `facts` has one object for each fact below. Anybody may read that object if the fact's condition is true. So
# the readable objects show what the server believes about a request.
FACTS = {
    **{address: {"IpAddress": {"aws:SourceIp": address}} for address in (PROXY, STRANGER, CLIENT)},
    "secure": {"Bool": {"aws:SecureTransport": True}},
    "1.2": {"NumericEquals": {"s3:TlsVersion": 1.2}},
    "1.3": {"NumericGreaterThan": {"s3:TlsVersion": "1.2"}},
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """A folder with a certificate authority and three certificates that it has issued."""
    folder = tmp_path_factory.mktemp("certificates")
    new_certificate(folder, "ca", ELLIPTIC, "-addext", "keyUsage=keyCertSign")
    issue(folder, "first", "IP:127.0.0.1")
    issue(folder, "buckets", f"DNS:{DOMAIN},DNS:*.{DOMAIN}", ["rsa:2048"])
    issue(folder, "changing", "DNS:changing.test")
    return folder


def tls_flags(folder, prefix):
    names = ("first", "buckets", "changing")
    chains, keys = (",".join(f"{folder}/{name}.{ending}" for name in names) for ending in ("crt", "key"))
    return [f"--{prefix}-certificate", chains, f"--{prefix}-key", keys]


@contextmanager
def running(directory, flags, ca_file=None):
    """Runs a server with the bucket `facts`. `server.boto` is a client of the root account."""
    server = Server(directory, extra=["--trusted-proxies", "10.0.0.1,127.0.0.4/30", *flags])
    server.disk_count, server.ca_file = 1, ca_file and str(ca_file)
    try:
        server.start()
        config = Config(s3={"addressing_style": "path"}, retries={"total_max_attempts": 1}, proxies={})
        url = f"https://{server.host}" if ca_file else server.endpoint
        server.boto = s3 = new_client("s3", server, server.region, url, config, verify=server.ca_file)
        s3.create_bucket(Bucket="facts")
        for fact in FACTS:
            s3.put_object(Bucket="facts", Key=fact)
        rules = [statement("facts", "Allow", "*", "s3:GetObject", f"/{fact}", Condition=FACTS[fact]) for fact in FACTS]
        set_policy(s3, "facts", *rules)
        yield server
    finally:
        server.close()


@pytest.fixture(scope="module")
def secure(folder):
    """A server with TLS on both ports. Its proxies use the PROXY protocol."""
    flags = [*tls_flags(folder, "tls"), *tls_flags(folder, "admin-tls"), "--proxy-protocol", "true"]
    flags += ["--insecure-sse-c", "false", "--connections-max", "16"]
    with running(folder / "secure", flags, folder / "ca.crt") as server:
        yield server


@pytest.fixture(scope="module")
def proxied(folder):
    """A server without TLS. Its proxies use X-Forwarded-*."""
    with running(folder / "proxied", []) as server:
        yield server


def dial(server, source=STRANGER, header=b"", host="127.0.0.1", port=None, version=ssl.TLSVersion.TLSv1_3):
    """Connects from the address `source`, sends a PROXY header, and makes the TLS handshake if the server has TLS."""
    connection = socket.create_connection(("127.0.0.1", port or server.port), DEADLINE_SECONDS, (source, 0))
    connection.sendall(header)
    if not server.ca_file:
        return connection
    context = ssl.create_default_context(cafile=server.ca_file)
    context.maximum_version = version
    context.set_alpn_protocols(["h2", "http/1.1"])
    return context.wrap_socket(connection, server_hostname=host)


def ask(connection, request):
    connection.sendall(request.to_bytes())
    return read_response(connection, request.method)


def facts(connection, headers=()):
    """Returns the names of the `FACTS` that the server finds true for requests on this connection."""
    with connection:
        requests = {fact: plain("GET", f"/facts/{fact}", "127.0.0.1", headers=headers) for fact in FACTS}
        return {fact for fact, request in requests.items() if ask(connection, request).status == 200}


def shown_name(server, host, port):
    """Returns the common name of the certificate that the server presents for this host name."""
    with dial(server, host=host, port=port) as connection:
        return connection.getpeercert()["subject"][0][0][1]


def location(server, connection, headers=()):
    """Completes an upload on this connection, and returns the URL in the answer."""
    upload = server.boto.create_multipart_upload(Bucket="facts", Key="parts")["UploadId"]
    etag = server.boto.upload_part(Bucket="facts", Key="parts", UploadId=upload, PartNumber=1, Body=b"1")["ETag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    body = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
    request = plain("POST", "/facts/parts", DOMAIN, [("uploadId", upload)], headers, body)
    with connection:
        return ask(connection, server.signer().sign(request)).xml().findtext("Location")


def version_1():
    """Returns a header in version 1 of the PROXY protocol, which names CLIENT as the source."""
    return f"PROXY TCP4 {CLIENT} 127.0.0.1 50000 443\r\n".encode()


def version_2(tls=b""):
    """Returns the same header in the binary version 2. `tls` is the TLS version that the proxy reports for CLIENT."""
    body = socket.inet_aton(CLIENT) + socket.inet_aton("127.0.0.1") + struct.pack("!HH", 50000, 443)
    if tls:
        body += struct.pack("!BHBIBH", 0x20, 8 + len(tls), 1, 0, 0x21, len(tls)) + tls
    return b"\r\n\r\n\0\r\nQUIT\n\x21\x11" + struct.pack("!H", len(body)) + body


def test_objects_and_customer_keys_travel_over_tls(secure):
    for size in (0, 100, 3_000_000):
        for encryption in ({}, {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}):
            body = os.urandom(size)
            secure.boto.put_object(Bucket="facts", Key="object", Body=body, **encryption)
            assert secure.boto.get_object(Bucket="facts", Key="object", **encryption)["Body"].read() == body


def test_policies_and_links_see_the_tls_of_the_connection(secure):
    assert facts(dial(secure)) == {STRANGER, "secure", "1.3"}
    assert facts(dial(secure, version=ssl.TLSVersion.TLSv1_2)) == {STRANGER, "secure", "1.2"}
    assert location(secure, dial(secure)) == f"https://{DOMAIN}/facts/parts"


def test_plain_http_and_old_versions_of_tls_are_refused(secure):
    answer = send(secure.address, plain("GET", "/", secure.host))
    assert answer.status == 400 and b"use https://" in answer.body
    old = ["openssl", "s_client", "-connect", secure.host, "-tls1_1", "-cipher", "DEFAULT@SECLEVEL=0"]
    assert run(old, check=False, input=b"").returncode != 0
    wait_for_log_line(secure, "connection refused", "incompatible")


def test_the_host_name_chooses_the_certificate(secure):
    for port in (secure.port, secure.admin_port):
        names = [shown_name(secure, host, port) for host in ("127.0.0.1", DOMAIN, f"photos.{DOMAIN}")]
        assert names == ["first", "buckets", "buckets"]


@pytest.mark.slow
def test_a_changed_certificate_is_used_once_its_key_has_changed_too(secure, folder):
    def names():
        return {shown_name(secure, "changing.test", port) for port in (secure.port, secure.admin_port)}

    opened_earlier = dial(secure, host="changing.test")
    issue(folder, "renewed", "DNS:changing.test")
    (folder / "renewed.crt").replace(folder / "changing.crt")
    wait_for_log_line(secure, "changing.key", "does not belong")
    assert names() == {"changing"}
    (folder / "renewed.key").replace(folder / "changing.key")
    wait_until(lambda: names() == {"renewed"}, "both ports show the new certificate")
    assert "secure" in facts(opened_earlier)


def test_stalled_handshakes_lock_nobody_out(secure):
    # The server takes 16 connections, and a handshake times out after 10 s. If the server waited for these timeouts,
    # the last connection would get its turn after 200 s, and so miss the deadline.
    with ExitStack() as stack:
        for _ in range(20 * 16):
            stack.enter_context(connect(secure.address)).sendall(b"\x16\x03\x01")
        assert "secure" in facts(dial(secure))


@pytest.mark.slow
def test_the_admin_command_verifies_the_certificate_of_the_server(secure):
    admin, trust = Admin(f"https://127.0.0.1:{secure.admin_port}"), ["--ca-file", secure.ca_file]
    assert admin.show("status", *trust)["disks"] and "runs_collected" in admin.show("collect", *trust)
    assert "UnknownIssuer" in admin.refusal("status")
    assert "not valid for name" in Admin(f"https://localhost:{secure.admin_port}").refusal("status", *trust)


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("--admin-listen 192.0.2.1:9002", "other than loopback needs TLS"),
        ("--tls-certificate first.crt", "tls-key: must name one file for each"),
        ("--tls-certificate first.crt --tls-key buckets.key", "does not belong to the certificate"),
        ("--tls-certificate missing.crt --tls-key first.key", "missing.crt"),
        ("--trusted-proxies 10.0.0.0/33", "not an address or a network"),
        ("--proxy-protocol true", "needs trusted-proxies"),
    ],
)
def test_wrong_settings_are_refused_before_a_disk_is_touched(folder, tmp_path, flags, message):
    command = [cairn_binary(), "server", "--data", tmp_path, *flags.split()]
    done = run(command, root_environment(), check=False, cwd=folder)
    assert done.returncode != 0 and message in (done.stdout + done.stderr).decode(), done
    assert not any(tmp_path.iterdir())


def test_forwarded_headers_count_only_from_trusted_proxies(proxied):
    assert facts(dial(proxied, PROXY), FORWARDED) == {CLIENT, "secure"}
    wait_for_log_line(proxied, "request refused", f"from={CLIENT}")
    assert facts(dial(proxied, STRANGER), FORWARDED) == {STRANGER}
    assert facts(dial(proxied, PROXY)) == {PROXY}
    assert facts(dial(proxied, PROXY), [("X-Forwarded-For", f"{CLIENT}, {STRANGER}, 10.0.0.1")]) == {STRANGER}
    assert location(proxied, dial(proxied, PROXY), FORWARDED).startswith("https://")
    assert location(proxied, dial(proxied, STRANGER), FORWARDED).startswith("http://")
    with dial(proxied, PROXY, version_1()) as connection:
        assert ask(connection, plain("GET", f"/facts/{CLIENT}", proxied.host)).status == 400


def test_customer_keys_need_tls_between_the_client_and_the_proxy(proxied):
    put = proxied.signer().sign(plain("PUT", "/facts/secret", proxied.host, headers=CUSTOMER_KEY))
    with dial(proxied, PROXY) as connection:
        assert ask(connection, put.with_headers(*FORWARDED)).status == 200
        assert b"secure connection" in ask(connection, put.with_headers(("X-Forwarded-For", CLIENT))).body


def test_the_proxy_protocol_counts_only_from_trusted_proxies(secure):
    for header in (version_1(), version_2()):
        assert facts(dial(secure, PROXY, header)) == {CLIENT, "secure", "1.3"}
        with pytest.raises(ssl.SSLError):
            dial(secure, STRANGER, header)
    assert facts(dial(secure, PROXY, version_2(b"TLSv1.2"))) == {CLIENT, "secure", "1.2"}
    with pytest.raises((ssl.SSLError, ConnectionError)):
        dial(secure, PROXY)
    wait_for_log_line(secure, "sent no PROXY header", PROXY)


def test_forwarded_headers_are_ignored_with_the_proxy_protocol(tmp_path):
    with running(tmp_path, ["--proxy-protocol", "true"]) as server:
        assert facts(dial(server, PROXY, version_1()), FORWARDED) == {CLIENT}
        assert facts(dial(server, PROXY, b"PROXY UNKNOWN\r\n"), FORWARDED) == {PROXY}
        assert facts(dial(server, PROXY, version_2(b"TLSv1.3"))) == {CLIENT, "secure", "1.3"}


def test_the_access_log_of_a_bucket_names_the_cipher_suite(secure):
    s3 = secure.boto
    s3.create_bucket(Bucket="logged")
    allow_logs(s3, "logged")
    enabled = {"LoggingEnabled": {"TargetBucket": "logged", "TargetPrefix": ""}}
    for status in (enabled, {}):
        s3.head_bucket(Bucket="logged")
        s3.put_bucket_logging(Bucket="logged", BucketLoggingStatus=status)
    [line] = lines_in(s3, "logged")
    assert line.tls == "TLSv1.3"
    assert line.cipher in [suite["name"] for suite in ssl.create_default_context().get_ciphers()]
