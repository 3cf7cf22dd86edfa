"""A newcomer's first visit, by keyboard alone."""

import re

from playwright.sync_api import expect

from harness.accounts import Keys
from harness.console_http import Visitor
from harness.identity import rights_of
from harness.waiting import wait_until

TABS_MAX = 60


def press(control, key="Enter"):
    """Reaches a control with the tab key, and presses `key` there."""
    reach(control)
    control.page.keyboard.press(key)


def reach(control):
    expect(control).to_be_visible()
    for _ in range(TABS_MAX):
        if control.evaluate("control => control.matches(':focus')"):
            return expect(control).to_have_css("outline-style", "solid")
        control.page.keyboard.press("Tab")
    raise AssertionError(f"the tab key does not reach {control}")


def enter(control, text):
    reach(control)
    control.page.keyboard.type(text)


def test_a_newcomer_uploads_restores_shares_and_makes_a_reader_by_keyboard(own_server, visit, tmp_path):
    own_server.settings["PATH"] = ""
    s3 = own_server.start().s3()
    s3.create_bucket(Bucket="private")
    s3.put_object(Bucket="private", Key="file")
    printed = wait_until(lambda: re.search(r"the console is at (\S+)\n", own_server.logs()), "the address is printed")
    console = visit(own_server, who=False, url=f"{printed[1]}/")
    enter(console.field("Access key"), own_server.access_key)
    enter(console.field("Secret key"), f"{own_server.secret_key}\n")

    expect(console.link("private")).to_be_visible()
    press(console.button("Create bucket"))
    enter(console.front.get_by_role("textbox"), "photos")
    press(console.front.get_by_role("checkbox").first, "Space")
    press(console.button("Create bucket"))

    (tmp_path / "trip" / "day 1").mkdir(parents=True)
    files = {"trip/notes.txt": b"first", "trip/day 1/hill.jpg": bytes(range(256)) * 999}
    for key, body in files.items():
        (tmp_path / key).write_bytes(body)
    with console.page.expect_file_chooser() as chooser:
        press(console.button("Upload folder"))
    chooser.value.set_files(tmp_path / "trip")
    console.sees("2 files uploaded")
    assert {key: s3.get_object(Bucket="photos", Key=key)["Body"].read() for key in files} == files

    s3.put_object(Bucket="photos", Key="trip/notes.txt", Body=b"a mistake")
    main = console.page.get_by_role("main")
    press(main.get_by_role("link", name="trip/", exact=True))
    press(main.get_by_role("link", name="notes.txt", exact=True))
    console.sees("a mistake")
    press(console.button("Make current"))
    press(console.page.get_by_role("dialog").get_by_role("button", name="Make current"))
    expect(main.locator("pre")).to_have_text("first")
    assert s3.get_object(Bucket="photos", Key="trip/notes.txt")["Body"].read() == b"first"

    press(console.button("Share"))
    assert Visitor(console.field("Link").input_value()).send("GET", "").data == b"first"
    console.page.keyboard.press("Escape")

    press(console.link("Access"))
    console.sees("No users yet")
    press(console.button("Create user").first)
    enter(console.field("Name"), "ann")
    enter(console.field("Bucket"), "photos\n")
    ann = Keys(console.field("Access key").input_value(), console.field("Secret key").input_value()).client(own_server)
    assert (rights_of(ann, "photos", "trip/notes.txt"), rights_of(ann, "private")) == ("rl", "")
