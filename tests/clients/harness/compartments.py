"""Runs `cairn compartment`, and names compartments in policies."""

from .accounts import Keys, Refused
from .deployment import Deployment
from .identity import Tenant
from .processes import cairn_binary, clean_environment, run


def environment_of(store: Deployment, keys: Keys) -> dict[str, str]:
    return clean_environment(
        CAIRN_S3_ENDPOINT=store.endpoint, AWS_ACCESS_KEY_ID=keys.access_key, AWS_SECRET_ACCESS_KEY=keys.secret_key
    )


def compartment(store: Deployment, keys: Keys, *words: str) -> str:
    done = run([cairn_binary(), "compartment", *words], environment_of(store, keys), check=False)
    if done.returncode:
        raise Refused(words, done)
    return done.stdout.decode().strip()


def move(tenant: Tenant, path: str) -> None:
    compartment(tenant.store, tenant.account, "move", tenant.bucket, path)


def within(path: str) -> dict:
    return {"StringEquals": {"cairn:Compartment": path}}
