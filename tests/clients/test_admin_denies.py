"""A Deny in the policies of a marked role stops its admin calls, at every door that the mark opens."""

import json
import uuid
from datetime import UTC, datetime
from urllib.parse import urlsplit

import pytest

from harness.accounts import Keys, admin_cli, admin_url, random_name
from harness.console_http import Visitor
from harness.identity import allow, code_of, deny, minio_admin, policy, temporary, trusting
from harness.raw_http import send
from harness.signing import Signer, plain
from harness.waiting import wait_until

OPERATIONS = "arn:aws:cairn:::admin/"


class Operator:
    """A user of the account root, and its session in a role with the mark `admin`."""

    def __init__(self, store, *statements, boundary=None, external_id=None):
        self.store, self.iam, self.name = store, store.client("iam"), random_name("operator")
        user = self.iam.create_user(UserName=self.name)["User"]
        key = self.iam.create_access_key(UserName=self.name)["AccessKey"]
        self.keys = Keys(key["AccessKeyId"], key["SecretAccessKey"])
        terms = {"Condition": {"StringEquals": {"sts:ExternalId": external_id}}} if external_id else {}
        role = self.iam.create_role(RoleName=self.name, AssumeRolePolicyDocument=trusting(user["Arn"], **terms))["Role"]
        if statements:
            self.set_policy(*statements)
        if boundary:
            arn = self.iam.create_policy(PolicyName=self.name, PolicyDocument=policy(boundary))["Policy"]["Arn"]
            self.iam.put_role_permissions_boundary(RoleName=self.name, PermissionsBoundary=arn)
        admin_cli(store).call("role", "mark", self.name, "admin")
        sts = self.keys.client(store, "sts")
        self.session = temporary(
            sts.assume_role(RoleArn=role["Arn"], RoleSessionName="work", ExternalId=external_id or "unused")
        )

    def set_policy(self, *statements):
        self.iam.put_role_policy(RoleName=self.name, PolicyName="own", PolicyDocument=policy(*statements))

    def call(self, operation, method="POST", **parameters):
        """Returns the status of a call to the admin port."""
        body = json.dumps(parameters).encode() if method == "POST" else b""
        token = [("x-amz-security-token", self.session.token)]
        request = plain(method, f"/admin/v1/{operation}", "admin", headers=token, body=body)
        signer = Signer(self.session.access_key, self.session.secret_key, service="cairn-admin")
        port = urlsplit(admin_url(self.store))
        return send((port.hostname, port.port), signer.sign(request)).status

    def reach(self):
        """Returns the statuses of a page, of a read, and of a change."""
        return self.call("status", "GET"), self.call("user/list", after=""), self.call("key/create", user=self.name)


def test_a_revocation_by_the_time_of_issue_ends_the_admin_calls_of_a_running_session(store):
    operator = Operator(store)
    assert operator.reach() == (200, 200, 200)
    now = datetime.now(UTC).isoformat(timespec="milliseconds")
    operator.set_policy(deny("*", Condition={"DateLessThanEquals": {"aws:TokenIssueTime": now}}))
    wait_until(lambda: operator.call("user/list", after="") == 403, "the Deny applies", seconds=10)
    assert operator.reach() == (403, 403, 403)
    with pytest.raises(Exception, match="denies cairn:ViewCluster"):
        minio_admin(store, operator.session).user_list()
    with pytest.raises(Exception, match="denies cairn:ViewCluster"):
        minio_admin(store, operator.session).info()


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        (deny("cairn:AdministerCluster"), (200, 200, 403)),
        (deny("cairn:*", f"{OPERATIONS}user/*"), (200, 403, 200)),
        (deny("*", Condition={"Bool": {"aws:SecureTransport": "false"}}), (403, 403, 403)),
        (deny("*", Condition={"NotIpAddress": {"aws:SourceIp": "127.0.0.1"}}), (200, 200, 200)),
        (deny(["s3:*", "iam:*"]), (200, 200, 200)),
    ],
)
def test_a_deny_in_the_boundary_selects_calls_by_action_resource_and_condition(store, statement, expected):
    assert Operator(store, boundary=statement).reach() == expected


def test_the_console_passes_on_the_address_of_its_visitor(store):
    operator = Operator(store, deny("cairn:*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.2"}}))
    visitors = [Visitor(store.console_url, source) for source in ("127.0.0.1", "127.0.0.2")]
    answers = [visitor.sign_in(operator.keys, operator.name).admin("user/list", after="") for visitor in visitors]
    assert [answer.status for answer in answers] == [200, 403]


def test_neither_minio_nor_iam_leads_around_the_deny_of_an_operation(store):
    operator = Operator(store, allow("*"), deny("cairn:*", [f"{OPERATIONS}key/*", f"{OPERATIONS}role/*"]))
    with pytest.raises(Exception, match="denies cairn:AdministerCluster"):
        minio_admin(store, operator.session).user_add(random_name("user"), uuid.uuid4().hex)
    iam = operator.session.client(store, "iam")
    assert code_of(iam.delete_role_policy, RoleName=operator.name, PolicyName="own") == "AccessDenied"


def test_the_session_of_a_marked_role_ends_with_the_user_who_assumed_it(store):
    operator = Operator(store, allow("s3:*"), external_id="known")
    s3 = operator.session.client(store)
    assert (operator.call("user/list", after=""), code_of(s3.list_buckets)) == (200, None)
    operator.iam.delete_access_key(UserName=operator.name, AccessKeyId=operator.keys.access_key)
    operator.iam.delete_user(UserName=operator.name)
    wait_until(lambda: operator.call("user/list", after="") == 403, "the session ends", seconds=10)
    assert code_of(s3.list_buckets) == "InvalidToken"


def test_a_deny_in_the_language_of_ram_counts_too(store):
    operator = Operator(store)
    document = json.dumps({"Version": "1", "Statement": [deny("*")]})
    operator.iam.put_role_policy(RoleName=operator.name, PolicyName="own", PolicyDocument=document)
    wait_until(lambda: operator.call("user/list", after="") == 403, "the Deny applies", seconds=10)
