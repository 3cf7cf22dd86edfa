"""Compartments in RAM's policies. test_compartments.py has their other tests."""

import json

from harness.compartments import move, within
from harness.identity import allow
from harness.oss_clients import oss_bucket, oss_refused


def test_a_ram_policy_on_a_compartment_decides_in_both_dialects(store, tenant):
    ann, statement = tenant.user("ann"), allow("oss:GetObject", "acs:oss:*:*:*", Condition=within("/finance"))
    document = json.dumps({"Version": "1", "Statement": [statement]})
    tenant.iam.put_user_policy(UserName="ann", PolicyName="finance", PolicyDocument=document)
    oss = oss_bucket(store, tenant.bucket, ann)
    move(tenant, "/finance")
    assert (oss.get_object("file").read(), tenant.rights(ann)) == (b"text", "r")
    move(tenant, "/sales")
    assert tenant.rights(ann) == ""
    with oss_refused(403, "AccessDenied"):
        oss.get_object("file")
