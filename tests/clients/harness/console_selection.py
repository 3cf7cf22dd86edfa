"""Steps and users for the console's actions on a selection."""

import io
import zipfile

from .accounts import Keys
from .console import Console
from .identity import Tenant


def select(console: Console, *names: str) -> None:
    for name in names:
        console.field(f"Select {name}").check()


def unzipped(data: bytes) -> dict[str, bytes]:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def template_user(console: Console, tenant: Tenant, template: str, prefix: str = "") -> Keys:
    """Creates a user for the tenant's bucket with the statements of one of the console's templates, such as "write"."""
    script = """async ([name, values, id]) => {
        const { POLICY_TEMPLATES } = await import("./web/pages/access/templates.js");
        return POLICY_TEMPLATES[name].statements(values, { accountId: async () => id });
    }"""
    given = [template, {"bucket": tenant.bucket, "prefix": prefix}, tenant.account.account_id]
    return tenant.user(template, *console.page.evaluate(script, given))
