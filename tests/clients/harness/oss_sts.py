"""Assumes a role with Alibaba's SDK for STS."""

import json

import pytest
from aliyunsdkcore.auth.credentials import AccessKeyCredential, StsTokenCredential
from aliyunsdkcore.client import AcsClient
from aliyunsdksts.request.v20150401.AssumeRoleRequest import AssumeRoleRequest

from .accounts import Keys
from .identity import Temporary, Tenant, allow


@pytest.fixture
def app(tenant: Tenant) -> Tenant:
    """A tenant with a role that may do everything in S3, and with the keys of a user who may assume it."""
    tenant.role("AppRole", allow(["s3:*", "sts:AssumeRole"]), Path="/apps/")
    tenant.keys = tenant.user("server", allow("sts:AssumeRole"))
    tenant.call = {"RoleArn": f"acs:ram::{tenant.account.account_id}:role/approle", "RoleSessionName": "phone"}
    return tenant


def assume(app: Tenant, by: Keys | None = None, method: str = "POST", **parameters: object) -> dict:
    by, request = by or app.keys, AssumeRoleRequest()
    request.set_endpoint(app.store.address[0])
    request.set_protocol_type("http")
    request.set_method(method)
    for name, value in (app.call | parameters).items():
        request.add_query_param(name, value)
    pair = (by.access_key, by.secret_key)
    credential = StsTokenCredential(*pair, by.token) if isinstance(by, Temporary) else AccessKeyCredential(*pair)
    client = AcsClient(region_id=app.store.region, port=app.store.address[1], credential=credential)
    return json.loads(client.do_action_with_exception(request))


def ram_policy(app: Tenant, actions: list[str], resources: list[str]) -> str:
    names = [f"acs:oss:{resource}".replace("B", app.bucket) for resource in resources]
    return json.dumps({"Version": "1", "Statement": [allow([f"oss:{action}" for action in actions], names)]})
