"""`cairn admin bucket list`: the buckets of all accounts."""

import pytest

from harness.accounts import Refused, admin_cli, new_account, random_name
from harness.identity import Tenant


def test_a_bucket_has_its_owner_and_the_size_that_its_quota_counts(store, tenant):
    upload = tenant.s3.create_multipart_upload(Bucket=tenant.bucket, Key="big")["UploadId"]
    tenant.s3.upload_part(Bucket=tenant.bucket, Key="big", UploadId=upload, PartNumber=1, Body=bytes(2044))
    [listed] = tenant.admin("bucket", "list")["buckets"]
    assert (listed["name"], listed["account"], listed["objects"]) == (tenant.bucket, tenant.account.display_name, 1)
    assert (listed["unfinished_uploads"], listed["unfinished_bytes"]) == (1, 2044)
    assert listed["bytes"] == admin_cli(store).call("quota", "show", "--bucket", tenant.bucket)["bytes"]["used"] == 2048


@pytest.mark.slow
def test_the_list_covers_all_accounts_page_by_page_and_is_only_for_administrators(own_server):
    store = own_server.start()
    admin, space = admin_cli(store), Tenant(store, admin_cli(store).account("lab", "--namespace", "lab"))
    many = new_account(store, "many").client(store)
    names = sorted(random_name("many") for _ in range(501))  # A page has 500.
    for name in names:
        many.create_bucket(Bucket=name)
    assert [one["name"] for one in admin.call("bucket", "list")["buckets"]] == [f"lab:{space.bucket}", *names]
    titles, line = admin.text("bucket", "list", "--account", "lab").splitlines()
    assert titles.split()[:4] == ["NAME", "ACCOUNT", "OBJECTS", "SIZE"]
    assert line.split()[:5] == [f"lab:{space.bucket}", "lab", "1", "4", "B"]
    with pytest.raises(Refused, match="nobody"):
        admin.text("bucket", "list", "--account", "nobody")
    with pytest.raises(Refused, match="not an administrator"):
        admin_cli(store, space.account).text("bucket", "list")
