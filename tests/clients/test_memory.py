"""Many large uploads at once: all of them finish, and the process stays within its memory limit."""

import hashlib
import shutil
import socket
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from conftest import closed_after_test
from harness.deployment import Cluster
from harness.files import pattern
from harness.memory_group import MemoryGroup
from harness.processes import cairn_binary, clean_environment, run
from harness.raw_http import Request, connect, read_response
from harness.signing import UNSIGNED, plain
from harness.steady_load import COUNTS_PREFIX

MIB = 1024 * 1024
UPLOADS = 256
UPLOAD_BYTES = 12 * MIB  # several blobs; all uploads together are three times the memory limit
DECLARED_BYTES = 1024 * MIB  # the Content-Length of the uploads that are interrupted
GATEWAY_BYTES_MAX = 1024 * MIB
SHARED_MEMORY = Path("/dev/shm")

pytestmark = [pytest.mark.heavy, pytest.mark.alone, pytest.mark.timeout(900)]

# Each test with this mark stores 4.5 GiB of fragments. They run one at a time, so that `ROOM_BYTES` is enough.
ONE_AT_A_TIME = pytest.mark.xdist_group("floods")
ROOM_BYTES = 8 * 1024 * MIB  # the free memory that is needed to keep a cluster's files in /dev/shm


@pytest.fixture
def cluster_in_memory(request, work_directory):
    """A cluster for this test alone, not started yet. Its files are in /dev/shm if there is room.

    These tests write gigabytes within seconds. On the disk of a virtual machine, every sync would then take five
    seconds or more. Requests would fail, including those of other tests that run at the same time.
    """
    in_memory = SHARED_MEMORY.is_dir() and min(shutil.disk_usage(SHARED_MEMORY).free, available_bytes()) > ROOM_BYTES
    directory = tempfile.mkdtemp(prefix="cairn-flood-", dir=SHARED_MEMORY if in_memory else work_directory)
    yield from closed_after_test(request, Cluster(Path(directory)))


def available_bytes():
    """Returns the memory that the machine can still give out."""
    return kib_field("/proc/meminfo", "MemAvailable")


def kib_field(path, name):
    """Reads a line such as `VmHWM: 1024 kB` from a file in /proc. Returns bytes."""
    line = next(line for line in Path(path).read_text().splitlines() if line.startswith(f"{name}:"))
    return int(line.split()[1]) * 1024


def begin(store, bucket, key, length):
    """Sends the headers of a PUT to the first gateway. Returns the connection, on which the caller sends the body."""
    headers = [("Host", store.host), ("x-amz-content-sha256", UNSIGNED), ("Content-Length", str(length))]
    request = store.signer().sign(Request("PUT", f"/{bucket}/{key}", headers=headers))
    connection = connect(store.address)
    connection.settimeout(600)
    connection.sendall(request.head_bytes())
    return connection


def peak_bytes(pid):
    """Returns the peak resident memory of a process, in bytes."""
    return kib_field(f"/proc/{pid}/status", "VmHWM")


def upload_at_once(store, bucket):
    block = pattern(MIB, 1)
    digest = hashlib.md5(block * (UPLOAD_BYTES // MIB)).hexdigest()
    connections = [begin(store, bucket, f"upload/{number}", UPLOAD_BYTES) for number in range(UPLOADS)]

    def upload(connection):
        for _ in range(UPLOAD_BYTES // MIB):
            connection.sendall(block)
        with connection:
            return read_response(connection, "PUT")

    with ThreadPoolExecutor(UPLOADS) as pool:
        answers = list(pool.map(upload, connections))
    assert {answer.status for answer in answers} == {200}, [str(answer) for answer in answers if answer.status != 200][:3]
    assert {answer.header("etag") for answer in answers} == {f'"{digest}"'}


def interrupt_uploads(store, bucket):
    block = pattern(MIB, 2)
    connections = [begin(store, bucket, f"broken/{number}", DECLARED_BYTES) for number in range(UPLOADS)]

    def feed(connection):
        for _ in range(UPLOAD_BYTES // MIB):
            connection.sendall(block)
        connection.close()

    with ThreadPoolExecutor(UPLOADS) as pool:
        list(pool.map(feed, connections))


@ONE_AT_A_TIME
def test_256_uploads_at_once_stay_within_the_memory_limit_of_a_gateway(cluster_in_memory):
    cluster_in_memory.start().s3().create_bucket(Bucket="flood")
    upload_at_once(cluster_in_memory, "flood")
    assert peak_bytes(cluster_in_memory.processes("gateway")[0]["pid"]) < GATEWAY_BYTES_MAX


@ONE_AT_A_TIME
def test_256_interrupted_uploads_stay_within_the_memory_limit_of_a_gateway(cluster_in_memory):
    cluster_in_memory.start().s3().create_bucket(Bucket="flood")
    interrupt_uploads(cluster_in_memory, "flood")
    assert peak_bytes(cluster_in_memory.processes("gateway")[0]["pid"]) < GATEWAY_BYTES_MAX
    assert cluster_in_memory.s3().list_objects_v2(Bucket="flood")["KeyCount"] == 0


@pytest.fixture
def small_container():
    try:
        group = MemoryGroup(512 * MIB)
    except OSError as error:
        pytest.skip(f"needs the right to make a control group with a memory limit: {error}")
    yield group
    group.remove()


def upload_small_objects(store, bucket):
    """Uploads 128 MiB in objects so small that they are stored with the metadata. This fills the metadata's caches,
    logs and write buffers."""
    body = pattern(16 * 1024, 3)

    def upload(number):
        with begin(store, bucket, f"small/{number}", len(body)) as connection:
            connection.sendall(body)
            return read_response(connection, "PUT").status

    with ThreadPoolExecutor(32) as pool:
        assert set(pool.map(upload, range(8192))) == {200}


def stall_downloads(store, bucket):
    """Starts 400 downloads without reading them, so that they use up the memory for downloads. The last download
    therefore begins without free memory. Checks that it can still be read to its end."""
    connections = [connect(store.address) for _ in range(400)]
    for number, connection in enumerate(connections):
        request = plain("GET", f"/{bucket}/upload/{number % UPLOADS}", store.host)
        connection.sendall(store.signer().sign(request).to_bytes())
        assert connection.recv(1, socket.MSG_PEEK)
    assert read_response(connections[-1], "GET").body == pattern(MIB, 1) * (UPLOAD_BYTES // MIB)
    for connection in connections:
        connection.close()


def test_a_server_with_512_mib_survives_the_upload_tests(small_container, own_server, full_form):
    command = [*small_container.launcher, cairn_binary(), "config", "print", "server"]
    printed = run(command, clean_environment(CAIRN_DATA="d")).stdout
    assert b"# memory is not set: here it is 512MiB" in printed
    own_server.launcher = small_container.launcher
    server = own_server.start()
    server.s3().create_bucket(Bucket="tight")
    for load in [upload_small_objects, upload_at_once, stall_downloads, *([interrupt_uploads] if full_form else [])]:
        load(server, "tight")
        print(f"{COUNTS_PREFIX}{load.__name__} in 512 MiB: peak of {peak_bytes(server.daemon.pid) // MIB} MiB")
    if full_form:
        suites = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "test_multipart.py", "test_real_tree.py"]
        run(suites, clean_environment(CAIRN_TEST_ENDPOINT=server.endpoint), 800, cwd=Path(__file__).parent)
    server.daemon.require_running()
    # The recovery after a crash must fit into the same memory.
    server.kill()
    assert server.start().s3().list_objects_v2(Bucket="tight", Prefix="upload/")["KeyCount"] == UPLOADS
