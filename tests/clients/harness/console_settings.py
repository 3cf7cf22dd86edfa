"""Steps in the forms of a bucket's settings in the console."""

from collections.abc import Callable

from playwright.sync_api import expect

from harness.console import Console
from harness.identity import Tenant


def enter(console: Console, opener: str, values: dict) -> None:
    """Opens a form and fills it in. A list is the choice of a select, and a bool that of a check box."""
    console.click(opener)
    for label, value in values.items():
        field = console.field(label)
        {bool: field.set_checked, list: field.select_option, str: field.fill}[type(value)](value)


def finish(console: Console, button: str) -> None:
    console.click(button)
    expect(console.page.locator("dialog")).to_have_count(0)


def change(console: Console, opener: str, values: dict, warning: str | None = None) -> None:
    enter(console, opener, values)
    if warning:
        console.click("Save")
        console.sees(warning)
    finish(console, "I understand, save" if warning else "Save")


def delete(console: Console, entry: str) -> None:
    console.click(f"Delete {entry}")
    finish(console, "Delete")


def settings_of(visit: Callable[..., Console], tenant: Tenant) -> Console:
    return visit(tenant.store, f"settings?bucket={tenant.bucket}", who=tenant.account)
