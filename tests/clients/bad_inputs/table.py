"""The table of bad requests, and helpers that build them.

A case is a function that takes an `Arena` and returns the request to send. Each case belongs to a row. A row is one
kind of bad input, and has a number. For example, row 18 is a body with a wrong hash, and `pytest -k row18` runs its
cases. Row 0 holds the common errors that every S3 client encounters.

The cases in the modules `oss_*` must be answered in the OSS dialect. Each of these modules is a row of its own, so
`pytest -k oss_signatures` runs one:

    @oss_case(404, "NoSuchKey")
    def missing_key(a: Arena) -> Request:
        return a.oss("GET", "missing")
"""

from dataclasses import dataclass, field, replace

from harness.oss_signing import oss_signer
from harness.raw_http import Request
from harness.signing import plain, streaming_put

ROWS = range(1, 106)

# Rows that have tests outside the table: the file, and the test functions in it.
IN_OTHER_FILES = {
    85: ("test_object_lock.py", "test_an_invalid_default_retention_is_refused"),
    22: ("test_admin.py", "test_a_revoked_key_is_refused_by_every_gateway_within_five_seconds"),
    47: ("test_signing.py", "test_an_encoded_slash_in_the_path_is_a_slash_in_the_key"),
    61: (
        "test_connection.py",
        "test_a_client_that_sends_headers_too_slowly_is_disconnected",
        "test_an_upload_that_stalls_is_ended_and_stores_nothing",
    ),
    21: ("test_sts.py", "test_a_bad_token_gets_its_error"),
    66: ("test_policy.py", "test_policies_decide_which_objects_may_be_copied"),
    71: (
        "test_encryption.py",
        "test_an_sse_c_object_can_only_be_read_with_its_key",
        "test_sse_c_over_plain_http_is_refused_if_the_operator_forbids_it",
    ),
    86: ("test_policy.py", "test_a_malformed_policy_is_refused_with_its_reason"),
    87: ("test_post_forms.py", "test_a_bad_form_gets_its_error_and_stores_nothing"),
    88: ("test_post_forms.py", "test_a_bad_form_gets_its_error_and_stores_nothing"),
    89: ("test_post_forms.py", "test_a_malformed_form_body_gets_its_error_and_stores_nothing"),
    96: ("test_policy.py", "test_a_deny_also_binds_the_owner_who_can_still_delete_the_policy"),
    97: ("test_policy.py", "test_a_policy_sees_the_address_of_the_connection_and_ignores_x_forwarded_for"),
    98: ("test_oidc.py", "test_a_bad_web_token_gets_its_error_and_is_in_no_log"),
    99: ("test_admin.py", "test_only_administrators_can_run_admin_commands"),
    104: ("test_policy.py", "test_a_public_access_block_refuses_or_restricts_public_policies"),
}

# Rows without a test in tests/clients, each with the reason.
NO_CLIENT_TEST = {
    19: "a token lasts at least 15 minutes: src/model/identity/cache/tests.rs waits for them in simulated time",
    100: "calls between nodes: tested beside their server",
}


@dataclass
class Arena:
    """Two buckets with known contents (see arenas.py). The methods build valid requests, which a case then corrupts."""

    store: object
    bucket: str
    other: str
    ids: dict = field(default_factory=dict)
    oss_settings: list = field(default_factory=list)  # sub-resources that must not change, and that S3 cannot show
    read_method: str = "GET"
    foreigner: object = None  # an account that owns neither bucket; only the arena "policy" has one

    @property
    def signer(self):
        return self.store.signer()

    def path(self, key="object"):
        """Returns the path of a key, or of the bucket if `key` is None. The key must be percent-encoded already."""
        return f"/{self.bucket}/{key}" if key is not None else f"/{self.bucket}"

    def request(self, method, key="object", query=(), headers=(), body=b"", path=None):
        """Returns an unsigned request for a key, or for the bucket if `key` is None."""
        return plain(method, path or self.path(key), self.store.host, query, headers, body)

    def read(self, key="object", **options):
        """Returns an unsigned GET, or an unsigned HEAD when the case is run for HEAD."""
        return self.request(self.read_method, key, **options)

    def put(self, key="object", body=b"new bytes", **options):
        """Returns an unsigned PUT that would overwrite an object."""
        return self.request("PUT", key, body=body, **options)

    def sign(self, request, **options):
        """Signs a request correctly."""
        return self.signer.sign(request, **options)

    def signed(self, method, key="object", **options):
        return self.sign(self.request(method, key, **options))

    def signed_read(self, key="object", **options):
        return self.sign(self.read(key, **options))

    def signed_put(self, key="object", **options):
        return self.sign(self.put(key, **options))

    @property
    def oss_signer(self):
        return oss_signer(self.store)

    def oss(self, method, key="object", **options):
        """Returns a request with OSS's signature V4. It takes the arguments of `request`."""
        return self.oss_signer.sign(self.request(method, key, **options))

    def stream(self, chunks, *arguments, **wrong):
        """Returns a signed PUT with an aws-chunked body. `wrong` holds options of `streaming_put` that add faults."""
        request = Request("PUT", self.path(), [], [("Host", self.store.host)])
        return streaming_put(self.signer, request, chunks, *arguments, **wrong)


@dataclass(frozen=True)
class Raw:
    """Bytes to send unchanged. With `half_close`, the client then shuts down the sending side of its socket."""

    data: bytes
    method: str = "PUT"
    half_close: bool = False


@dataclass(frozen=True)
class Case:
    """A bad request and the expected answer.

    `code` is a tuple of codes if the request breaks two rules at once. `arena` is the kind of arena, see arenas.py.
    """

    row: int | str
    name: str
    build: object
    status: int
    code: object
    head: bool = False
    check: object = None
    arena: str = "plain"

    def id(self):
        """Returns the name of the case in pytest's report."""
        row = self.row if self.is_oss() else f"row{self.row}"
        return f"{row}-{self.name}" + ("-HEAD" if self.head else "")

    def is_oss(self):
        return isinstance(self.row, str)

    def request(self, arena):
        """Builds the request to send."""
        return self.build(replace(arena, read_method="HEAD" if self.head else "GET"))

    def codes(self):
        """Returns all accepted error codes."""
        return self.code if isinstance(self.code, tuple) else (self.code,)


TABLE = []


def case(row, status, code, each=None, head=False, check=None, arena="plain"):
    """Returns a decorator that adds a case to the table, or one case for each value in `each`. With `head`, every case
    also runs as a HEAD request. `check(response, arena)` makes further checks, except in the HEAD run."""

    def enter(build):
        for suffix, bound in bind(build, each):
            name = build.__name__ + suffix
            TABLE.append(Case(row, name, bound, status, code, False, check, arena))
            if head:
                TABLE.append(Case(row, name, bound, status, code, True, None, arena))
        return build

    return enter


def oss_case(status, code, **options):
    """Like `case`, for a request in the OSS dialect. The row is the name of the case's module."""
    return lambda build: case(build.__module__.rpartition(".")[2], status, code, **options)(build)


def bind(build, each):
    """Returns a pair for each value in `each`: a suffix for the case's name, and `build` bound to the value."""
    if each is None:
        return [("", build)]
    named = each.items() if isinstance(each, dict) else [(str(value), value) for value in each]
    return [(f"[{name}]", lambda arena, v=value: build(arena, v)) for name, value in named]
