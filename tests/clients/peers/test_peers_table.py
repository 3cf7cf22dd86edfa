"""The arithmetic of the comparison with peers."""

from dataclasses import fields

import pytest

from peers import table
from peers.rows import KIB, MIB, ROWS, Costs, Form, floor_of, sharing_servers
from peers.table import Run
from peers.turns import rotated


def test_a_line_divides_totals_and_shows_lost_rows_and_failures():
    runs = {
        "Cairn": [Run(1, 1000, 1), Run(6, 3000, 1)],
        "Slow": [Run(4, 1000, 1), Run(10, 1000, 1)],
        "Fast": [Run(1, 2000, 1), Run(1, 2000, 1)],
    }
    others = ["Slow", "Fast", "Broken"]
    line = table.line("GET", runs, others, floor=0.000_175)
    assert (
        line == "| GET | 1.75 (1.00–2.00) | 2,000 | 4.00 (4.00–5.00) | 0.286 (0.250–0.500) | failed | 0.175 | 0.100 |"
    )
    assert {text.count("|") for text in table.heading(others).splitlines()} == {line.count("|")}


def test_one_round_has_no_spread():
    assert table.ratio([Run(3, 1, 1)], [Run(2, 1, 1)]) == "1.50"


@pytest.mark.parametrize(("number", "text"), [(0, "0.00"), (0.012_34, "0.0123"), (9.996, "10.0"), (12_345.6, "12,346")])
def test_numbers_have_three_significant_digits(number, text):
    assert table.digits(number) == text


def test_each_server_begins_a_round_in_turn():
    assert ["".join(rotated(list("abc"), number)) for number in range(4)] == ["abc", "bca", "cab", "abc"]


def test_reads_share_their_servers_and_writes_only_with_those_of_the_same_objects():
    rows = [ROWS[name] for name in ("put-4k", "put-4k-few", "put-16m", "copy-16m", "get-4k", "get-16m-cold")]
    groups = [" ".join(row.name for row in group) for group in sharing_servers(rows)]
    assert groups == ["put-4k put-4k-few", "put-16m", "copy-16m", "get-4k get-16m-cold"]


@pytest.mark.parametrize(
    ("row", "form", "payload"),
    [
        ("put-64k", Form.CLUSTER, "chunked"),
        ("put-16m", Form.SERVER, "signed-crc32"),
        ("put-4k", Form.CLUSTER_HTTPS, "trailing-crc32"),
    ],
)
def test_a_row_sends_its_body_in_the_documented_way(row, form, payload):
    assert ROWS[row].harder_client(form).payload(has_https=form.has_https) == payload


def test_different_stored_objects_have_different_keys():
    stored = {row.objects for row in ROWS.values() if row.objects.stored}
    assert len({objects.prefix for objects in stored}) == len(stored)


def test_a_remark_names_each_server_that_read_from_the_wrong_place():
    runs = {"Cached": [Run(1, 2, 1, disk_bytes=MIB)], "Direct": [Run(1, 2, 1, disk_bytes=32 * MIB)]}
    assert table.cache_remarks(ROWS["get-16m"], runs) == [
        'In "GET 16 MiB", Direct read 100% of the bytes from the disk.'
    ]
    assert table.cache_remarks(ROWS["get-16m-cold"], runs) == [
        'In "GET 16 MiB, evicted", Cached read 3% of the bytes from the disk.'
    ]
    assert table.cache_remarks(ROWS["copy-16m"], runs) == table.cache_remarks(ROWS["head"], runs) == []


@pytest.mark.parametrize(
    ("row", "form", "amounts"),
    [
        ("head", Form.SERVER, {"exchange": 1}),
        ("head", Form.CLUSTER, {"exchange": 1 + 2 / 16}),
        ("list-keys", Form.SERVER, {"exchange": 1, "send": 30_000}),
        ("range-64k", Form.SERVER, {"exchange": 1, "send": 64 * KIB, "read": 64 * KIB}),
        ("get-16m-cold", Form.SERVER, {"exchange": 1, "send": 16 * MIB, "read": 16 * MIB}),
        (
            "get-4k",
            Form.CLUSTER_HTTPS,
            {"exchange": 1 + 2 / 16, "send": 8 * KIB, "receive": 4 * KIB, "aes_gcm": 12 * KIB},
        ),
        (
            "copy-16m",
            Form.CLUSTER,
            {"exchange": 1 + 28 / 4, "write": 24 * MIB, "synced_write": 9 / 4, "aes_gcm": 80 * MIB}
            | dict.fromkeys(["read", "reed_solomon"], 16 * MIB)
            | dict.fromkeys(["send", "receive"], 40 * MIB),
        ),
        ("get-4k", Form.SERVER, {"exchange": 1, "send": 4 * KIB}),
        ("get-16m", Form.HTTPS, {"exchange": 1, "send": 16 * MIB, "read": 16 * MIB, "aes_gcm": 16 * MIB}),
        (
            "get-1m",
            Form.CLUSTER,
            {"exchange": 1 + 10 / 16, "send": 2 * MIB, "receive": MIB, "read": MIB, "aes_gcm": 2 * MIB},
        ),
        (
            "put-4k",
            Form.SERVER,
            {"exchange": 1, "write": 12 * KIB, "synced_write": 3 / 16}
            | dict.fromkeys(["receive", "md5", "sha256"], 4 * KIB),
        ),
        (
            "put-16m",
            Form.HTTPS,
            {"exchange": 1, "write": 24 * MIB, "synced_write": 9 / 4}
            | dict.fromkeys(["receive", "md5", "aes_gcm", "reed_solomon"], 16 * MIB),
        ),
    ],
)
def test_a_floor_has_the_documented_amount_of_each_kind_of_work(row, form, amounts):
    names = [field.name for field in fields(Costs)]
    for name in names:
        costs = Costs(**dict.fromkeys(names, 0) | {name: 1})
        assert floor_of(ROWS[row], form, costs) == amounts.get(name.removesuffix("_per_byte"), 0), name
