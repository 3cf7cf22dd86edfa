"""Writes objects under load, remembers the acknowledged ones, and checks that all of them can be read."""

import contextlib
import hashlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import BotoCoreError, ClientError
from urllib3.exceptions import HTTPError

from .accounts import new_bucket_name
from .files import pattern
from .waiting import DEADLINE_SECONDS, wait_until

SIZES = (0, 100, 5_000, 16_385, 70_000, 300_000, 1_500_000)
FAILURES = (ClientError, BotoCoreError, HTTPError, OSError)
READERS = 8
OBJECTS = [(f"before/{number}", SIZES[number % len(SIZES)]) for number in range(35)]


def body_of(name, size):
    """Returns the body for an object. The same name and size always give the same bytes."""
    return pattern(size, name)


class Load:
    """Puts objects from several threads, and remembers the digest and time of each acknowledged one."""

    def __init__(self, store, bucket, writers=6, prefix="load", sizes=SIZES, retries=0, pause=0):
        self.retries, self.pause = retries, pause
        self.store, self.bucket, self.prefix, self.sizes = store, bucket, prefix, sizes
        self.acknowledged, self.times, self.refusals = {}, [], []
        self._stop, self._lock = threading.Event(), threading.Lock()
        self._writing = [threading.Lock() for _ in range(writers)]
        self._threads = [threading.Thread(target=self._write, args=(number,), daemon=True) for number in range(writers)]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *failure):
        self.stop()

    def stop(self):
        """Stops the writers."""
        self._stop.set()
        for thread in self._threads:
            thread.join(DEADLINE_SECONDS)
            assert not thread.is_alive(), f"a write still hangs after {DEADLINE_SECONDS} s"

    @contextlib.contextmanager
    def paused(self):
        """Waits for the running writes to end, and begins no new ones inside the `with` block."""
        with contextlib.ExitStack() as locks:
            for lock in self._writing:
                locks.enter_context(lock)
            yield

    def _write(self, writer):
        s3, turn = self.store.s3(gateway=writer, retries=self.retries, read_timeout=60), 0
        while not self._stop.wait(self.pause):
            turn += 1
            name = f"{self.prefix}/{writer}/{turn}"
            body = body_of(name, self.sizes[(turn + writer) % len(self.sizes)])
            try:
                with self._writing[writer]:
                    s3.put_object(Bucket=self.bucket, Key=name, Body=body)
            except FAILURES as error:
                self._refused(error)
                continue
            with self._lock:
                self.acknowledged[name] = hashlib.sha256(body).hexdigest()
                self.times.append(time.monotonic())

    def _refused(self, error):
        with self._lock:
            self.refusals.append(error)
        self._stop.wait(0.05)

    def count(self):
        """Returns the number of writes acknowledged so far."""
        with self._lock:
            return len(self.acknowledged)

    def acknowledged_after(self, moment):
        """Returns whether a write was acknowledged after this moment."""
        with self._lock:
            return bool(self.times) and self.times[-1] > moment


def put_all(store, bucket, names_and_sizes):
    """Puts objects with these names and sizes; returns {name: digest}."""
    clients = [store.s3(gateway=index) for index in range(2)]

    def put(item):
        name, size = item
        body = body_of(name, size)
        clients[len(name) % 2].put_object(Bucket=bucket, Key=name, Body=body)
        return name, hashlib.sha256(body).hexdigest()

    with ThreadPoolExecutor(READERS) as pool:
        return dict(pool.map(put, names_and_sizes))


def read_one(s3, bucket, name):
    """Returns the digest of an object, or the error if it cannot be read."""
    try:
        return hashlib.sha256(s3.get_object(Bucket=bucket, Key=name)["Body"].read()).hexdigest()
    except FAILURES as error:
        return error


def read_all(store, bucket, names):
    """Reads objects through all gateways; returns {name: digest or error}."""
    clients = [store.s3(gateway=index, retries=0) for index in range(2)]
    with ThreadPoolExecutor(READERS) as pool:
        found = pool.map(lambda item: read_one(clients[item[0] % 2], bucket, item[1]), enumerate(names))
        return dict(zip(names, found))


def assert_all_read(store, bucket, expected):
    """Fails unless every object is listed and has the expected digest."""
    found = read_all(store, bucket, list(expected))
    wrong = {name: str(found[name]) for name in expected if found[name] != expected[name]}
    assert not wrong, f"{len(wrong)} of {len(expected)} acknowledged objects are wrong: {dict(list(wrong.items())[:5])}"
    pages = store.s3().get_paginator("list_objects_v2").paginate(Bucket=bucket)
    listed = {entry["Key"] for page in pages for entry in page.get("Contents", [])}
    assert expected.keys() <= listed, sorted(expected.keys() - listed)[:5]


def create_bucket(store):
    name = new_bucket_name("faults")
    store.s3(retries=3).create_bucket(Bucket=name)
    return name


def multipart_object(store, bucket, key="parts"):
    """Makes an object of two parts; returns {key: digest}."""
    bodies = [pattern(5 * 1024 * 1024, 1), pattern(1_234_567, 2)]
    s3 = store.s3()
    upload = s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"]
    parts = []
    for number, body in enumerate(bodies, 1):
        etag = s3.upload_part(Bucket=bucket, Key=key, UploadId=upload, PartNumber=number, Body=body)["ETag"]
        parts.append({"PartNumber": number, "ETag": etag})
    s3.complete_multipart_upload(Bucket=bucket, Key=key, UploadId=upload, MultipartUpload={"Parts": parts})
    return {key: hashlib.sha256(b"".join(bodies)).hexdigest()}


def create_filled_bucket(store):
    """Creates a bucket with inline objects (stored with the metadata), erasure-coded objects and a multipart object.
    Returns its name and {key: digest}."""
    bucket = create_bucket(store)
    return bucket, {**put_all(store, bucket, OBJECTS), **multipart_object(store, bucket)}


def put_when_possible(store, bucket, items):
    """Puts objects, retrying on 500 and 503. These errors are normal until the store notices the dead processes."""

    def attempt():
        try:
            return put_all(store, bucket, items)
        except ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] in (500, 503), error
            return None

    return wait_until(attempt, "writes go on")


def wrong_or_missing(store, bucket, expected):
    """Returns the objects that cannot be read correctly right now, with the result of each read."""
    found = read_all(store, bucket, list(expected))
    return {name: found[name] for name in expected if found[name] != expected[name]}


def assert_right_or_503(store, bucket, expected):
    """Allows three outcomes for a read: the right bytes, the status 503, or a cut connection. At least one read must
    fail. Inline objects must stay readable."""
    failed = wrong_or_missing(store, bucket, expected)
    for name, outcome in failed.items():
        assert not isinstance(outcome, str), f"{name}: wrong bytes"
        if isinstance(outcome, ClientError):
            assert outcome.response["ResponseMetadata"]["HTTPStatusCode"] == 503, (name, outcome)
    assert failed, "all objects were read, although 4+2 blobs need four of six nodes and three are down"
    inline = [name for name, size in OBJECTS if size <= 16_384]
    assert not [name for name in inline if name in failed], "inline objects must stay readable"
