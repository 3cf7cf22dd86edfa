"""The page Migrations."""

from playwright.sync_api import expect

from harness.accounts import new_account, random_name
from harness.console import AWKWARD_TEXTS
from harness.foreign_stores import new_bucket


def fact(card, name):
    return card.locator(f"dt:text-is('{name}') + dd")


def test_a_migration_is_followed_from_its_start_to_its_proof(visit, cairn, migrate, import_folder):
    (import_folder / "file").write_bytes(bytes(3072))
    (import_folder / "link").symlink_to("file")
    migrate.call("start", import_folder, bucket := random_name("shown"))
    migration = migrate.of(bucket)
    migration.wait()
    console = visit(cairn)
    console.click("Migrations")
    card = console.card(bucket)
    expect(fact(card, "Source")).to_have_text(str(import_folder))
    expect(fact(card, "Copied in all")).to_have_text("1 version, 3.0 KiB")
    expect(card.get_by_role("cell")).to_contain_text(["link", "Set aside: it is a symbolic link"])
    for verb, other, state in [("Pause", "Resume", "paused"), ("Resume", "Pause", "following")]:
        console.click(f"{verb} {bucket}")
        expect(console.button(f"{other} {bucket}")).to_be_focused()
        assert migration.status()["state"] == state
    (import_folder / "link").unlink()
    migration.finish()
    cells = console.card("Ended").get_by_role("row").filter(has_text=bucket).get_by_role("cell")
    expect(cells.nth(2)).to_have_text("finished")
    expect(cells.nth(3)).to_have_text("equal")


def test_an_account_sees_no_migrations(visit, cairn):
    console = visit(cairn, "migrations", new_account(cairn))
    console.sees("You may not see this page")
    expect(console.link("Migrations")).to_have_count(0)


def line(bucket, state, **more):
    zero = "copied_versions copied_bytes done_versions done_bytes versions_per_second bytes_per_second set_aside"
    absent = "problem ended last_pass_ended total_versions total_bytes seconds_left proof"
    named = {"bucket": bucket, "prefix": "", "source": f"old/{bucket}", "state": state, "started": "2026-11-20T19:00Z"}
    return (
        dict.fromkeys(zero.split(), 0) | dict.fromkeys(absent.split()) | named | {"conflicts": 0, "failures": []} | more
    )


def test_each_migration_looks_clear_with_its_progress_and_failures(visit, cairn):
    console, lines = visit(cairn), []
    console.page.route("**/api/admin/migration/status", lambda route: route.fulfill(json={"migrations": lines}))
    console.open("migrations")
    console.sees("No bucket is being migrated")
    console.examine("migrations-empty")
    done = {"done_versions": 600_000, "done_bytes": 1 << 40, "copied_versions": 599_000, "copied_bytes": 1 << 40}
    totals = {"total_versions": 2_000_000, "total_bytes": 4 << 40, "seconds_left": 15_000}
    rates = {"versions_per_second": 94, "bytes_per_second": 200 << 20, "bytes_per_second_limit": 200 << 20}
    failures = [{"key": key, "kind": "set-aside", "reason": "it needs an SSE-C key"} for key in AWKWARD_TEXTS]
    lines += [
        line("photos", "copying", **done, **totals, **rates),
        line(
            "scans", "copying", problem="the source is unavailable: connection refused", set_aside=90, failures=failures
        ),
        line("site", "finished", **done, ended="2026-11-21T08:00Z", proof={"equal": True}),
    ]
    photos, scans = console.card("photos"), console.card("scans")
    expect(photos.get_by_role("progressbar")).to_have_js_property("value", 0.25)
    for name, text in {"Data": "1.0 TiB of 4.0 TiB", "Rate": "94 versions/s, 200 MiB/s", "Time left": "4 h"}.items():
        expect(fact(photos, name)).to_have_text(text)
    expect(fact(scans, "Time left")).to_have_text("unknown")
    for text in ["connection refused", "90 keys set aside", "cairn migrate verify scans"]:
        expect(scans).to_contain_text(text)
    expect(console.page.get_by_role("main").get_by_role("heading", level=2)).to_have_text(["scans", "photos", "Ended"])
    console.examine("migrations")


def test_hidden_copies_a_hold_and_the_reservations_of_a_proof_are_shown(visit, cairn, migrate, minio):
    bucket = new_bucket(minio)
    for number in range(20):
        minio.s3().put_object(Bucket=bucket, Key=f"{number:02}", Body=bytes(1024))
    (migration := migrate.start(minio, bucket)).wait()
    minio.s3().delete_object(Bucket=bucket, Key="00")
    migration.wait()
    migration.command("verify")
    console = visit(cairn, "migrations")
    card = console.card(bucket)
    gone = fact(card, "Gone from the source")
    expect(gone).to_have_text("1 version of 1 key, 1.0 KiB. They are hidden until the finish.")
    expect(fact(card, "Proof")).to_have_text("equal, with reservations")
    expect(card).to_contain_text("MinIO lists no key such as a/b")
    minio.mc("rm", "--recursive", "--force", f"old/{bucket}")
    assert migration.failing("status", "--wait")["state"] == "held"
    expect(gone).to_contain_text("20 versions of 20 keys, 20")
    expect(gone).to_contain_text("Clients still see them")
    expect(card).to_contain_text("--keep-hidden")
    console.examine("migrations-held")
    migration.finish("--keep-hidden")
    expect(console.card("Ended")).to_contain_text(f"{bucket}: The source no longer had 20 versions of 20 keys")
    expect(console.card("Ended")).to_contain_text("kept them as ordinary objects")
    expect(console.card("Ended")).to_contain_text("MinIO lists no key such as a/b")
