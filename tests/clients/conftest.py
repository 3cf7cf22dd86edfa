"""Fixtures and hooks of the client tests and of the fault tests in chaos/. README.md says how to run the tests, and
what they expect of the binary."""

import functools
import inspect
import os
import random
import shutil
import signal
import subprocess
import tempfile
import tomllib
from pathlib import Path

import pytest

from harness.accounts import new_bucket_name
from harness.deployment import Cluster, Server, start_deployment
from harness.files import real_tree
from harness.identity import Tenant
from harness.images import Podman, obstacle_to_containers
from harness.parts import (
    CONSOLE,
    Part,
    clients_of,
    files_missing_from_core,
    has_every_file,
    kind_of,
    parts_of_cases,
    unmatched_entries,
)
from harness.processes import Daemon, cairn_binary
from harness.regions import two_regions
from harness.steady_load import COUNTS_PREFIX
from harness.swift import sign_in

# pytest shows the values of a failed `assert` only in test files, and in these modules.
pytest.register_assert_rewrite(
    "harness.healing",
    "harness.peer_calls",
    "harness.proofs",
    "harness.targets",
    "harness.tier_site",
    "harness.traces",
    "harness.versioned_tier",
)

HERE = Path(__file__).parent
KINDS = ["external"] if os.environ.get("CAIRN_TEST_ENDPOINT") else ["server", "cluster"]
STAGES = ("fast", "heavy", "faults")
DEVICE_BYTES = 1536 * 1024 * 1024


def pytest_addoption(parser):
    parser.addoption("--seed", type=int, default=None, help="seed of everything random in the suites")
    parser.addoption("--full-form", action="store_true", help="run the long form of the tests that have one")
    parts = [part.value for part in Part]
    parser.addoption("--part", action="append", choices=parts, help="run only this part; may be given several times")


def pytest_configure(config):
    config.addinivalue_line("markers", "slow: takes over half a second; in `make test` only if CORE_SCENARIOS names it")
    config.addinivalue_line("markers", "heavy: takes minutes; runs after the fast tests")
    config.addinivalue_line("markers", "faults: kills its own processes and wipes their data")
    config.addinivalue_line("markers", "kubernetes: needs the tools of Kubernetes; runs in one test process")
    config.addinivalue_line("markers", "alone: a load test; runs while no other test runs")
    config.addinivalue_line("markers", "shared_store: uses the fixture `store`; set by itself")
    config.addinivalue_line("markers", "client(name): needs this client program or library")
    config.addinivalue_line("markers", "xdist_group(name): tests that must run in the same test process")
    config.pluginmanager.register(Distribution())
    config.stash[SEED] = seed_of(config)
    config.stash[DEPLOYMENTS] = []
    # A script's background job ignores SIGINT, and its children inherit that. Then no test could press Ctrl-C.
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def seed_of(config):
    """Returns the seed given by the pytest-xdist controller, by `--seed` or by $SEED, or else a random seed."""
    given = getattr(config, "workerinput", {}).get("seed", config.getoption("--seed"))
    return given if given is not None else int(os.environ.get("SEED") or 0) or random.randrange(1, 2**32)


class Distribution:
    """Hooks for runs in several processes (`-n`, pytest-xdist)."""

    @staticmethod
    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(node):
        """Gives every worker process the same seed."""
        node.workerinput["seed"] = node.config.stash[SEED]


SEED = pytest.StashKey()
DEPLOYMENTS = pytest.StashKey()
SHARED_STORE = pytest.StashKey()
NEXT_TEST = pytest.StashKey()
PART = pytest.StashKey()


def pytest_report_header(config):
    return f"seed of the client suites: {config.stash[SEED]} (repeat it with --seed)"


def pytest_terminal_summary(terminalreporter):
    """Shows the printed lines that start with `COUNTS_PREFIX`. Without this hook they would be lost, because
    pytest hides the output of successful tests."""
    for report in terminalreporter.getreports("passed"):
        for line in report.capstdout.splitlines():
            if line.startswith(COUNTS_PREFIX):
                terminalreporter.write_line(line)


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem():
    """Notes the part of each case of a test function. This hook sees all cases, also if the user selects only one."""
    made = yield
    if isinstance(made, list):
        for case, part in zip(made, parts_of_cases(made), strict=True):
            case.stash[PART] = part
    return made


def pytest_itemcollected(item):
    """Keeps the cluster tests of `core` in one test process, so that only one shared cluster starts."""
    if kind_of(item) == "cluster" and item.stash[PART] is Part.CORE:
        item.add_marker(pytest.mark.xdist_group("cluster"))
    # The part `arm64` selects by this mark.
    if kind_of(item):
        item.add_marker(pytest.mark.shared_store)
    # `make screenshots` selects by this word.
    if item.path.is_relative_to(CONSOLE) and ".examine(" in inspect.getsource(item.function):
        item.extra_keyword_matches.add("_looks_")


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config, items):
    """Selects the parts, and marks the tests that are listed in skips.toml and open.toml.

    Then sorts tests into stages: fast ones first, then heavy ones, then faults. Within a stage, tests are grouped by
    the kind of store that they run against (a server or a cluster), so that each store starts only a few times."""
    check_parts(config, items)
    # The console's code is the same in a cluster. Its tests of several gateways start their own.
    items[:] = [item for item in items if not (item.path.is_relative_to(CONSOLE) and kind_of(item) == "cluster")]
    select_parts(config, items)
    skips = tomllib.loads((HERE.parent / "skips.toml").read_text())
    still_open = tomllib.loads((HERE.parent / "open.toml").read_text()).get("open", [])
    for item in items:
        mark_skips(item, skips.get("client", {}))
        mark_open(item, still_open)
    yield
    items.sort(key=order_of)


def check_parts(config, items):
    """Fails if harness/parts.py names a test that does not exist, or if the mark `slow` has taken a whole file out of
    `core`. Checks nothing unless all tests were collected. An external store has no cases named `[server]`."""
    if "external" in KINDS or not has_every_file(items) or any("::" in argument for argument in config.args):
        return
    if unmatched := unmatched_entries(items):
        fail_collection(config, f"these entries of harness/parts.py match no test; rename or remove them: {unmatched}")
    if files := files_missing_from_core([(item.path.name, item.stash[PART]) for item in items]):
        fail_collection(config, f"`core` has no test of these files; take the mark `slow` from one test: {files}")


def fail_collection(config, message):
    # A failed collection reaches the report also from a worker of pytest-xdist. An exception would not.
    config.hook.pytest_collectreport(report=pytest.CollectReport("harness/parts.py", "failed", message, []))


def select_parts(config, items):
    """Deselects the tests outside the parts that `--part` names."""
    if parts := config.getoption("--part"):
        config.hook.pytest_deselected(items=[item for item in items if item.stash[PART] not in parts])
        items[:] = [item for item in items if item.stash[PART] in parts]


def order_of(item):
    """Returns the sort key of a test. Fast tests run against the server first, then against the cluster. Later stages
    use the reverse order, so that the heavy tests begin with the cluster that is still running.

    The faults of `core` are its longest tests. They come first, so that no worker is idle while the last one runs."""
    if item.stash[PART] is Part.CORE and item.get_closest_marker("faults"):
        return -1, 0
    stage = next((n for n, name in reversed(list(enumerate(STAGES))) if item.get_closest_marker(name)), 0)
    kind = kind_of(item)
    place = KINDS.index(kind) if kind in KINDS else -1
    return stage, -place if stage else place


def mark_skips(item, skipped):
    """Skips a test if its client is listed in skips.toml, with the reason given there."""
    for name in clients_of(item):
        if name in skipped:
            item.add_marker(pytest.mark.skip(reason=skipped[name]["reason"]))


def mark_open(item, still_open):
    """Marks a test as an expected failure if it is listed in open.toml, the list of known failures."""
    for entry in still_open:
        if entry["test"] in item.nodeid:
            item.add_marker(pytest.mark.xfail(reason=entry["reason"], strict=False))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item, nextitem):
    """Notes which test this process runs next, and forgets the daemons that earlier tests have ended."""
    item.stash[NEXT_TEST] = nextitem
    Daemon.recent[:] = [daemon for daemon in Daemon.recent if daemon.running()]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    """Attaches the logs of the test's processes to a failure."""
    report = yield
    if report.failed:
        report.sections[:0] = logs_of(item)
    return report


def logs_of(item):
    """Returns the logs of a test as pairs of title and text. Its own stores and daemons come first, because long
    reports get cut off. The shared store comes last, and only if the test uses it."""
    own, shared = item.config.stash[DEPLOYMENTS][::-1], item.config.stash.get(SHARED_STORE, None)
    folders = [store.directory for store in (*own, shared) if hasattr(store, "directory")]
    daemons = {daemon.log_path: daemon for daemon in reversed(Daemon.recent) if daemon.log_path.exists()}
    logs = [(f"log of the test's {store.kind}", store.logs()) for store in own]
    logs += [(f"log in {path}", daemon.log()) for path, daemon in daemons.items() if path.parent not in folders]
    if shared and "store" in item.fixturenames:
        logs.append((f"log of the shared {shared.kind}", shared.logs()))
    return logs


@pytest.fixture(scope="session")
def work_directory():
    """A directory for all files of the run, removed at the end (CAIRN_TEST_KEEP=1 keeps it)."""
    path = Path(tempfile.mkdtemp(prefix="cairn-clients-", dir=os.environ.get("CAIRN_TEST_DIR")))
    yield path
    if not os.environ.get("CAIRN_TEST_KEEP"):
        shutil.rmtree(path, ignore_errors=True)


@pytest.fixture(scope="session", params=KINDS)
def store(request, work_directory):
    """A running S3 store. A test with this fixture runs twice: against `cairn server` and against a cluster."""
    deployment = start_deployment(request.param, Path(tempfile.mkdtemp(prefix=f"{request.param}-", dir=work_directory)))
    request.config.stash[SHARED_STORE] = deployment
    yield deployment
    del request.config.stash[SHARED_STORE]
    deployment.close()


@pytest.fixture
def own_cluster(request, work_directory):
    """A cluster for this test alone. The test may kill its processes and wipe its data."""
    yield from closed_after_test(request, Cluster(Path(tempfile.mkdtemp(prefix="faults-", dir=work_directory))))


@pytest.fixture
def own_server(request, work_directory):
    """A server for this test alone, not started yet."""
    yield from closed_after_test(request, Server(Path(tempfile.mkdtemp(prefix="own-", dir=work_directory))))


@pytest.fixture
def own_regions(request, work_directory):
    """Two servers for this test alone, as the regions east and west. They are not linked yet."""
    with two_regions(work_directory, request.config.stash[DEPLOYMENTS]) as regions:
        yield regions


@pytest.fixture(scope="module")
def links():
    """A folder with the links `minio`, `mc` and `curl` to the tested binary. The servers keep their data in it.
    Every user may enter the folder, because a server that is started as root switches to another user."""
    with tempfile.TemporaryDirectory(prefix="cairn-minio-") as folder:
        os.chmod(folder, 0o755)
        for name in ("minio", "mc", "curl"):
            Path(folder, name).symlink_to(cairn_binary())
        yield Path(folder)


def closed_after_test(request, deployment):
    """Yields a deployment to a test. After the test, stops the deployment and deletes its files."""
    request.config.stash[DEPLOYMENTS].append(deployment)
    yield deployment
    request.config.stash[DEPLOYMENTS].remove(deployment)
    try:
        deployment.close()
    finally:
        shutil.rmtree(deployment.directory, ignore_errors=True)


@pytest.fixture
def s3(store):
    """A boto3 client without retries."""
    return store.s3()


@pytest.fixture(scope="session")
def seed(request):
    """The seed of this run, as printed in the header of the report."""
    return request.config.stash[SEED]


@pytest.fixture(scope="session")
def full_form(request):
    """Whether `--full-form` was given. The tests that have a long form then run in that form."""
    return request.config.getoption("--full-form")


@pytest.fixture
def seeded_random(request, seed):
    """A random generator that depends on the run's seed and the test's name."""
    return random.Random(f"{seed} {request.node.name}")


@pytest.fixture
def bucket(store, s3):
    """A bucket for this test alone, emptied and deleted afterwards."""
    name = new_bucket_name()
    s3.create_bucket(Bucket=name)
    yield name
    remove_bucket(cleaner_of(store), name)


@functools.lru_cache(maxsize=1)
def cleaner_of(store):
    """Returns the client that removes buckets. A new client for each test would take as long as a short test."""
    return store.s3(retries=3)


@pytest.fixture
def oss(store, bucket):
    """The test's bucket, through Alibaba's SDK oss2 with signature V4."""
    # The SDKs are slow to import, and few tests need them.
    from harness.oss_clients import oss_bucket

    return oss_bucket(store, bucket)


@pytest.fixture(scope="session")
def dialects(store):
    """The shared store, with its ports for Swift and OCI at `swift_url` and `oci_url`."""
    if store.kind == "external":
        pytest.skip("needs the ports of Swift and OCI")
    return store.open_dialects()


@pytest.fixture
def swift(dialects, tenant):
    """A raw client of Swift, signed in as the account of `tenant`."""
    return sign_in(dialects, tenant.account)


@pytest.fixture
def tenant(store):
    """A new account with one bucket, and its clients for IAM, STS and S3."""
    return Tenant(store)


def fits_xml(key):
    """Returns whether a key can be written in XML. XML forbids control characters, even when they are escaped."""
    return all(character >= " " for character in key)


@pytest.fixture(scope="session")
def bucket_names():
    """Makes bucket names that were not used before."""
    return new_bucket_name


def remove_bucket(s3, name):
    """Deletes a bucket with all its uploads, versions and delete markers."""
    for upload in s3.list_multipart_uploads(Bucket=name).get("Uploads", []):
        s3.abort_multipart_upload(Bucket=name, Key=upload["Key"], UploadId=upload["UploadId"])
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=name):
        found = page.get("Versions", []) + page.get("DeleteMarkers", [])
        for key in [entry["Key"] for entry in found if not fits_xml(entry["Key"])]:
            s3.delete_object(Bucket=name, Key=key)
        doomed = [{"Key": e["Key"], "VersionId": e["VersionId"]} for e in found if fits_xml(e["Key"])]
        if doomed:
            errors = s3.delete_objects(Bucket=name, Delete={"Objects": doomed, "Quiet": True}).get("Errors")
            assert not errors, errors
    s3.delete_bucket(Bucket=name)


@pytest.fixture(scope="session")
def tree(work_directory):
    """A directory tree of at least 5,000 real files."""
    return real_tree(work_directory / "tree")


@pytest.fixture(scope="session")
def podman(work_directory):
    """A podman with its own image storage. Cairn's two container images are loaded, and contain the tested binary."""
    if obstacle := obstacle_to_containers():
        pytest.skip(obstacle)
    engine = Podman(work_directory / "podman")
    try:
        yield engine.load_images()
    finally:
        engine.close()


@pytest.fixture
def small_device(tmp_path):
    """A small file system of its own, which a test can fill."""
    if os.geteuid() != 0 or not shutil.which("mkfs.ext4"):
        pytest.skip("needs root and e2fsprogs to make a device")
    image, mounted = tmp_path / "device", tmp_path / "mounted"
    mounted.mkdir()
    with image.open("wb") as file:
        file.truncate(DEVICE_BYTES)
    subprocess.run(["mkfs.ext4", "-q", "-m", "0", image], check=True)
    if subprocess.run(["mount", "-o", "loop", image, mounted], check=False).returncode != 0:
        pytest.skip("this machine does not allow mounting a file as a device")
    yield mounted
    subprocess.run(["umount", mounted], check=True)


@pytest.fixture(scope="module")
def driven_browser():
    # Playwright is slow to import, and few tests need it.
    from harness.console import chromium

    with chromium() as running:
        yield running


@pytest.fixture
def visit(driven_browser, request):
    """Returns a function that opens a view of a store's console, in a new profile. It signs in with the key pair of
    `who`, by default the administrator's; `False` stays at the sign-in."""
    from harness.console import Console

    opened = []

    def close(console):
        # pytest shows this only after a failure.
        if not console.page.is_closed():
            print(console.page.url, console.page.evaluate("document.documentElement.innerText ?? ''")[-3_000:])
        console.context.close()

    def open_console(store, view="", who=None, url=None, **options):
        opened.append(console := Console(driven_browser, url or store.console_url, **options))
        # Close the page before the store's fixture stops the store. A page that still loads would report an error.
        request.node.addfinalizer(lambda: close(console))
        console.open(view)
        if who is not False:
            console.sign_in(who or store)
        return console

    yield open_console
    assert [error for console in opened for error in console.errors] == []
