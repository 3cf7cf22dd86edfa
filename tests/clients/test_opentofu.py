"""OpenTofu with the AWS provider manages lifecycle rules, inventories, identities, events, logs and websites."""

import shutil
from pathlib import Path

import pytest

from harness.errors import refused
from harness.inventory import wait_for_report
from harness.processes import run
from harness.webhook import Webhook
from install import OPENTOFU_DIRECTORY

TOFU = OPENTOFU_DIRECTORY / "bin" / "tofu"


def prepare(own_server, tmp_path, file):
    """Starts the server, and returns a function that runs OpenTofu on one file."""
    if not TOFU.exists() and not shutil.which("micromamba"):
        pytest.skip("install.py needs micromamba to install OpenTofu")
    own_server.start()
    shutil.copy(Path(__file__).parent / "opentofu" / file, tmp_path)
    environment = own_server.environment(
        AWS_ENDPOINT_URL=own_server.endpoint, CHECKPOINT_DISABLE="1", HOME=str(tmp_path)
    )

    def tofu(*words):
        return run([TOFU, *words, "-no-color", "-input=false"], environment, cwd=tmp_path).stdout.decode()

    tofu("init", f"-plugin-dir={OPENTOFU_DIRECTORY / 'plugins'}")
    return tofu


@pytest.mark.client("opentofu")
def test_opentofu_applies_lifecycle_and_inventory_and_its_second_plan_is_empty(own_server, tmp_path):
    tofu, s3 = prepare(own_server, tmp_path, "main.tf"), own_server.s3()
    assert "6 added" in tofu("apply", "-auto-approve")
    assert "No changes" in tofu("plan", "-detailed-exitcode")

    rules = s3.get_bucket_lifecycle_configuration(Bucket="photos")["Rules"]
    assert [rule["ID"] for rule in rules] == ["tidy", "cold", "dated"]
    assert wait_for_report(s3, "reports", "photos/daily").manifest["fileFormat"] == "CSV"
    assert wait_for_report(s3, "reports", "lists/photos/weekly").manifest["fileFormat"] == "Parquet"

    tofu("destroy", "-auto-approve", "-target=aws_s3_bucket_inventory.daily")
    with refused(404, "NoSuchConfiguration"):
        s3.get_bucket_inventory_configuration(Bucket="photos", Id="daily")


@pytest.mark.client("opentofu")
def test_opentofu_applies_identities_and_its_second_plan_is_empty(own_server, tmp_path):
    tofu, iam = prepare(own_server, tmp_path, "iam/main.tf"), own_server.client("iam")
    assert "11 added" in tofu("apply", "-auto-approve")
    assert "No changes" in tofu("plan", "-detailed-exitcode")
    assert [user["UserName"] for user in iam.get_group(GroupName="staff")["Users"]] == ["ann"]
    assert "11 destroyed" in tofu("destroy", "-auto-approve")
    assert iam.list_users()["Users"] == iam.list_roles()["Roles"] == []


@pytest.mark.client("opentofu")
def test_opentofu_applies_notification_logging_and_website_and_its_second_plan_is_empty(own_server, tmp_path):
    tofu, s3 = prepare(own_server, tmp_path, "site/main.tf"), own_server.s3()
    with Webhook() as hook:
        target = f"-var=target={hook.add_to(own_server).arn}"
        assert "10 added" in tofu("apply", "-auto-approve", target)
        assert "No changes" in tofu("plan", "-detailed-exitcode", target)
        s3.put_object(Bucket="site", Key="index.html")
        assert hook.histories(1) == {"index.html": ["ObjectCreated:Put"]}
    assert s3.get_bucket_logging(Bucket="site")["LoggingEnabled"]["TargetBucket"] == "logs"
    assert s3.get_bucket_website(Bucket="site")["RoutingRules"][0]["Redirect"] == {"ReplaceKeyPrefixWith": "new/"}
