"""Runs the Python examples of docs/start/from-oss.md as they are written."""

import sys

from harness import manual
from harness.processes import clean_environment, run
from harness.tiers import objects_in


def test_one_sdk_of_the_manual_reads_the_upload_of_the_other(store, s3, bucket_names):
    script, name = "".join(manual.blocks("OSS's SDKs for Python", "python")), bucket_names()
    script = script.replace("127.0.0.1:9000", store.host).replace("notes", name)
    keys = clean_environment(OSS_ACCESS_KEY_ID=store.access_key, OSS_ACCESS_KEY_SECRET=store.secret_key)
    assert run([sys.executable, "-c", script], keys).stdout == b"Hello, Cairn\n"
    assert objects_in(s3, name) == {"hello.txt": b"Hello, Cairn"}
