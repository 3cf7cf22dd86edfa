"""Operates Cairn in the tests' own Kubernetes, with the commands of docs/deploy/kubernetes.md."""

import json
import shutil

from s3transfer.utils import S3_RETRYABLE_DOWNLOAD_ERRORS

from .. import manual
from ..deployment import Deployment
from ..images import CHECKOUT
from ..processes import run
from ..steady_load import SteadyLoad
from .lab import ready_names

ROLES = ("metadata", "storage", "gateway", "replicator")
COMMAND_SECONDS = 500
# boto3 makes five attempts by default.
SDK_RETRIES = 4


class Installation(Deployment):
    def __init__(self, lab, directory):
        self.lab, self.directory, self.variables = lab, directory, dict(lab.environment)
        shutil.copytree(CHECKOUT / "deploy", directory / "deploy")

    def shell(self, script, **options):
        """Runs commands with bash, and returns their output."""
        done = run([*manual.BASH, script], self.variables, COMMAND_SECONDS, cwd=self.directory, **options)
        return (done.stdout + done.stderr).decode()

    def follow(self, words, **options):
        """Finds the code block with `words` in docs/deploy/kubernetes.md, and runs it."""
        return self.shell(manual.block("Kubernetes", words, **options))

    def connect(self):
        """Reads the S3 endpoint and the root key pair from Kubernetes, and keeps them for later clients."""
        printed = self.shell(manual.block("Kubernetes", "export AWS_ACCESS_KEY_ID") + "env | grep ^AWS_")
        self.variables.update(line.split("=", 1) for line in printed.splitlines())
        self.access_key, self.secret_key = self.variables["AWS_ACCESS_KEY_ID"], self.variables["AWS_SECRET_ACCESS_KEY"]
        self.endpoints = [self.variables["AWS_ENDPOINT_URL"]]

    def upgrade(self, flags):
        self.shell(f"helm upgrade cairn deploy/helm/cairn --reset-then-reuse-values {flags}")

    def admin(self, *words):
        """Runs `cairn admin` in the admin pod, and returns its output. The output of a failed command may be empty."""
        return self.lab.kubectl("exec", "deploy/cairn-admin", "--", "cairn", "admin", *words, check=False)

    def show(self, *words):
        return self.lab.wait(lambda: json.loads(self.admin(*words, "--json")), f"cairn admin {words} answers")

    def pods(self, *roles):
        """Returns the pods of these roles by name; by default those of all four roles."""
        pods = self.lab.items(f"pods?labelSelector=app.kubernetes.io/component+in+({','.join(roles or ROLES)})")
        return {pod["metadata"]["name"]: pod for pod in pods}

    def uids(self):
        return {pod["metadata"]["uid"] for pod in self.pods().values()}

    def wait_until_healthy(self):
        wanted = sum(one["spec"]["replicas"] for one in self.lab.get("statefulsets"))
        self.lab.wait(lambda: len(ready_names(self.pods().values())) == wanted, "all pods are ready")
        self.lab.wait(lambda: "nothing needs attention" in self.admin("status"), "nothing needs attention")


class SdkLoad(SteadyLoad):
    """A `SteadyLoad` that sends its requests through boto3, with boto3's usual retries."""

    def __init__(self, store, bucket, title):
        super().__init__(store, bucket, title)
        self._s3 = store.s3(retries=SDK_RETRIES, read_timeout=10)

    def _send(self, connection, method, name, body=b""):
        if method == "PUT":
            return self._s3.put_object(Bucket=self.bucket, Key=name, Body=body)
        answer = self._s3.get_object(Bucket=self.bucket, Key=name)
        try:
            return answer["Body"].read()
        except S3_RETRYABLE_DOWNLOAD_ERRORS:
            # The body broke off, so download it again. boto3's `download_file` would do the same, but it needs too much
            # processor time for this load.
            return self._s3.get_object(Bucket=self.bucket, Key=name)["Body"].read()
