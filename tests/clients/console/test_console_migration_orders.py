"""Starts, verifies, finishes and cancels migrations in the console. The source is a second Cairn."""

import pytest
from playwright.sync_api import expect

from harness.accounts import new_bucket_name
from harness.console import AWKWARD_TEXTS
from harness.console_settings import enter
from harness.migration import Migrate, importing_server
from harness.tiers import fill_bucket, objects_in, small_server

OBJECTS = {f"{number:02}": bytes([number]) for number in range(12)} | {AWKWARD_TEXTS[0]: b"markup"}


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    with small_server(tmp_path_factory.mktemp("source")) as running:
        yield running


@pytest.fixture(scope="module")
def mover(tmp_path_factory):
    server = importing_server(tmp_path_factory.mktemp("mover"))
    try:
        yield Migrate(server.start())
    finally:
        server.close()


def filled_bucket(source, **options):
    source.s3().create_bucket(Bucket=(name := new_bucket_name("moved")), **options)
    fill_bucket(source.s3(), name, OBJECTS)
    return name


def names(server):
    return [bucket["Name"] for bucket in server.s3().list_buckets()["Buckets"]]


def test_a_server_is_moved_from_its_plan_to_the_last_check(visit, source, mover):
    server, moved, left = mover.store, filled_bucket(source), filled_bucket(source)
    console = visit(server, "migrations")
    enter(console, "Start a migration", {"Address": source.endpoint, "Access key": source.access_key})
    console.field("Secret key").fill(source.secret_key)
    console.examine("migrations-start")
    console.click("Show the plan")
    expect(console.front.get_by_role("row").filter(has_text=moved)).to_contain_text("new13")
    console.examine("migrations-plan")
    console.submit("Cancel")
    console.sees("Nothing was started")
    assert moved not in names(server) and server.admin.show("remote", "list")["remotes"] == []
    console.click("Show the plan")
    console.field(f"Move {left}").uncheck()
    console.submit("Start")
    console.sees("1 bucket is migrating")
    console.submit("Done")
    assert moved in names(server) and left not in names(server)
    (migration := mover.of(moved)).wait()

    source.s3().delete_object(Bucket=moved, Key="00")
    migration.wait()
    enter(console, f"Verify {moved}", {"Also read every body on both sides": True})
    console.submit("Verify")
    expect(console.card(moved)).to_contain_text("12 versions matching, with all bodies read")
    console.examine("migrations-verified")
    console.click(f"Finish {moved}")
    console.sees("1 version of 1 key")
    console.click("Finish")
    assert migration.status()["state"] == "following", "the question about the hidden copy is open"
    console.examine("migrations-finish")
    # The answer covers only the copy that the dialog shows.
    source.s3().delete_object(Bucket=moved, Key="01")
    console.field("Free them").check()
    console.submit("Finish")
    assert migration.wait_for(needs_hidden_choice=True)["state"] != "finished"
    console.click(f"Finish {moved}")
    console.sees("2 versions of 2 keys")
    console.field("Keep them").check()
    console.submit("Finish")
    migration.wait_for(state="finished")
    assert objects_in(server.s3(), moved) == OBJECTS

    console.click("Check the sources")
    console.sees(f"No finished migration covers the whole of 127-0-0-1/{left}")
    console.examine("migrations-last-check")
    console.submit("Done")
    key = {"Access key": source.access_key, "Secret key": source.secret_key}
    enter(console, "Start a migration", {"Address": source.endpoint, **key})
    console.click("Show the plan")
    console.sees("The remote “127-0-0-1” exists")
    expect(console.field(f"Move {moved}")).to_be_disabled()
    expect(console.field(f"Move {left}")).to_be_checked()


def test_a_lock_and_a_cancel_need_typed_consent(visit, source, mover):
    server, name = mover.store, filled_bucket(source, ObjectLockEnabledForBucket=True)
    server.s3().create_bucket(Bucket=name)
    remote = mover.remote(source)
    console = visit(server, "migrations")
    enter(console, "Start a migration", {"Source": [remote], "Bucket": name})
    console.click("Show the plan")
    console.sees("This cannot be undone")
    console.field("Type “yes” to confirm").fill("no")
    console.click("Start")
    console.sees("Nothing was changed")
    assert "Status" not in server.s3().get_bucket_versioning(Bucket=name)
    console.field("Type “yes” to confirm").fill("yes")
    console.submit("Start")
    console.sees("1 bucket is migrating")
    console.submit("Done")
    assert server.s3().get_object_lock_configuration(Bucket=name)["ObjectLockConfiguration"]
    mover.of(name).wait()
    enter(console, f"Cancel {name}", {f"Type “{name}” to confirm": name})
    console.sees("detached without a proof")
    console.examine("migrations-cancel")
    console.submit("Detach the source")
    mover.of(name).wait_for(state="cancelled")
    assert objects_in(server.s3(), name) == OBJECTS


def test_findings_stop_a_finish_until_they_are_accepted(visit, mover):
    (folder := mover.store.directory / "imports" / "files").mkdir()
    (folder / "file").write_text("1")
    (folder / AWKWARD_TEXTS[0]).symlink_to("file")
    console, name = visit(mover.store, "migrations"), new_bucket_name()
    enter(console, "Start a migration", {"Source": ["/"], "Path": str(folder), "Bucket in Cairn": name})
    console.click("Show the plan")
    console.sees("<img src=x")
    console.submit("Start")
    console.sees("1 bucket is migrating")
    console.submit("Done")
    migration = mover.of(name)
    migration.wait_for(state="following")
    console.click(f"Finish {name}")
    console.submit("Finish")
    expect(console.card(name)).to_contain_text("not equal")
    migration.wait_for(state="following")
    enter(console, f"Finish {name}", {"Accept exactly the findings of this report": True})
    console.sees("<img src=x")
    console.submit("Finish")
    assert migration.wait_for(state="finished")["proof"]["accepted"] == 1


def test_a_write_back_is_named_and_a_held_migration_asks(visit, source, mover):
    server, name = mover.store, filled_bucket(source)
    remote = mover.remote(source)
    console = visit(server, "migrations")
    enter(console, "Start a migration", {"Source": [remote], "Bucket": name})
    console.front.get_by_text("More options").click()
    console.field("Write back").check()
    console.click("Show the plan")
    console.field("Type “yes” to confirm").fill("yes")
    console.submit("Start")
    console.sees("1 bucket is migrating")
    console.submit("Done")
    expect(console.card(name)).to_contain_text(f"A delete in {name} also deletes at {remote}/{name}")
    (migration := mover.of(name)).wait()
    console.click(f"Cancel {name}")
    console.sees("first delete its replication rule")
    console.submit("Cancel")
    server.s3().delete_bucket_replication(Bucket=name)
    migration.wait_for(write_back=False)

    for key in OBJECTS:
        source.s3().delete_object(Bucket=name, Key=key)
    assert migration.failing("status", "--wait")["state"] == "held"
    expect(console.card(name)).to_contain_text("Clients still see them")
    console.click(f"Resume {name}")
    console.sees("You accept that the source has lost 13 versions")
    console.submit("Cancel")
    enter(console, f"Finish {name}", {"Keep them": True})
    console.sees("Was the source emptied by mistake?")
    console.front.get_by_text("More options").click()
    console.field("Finish in spite of all findings").check()
    console.click("Finish")
    console.field(f"Type “{name}” to confirm").fill(name)
    assert migration.status()["state"] == "held"
    console.submit("Finish by force")
    migration.wait_for(state="finished")
    assert objects_in(server.s3(), name) == OBJECTS
