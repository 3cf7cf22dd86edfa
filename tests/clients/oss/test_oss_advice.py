"""The first mistakes of a user from OSS get a message that says what to change."""

import pytest

from harness.oss_access import acs, ram
from harness.oss_clients import SIGNATURES, oss_bucket, oss_refused


@pytest.mark.parametrize("signature", SIGNATURES)
def test_a_host_below_an_unknown_domain_is_named(store, bucket, signature):
    oss = oss_bucket(store, bucket, signature=signature)
    # The request goes to the server's address, and looks like one for the endpoint oss.invalid.
    oss._make_url = lambda _, key: f"{store.endpoint}/{key}"
    with oss_refused(403, "SignatureDoesNotMatch") as caught:
        oss.put_object("notes/key", b"text", headers={"Host": f"{bucket}.oss.invalid"})
    assert f"{bucket}.oss.invalid" in caught.value.message and "oss-domain" in caught.value.message


@pytest.mark.parametrize(
    "header, advice",
    [
        ("x-oss-storage-class", "Standard, IA, Archive or ColdArchive"),
        ("x-oss-server-side-encryption-key-id", "x-oss-server-side-encryption: KMS"),
    ],
)
def test_a_message_names_the_values_of_oss(oss, header, advice):
    with oss_refused(400, "InvalidArgument") as caught:
        oss.put_object("key", b"text", headers={header: "other"})
    assert advice in caught.value.message


def test_a_uid_of_alibaba_is_explained(oss, bucket):
    statement = {"Effect": "Allow", "Action": ["oss:*"], "Principal": ["1234567890123456"], "Resource": acs(bucket)}
    with oss_refused(400, "InvalidPolicyDocument") as caught:
        oss.put_bucket_policy(ram(statement))
    assert "12-digit" in caught.value.message
