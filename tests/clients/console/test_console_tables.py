"""CSV and Parquet show as a table, through S3 Select."""

import base64
import bz2
import gzip
import re
import zlib

from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS
from harness.console_objects import shown
from harness.console_previews import show

TOWNS = [["town", "2020", "note"], ["Tromsø", "007", "a, b"], ["Lima", "9007199254740993", ""]]
PLAIN = 'town,2020,note\nTromsø,007,"a, b"\nLima,9007199254740993,\n'
SEMICOLONS = "town;2020;note\r\nTromsø;007;a, b\r\nLima;9007199254740993;\r\n"
SAVED = {
    "plain.csv": PLAIN.encode(),
    "EXCEL.CSV": SEMICOLONS.encode("utf-8-sig"),
    "sep.csv": f"sep=;\r\n{SEMICOLONS}".encode(),
    "mac.csv": PLAIN.replace("\n", "\r").encode(),
    "gaps.csv": PLAIN.replace("\n", "\n\n").encode(),
    "tabs.tsv": SEMICOLONS.replace(";", "\t").encode(),
    "tabs.csv": SEMICOLONS.replace(";", "\t").encode(),
    "bars.csv": SEMICOLONS.replace(";", "|").encode(),
    "small.csv.bz2": bz2.compress(PLAIN.encode()),
    "unnamed-gzip.csv": gzip.compress(PLAIN.encode()),
    "small.csv.gz": gzip.compress(SEMICOLONS.encode()),
}
# DuckDB has written two rows of a BIGINT, a DECIMAL and a struct. The file is packed with zlib.
PARQUET = """
eNqNUk1v00AQnd1u81FKSitmtZZ8cKvEclGobEREKTk0IQcOOURVTxVSm8RbNSIJEnYiVBVxR/wCTvwMxJkfwS/IjWuP0FkncYPSQ1cra3b85s28t9uq
HQUIeIJPyigoyGAG4KnaBoAagzED+990faafTWwsoFzFCSUY5JlT/7P16sFv5+BxfqMI82URcsKwulAT+UkNtA2/gL/TFmyKPyTUd4b+Ar6lagbJ4ZqB
l6WwXd7p7Bx8Qm59rYB6GI6678LOadS90IM2FaAoccUuS0XAAjrIFQ/80hrxlctvzZcYKlxlhjqKdYjCHFZ6YYScaitCiX4vipFPabK6rwd6GBuydTqL
WH+MSwBSWLbVdMFGQQotaodcCnklm26uqnJzv24jyb07spubYNmkE9BYYugKCR1NnPAN5bl7XFWPZmamDqeZ1GYJ3j1Qy/2S8d/MzDA2JPLnspMhvnB5
5v5kJGt+R7eRkbWcXW6zbtp4szaJiQn1LyaP3W+8qrKzO00DIl7K/U8rf6xK4ebkhIPnNegNNOrOWH+Ieu+HzvjZnr8XOF5n1OuHzn74Yj8InuuX/q7V
tAHSDa+JqEWv/waJtI0T
"""


def rows(console):
    table = console.page.get_by_role("table", name="Rows")
    expect(table).to_be_visible()
    return table.evaluate("table => [...table.rows].map((row) => [...row.cells].map((cell) => cell.innerText))")


def ask(console, sql):
    console.field("Query").fill(sql)
    console.click("Run")


def test_a_csv_file_gives_the_same_table_however_it_was_saved(store, s3, bucket, visit):
    console = visit(store)
    for key, body in SAVED.items():
        show(console, s3, bucket, key, Body=body)
        assert rows(console) == TOWNS, key
    console.examine("object-table")
    console.click("Show as text")
    expect(console.card("Preview").locator("pre")).to_have_text(SEMICOLONS.replace("\r", ""))

    show(console, s3, bucket, "export", Body=b"#,a,a\n#1,2\n3,4,5,6\n", ContentType="text/csv; charset=utf-8")
    assert rows(console) == [["#", "a", "_3", "_4"], ["#1", "2", "", ""], ["3", "4", "5", "6"]]
    show(console, s3, bucket, "remark.csv", Body=f"# By Ann, today\n{PLAIN}".encode())
    console.sees("3 rows")
    console.page.get_by_text("Format of the file").click()
    console.field("Skip lines that begin with #").check()
    console.sees("2 rows")
    assert rows(console) == TOWNS
    preview = show(console, s3, bucket, "old.csv", Body=SEMICOLONS.encode("cp1252"))
    expect(preview).to_contain_text("Save the file as UTF-8")
    expect(preview.locator("pre")).to_contain_text("Lima")
    preview = show(console, s3, bucket, "title.csv", Body=f"Report\n{PLAIN}".encode())
    expect(preview).to_contain_text("Choose the separator")
    console.field("Separator").select_option(label="Comma")
    console.field("The first line names the columns").uncheck()
    console.sees("4 rows")
    console.examine("object-table-format")
    assert rows(console)[1:] == [["Report", "", ""], *TOWNS]


def test_parquet_keeps_its_numbers_and_its_order_and_can_be_queried(store, s3, bucket, visit):
    console = visit(store)
    show(console, s3, bucket, "part-0000", Body=zlib.decompress(base64.b64decode(PARQUET)))
    assert rows(console) == [
        ["z", "10", "nested"],
        [str(2**63 - 1), "12345678901234567890.12", r'{"ids":[4611686018427387905],"text":"a,\"b\":}"}'],
        ["null", "0.25", "null"],
    ]
    ask(console, 'SELECT s."10" AS price, z FROM S3Object s WHERE z > 1')
    console.sees("1 row.")
    assert rows(console) == [["price", "z"], ["12345678901234567890.12", str(2**63 - 1)]]
    ask(console, "SELECT * FROM S3Object WHERE z < 0")
    console.sees("No rows.")
    ask(console, "SELECT * FROM S3Object ORDER BY z")
    console.sees("UnsupportedSyntax")


def test_cells_stay_text_and_every_limit_is_stated(store, s3, bucket, visit):
    texts = [*AWKWARD_TEXTS, "<Error><Code>Fake</Code></Error>"]
    line = ",".join('"' + text.replace('"', '""') + '"' for text in texts)
    console = visit(store)
    show(console, s3, bucket, "awkward.csv", Body=f"{line}\n{line}\n".encode())
    cut = [text if len(text) <= 1_000 else f"{text[:1_000]}…" for text in texts]
    assert rows(console) == [["\n".join(map(shown, text.split("\n"))) for text in cut]] * 2
    console.sees("Cells end after 1,000 characters")
    console.examine("object-table-awkward")

    show(console, s3, bucket, "wide.csv", Body=(",".join(f"c{n}" for n in range(120)) + "\n") * 2)
    console.sees("The first 100 of 120 columns")
    assert len(rows(console)[1]) == 100
    show(console, s3, bucket, "heavy.csv", Body="text\n" + ("x" * 500_000 + "\n") * 12)
    console.sees("The first 8 rows. The result is larger than the limit of 4.0 MiB")
    show(console, s3, bucket, "long.csv", Body="n\n" + "".join(f"{n}\n" for n in range(30_000)))
    console.sees("The first 500 rows. There are more")
    ask(console, "SELECT n AS late FROM S3Object WHERE n >= 100")
    console.sees("late")
    assert rows(console)[1:] == [[str(n)] for n in range(100, 600)]
    ask(console, "SELECT n FROM S3Object LIMIT 500")
    expect(console.card("Preview").get_by_role("status")).to_have_text("500 rows.")


def test_an_error_after_the_first_rows_and_a_missing_end_are_shown(store, s3, bucket, visit):
    console = visit(store)
    show(console, s3, bucket, "late.csv", Body="n,text\n" + f"1,{'x' * 900}\n" * 300 + "many,x\n")
    console.sees("301 rows.")
    with console.page.expect_response(re.compile("select-type")) as answer:
        ask(console, "SELECT n + 1, text FROM S3Object")
    assert answer.value.status == 200
    console.sees("The result is incomplete")
    expect(console.card("Preview").get_by_role("alert")).to_contain_text("301")
    assert rows(console)[1][0] == "2"

    def without_the_end(route):
        whole = route.fetch()
        route.fulfill(status=200, body=whole.body()[:-20])

    console.page.route(re.compile("select-type"), without_the_end)
    ask(console, "SELECT n FROM S3Object LIMIT 2")
    console.sees("The answer was cut short")
    console.sees("it ended after 2 rows")
