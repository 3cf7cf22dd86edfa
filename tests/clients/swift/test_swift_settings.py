"""The rights for the settings of containers and accounts, as docs/reference/bucket-metadata.md states them."""

from concurrent.futures import ThreadPoolExecutor

from harness.accounts import new_account, random_name
from harness.compartments import compartment, within
from harness.identity import allow, deny
from harness.oci import bucket_path, oci_caller
from harness.regions import wait_for_object
from harness.swift import sign_in
from harness.waiting import wait_until

READ, COLOUR, KEY = "X-Container-Read", "X-Container-Meta-Colour", "X-Container-Meta-Temp-URL-Key"


def test_a_refused_part_leaves_all_parts_unchanged(dialects, tenant, swift):
    public = {"StringEquals": {"s3:x-amz-acl": "public-read"}}
    ann = sign_in(dialects, tenant.user("ann", allow("s3:*"), deny("s3:PutBucketAcl", Condition=public)))
    bob = sign_in(dialects, tenant.user("bob", allow("s3:*"), deny("s3:PutBucketPolicy")))
    for user in (ann, bob):
        user.post(tenant.bucket, {READ: ".r:*", COLOUR: "red", KEY: "secret"}).expect(403)
    swift.post(tenant.bucket, {READ: ".r:*", COLOUR: "red" * 100}).expect(400)
    shown = swift.head(tenant.bucket).expect(204)
    assert shown.with_prefix("x-container-meta-") == shown.with_prefix("x-container-read") == {}
    ann.post(tenant.bucket, {READ: "", COLOUR: "red"}).expect(204)


def test_closing_a_container_keeps_the_grants_to_accounts(dialects, tenant, swift):
    friend = new_account(dialects)
    tenant.s3.put_bucket_acl(Bucket=tenant.bucket, GrantRead=f"id={friend.canonical_id}")
    before = tenant.s3.get_bucket_acl(Bucket=tenant.bucket)["Grants"]
    for acl in (".r:*,.rlistings", ""):
        swift.post(tenant.bucket, {READ: acl}).expect(204)
    assert tenant.s3.get_bucket_acl(Bucket=tenant.bucket)["Grants"] == before


def test_a_bucket_that_is_open_through_s3_never_shows_as_private(dialects, tenant, swift):
    oci = oci_caller(dialects, tenant.account)
    path = bucket_path(oci.namespace(), tenant.bucket)

    def shown():
        return oci.call("GET", path).expect(200).json()["publicAccessType"]

    tenant.s3.put_bucket_acl(Bucket=tenant.bucket, ACL="public-read-write")
    assert (shown(), swift.head(tenant.bucket).header(READ)) == ("ObjectRead", ".r:*,.rlistings")
    swift.post(tenant.bucket, {READ: ""}).expect(204)
    assert len(tenant.s3.get_bucket_acl(Bucket=tenant.bucket)["Grants"]) == 1
    assert shown() == "NoPublicAccess"

    tenant.set_bucket_policy(allow("s3:GetObject", tenant.objects, Principal="*"))
    assert shown() == "ObjectRead"
    assert b"policy" in swift.post(tenant.bucket, {READ: "", COLOUR: "red"}).expect(409).body
    oci.call("POST", path, {"publicAccessType": "NoPublicAccess", "metadata": {"colour": "red"}}).expect(409)
    assert swift.head(tenant.bucket).with_prefix("x-container-meta-") == {}
    tenant.s3.put_public_access_block(
        Bucket=tenant.bucket, PublicAccessBlockConfiguration={"RestrictPublicBuckets": True}
    )
    assert shown() == "NoPublicAccess"
    swift.post(tenant.bucket, {READ: ""}).expect(204)


def test_a_reader_sees_only_the_settings_that_it_may_read(dialects, tenant, swift):
    swift.post(tenant.bucket, {READ: ".r:*", COLOUR: "red", KEY: "secret"}).expect(204)
    shown = sign_in(dialects, tenant.user("ann", allow("s3:ListBucket"))).head(tenant.bucket).expect(204)
    assert shown.header("X-Container-Object-Count") == "1"
    assert shown.with_prefix("x-container-meta-") == shown.with_prefix("x-container-read") == {}


def test_only_a_stronger_right_changes_the_key_of_another_user(dialects, tenant, swift):
    ann, bob = (sign_in(dialects, tenant.user(name, allow("s3:PutBucketTagging"))) for name in ("ann", "bob"))
    eve = sign_in(dialects, tenant.user("eve", allow("s3:*")))
    for key in ("first", "second"):
        ann.post(tenant.bucket, {KEY: key}).expect(204)
    bob.post(tenant.bucket, {KEY: ""}).expect(403)
    assert swift.head(tenant.bucket).header(KEY) == "second"
    eve.post(tenant.bucket, {KEY: ""}).expect(204)
    swift.post("", {"X-Account-Meta-Temp-URL-Key": "first"}).expect(204)
    eve.post("", {"X-Account-Meta-Temp-URL-Key": "second"}).expect(403)


def test_concurrent_merges_lose_no_item(tenant, swift):
    names = [f"item{number}" for number in range(4)]
    for path, prefix in (("", "x-account-meta-"), (tenant.bucket, "x-container-meta-")):
        with ThreadPoolExecutor(len(names)) as pool:
            for posted in [pool.submit(swift.post, path, {prefix + name: "set"}) for name in names]:
                posted.result().expect(204)
        assert sorted(swift.head(path).with_prefix(prefix)) == names


def test_swift_is_no_way_out_of_a_compartment_with_a_deny(dialects, tenant):
    admin, account, name = tenant.account.admin, tenant.account.display_name, random_name("new")
    admin.call("account", "set-compartment", account, "/sandbox")
    keys = tenant.user("ann", allow("s3:*"), deny("s3:PutBucketPolicy", Condition=within("/sandbox")))
    ann = sign_in(dialects, keys)
    ann.put(name).expect(403)
    ann.put(tenant.bucket).expect(202)
    admin.call("account", "set-compartment", account, "/sandbox", "--swift")
    wait_until(lambda: ann.put(name).expect(201, 403).status == 201, "the gateway of Swift knows the new default")
    assert compartment(dialects, tenant.account, "show", name) == "/sandbox"


def test_s3_can_repeat_the_creation_of_a_wide_container(tenant, swift):
    name = random_name("wide") + "_Segments"
    swift.put(name).expect(201)
    tenant.s3.create_bucket(Bucket=name)
    tenant.s3.delete_bucket(Bucket=name)


def test_a_wide_container_and_all_metadata_are_carried_but_no_key(own_regions):
    for server in (own_regions.east, own_regions.west):
        server.stop()
        server.open_dialects().start()
    east, west = own_regions.link().east, own_regions.west
    shop = new_account(east, "shop")
    home = sign_in(east, shop)
    home.post("", {"X-Account-Meta-Colour": "blue", "X-Account-Meta-Temp-URL-Key": "secret"}).expect(204)
    home.put("My_Photos", headers={COLOUR: "red", KEY: "secret"}).expect(201)
    home.store("My_Photos/cat")
    shop.admin.call("region", "carry", "west", "--accounts", "shop")
    shop.admin.call("replication", "enable", "My_Photos", "--to", "west", "--existing", "--one-writer")
    wait_for_object(shop.client(west), Bucket="My_Photos", Key="cat")
    copy = sign_in(west, shop)
    wait_until(lambda: copy.head("My_Photos").with_prefix("x-container-meta-") == {"colour": "red"}, "the metadata")
    assert copy.head().with_prefix("x-account-meta-") == {"colour": "blue"}
    assert copy.post("", {"X-Account-Meta-Colour": "green"}).status >= 400
    copy.post("My_Photos", {COLOUR: "green"}).expect(403)
    copy.post("My_Photos", {KEY: "of west"}).expect(204)
