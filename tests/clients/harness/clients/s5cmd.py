import json

from .face import CommandFace


class S5cmd(CommandFace):
    name = "s5cmd"
    command = "s5cmd"

    # Object keys that this client cannot handle, by their names in `harness.keys.AWKWARD_KEYS`, each with the reason.
    cannot_name = {
        "trailing slash": "s5cmd appends the file's name to a key that ends with a slash",
        "trailing slash below": "s5cmd appends the file's name to a key that ends with a slash",
        "control": "s5cmd lists without encoding-type=url, and XML cannot hold these characters",
        "reserved": "s5cmd refuses targets with glob characters",
        "avoid": "s5cmd refuses targets with glob characters",
    }

    def options(self):
        return ["--endpoint-url", self.store.endpoint, "--retry-count", "1", "--json"]

    def lines(self, *arguments):
        """Runs a command and parses the JSON lines of its output."""
        return [json.loads(line) for line in self.run(*arguments).splitlines()]

    def make_bucket(self, bucket):
        self.run("mb", f"s3://{bucket}")

    def remove_bucket(self, bucket):
        self.run("rb", f"s3://{bucket}")

    def buckets(self):
        return {line["name"] for line in self.lines("ls")}

    def put(self, bucket, key, path):
        self.run("cp", "--part-size", "5", str(path), f"s3://{bucket}/{key}")

    def get(self, bucket, key, path):
        self.run("cp", "--raw", "--part-size", "5", f"s3://{bucket}/{key}", str(path))

    def keys(self, bucket):
        start = f"s3://{bucket}/"
        if not self.store.s3().list_objects_v2(Bucket=bucket, MaxKeys=1)["KeyCount"]:
            return set()  # s5cmd fails on an empty listing
        return {line["key"].partition(start)[2] for line in self.lines("ls", f"{start}*")}

    def copy(self, bucket, source, target):
        self.run("cp", "--raw", f"s3://{bucket}/{source}", f"s3://{bucket}/{target}")

    def remove(self, bucket, key):
        self.run("rm", "--raw", f"s3://{bucket}/{key}")

    def sync(self, source, target):
        """Runs `s5cmd sync`; returns one line for each file transferred."""
        source = f"{source}/*" if str(source).startswith("s3://") else f"{source}/"
        return self.run("sync", source, f"{target}/", seconds=900).splitlines()
