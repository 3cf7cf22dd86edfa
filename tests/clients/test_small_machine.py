"""A server with one disk lives in 256 MiB: the kernel kills nothing, and no client fails."""

import io
import json
import os
import shutil
import socket
import zipfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from urllib.parse import urlsplit

import pytest
from botocore.config import Config

from harness import manual, pictures
from harness.console_http import Visitor
from harness.deployment import Admin, Deployment
from harness.dropin import PASSWORD, ROOT, USER
from harness.files import pattern
from harness.identity import minio_admin
from harness.memory_group import MemoryGroup
from harness.processes import Daemon, cairn_binary, clean_environment, free_port, run, wait_ready
from harness.queries import select
from harness.raw_http import connect, read_response, send
from harness.signing import plain
from harness.steady_load import COUNTS_PREFIX
from harness.telemetry import metric_sum
from harness.waiting import wait_until

MIB = 1024 * 1024
LIMIT = 256 * MIB
CLIENTS = 16
LARGE_BYTES = 20 * MIB  # two blobs, or three parts; one object of each client adds up to more than the limit
SMALL_BYTES = 16_000  # stored with the metadata
SMALL_OBJECTS = 2_048  # twice the metadata's cache, and twice its write buffers
BUCKET = "small"

pytestmark = [pytest.mark.heavy, pytest.mark.alone, pytest.mark.timeout(900)]

# Rust and jemalloc both count the cores with this call.
SIXTY_FOUR_CORES = r"""
#include <string.h>
int sched_getaffinity(int process, size_t size, char *cores) {
    memset(cores, 0, size);
    memset(cores, 0xff, 8);
    return 0;
}
"""


@pytest.fixture(scope="module")
def body():
    """Returns a function that gives each number its own bytes."""
    source = pattern(LARGE_BYTES + SMALL_OBJECTS, 1)
    return lambda number, size=LARGE_BYTES: source[number : number + size]


@pytest.fixture
def group(request):
    try:
        group = MemoryGroup(getattr(request, "param", LIMIT))
    except OSError as error:
        pytest.skip(f"needs the right to make a control group with a memory limit: {error}")
    yield group
    group.remove()


@pytest.fixture
def server(group, own_server, tmp_path):
    """A server with one disk in the group, not started yet. It runs a copy of the binary that is not in the page cache,
    because a cached page counts only for the group that has read it first."""
    binary = shutil.copy(cairn_binary(), tmp_path / "cairn")
    with open(binary, "rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    own_server.launcher = [*group.launcher, "sh", "-c", 'shift && exec "$0" "$@"', binary]
    own_server.disk_count = 1
    return own_server


@contextmanager
def fitting(group, name):
    """Fails if the block does not fit into the group, and prints its peaks."""
    try:
        with group.watched() as peaks:
            yield peaks
    finally:
        figures = f"{peaks.anonymous // MIB} MiB anonymous, {peaks.together // MIB} MiB with sockets"
        print(f"{COUNTS_PREFIX}{name} in {group.limit_bytes // MIB} MiB: peak of {figures}")
        assert group.kills() == 0, f"the kernel has killed the server during {name}"
    assert peaks.together < group.limit_bytes


def client_of(store):
    """Returns boto3 with its default timeouts, but without retries, which would hide failures."""
    return store.client("s3", config=Config(retries={"total_max_attempts": 1}, max_pool_connections=64, proxies={}))


def in_parallel(work, count=CLIENTS):
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(work, range(count)))


def put_all(s3, folder, body, count=CLIENTS, size=LARGE_BYTES):
    in_parallel(lambda number: s3.put_object(Bucket=BUCKET, Key=f"{folder}/{number}", Body=body(number, size)), count)


def compare_all(s3, folder, body, count=CLIENTS, size=LARGE_BYTES):
    def compare(number):
        is_same = s3.get_object(Bucket=BUCKET, Key=f"{folder}/{number}")["Body"].read() == body(number, size)
        assert is_same, f"{folder}/{number} has other bytes"

    in_parallel(compare, count)


def follow_the_readme(server, home):
    (home / ".local/share").mkdir(parents=True)
    (home / ".local/share/cairn").symlink_to(server.data)
    pair = f"CAIRN_ROOT_ACCESS_KEY={server.access_key}\nCAIRN_ROOT_SECRET_KEY={server.secret_key}\n"
    (server.disks()[0] / "root-credentials").write_text(pair)
    readme = manual.CHECKOUT / "README.md"
    (upload,) = (block for block in manual.blocks_of_page(readme, "First upload", "sh") if "s3 cp" in block)
    environment = clean_environment(HOME=str(home), PATH=manual.shell_of(server)["PATH"])
    run([*manual.BASH, upload], environment, cwd=manual.CHECKOUT)
    assert client_of(server).get_object(Bucket="notes", Key="README.md")["Body"].read() == readme.read_bytes()


def visit_the_console(server, data):
    visitor = Visitor(server.console_url).sign_in(server)
    assert b"<title>Cairn</title>" in visitor.send("GET", "").data
    assert visitor.admin("activity/show").status == 200
    at = {"bucket": BUCKET, "key": "console/file"}
    assert visitor.s3("PUT", at, body=data).status == 200
    assert b"console/file" in visitor.s3("GET", {"bucket": BUCKET, "list-type": "2", "prefix": "console/"}).data
    is_same = visitor.send("GET", visitor.link("object", **at)).data == data
    assert is_same


def test_the_first_upload_the_console_and_16_parallel_uploads(group, server, body, tmp_path):
    server.extra, server.segment_size = ["--memory", "256MiB"], None
    with fitting(group, "the start and the first upload"):
        follow_the_readme(server.start(), tmp_path)
    s3, shell, file = client_of(server), manual.shell_of(server), tmp_path / "file"
    s3.create_bucket(Bucket=BUCKET)
    file.write_bytes(body(0))
    with fitting(group, "small objects"):
        put_all(s3, "small", body, SMALL_OBJECTS, SMALL_BYTES)
    with fitting(group, "single PUTs and the console"), ThreadPoolExecutor() as pool:
        visit = pool.submit(visit_the_console, server, body(0))
        put_all(s3, "single", body)
        visit.result()
    with fitting(group, "multipart uploads"):
        in_parallel(lambda number: s3.upload_fileobj(io.BytesIO(body(number)), BUCKET, f"parts/{number}"))
    with fitting(group, "aws s3 cp"):
        once = shell | {"AWS_MAX_ATTEMPTS": "1"}
        in_parallel(lambda number: run(["aws", "s3", "cp", file, f"s3://{BUCKET}/aws/{number}"], once))
    with fitting(group, "the restart after a crash, and downloads"):
        server.kill()
        s3 = client_of(server.start())
        compare_all(s3, "small", body, SMALL_OBJECTS, SMALL_BYTES)
        compare_all(s3, "single", body)
        compare_all(s3, "parts", body)
        compare_all(s3, "aws", lambda _, size: body(0, size))
        assert server.stop() == 0


def test_the_drop_in_takes_its_budget_from_the_container(group, links, body):
    store, admin = Deployment(), Admin(f"http://127.0.0.1:{free_port()}")
    store.endpoints, store.access_key, store.secret_key = [f"http://127.0.0.1:{free_port()}"], USER, PASSWORD
    command = [links / "minio", "server", links / "data", "--address", store.host, "--console-address", "127.0.0.1:0"]
    environment = clean_environment(HOME=str(links), CAIRN_ADMIN_LISTEN=admin.url.removeprefix("http://"), **ROOT)
    daemon = Daemon([*group.launcher, *command], links / "minio.log", environment)
    try:
        with fitting(group, "minio server"):
            wait_ready(admin.url, daemon)
            s3 = client_of(store)
            s3.create_bucket(Bucket=BUCKET)
            put_all(s3, "single", body)
            compare_all(s3, "single", body)
        store.admin = admin
        assert metric_sum(store, 'cairn_limit_capacity{[^}]*"upload_bytes"') == LIMIT // 8
    finally:
        daemon.kill()


def derive_keys(server):
    """Each call takes 64 MiB for Argon2."""
    admin = minio_admin(server)
    in_parallel(lambda number: admin.user_add(f"user{number}", "a long secret"), 4)
    assert len(json.loads(admin.user_list())) == 4


def make_thumbnails(server):
    s3 = client_of(server)
    s3.put_object(Bucket=BUCKET, Key="fits", Body=pictures.saved(pictures.scene(1_000, 700)))
    s3.put_object(Bucket=BUCKET, Key="huge", Body=pictures.png_that_claims(4_000))

    def thumbnail(key):
        request = plain("GET", f"/{BUCKET}/{key}", server.host, [("x-oss-process", "image/resize,w_100")])
        return send(server.address, server.signer().sign(request))

    with ThreadPoolExecutor(CLIENTS) as pool:
        answers = list(pool.map(thumbnail, ["fits"] * CLIENTS))
    assert {pictures.opened(answer.body).width for answer in answers if answer.status == 200} == {100}
    assert all(answer.status == 200 or answer.error_code() == "SlowDown" for answer in answers)
    refusal = thumbnail("huge")
    assert refusal.status == 400 and b"image-memory" in refusal.body, refusal


def run_queries(server):
    s3 = client_of(server)
    s3.put_object(Bucket=BUCKET, Key="table", Body=b"text\n" + (b"x" * 999 + b"\n") * 4_000)

    def count(_):
        assert select(s3, "SELECT COUNT(*) FROM S3Object", Bucket=BUCKET, Key="table") == "4000\n"

    in_parallel(count, 4)


def download_zip_files(server):
    visitor = Visitor(server.console_url).sign_in(server)

    def download(_):
        answer = visitor.send("GET", visitor.link("folder", bucket=BUCKET, prefix="small/"))
        assert len(zipfile.ZipFile(io.BytesIO(answer.data)).namelist()) == SMALL_OBJECTS

    in_parallel(download, 2)


def take_backups(server):
    server.admin.command("job", "run", "backup", "--wait")
    server.admin.command("metadata", "backup", server.directory / "backup")


def compact_and_scrub(server):
    """Deletes three quarters of the oldest objects, so that the others must move."""
    oldest = set(sorted(server.disks()[0].rglob("segments/*.journal"))[:4])
    assert len(oldest) == 4
    keys = [{"Key": f"old/{number}"} for number in range(CLIENTS) if number % 4]
    client_of(server).delete_objects(Bucket=BUCKET, Delete={"Objects": keys})
    server.admin.command("collect")
    wait_until(lambda: not all(path.exists() for path in oldest), "a segment is compacted", 120)
    wait_until(lambda: metric_sum(server, "cairn_scrub_bytes_total"), "the scrub has read something", 120)


@pytest.fixture
def large_host(tmp_path):
    """The variables that show a process 64 cores, and give it the huge pages of a kernel with the mode `always`."""
    library = tmp_path / "cores.so"
    run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-"], input=SIXTY_FOUR_CORES.encode())
    return {"LD_PRELOAD": str(library), "MALLOC_CONF": "thp:always"}


def test_everything_at_once_on_a_large_host_and_without_the_setting(group, server, body, large_host):
    server.settings = large_host
    chores = [derive_keys, make_thumbnails, run_queries, download_zip_files, take_backups, compact_and_scrub]
    with fitting(group, "everything at once"), ThreadPoolExecutor(len(chores)) as pool:
        s3 = client_of(server.start())
        s3.create_bucket(Bucket=BUCKET)
        put_all(s3, "old", body)
        put_all(s3, "small", body, SMALL_OBJECTS, SMALL_BYTES)
        running = [pool.submit(chore, server) for chore in chores]
        for _ in range(2):
            put_all(s3, "new", body)
            compare_all(s3, "new", body)
        for chore in running:
            chore.result()
    compare_all(s3, "old", body, 1)


@pytest.mark.parametrize("group", [512 * MIB], indirect=True)
def test_huge_pages_do_not_fill_a_larger_container_either(group, server, body, large_host):
    server.settings = large_host
    with fitting(group, "uploads on a large host"):
        s3 = client_of(server.start())
        s3.create_bucket(Bucket=BUCKET)
        put_all(s3, "single", body)


def test_slow_downloads_do_not_fill_the_memory_with_the_buffers_of_sockets(group, server, body):
    s3 = client_of(server.start())
    s3.create_bucket(Bucket=BUCKET)
    put_all(s3, "single", body, 1)
    request = plain("GET", f"/{BUCKET}/single/0", server.host)
    with fitting(group, "100 slow downloads"), ExitStack() as stack:
        connections = [stack.enter_context(connect(server.address)) for _ in range(100)]
        for connection in connections:
            connection.sendall(server.signer().sign(request).to_bytes())
            assert connection.recv(1, socket.MSG_PEEK)
        for connection in connections[-4:]:
            is_same = read_response(connection, "GET").body == body(0)
            assert is_same


def list_users(server):
    """The answer is encrypted, so the call takes 64 MiB for Argon2."""
    request = plain("GET", "/minio/admin/v3/list-users", server.host, headers=[("User-Agent", "madmin-go/3")])
    return send(server.address, server.signer().sign(request))


def console_bytes(server):
    return metric_sum(server, 'cairn_limit_used{[^}]*"console_bytes"')


def test_a_zip_file_that_has_the_memory_slows_down_other_zip_files_but_no_admin_call(server, body):
    s3 = client_of(server.start())
    s3.create_bucket(Bucket=BUCKET)
    put_all(s3, "single", body, 1)
    visitor = Visitor(server.console_url).sign_in(server)
    # A few long names need as much memory as a folder with 35,000 objects: two such downloads fit, and three do not.
    entries = [{"key": "0", "name": f"{number:04000}", "size": 1, "modified": ""} for number in range(1_000)]
    form = "selection=" + json.dumps({"folders": [], "objects": entries})

    def ask():
        return visitor.send("POST", f"api/links/selection?bucket={BUCKET}&prefix=single/", body=form)

    url = ask().json()["url"]
    with ExitStack() as stack:
        for _ in range(2):
            assert (
                stack.enter_context(closing(visitor.send("POST", url, body=form, preload_content=False))).status == 200
            )
        assert list_users(server).status == 200
        refusal = ask()
        assert refusal.status == 503 and b"raise the setting `memory`" in refusal.data, refusal.data
    wait_until(lambda: console_bytes(server) == 0, "the downloads have ended")
    assert ask().status == 200


def test_selections_that_never_arrive_take_only_the_memory_of_their_first_bytes(server):
    visitor = Visitor(server.start().console_url).sign_in(server)
    console = urlsplit(server.console_url)
    headers = visitor.headers | {"Host": console.netloc, "Content-Length": "4000000"}
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    start = f"POST /api/links/selection?bucket={BUCKET}&prefix= HTTP/1.1\r\n{lines}\r\nselection=".encode()
    with ExitStack() as stack:
        for _ in range(4):
            stack.enter_context(connect((console.hostname, console.port))).sendall(start)
        wait_until(lambda: console_bytes(server) == 4 * 64 * 1024, "each selection has reserved one step")
        assert list_users(server).status == 200


def test_the_spelling_of_docker_for_the_smallest_budget_is_explained():
    printed = run([cairn_binary(), "config", "print", "server"], clean_environment(CAIRN_MEMORY="256M")).stdout.decode()
    assert "will not start. memory: 256M is too small" in printed and "M is 1,000,000" in printed


def test_a_budget_below_the_minimum_is_refused_before_the_disk_is_touched(own_server):
    own_server.disk_count, own_server.extra = 1, ["--memory", "255MiB"]
    assert own_server.launch().daemon.wait() == 1
    assert "memory: 255MiB is too small: it must be at least 256MiB" in own_server.logs()
    assert not any(own_server.disks()[0].iterdir())
