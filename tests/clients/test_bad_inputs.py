"""Every bad request gets its exact error, and nothing changes.

The test cases are in the package `bad_inputs`. Each belongs to a "row", which is one numbered kind of bad input
(see bad_inputs/table.py).

Reading an arena back takes 15 or more calls. On a single server, the test therefore reads once after each row. On a
cluster, and with `--full-form`, it reads after each case."""

import base64
from dataclasses import replace
from pathlib import Path

import pytest

from bad_inputs import FILL, IN_OTHER_FILES, NO_CLIENT_TEST, ROWS, TABLE
from bad_inputs.table import Arena, Raw
from conftest import NEXT_TEST, remove_bucket
from harness.accounts import new_bucket_name
from harness.checksums import checksum
from harness.fingerprint import bucket_fingerprint, buckets_of, whole_fingerprint
from harness.parts import parameters_of
from harness.raw_http import send, send_bytes

MIB = 1024 * 1024


class WatchedArena:
    """An arena (buckets with known contents), and a snapshot of its contents at the last check."""

    arena_buckets = set()
    """The buckets of all arenas. The method `contents` leaves them out when it lists the store's buckets. Otherwise an
    arena that is created between two snapshots would look like a change."""

    def __init__(self, store, kind):
        self.s3 = store.s3()
        self.arena = Arena(store, new_bucket_name("arena"), new_bucket_name("other"))
        self.arena_buckets.update((self.arena.bucket, self.arena.other))
        FILL[kind](self.s3, self.arena)
        self.arena_buckets.update(name for name in buckets_of(self.s3) if name.startswith(f"{self.arena.bucket}-"))
        self.fingerprint = bucket_fingerprint if kind == "plain" else whole_fingerprint
        self.last = self.contents()
        self.suspects = []  # the cases that were sent since the last snapshot

    def contents(self):
        """Returns the current contents of the arena's buckets, and the names of all buckets of other tests."""
        held = (self.arena.bucket, self.arena.other)
        beside = set(buckets_of(self.s3)) - self.arena_buckets
        shown = [self.arena.oss("GET", None, query=[(kind, None)]) for kind in self.arena.oss_settings]
        in_oss = [answer_to(request, self.arena).body for request in shown]
        return {"held": [self.fingerprint(self.s3, bucket) for bucket in held], "beside": beside, "in OSS": in_oss}

    def assert_unchanged(self):
        """Fails if the contents differ from the last snapshot. Also takes a new snapshot for the next case."""
        before, self.last = self.last, self.contents()
        suspects, self.suspects = self.suspects, []
        assert self.last == before, f"one of these cases changed the contents (`--full-form` finds it): {suspects}"


@pytest.fixture(scope="module")
def arenas(store):
    """A function that returns the arena of a given kind, creating it on first use. Locked versions cannot be deleted,
    so only the plain arena is removed at the end."""
    made = {}

    def arena(kind):
        if kind not in made:
            made[kind] = WatchedArena(store, kind)
        return made[kind]

    yield arena
    if "plain" in made:
        for bucket in (made["plain"].arena.bucket, made["plain"].arena.other):
            remove_bucket(made["plain"].s3, bucket)


def answer_to(request, arena):
    """Sends the request of one test case from `TABLE`; returns the answer."""
    if isinstance(request, Raw):
        return send_bytes(arena.store.address, request.data, request.method, request.half_close)
    return send(arena.store.address, request)


@pytest.mark.parametrize("bad", TABLE, ids=lambda bad: bad.id())
def test_a_bad_request_gets_its_error_and_changes_nothing(request, store, arenas, full_form, bad):
    watched = arenas(bad.arena)
    watched.suspects.append(bad.id())
    response = answer_to(bad.request(watched.arena), watched.arena)
    if bad.is_oss():
        assert_oss_error(response, bad)
    elif bad.head:
        assert (response.status, response.body) == (bad.status, b""), response
        assert response.header("x-amz-request-id"), response
    else:
        assert (response.status, response.error_code()) in [(bad.status, code) for code in bad.codes()], response
        assert_error_shape(response)
    if bad.check:
        bad.check(response, watched.arena)
    if full_form or store.kind != "server" or is_last_of_its_row(request.node):
        watched.assert_unchanged()


def is_last_of_its_row(test):
    """Returns whether the next test of this process is about another row, arena or store, or is no case at all."""
    following = test.stash[NEXT_TEST]
    if following is None or following.function is not test.function:
        return True
    return group_of(following) != group_of(test)


def group_of(test):
    parameters = parameters_of(test)
    return parameters["store"], parameters["bad"].row, parameters["bad"].arena


def assert_error_shape(response):
    """Checks that the response is an S3 error document whose request id and host id match the headers."""
    assert response.header("content-type").startswith("application/xml"), response
    root = response.xml()
    assert root.tag == "Error", response
    assert root.findtext("Message") and root.find("Resource") is not None, response
    assert root.findtext("RequestId") == response.header("x-amz-request-id"), response
    assert root.findtext("HostId") == response.header("x-amz-id-2"), response


def assert_oss_error(response, bad):
    """Checks status and code, and that the error is in the OSS dialect. HEAD gets the document in a header."""
    if not response.body:
        response = replace(response, body=base64.b64decode(response.header("x-oss-err") or ""))
    assert (response.status, response.error_code()) in [(bad.status, code) for code in bad.codes()], response
    root = response.xml()
    assert root.tag == "Error" and root.findtext("Message") and root.findtext("HostId"), response
    assert root.findtext("RequestId") == response.header("x-oss-request-id"), response
    assert not [name for name, _ in response.headers if name.startswith("x-amz-")], response


def test_every_row_has_a_test_or_a_reason_for_having_none():
    covered = {bad.row for bad in TABLE if not bad.is_oss()}
    assert covered - {0} | NO_CLIENT_TEST.keys() | IN_OTHER_FILES.keys() == set(ROWS)
    assert not covered & NO_CLIENT_TEST.keys() and not IN_OTHER_FILES.keys() & NO_CLIENT_TEST.keys()


@pytest.mark.parametrize("row", IN_OTHER_FILES)
def test_every_test_that_the_table_refers_to_exists(row):
    file, *functions = IN_OTHER_FILES[row]
    source = (Path(__file__).parent / file).read_text()
    missing = [name for name in functions if f"\ndef {name}(" not in source]
    assert functions and not missing


def test_the_server_still_serves_after_all_bad_requests(arenas):
    watched = arenas("plain")
    watched.assert_unchanged()
    body = watched.s3.get_object(Bucket=watched.arena.bucket, Key="stripes")["Body"].read()
    assert checksum("CRC32", body) == checksum("CRC32", b"s" * 300_000)
