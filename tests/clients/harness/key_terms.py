"""Makes access keys with a name and an expiry, and finds them in the lists."""

import json
from datetime import UTC, datetime, timedelta

from .accounts import AdminCli, Keys, Refused


def new_key(admin: AdminCli, *flags: str) -> tuple[Keys, str | None]:
    """Runs `key create`. Returns the pair and its expiry."""
    made = admin.call("key", "create", *flags)
    return Keys(made["access_key"], made["secret_key"]), made.get("expires")


def add_public_key(admin: AdminCli, pem: bytes, *flags: str) -> dict:
    words = ("public-key", "add", "-", *flags, "--json")
    if (done := admin.run(*words, input=pem)).returncode != 0:
        raise Refused(words, done)
    return json.loads(done.stdout)


def listed_key(admin: AdminCli, keys: Keys, *owner: str) -> dict:
    """Returns the entry of `key list`, or an empty one."""
    entries = admin.call("key", "list", *owner)["keys"]
    return next((entry for entry in entries if entry["access_key"] == keys.access_key), {})


def from_now(**span: float) -> str:
    return (datetime.now(UTC) + timedelta(**span)).strftime("%Y-%m-%dT%H:%M:%S.000Z")
