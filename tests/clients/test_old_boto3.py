"""Runs the core tests of S3 again with boto3 1.34, which sends no checksums by default and is still widely used."""

import os
import subprocess
import sys

import pytest

from harness.parts import CORE_ON_A_CLUSTER
from harness.places import CACHE, CHECKOUT

PACKAGES = CACHE / "old-boto3"
# These files need a second gateway or the admin port, and the inner run gets only one S3 endpoint.
NEED_MORE_THAN_S3 = {"test_cached_buckets.py", "test_guards.py", "test_iam.py"}
CORE = [entry for entry in CORE_ON_A_CLUSTER if entry.partition("::")[0] not in NEED_MORE_THAN_S3]
FILES = [*sorted(CORE), "test_tagging.py", "test_lenience.py"]
FILES_WITH_MANY_CLIENTS = ["test_round_trips.py", "test_sdks.py"]

# The tests that use parameters which came after boto3 1.34.
TOO_NEW = [
    "test_an_abort_can_name_the_time_at_which_the_upload_began",
    "test_a_bucket_can_be_created_with_tags",
    "test_delete_objects_evaluates_conditions_for_each_key",
    "test_buckets_are_listed_by_pages_and_prefix",
    "test_the_answer_to_a_part_contains_its_checksum",
    "test_complete_checks_the_object_size_in_the_request",
    "test_a_condition_sees_a_delete_marker_as_a_missing_key",
    "test_conditions_guard_writes_and_reads",
    "test_a_copy_has_the_digests_of_its_bytes_whatever_the_encryption_of_its_source",
    "test_a_copy_under_a_kms_key_hides_the_md5_of_its_source",
    "test_a_copy_of_a_multipart_object_has_the_digests_of_all_its_bytes",
    "test_a_copy_of_an_object_that_has_grown_has_the_digests_of_all_its_bytes",
]

pytestmark = pytest.mark.client("boto3-1.34")


def run_with_old_boto3(server, *arguments):
    """Runs Python with the old packages, and returns its output. The tests in it use `server`."""
    assert PACKAGES.is_dir(), "boto3 1.34 is not installed: run tests/clients/install.py sdks"
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    environment |= {"PYTHONPATH": str(PACKAGES), "CAIRN_TEST_ENDPOINT": server.endpoint}
    command = [sys.executable, *arguments]
    done = subprocess.run(command, cwd=CHECKOUT, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-20_000:] + done.stderr
    return done.stdout


def test_the_core_tests_pass_with_boto3_1_34(own_server, seed):
    own_server.start()
    assert run_with_old_boto3(own_server, "-c", "import botocore; print(botocore.__version__)").startswith("1.34.")
    for files, wanted in [(FILES, "external and not aws-sdk"), (FILES_WITH_MANY_CLIENTS, "boto3")]:
        selection = " and not ".join([wanted, *TOO_NEW])
        paths = [f"tests/clients/{file}" for file in files]
        print(
            run_with_old_boto3(
                own_server, "-m", "pytest", "-q", "--tb=short", f"--seed={seed}", "-k", selection, *paths
            )
        )
