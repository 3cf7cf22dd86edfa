"""The pages of Activity: the last 15 minutes, and live requests."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import cycle

from botocore.exceptions import ClientError
from playwright.sync_api import expect

from harness.activity import console_urls, overview, refused_request
from harness.console import AWKWARD_TEXTS
from harness.console_http import Visitor
from harness.console_roles import visit_as_viewer
from harness.processes import http_status
from harness.waiting import wait_until


def rows(console):
    return console.page.get_by_role("table", name="Requests").locator("tbody tr")


def test_a_viewer_sees_earlier_requests_at_once_but_cannot_trace(own_server, visit):
    server = own_server.start()
    server.s3().create_bucket(Bucket="photos")
    server.s3().put_object(Bucket="photos", Key="key", Body=bytes(3 << 20))
    refused_request(server)
    visitor = Visitor(server.console_url).sign_in(server)
    wait_until(lambda: overview(visitor)["total"]["requests"] >= 3, "the requests are counted")

    console = visit_as_viewer(visit, server, "activity")
    expect(console.card("Errors")).to_contain_text("0 of the server, 1 of clients")
    expect(console.card("Traffic")).to_contain_text("3.0 MiB received")
    expect(console.card("Latency")).to_contain_text(re.compile(r"s median to the first byte, 99 % within [\d.]+ m?s"))
    console.sees("Started in the last 15 minutes: server.")
    expect(console.link("Live requests").or_(console.link("Trace errors"))).to_have_count(0)
    console.open("activity-trace")
    console.sees("only administrators may start one")


def test_the_overview_names_the_gateways_whose_requests_are_missing(store, visit):
    def figures(number):
        requests = 900 + 40 * (number % 17) + 4 * number
        errors = {"client_errors": number % 7 * 3, "server_errors": 25 * (60 < number < 66)}
        traffic = {"received_bytes": requests * 20_000, "sent_bytes": requests * 90_000}
        return {"requests": requests, **errors, **traffic, "median_seconds": 0.004, "p99_seconds": requests / 5e4}

    def gateway(name, state, seconds=None):
        times = {"started_seconds_ago": seconds and 90_000, "reported_seconds_ago": seconds}
        return {"node": 1, "name": name, "state": state, **times, "total": seconds and figures(61)}

    gateways = [gateway("gateway-1", "reporting", 1), gateway(AWKWARD_TEXTS[0], "silent", 40)]
    gateways += [gateway("gateway-3", "unknown"), gateway("gateway-4", "stopped")]
    page = {"total": figures(62), "steps": [figures(n) for n in range(90)], "gateways": gateways}
    console = visit(store, "buckets")
    console.page.route(
        "**/api/admin/activity/show",
        lambda route: route.fulfill(body=json.dumps({**page, "step_seconds": 10, "last_step_age_ms": 4_000})),
    )
    console.click("Activity")
    console.sees(f"No answer from {AWKWARD_TEXTS[0]}.")
    console.sees("The requests of gateway-3 are unknown")
    console.sees("Stopped: gateway-4.")
    expect(console.card("Gateways").get_by_role("row", name="gateway-3")).not_to_contain_text("0")
    console.examine("activity")


def test_a_trace_is_filtered_paused_and_keeps_names_as_text(store, s3, bucket, visit):
    console = visit(store, "activity-trace")
    console.sees("Tracing.")
    console.field("Bucket").fill(bucket)
    console.field("Status").fill("wrong")
    console.click("Filter")
    console.sees("a class such as 5xx")
    console.field("Status").fill("")
    console.click("Filter")
    console.sees("Waiting for requests")
    refused_request(store)
    s3.put_object(Bucket=bucket, Key="2026/summit.jpg", Body=bytes(90_000))
    for key in AWKWARD_TEXTS:
        with suppress(ClientError):
            s3.get_object(Bucket=bucket, Key=key, IfMatch=AWKWARD_TEXTS[0])
    expect(rows(console)).to_have_count(1 + len(AWKWARD_TEXTS))
    console.sees(f"{bucket}/{AWKWARD_TEXTS[0]}")
    console.sees("photo‹U+202E›gnp.exe")

    console.click("Pause")
    console.sees("Paused.")
    s3.put_object(Bucket=bucket, Key="during-the-pause")
    console.examine("activity-trace")
    rows(console).filter(has_text="<img").get_by_role("button").click()
    console.sees("authorization: REDACTED")
    console.sees(f"if-match: {AWKWARD_TEXTS[0]}")
    console.examine("activity-request")
    console.click("Close")
    console.click("Resume")
    console.sees("Tracing.")
    s3.put_object(Bucket=bucket, Key="after-the-pause")
    expect(rows(console).first).to_contain_text("after-the-pause")
    expect(rows(console)).to_have_count(2 + len(AWKWARD_TEXTS))


def test_a_trace_needs_no_sticky_session_keeps_500_rows_and_counts_dropped_requests(own_cluster, visit):
    cluster = own_cluster.start()
    cluster.s3().create_bucket(Bucket="photos")
    console = visit(cluster, "buckets")
    gateways, held = cycle(console_urls(cluster)), []
    is_holding = False

    def through_next_gateway(route):
        """Stands for a proxy that takes the gateways in turn, and passes on only whole answers."""
        if is_holding:
            return held.append(route)
        headers = {name: value for name, value in route.request.all_headers().items() if name != "origin"}
        url = route.request.url.replace(cluster.console_url, next(gateways))
        return route.fulfill(response=route.fetch(url=url, headers=headers))

    console.page.route("**/api/admin/trace/*", through_next_gateway)
    console.open("activity-trace?bucket=photos")
    console.sees("Waiting for requests")
    for gateway in (0, 1):
        cluster.s3(gateway).put_object(Bucket="photos", Key=f"through-{gateway}")
        expect(rows(console).first).to_contain_text(f"through-{gateway}")

    is_holding = True
    wait_until(lambda: console.page.title() and held, "a poll is held back")
    urls = [f"{cluster.endpoints[n % 2]}/photos/{n:0900}" for n in range(1_200)]
    with ThreadPoolExecutor(4) as pool:
        assert set(pool.map(http_status, urls)) == {403}
    is_holding = False
    through_next_gateway(held.pop())

    def is_every_request_counted():
        text = console.card("Live requests").inner_text().replace(",", "")
        found = re.search(
            r"So far (\d+) requests of which the newest 500 are kept.*?(\d+) requests were dropped", text, re.S
        )
        return found and int(found[1]) + int(found[2]) == 1_202

    wait_until(is_every_request_counted, "the page shows or counts every request")
    console.sees("1 to 100 of 500")
    console.page.unroute_all(behavior="ignoreErrors")
