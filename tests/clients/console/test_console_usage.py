"""The page Usage: its charts, tables and CSV files."""

import csv
import io
import math
from collections import Counter
from datetime import date, timedelta

import pytest
from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS

REQUESTS = ["reads", "writes", "lists", "deletes", "others", "throttled"]
COUNTS = [*REQUESTS, "received_bytes", "sent_bytes"]
STORAGE = ["objects", "versions", "part_bytes", "standard_bytes"]
NOW = "2026-11-20T19:00:00.000Z"


def exported(console):
    with console.page.expect_download() as download:
        console.click("Export CSV")
    return parse(download.value.path().read_bytes())


def parse(content):
    return list(csv.DictReader(io.StringIO(content.decode(), newline="")))


def totals(rows):
    """Adds up the counts of each account and bucket, and keeps the last storage."""
    sums = Counter()
    for row in rows:
        subject = row["account"], row["account_id"], row["canonical_id"], row["bucket"]
        sums.update({(subject, name): int(row[name]) for name in COUNTS})
        for name in STORAGE if row["objects"] else []:
            sums[subject, name] = int(row[name])
    return sums


def cells(console, title, first):
    rows = console.card(title).get_by_role("row")
    return rows.filter(has=console.page.get_by_text(first, exact=True)).get_by_role("cell")


def line(hour, bucket, stored=None, account="studio", **counts):
    storage = stored and {"objects": 1, "versions": 1, "bytes": {"STANDARD": stored}, "part_bytes": 0}
    names = {"account": account, "account_id": "1", "canonical_id": account.encode().hex()[:64], "bucket": bucket}
    return {"hour": f"{hour}:00:00.000Z", **names, **dict.fromkeys(COUNTS, 0), **counts, "storage": storage}


@pytest.fixture
def staged(visit, store):
    """Opens the page with these records and this present storage. Each list comes in several pages."""

    def answer(route, lines):
        asked = route.request.post_data_json
        wanted = [one for one in lines if asked.get("from", "") <= one["hour"] < asked.get("to", "3")]
        pages, at = [wanted[:2], [], wanted[2:]], int(asked.get("after", 0))
        route.fulfill(json={"usage": pages[at], "next": str(at + 1) if at < 2 else None, "present_hour": NOW})

    def open_page(period, records, present):
        console = visit(store, f"usage?period={period}", who=False)
        console.page.route("**/api/admin/usage/list", lambda route: answer(route, records))
        console.page.route("**/api/admin/usage/storage", lambda route: answer(route, present))
        console.sign_in(store)
        return console

    return open_page


def test_usage_looks_the_same_as_in_cairn_admin_by_hour_and_by_day(visit, store, tenant):
    tenant.s3.put_object(Bucket=tenant.bucket, Key="file", Body=bytes(3072))
    tenant.s3.get_object(Bucket=tenant.bucket, Key="file")["Body"].read()
    tenant.s3.delete_object(Bucket=tenant.bucket, Key="other")
    tenant.s3.list_buckets()
    printed = parse(store.admin.command("usage", "--csv", "--account", tenant.account.account_id).stdout)
    requests = sum(int(row[name]) for row in printed for name in REQUESTS)
    console = visit(store, f"usage?bucket={tenant.bucket}")
    expect(cells(console, "By bucket", tenant.bucket).nth(1)).to_have_text("3.0 KiB")
    console.open(f"usage?account={tenant.account.account_id}")
    console.sees(f"Only the account {tenant.account.display_name}")
    console.examine("usage-new")
    for span in ["Year", "Month", "Day"]:
        with console.page.expect_request("**/api/admin/usage/list") as asked:
            console.click(span)
        assert asked.value.post_data_json["by_day"] == (span != "Day")
        expect(console.card("Requests")).to_contain_text(f"{requests} in all")
        assert totals(exported(console)) == totals(printed)


def test_storage_is_a_level_and_an_unmeasured_day_is_unknown(staged):
    records = [
        line("2026-10-01T11", "deleted", 500, reads=1),
        line("2026-10-01T12", "kept", 100, reads=2),
        line("2026-10-01T22", "kept", 200, reads=4),
        line("2026-10-01T22", "idle", 30),
        line("2026-10-01T23", "kept", reads=8),
        line("2026-10-02T05", "kept", account="guest", reads=16),
        line("2026-10-04T23", "kept", 70),
    ]
    console = staged("2026-10", records, [line(NOW[:13], "kept", 900)])
    for title, expected in [
        ("Storage", ["230 B", "unknown", "unknown", "70 B"]),
        ("Requests", ["15", "16", "unknown", "0"]),
    ]:
        console.card(title).get_by_text("Show as a table").click()
        for day, text in enumerate(expected, 1):
            expect(cells(console, title, f"{day} Oct 2026").nth(1)).to_have_text(text)
    expect(cells(console, "By bucket", "kept")).to_have_text(["kept", "70 B", "30", "0 B", "0 B"])
    console.click("guest")
    expect(cells(console, "By bucket", "kept")).to_have_text(["kept", "0 B", "16", "0 B", "0 B"])
    console.click("Show all")
    console.click("deleted")
    expect(cells(console, "By account", "studio")).to_have_text(["studio", "0 B", "1", "0 B", "0 B"])
    console.click("Show all")
    expect(console.link("guest")).to_be_visible()
    console.click("Later")
    expect(console.card("Storage")).to_contain_text("900 B")
    console.click("Earlier")
    expect(console.page).to_have_url(f"{console.url}#/usage?period=2026-10")


def test_names_stay_text_on_the_page_and_in_a_spreadsheet(staged):
    formulas = {"=1+1": "'=1+1", "+1": "'+1", "-1": "'-1", "@A1": "'@A1", " =1": "' =1", "a,b;=1": "a,b;'=1"}
    console = staged("day", [], [line(NOW[:13], "photos", 1, name) for name in [*formulas, *AWKWARD_TEXTS]])
    assert [row["account"] for row in exported(console)] == [*formulas.values(), *AWKWARD_TEXTS]
    console.click(AWKWARD_TEXTS[0])
    console.sees(f"Only the account {AWKWARD_TEXTS[0]}")


def test_usage_looks_clear_when_it_is_empty_or_fails(visit, store):
    console = visit(store, "usage?period=2020")
    console.sees("No usage is recorded")
    console.examine("usage-empty")
    for nonsense in ["2026-02-30", "2026-13", "constructor"]:
        console.open(f"usage?period={nonsense}")
        console.sees("No such period")
        console.open("usage?period=2999")
        console.sees("No usage is recorded")
    console.page.route("**/api/admin/usage/list", lambda route: route.abort(), times=1)
    console.open("usage?period=2020")
    console.sees("The gateway does not answer")
    console.sees("No usage is recorded")


def test_usage_looks_right_over_a_month_and_a_year(staged):
    buckets = [
        ("footage", "studio", 9),
        ("backups", "operations", 5),
        ("datasets", "research", 3),
        ("site", "studio", 1),
    ]
    records = []
    for age in range(290, -1, -1):
        day = date.fromisoformat(NOW[:10]) - timedelta(days=age)
        for bucket, account, weight in buckets:
            load = int(weight * (700 - age + 110 * math.sin(age * 1.7)) * (11 if day.weekday() < 5 else 5))
            counts = {"reads": load, "writes": load // 3, "lists": load // 6, "throttled": load // 5 * (age == 9)}
            traffic = {"sent_bytes": load * 410_000, "received_bytes": load * 170_000}
            records.append(line(f"{day}T18", bucket, weight * (330 - age) ** 2 << 22, account, **counts, **traffic))
    console = staged("month", records, [one | dict.fromkeys(COUNTS, 0) for one in records[-4:]])
    expect(console.card("Storage")).to_contain_text("7.5 TiB")
    console.examine("usage-month")
    console.click("Year")
    console.sees(f"{sum(one[name] for one in records for name in REQUESTS):,} in all")
    console.card("Traffic").get_by_text("Show as a table").click()
    expect(cells(console, "Traffic", "January 2026")).to_have_text(["January 2026", "unknown", "unknown"])
    console.examine("usage-year")


def test_a_section_waits_for_its_gateway_and_says_when_its_script_is_missing(visit, store):
    console = visit(store)
    console.page.route("**/usage/usage.js", lambda route: route.fulfill(status=404), times=1)
    console.click("Usage")
    console.sees("perhaps after an upgrade. Reload the tab")
    console.page.reload()
    expect(console.page.get_by_role("heading", name="Usage", exact=True)).to_be_visible()
    console.context.set_offline(True)
    console.click("Access")
    expect(console.page.get_by_role("main")).to_contain_text("The gateway does not answer")
    console.context.set_offline(False)
    expect(console.button("Create user")).to_be_visible()
