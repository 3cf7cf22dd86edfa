"""Runs S3 clients that are written in other languages than Python.

A driver is a small program that uses such a client. It reads one JSON line for each call, and answers with one line.
"""

import json
import subprocess

from .face import ClientFailed, Face


class JsonDriver(Face):
    """Base class of clients in other languages. Each instance starts one driver process. All drivers know the same
    operations."""

    def __init__(self, store, directory):
        super().__init__(store, directory)
        self.process = subprocess.Popen(
            self.command(), env=store.environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )

    def command(self):
        """Returns the command line of the driver. Fails if the driver is not installed."""
        raise NotImplementedError

    def close(self):
        self.process.stdin.close()
        self.process.wait(10)

    def call(self, operation, **arguments):
        """Performs one operation in the driver. A failure raises `ClientFailed`."""
        self.process.stdin.write(json.dumps({"operation": operation, **arguments}) + "\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        assert line, f"the driver of {self.name} ended"
        answer = json.loads(line)
        if "error" in answer:
            raise ClientFailed(answer["error"])
        return answer["result"]

    def make_bucket(self, bucket):
        self.call("makeBucket", bucket=bucket)

    def remove_bucket(self, bucket):
        self.call("removeBucket", bucket=bucket)

    def buckets(self):
        return set(self.call("buckets"))

    def put(self, bucket, key, path):
        self.call("put", bucket=bucket, key=key, path=str(path))

    def get(self, bucket, key, path):
        self.call("get", bucket=bucket, key=key, path=str(path))

    def keys(self, bucket):
        return set(self.call("keys", bucket=bucket))

    def copy(self, bucket, source, target):
        self.call("copy", bucket=bucket, source=source, target=target)

    def remove(self, bucket, key, version=None):
        which = {"version": version} if version else {}
        return self.call("remove", bucket=bucket, key=key, **which)

    def put_text(self, bucket, key, text, **options):
        return self.call("putText", bucket=bucket, key=key, text=text, **options)

    def get_text(self, bucket, key, **options):
        return self.call("getText", bucket=bucket, key=key, **options)

    def folders(self, bucket, prefix):
        found = self.call("folders", bucket=bucket, prefix=prefix)
        return set(found["keys"]), set(found["prefixes"])

    def multipart(self, bucket, key, path, part_bytes):
        return self.call("multipart", bucket=bucket, key=key, path=str(path), partBytes=part_bytes)

    def enable_versioning(self, bucket):
        self.call("enableVersioning", bucket=bucket)

    def versions(self, bucket):
        return self.call("versions", bucket=bucket)

    def set_tags(self, bucket, key, tags):
        self.call("setTags", bucket=bucket, key=key, tags=tags)

    def tags(self, bucket, key):
        return self.call("tags", bucket=bucket, key=key)

    def presign(self, bucket, key, method):
        return self.call("presign", bucket=bucket, key=key, method=method)

    def presign_post(self, bucket, key):
        found = self.call("presignPost", bucket=bucket, key=key)
        return found["url"], found["fields"]
