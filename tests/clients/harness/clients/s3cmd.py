from .face import CommandFace


class S3cmd(CommandFace):
    name = "s3cmd"
    command = "s3cmd"

    # Object keys that this client cannot handle, by their names in `harness.keys.AWKWARD_KEYS`, each with the reason.
    cannot_name = {
        "trailing slash": "s3cmd appends the file's name to a key that ends with a slash",
        "trailing slash below": "s3cmd appends the file's name to a key that ends with a slash",
        "avoid": "s3cmd reads a bracket or a star in an address as a pattern",
        "control": "s3cmd lists without encoding-type=url, and XML cannot hold these characters",
    }

    def options(self):
        return [
            "--config=/dev/null",
            f"--access_key={self.store.access_key}",
            f"--secret_key={self.store.secret_key}",
            f"--host={self.store.host}",
            f"--host-bucket={self.store.host}",
            "--no-ssl",
            "--no-progress",
        ]

    def make_bucket(self, bucket):
        self.run("mb", f"s3://{bucket}")

    def remove_bucket(self, bucket):
        self.run("rb", f"s3://{bucket}")

    def buckets(self):
        return {line.rpartition("s3://")[2] for line in self.run("ls").splitlines()}

    def put(self, bucket, key, path):
        self.run("put", str(path), f"s3://{bucket}/{key}")

    def get(self, bucket, key, path):
        self.run("get", "--force", f"s3://{bucket}/{key}", str(path))

    def keys(self, bucket):
        start = f"s3://{bucket}/"
        return {line.partition(start)[2] for line in self.run("ls", "--recursive", start).splitlines()}

    def copy(self, bucket, source, target):
        self.run("cp", f"s3://{bucket}/{source}", f"s3://{bucket}/{target}")

    def remove(self, bucket, key):
        self.run("del", f"s3://{bucket}/{key}")
