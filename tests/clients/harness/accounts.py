"""Runs `cairn admin` to create accounts, users and access keys in the tested store."""

import json
import os
import random
import tempfile
from dataclasses import dataclass, field

from botocore.config import Config

from .processes import cairn_binary, clean_environment, run
from .sessions import new_client


class Refused(AssertionError):
    """A command ended with an exit status other than 0."""

    def __init__(self, arguments, done):
        super().__init__(f"{arguments} ended with {done.returncode}: {done.stderr.decode()}")
        self.returncode, self.said = done.returncode, done.stderr.decode()


@dataclass(frozen=True)
class Keys:
    """An access key and its secret."""

    access_key: str
    secret_key: str

    def client(self, store, service="s3", gateway=0, **options):
        """Returns a boto3 client with these keys, without retries."""
        config = Config(
            retries={"total_max_attempts": 1},
            connect_timeout=10,
            read_timeout=60,
            proxies={},
            **options,
        )
        return new_client(service, self, store.region, store.endpoints[gateway % len(store.endpoints)], config)


@dataclass(frozen=True)
class Account(Keys):
    """An account and its first access key."""

    account_id: str = ""
    canonical_id: str = ""
    display_name: str = ""
    email: str = ""
    namespace: str = ""
    admin: "AdminCli" = field(default=None, repr=False)

    @property
    def arn(self):
        """Returns the ARN by which policies refer to the account."""
        return f"arn:aws:iam::{self.account_id}:root"

    def user(self, name=None):
        """Creates a user of the account, with an access key."""
        name = name or random_name("user")
        made = self.admin.call("user", "create", name, "--account", self.account_id)
        key = self.admin.call("key", "create", "--account", self.account_id, "--user", name)
        return User(
            access_key=key["access_key"],
            secret_key=key["secret_key"],
            name=name,
            arn=made["arn"],
            user_id=made["user_id"],
            account=self,
        )

    def policy(self, document, *users, name=None):
        """Creates an identity policy of the account and attaches it to the users. `document` is written as JSON."""
        name, of = name or random_name("policy"), ["--account", self.account_id]
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump(document, file)
            file.flush()
            self.admin.call("policy", "create", name, *of, "--document", file.name)
        for user in users:
            self.admin.call("policy", "attach", name, *of, "--user", user.name)
        return name

    def key(self, user=None):
        """Creates another access key for the account, or for one of its users."""
        of = ["--user", user] if user else []
        made = self.admin.call("key", "create", "--account", self.account_id, *of)
        return Keys(made["access_key"], made["secret_key"])


@dataclass(frozen=True)
class User(Keys):
    """A user of an account, with an access key."""

    name: str = ""
    arn: str = ""
    user_id: str = ""
    account: Account = field(default=None, repr=False)


class AdminCli:
    """Runs `cairn admin …` against one gateway's admin listener. Uses the root key pair unless `keys` is given."""

    def __init__(self, store, keys=None, gateway=0, variables=None):
        self.url = admin_url(store, gateway)
        self.variables = variables or {}
        self.keys = keys or Keys(store.access_key, store.secret_key)

    def run(self, *arguments, **options):
        """Runs a command; returns the finished process, even if the command failed."""
        environment = clean_environment(
            CAIRN_ADMIN_ENDPOINT=self.url,
            CAIRN_ADMIN_ACCESS_KEY=self.keys.access_key,
            CAIRN_ADMIN_SECRET_KEY=self.keys.secret_key,
            **self.variables,
        )
        # Under emulation each start costs a second, and these commands run by the thousand.
        binary = os.environ.get("CAIRN_NATIVE_BIN") or cairn_binary()
        return run([binary, "admin", *arguments], environment=environment, seconds=60, check=False, **options)

    def text(self, *arguments):
        """Returns the human-readable output of a command."""
        done = self.run(*arguments)
        if done.returncode:
            raise Refused(arguments, done)
        return done.stdout.decode()

    def call(self, *arguments):
        """Returns the JSON output of a command, parsed."""
        return json.loads(self.text(*arguments, "--json"))

    def account(self, name=None, *more):
        """Creates an account."""
        name = name or random_name("account")
        made = self.call("account", "create", name, "--email", f"{name}@example.org", *more)
        return Account(**made, admin=self)


def admin_url(store, gateway=0):
    """Returns the URL of a gateway's admin listener."""
    gateways = store.processes("gateway") if store.kind == "cluster" else []
    return store.admin_of(gateways[gateway % len(gateways)]).url if gateways else store.admin.url


def admin_cli(store, keys=None, gateway=0):
    return AdminCli(store, keys, gateway)


def create_fixed_key(store, keys, *owner):
    """Runs `cairn admin key create` with a fixed key pair. `owner` are the flags for the account and the user."""
    variables = {"CAIRN_NEW_ACCESS_KEY": keys.access_key, "CAIRN_NEW_SECRET_KEY": keys.secret_key}
    return AdminCli(store, variables=variables).call("key", "create", *owner)


def new_account(store, name=None):
    """Creates an account in a store."""
    return admin_cli(store).account(name)


def random_name(prefix):
    """Returns a new random name."""
    return f"{prefix}-{random.SystemRandom().randrange(16**10):010x}"


def new_bucket_name(prefix="suite"):
    """Returns a bucket name that no other test uses."""
    return f"{prefix}-{random.SystemRandom().randrange(16**12):012x}"


def admin_key_environment(store):
    keys = {"CAIRN_ADMIN_ACCESS_KEY": store.access_key, "CAIRN_ADMIN_SECRET_KEY": store.secret_key}
    return clean_environment(**keys, CAIRN_ADMIN_ENDPOINT=store.admin.url)
