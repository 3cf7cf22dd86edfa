"""Steps on the console's pages of users, roles and policies."""

import re

from playwright.sync_api import expect

from harness.accounts import Keys
from harness.console import Console


def show(console: Console, view: str) -> None:
    """Opens another view, and waits until the old one has gone."""
    heading = console.page.locator("h1").element_handle()
    console.open(view)
    heading.wait_for_element_state("hidden")


def enter(console: Console, fields: dict[str, str]) -> None:
    for label, value in fields.items():
        if label in ("Access", "Template", "Policy", "Group", "User", "Kind"):
            console.field(label).select_option(label=value)
        else:
            console.field(label).fill(value)


def act(console: Console, button: str, submit: str | None = None, **fields: str) -> None:
    """Opens a dialog, fills it in and submits it."""
    console.click(button)
    expect(console.page.get_by_role("dialog")).to_be_visible()
    enter(console, fields)
    console.submit(submit or button)


def press(console: Console, button: str) -> None:
    """Submits a form that stays open, and waits for the outcome."""
    console.click(button)
    expect(console.button(button)).not_to_have_attribute("aria-busy", "true")


def refused(console: Console, button: str, message: str | re.Pattern) -> None:
    press(console, button)
    expect(console.front.get_by_role("alert").first).to_contain_text(message)


def take_secret(console: Console) -> Keys:
    keys = Keys(console.field("Access key").input_value(), console.field("Secret key").input_value())
    console.submit("Done")
    return keys


def make_key(console: Console, name: str = "", expires: str | None = None) -> Keys:
    console.click("Create key")
    console.field("Name").fill(name)
    if expires:
        console.field("Expires").select_option(label=expires)
    console.submit("Create key")
    return take_secret(console)


def text_of(console: Console, label: str) -> str | None:
    return console.front.get_by_role("group", name=label, exact=True).text_content()
