"""Measures the console's goals for weight, speed and cost. Both sides of each ratio come from the same run.

Run `python -m console.bench` in tests/clients, with CAIRN_BIN set."""

import argparse
import io
import os
import re
import statistics
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from playwright.sync_api import Browser, Request, expect

from console.head_instructions import compare_heads
from harness.console import Console, chromium
from harness.deployment import Deployment, start_deployment
from harness.figures import Figure
from harness.files import random_file
from harness.processes import run

MIB = 1024 * 1024
FEW_KEYS = 1_000
KEYS_PER_ARCHIVE = 2_000
ARCHIVES_AT_ONCE = 8
LIST_ROUNDS = 15
SCAN_ROUNDS = 3
SCAN_SECONDS_MAX = 600
SCROLLS = 40
CONSOLES = 10
IDLE_ROUNDS = 3
# Keeps the work of the cluster's start out of the first round.
SETTLE_SECONDS = 60
UPLOAD_SECONDS_MAX = 1_800

# Returns the milliseconds from a change of the URL until the first key is laid out.
TIME_FIRST_ROWS = """(bucket) => new Promise((resolve) => {
    const [main, began] = [document.querySelector("main"), performance.now()];
    new MutationObserver((_, observer) => {
        if (!main.innerText.replaceAll("\\n", "").includes(`${bucket}-0000000`)) return;
        observer.disconnect();
        resolve(performance.now() - began);
    }).observe(main, {childList: true, subtree: true});
    setTimeout(resolve, 60000, null);
    location.hash = `#/objects?bucket=${bucket}`;
})"""
# Returns the milliseconds from a change of the URL until the list has read all keys and shows `name` first.
TIME_SCAN = """({view, name, seconds}) => new Promise((resolve) => {
    const [main, began] = [document.querySelector("main"), performance.now()];
    new MutationObserver((_, observer) => {
        if (!main.querySelector("[aria-rowcount]:not([aria-rowcount='-1'])")) return;
        if (main.querySelector("[aria-rowindex='2'] a")?.textContent !== name) return;
        observer.disconnect();
        resolve(performance.now() - began);
    }).observe(main, {childList: true, subtree: true, attributeFilter: ["aria-rowcount"]});
    setTimeout(resolve, seconds * 1000, null);
    location.hash = `#/${view}`;
})"""
# Notes the milliseconds from the choice of a file until it is stored.
TIME_UPLOAD = """async () => {
    const {uploads} = await import("./web/uploads/queue.js");
    addEventListener("change", (chosen) => uploads.addEventListener("stored", (stored) => {
        window.uploadMilliseconds = stored.timeStamp - chosen.timeStamp;
    }), {capture: true});
}"""


@contextmanager
def signed_in(browser: Browser, store: Deployment, view: str) -> Iterator[Console]:
    console = Console(browser, store.console_url)
    with closing(console.context):
        console.open(view)
        console.sign_in(store)
        yield console
        assert console.errors == []


def measure_page(browser: Browser, store: Deployment, _: argparse.Namespace) -> Iterator[Figure]:
    """Counts the bytes of all answers, with their headers, from an empty cache to the list of buckets."""
    store.s3().create_bucket(Bucket="first")
    console = Console(browser, store.console_url)
    requests: list[Request] = []
    with closing(console.context):
        console.page.on("requestfinished", lambda request: requests.append(request))
        console.open("buckets")
        console.sign_in(store)
        expect(console.link("first")).to_be_visible()
        sizes = [request.sizes() for request in list(requests)]
    total = sum(size["responseHeadersSize"] + size["responseBodySize"] for size in sizes)
    yield Figure("first page", f"{total / 1000:.0f} KB", "<= 220 KB", total <= 220_000, f"{len(sizes)} requests")


def fill_bucket(store: Deployment, bucket: str, keys: int) -> None:
    """Makes empty objects by unpacking archives, which takes one request for thousands of keys."""
    s3 = store.s3(retries=5, read_timeout=600)
    s3.create_bucket(Bucket=bucket)

    def unpack(first: int) -> None:
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w", format=tarfile.USTAR_FORMAT) as tar:
            for number in range(first, min(first + KEYS_PER_ARCHIVE, keys)):
                tar.addfile(tarfile.TarInfo(f"{bucket}-{number:07}"))
        s3.put_object(
            Bucket=bucket, Key="keys.tar", Body=archive.getvalue(), Metadata={"snowball-auto-extract": "true"}
        )

    with ThreadPoolExecutor(ARCHIVES_AT_ONCE) as pool:
        list(pool.map(unpack, range(0, keys, KEYS_PER_ARCHIVE)))


def measure_list(browser: Browser, store: Deployment, options: argparse.Namespace) -> Iterator[Figure]:
    fill_bucket(store, "few", FEW_KEYS)
    fill_bucket(store, "many", options.keys)
    with signed_in(browser, store, "buckets") as console:
        rounds = [[time_first_rows(console, bucket) for bucket in ("few", "many")] for _ in range(LIST_ROUNDS)]
        few, many = (statistics.median(times) for times in zip(*rounds, strict=True))
        detail = f"{many:.0f} ms with {options.keys:,} keys, {few:.0f} ms with {FEW_KEYS:,}"
        yield Figure("time to first rows", f"{many / few:.2f} x", "<= 1.5 x", many <= 1.5 * few, detail)
        yield count_rows(console)


def time_first_rows(console: Console, bucket: str) -> float:
    console.open("buckets")
    expect(console.link(bucket)).to_be_visible()
    milliseconds = console.page.evaluate(TIME_FIRST_ROWS, bucket)
    assert milliseconds, f"the bucket {bucket} shows no rows"
    return milliseconds


def count_rows(console: Console) -> Figure:
    rows, most = console.page.locator("tr, [role=row]"), 0
    rows.nth(2).hover()
    for _ in range(SCROLLS):
        console.page.mouse.wheel(0, 20_000)
        console.page.wait_for_timeout(100)
        most = max(most, rows.count())
    reached = max(map(int, re.findall(r"many-(\d{7})", console.front.text_content() or ""))) + 1
    return Figure("rows in the document", str(most), "< 300", most < 300, f"while scrolling through {reached:,} keys")


def measure_scans(browser: Browser, store: Deployment, options: argparse.Namespace) -> Iterator[Figure]:
    """Sorts and searches for the last key, so that only a list that has read all keys shows it first."""
    keys = options.sorted_keys
    fill_bucket(store, "many", keys)
    last = f"many-{keys - 1:07}"
    views = {"sort": "objects?bucket=many&sort=-name", "search": f"objects?bucket=many&search={last[2:].upper()}"}
    theirs: list[float] = []
    ours: dict[str, list[tuple[float, float]]] = {name: [] for name in views}
    for _ in range(SCAN_ROUNDS):
        theirs.append(time_aws_listing(store, "many", keys))
        for name, view in views.items():
            ours[name].append(time_scan(browser, store, view, last))
    listing = statistics.median(theirs)
    for name, rounds in ours.items():
        seconds, growth = statistics.median(one[0] for one in rounds), max(one[1] for one in rounds)
        detail = f"{seconds:.1f} s for {keys:,} keys, aws s3 ls {listing:.1f} s"
        yield Figure(f"time to {name}", f"{seconds / listing:.2f} x", "<= 1.5 x", seconds <= 1.5 * listing, detail)
        yield Figure(f"growth in a {name}", f"{growth:.0f} MiB", "<= 150 MiB", growth <= 150, "peak of the renderer")


def time_aws_listing(store: Deployment, bucket: str, keys: int) -> float:
    command = [sys.executable, "-m", "awscli", "--endpoint-url", store.endpoint, "s3", "ls", f"s3://{bucket}/"]
    began = time.monotonic()
    listed = run(command, store.environment(), SCAN_SECONDS_MAX)
    seconds = time.monotonic() - began
    assert listed.stdout.count(f" {bucket}-".encode()) == keys
    return seconds


def time_scan(browser: Browser, store: Deployment, view: str, first_name: str) -> tuple[float, float]:
    """Returns the seconds, and the MiB by which a new tab grows."""
    with signed_in(browser, store, "buckets") as console:
        expect(console.link("many")).to_be_visible()
        before = renderers_mib(browser)
        milliseconds = console.page.evaluate(TIME_SCAN, {"view": view, "name": first_name, "seconds": SCAN_SECONDS_MAX})
        assert milliseconds, f"{view} does not end with {first_name} in its first row"
        return milliseconds / 1000, growth_mib(before)


def measure_upload(browser: Browser, store: Deployment, options: argparse.Namespace) -> Iterator[Figure]:
    s3, path = store.s3(), store.directory / "film"
    s3.create_bucket(Bucket="films")
    random_file(path, options.upload_mib * MIB)
    os.sync()
    aws = [sys.executable, "-m", "awscli", "--endpoint-url", store.endpoint]
    began = time.monotonic()
    run([*aws, "s3", "cp", "--only-show-errors", path, "s3://films/by-aws"], store.environment(), UPLOAD_SECONDS_MAX)
    theirs = options.upload_mib / (time.monotonic() - began)

    with signed_in(browser, store, "objects?bucket=films") as console:
        console.page.evaluate(TIME_UPLOAD)
        with console.page.expect_file_chooser() as chooser:
            console.click("Upload files")
        before = renderers_mib(browser)
        chooser.value.set_files(path)
        headline = console.page.locator(".uploads strong").first
        expect(headline).to_have_text(re.compile("^1 file uploaded|failed"), timeout=UPLOAD_SECONDS_MAX * 1000)
        assert headline.inner_text() == "1 file uploaded", console.card("Uploads").inner_text()
        ours = options.upload_mib / console.page.evaluate("uploadMilliseconds / 1000")
        growth = growth_mib(before)
    assert s3.head_object(Bucket="films", Key=path.name)["ContentLength"] == path.stat().st_size
    detail = f"{options.upload_mib:,} MiB at {ours:.0f} MiB/s, aws s3 cp at {theirs:.0f} MiB/s"
    yield Figure("upload rate", f"{ours / theirs:.2f} x", ">= 0.5 x", ours >= theirs / 2, detail)
    yield Figure("growth of the tab", f"{growth:.0f} MiB", "< 300 MiB", growth < 300, "peak of the renderer process")


def renderers_mib(browser: Browser) -> dict[int, float]:
    processes = browser.new_browser_cdp_session().send("SystemInfo.getProcessInfo")["processInfo"]
    return {one["id"]: memory_mib(one["id"], "VmRSS") for one in processes if one["type"] == "renderer"}


def growth_mib(before: dict[int, float]) -> float:
    return max(memory_mib(pid, "VmHWM") - resident for pid, resident in before.items())


def memory_mib(pid: int, field: str) -> float:
    """Returns 0 for a process that has ended, as Chromium's spare renderer can."""
    try:
        return int(Path(f"/proc/{pid}/status").read_text().split(f"{field}:")[1].split()[0]) / 1024
    except FileNotFoundError:
        return 0


def measure_idle(browser: Browser, store: Deployment, options: argparse.Namespace) -> Iterator[Figure]:
    """Alternates between closed and open pages, and compares each round with its two neighbours, because the cluster's
    own load drifts."""
    pids = [process["pid"] for process in store.processes()]
    with ExitStack() as stack:
        consoles = [stack.enter_context(signed_in(browser, store, "cluster")) for _ in range(CONSOLES)]
        leave_pages(consoles)
        time.sleep(SETTLE_SECONDS)
        alone, added = [percent_of_core(pids, options.idle_seconds)], []
        for _ in range(IDLE_ROUNDS):
            watch_cluster(consoles)
            watched = percent_of_core(pids, options.idle_seconds)
            leave_pages(consoles)
            alone.append(percent_of_core(pids, options.idle_seconds))
            added.append(watched - statistics.mean(alone[-2:]))
    detail = f"of a core; rounds {min(added):+.1f} to {max(added):+.1f} %, alone {min(alone):.1f} to {max(alone):.1f} %"
    yield Figure(f"{CONSOLES} open consoles", f"{statistics.median(added):+.1f} %", "< 2 %", max(added) < 2, detail)


def watch_cluster(consoles: list[Console]) -> None:
    for console in consoles:
        console.open("cluster")
        console.sees("Capacity")
        assert not console.page.evaluate("document.hidden"), "a hidden tab would ask for nothing"


def leave_pages(consoles: list[Console]) -> None:
    for console in consoles:
        console.page.goto("about:blank")


def percent_of_core(pids: list[int], seconds: float) -> float:
    def used_seconds() -> float:
        stats = [Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids]
        return sum(int(fields[11]) + int(fields[12]) for fields in stats) / os.sysconf("SC_CLK_TCK")

    # Lets the work of loading the pages end first.
    time.sleep(3)
    before = used_seconds()
    time.sleep(seconds)
    return 100 * (used_seconds() - before) / seconds


GOALS = {
    "page": measure_page,
    "list": measure_list,
    "scan": measure_scans,
    "upload": measure_upload,
    "idle": measure_idle,
}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument(
        "--goals", nargs="+", choices=[*GOALS, "head"], default=[*GOALS, "head"], help="the goals to measure"
    )
    parser.add_argument("--keys", type=int, default=1_000_000, help="the keys in the large folder")
    parser.add_argument("--sorted-keys", type=int, default=100_000, help="the keys that are sorted and searched")
    parser.add_argument("--upload-mib", type=int, default=2_048, help="the size of the uploaded file")
    parser.add_argument("--idle-seconds", type=float, default=30, help="the time of a round with open consoles")
    parser.add_argument("--earlier-binary", type=Path, help="the binary with whose HEAD that of CAIRN_BIN is compared")
    parser.add_argument("--heads", type=int, default=2_000, help="the HEADs whose instructions are counted")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    # Only the binary serves the files compressed.
    os.environ.pop("CAIRN_TEST_WEB_FROM_CHECKOUT", None)
    print(Figure.heading("console"))
    for goal in options.goals:
        # This goal starts its own servers, under callgrind.
        if goal == "head":
            earlier = options.earlier_binary
            print(
                compare_heads(earlier, options.heads) if earlier else "instructions of a HEAD: needs --earlier-binary"
            )
            continue
        with (
            tempfile.TemporaryDirectory(prefix="cairn-bench-", dir=os.environ.get("CAIRN_TEST_DIR")) as folder,
            closing(start_deployment("cluster" if goal == "idle" else "server", Path(folder))) as store,
            chromium() as browser,
        ):
            for figure in GOALS[goal](browser, store, options):
                print(figure, flush=True)


if __name__ == "__main__":
    main()
