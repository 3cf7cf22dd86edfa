"""The tab "Connect". Its lines are run as shown, with the real clients."""

import os
import sys
from pathlib import Path

import pytest
from playwright.sync_api import expect

from harness.console import AWKWARD_TEXTS
from harness.console_access import text_of
from harness.console_objects import folder_view, shown
from harness.console_selection import template_user
from harness.foreign_stores import MC
from harness.mc import needs_real_mc
from harness.processes import clean_environment, run
from harness.tiers import objects_in

FOLDER = 'it\'s $(touch ran) `touch ran` "ü" !\\/'
FILE = "-a $HOME\u202e'.txt"


def lines_of(console, client):
    return console.front.get_by_role("group", name=f"{client} line").text_content()


@pytest.mark.parametrize("tool", ["aws", pytest.param("mc", marks=needs_real_mc), "rclone", "boto3"])
def test_the_lines_upload_list_and_download_for_a_user_of_the_template(store, tenant, visit, tmp_path, tool):
    console = visit(store, f"connect?bucket={tenant.bucket}", False)
    console.sign_in(keys := template_user(console, tenant, "write"))
    path = os.pathsep.join([str(MC.parent), str(Path(sys.executable).parent), os.environ["PATH"]])

    def carry_out(task):
        console.field("Task").select_option(label=task)
        lines = lines_of(console, tool)
        script = "\n".join([text_of(console, "key line"), 'python -c "$1"' if tool == "boto3" else lines])
        environment, typed = clean_environment(HOME=str(tmp_path), PATH=path), f"{keys.secret_key}\n".encode()
        return run(["bash", "-e", "-c", script, "bash", lines], environment, cwd=tmp_path, input=typed).stdout.decode()

    (local := tmp_path / FILE).write_bytes(b"sent")
    console.field("Folder").fill(FOLDER)
    console.field("Task").select_option(label="Upload a file")
    console.field("File").fill(shown(FILE))
    carry_out("Upload a file")
    assert objects_in(tenant.s3, tenant.bucket) == {"file": b"text", FOLDER + FILE: b"sent"}
    assert "-a $HOME" in carry_out("List a folder")
    local.unlink()
    carry_out("Download a file")
    assert local.read_bytes() == b"sent" and not (tmp_path / "ran").exists()


def test_the_tab_looks_right_copies_its_lines_and_keeps_names_as_text(store, tenant, visit):
    console = visit(
        store, folder_view(tenant.bucket, "docs/"), tenant.account, permissions=["clipboard-read", "clipboard-write"]
    )
    console.click("Connect")
    expect(console.field("Folder")).to_have_value("docs/")
    console.examine("bucket-connect")
    for name, text in {"endpoint": store.endpoint, "aws line": lines_of(console, "aws")}.items():
        console.click(f"Copy {name}")
        console.sees("Copied")
        assert console.page.evaluate("navigator.clipboard.readText()") == text
    for text in AWKWARD_TEXTS:
        console.field("Folder").fill(shown(f"{text}/"))
        word = lines_of(console, "aws").split(" s3 ls ")[1]
        assert run(["bash", "-c", f"printf %s {word}"]).stdout.decode() == f"s3://{tenant.bucket}/{text}/"
    console.examine("bucket-connect-long")


def test_the_lines_begin_in_the_folder_to_which_a_user_is_confined(store, tenant, visit):
    console = visit(store, f"connect?bucket={tenant.bucket}", False)
    console.sign_in(template_user(console, tenant, "read-folder", "team/"))
    expect(console.field("Folder")).to_have_value("team/")
    expect(console.field("Task").get_by_role("option")).to_have_text(["List a folder", "Download a file"])
