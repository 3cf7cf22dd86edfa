"""The fixtures of the tests of migrations. pytest.ini loads this file as a plugin."""

import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from conftest import closed_after_test
from harness.ceph import Ceph
from harness.deployment import Deployment, Server
from harness.fault_proxy import FaultProxy
from harness.foreign_stores import WEED, Minio, SeaweedFs
from harness.migration import Migrate, importing_server
from harness.oss import NSS_WRAPPER, Oss, resolving_oss

SHOWN_REQUESTS = 20


@pytest.fixture(scope="session")
def minio(work_directory: Path) -> Iterator[Minio]:
    with closing(Minio(work_directory / "minio")) as store:
        yield store.start()


@pytest.fixture(scope="session")
def tls_minio(work_directory: Path) -> Iterator[Minio]:
    with closing(Minio(work_directory / "tls-minio", tls=True)) as store:
        yield store.start()


@pytest.fixture
def own_minio(tmp_path: Path) -> Iterator[Minio]:
    """An empty MinIO, for a test that looks at all buckets or users."""
    with closing(Minio(tmp_path / "minio")) as store:
        yield store.start()


@pytest.fixture(scope="session")
def seaweedfs(work_directory: Path) -> Iterator[SeaweedFs]:
    if not WEED.exists():
        pytest.skip("needs SeaweedFS, which install.py gets with micromamba")
    with closing(SeaweedFs(work_directory / "seaweedfs")) as store:
        yield store.start()


@pytest.fixture(scope="session")
def ceph(work_directory: Path) -> Iterator[Ceph]:
    """Tests with this fixture have the mark `SHARES_CEPH`."""
    with closing(Ceph(work_directory / "ceph")) as store:
        yield store.start()


@pytest.fixture(scope="session")
def cairn(work_directory: Path) -> Iterator[Server]:
    """The server into which the tests migrate."""
    with closing(importing_server(work_directory / "importing")) as server:
        if NSS_WRAPPER.exists():
            server.settings |= resolving_oss(server.directory)
        yield server.start()


@pytest.fixture
def own_cairn(request: pytest.FixtureRequest, work_directory: Path) -> Iterator[Server]:
    """A server like `cairn` for this test alone, not started yet."""
    yield from closed_after_test(request, importing_server(Path(tempfile.mkdtemp(prefix="own-", dir=work_directory))))


@pytest.fixture
def import_folder(cairn: Server) -> Path:
    """An empty folder within the `import-roots` of `cairn`."""
    return Path(tempfile.mkdtemp(dir=cairn.directory / "imports"))


@pytest.fixture
def migrate(cairn: Server) -> Iterator[Migrate]:
    with closing(Migrate(cairn)) as commands:
        yield commands


@pytest.fixture
def proxy_to() -> Iterator[Callable[..., FaultProxy]]:
    """Returns a function that starts a proxy in front of a store."""
    with ExitStack() as stack:

        def start(upstream: Deployment, host: str = "127.0.0.1") -> FaultProxy:
            started = stack.enter_context(closing(FaultProxy(upstream, host)))
            stack.callback(show_requests, started)
            return started

        yield start


def show_requests(proxy: FaultProxy) -> None:
    # pytest shows this only after a failure.
    for request in proxy.requests[-SHOWN_REQUESTS:]:
        print(proxy.host, request.method, request.target, request.status)


@pytest.fixture
def proxy(proxy_to: Callable[..., FaultProxy], minio: Minio) -> FaultProxy:
    return proxy_to(minio)


@pytest.fixture
def imitated_oss(minio: Minio) -> Iterator[Oss]:
    assert NSS_WRAPPER.exists(), "nss_wrapper is not installed: run tests/clients/install.py migration"
    with closing(Oss(minio)) as imitation:
        yield imitation
        show_requests(imitation)
