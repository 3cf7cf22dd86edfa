"""`cairn admin remote`, and the S3 client against the habits of real servers."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.accounts import AdminCli, Keys, new_account, random_name
from harness.errors import refused
from harness.fault_proxy import Answer, error, is_listing, is_write
from harness.foreign_stores import new_bucket
from harness.migration import remote_cli


def refusal(cli, *words):
    done = cli.run("remote", *words)
    assert done.returncode != 0, done.stdout
    return (done.stdout + done.stderr).decode()


def shown(cairn, name):
    return next((one for one in AdminCli(cairn).call("remote", "list")["remotes"] if one["name"] == name), None)


def filled(store, keys, **options):
    bucket, s3 = new_bucket(store, **options), store.s3()
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket=bucket, Key=key, Body=key.encode()), keys))
    return bucket


def listed(store, bucket, **options):
    names = []
    for page in store.s3().get_paginator("list_objects_v2").paginate(Bucket=bucket, **options):
        keys = [one["Key"] for one in page.get("Contents", [])]
        names += sorted(keys + [one["Prefix"] for one in page.get("CommonPrefixes", [])])
    return names


def paused(migrate, source, bucket):
    """Returns a migration that has copied next to nothing, so that the gateway must ask the source."""
    migration = migrate.start(source, bucket, "--requests", "1")
    migration.command("pause")
    return migration


def test_a_remote_is_added_checked_and_removed_without_a_write_or_a_shown_secret(cairn, proxy_to, tmp_path):
    cli, name, owner, proxy = AdminCli(cairn), random_name("old"), new_account(cairn), proxy_to(cairn)
    owner.client(cairn).create_bucket(Bucket=random_name("bucket"))
    (file := tmp_path / "key").write_text(f"{owner.access_key}\n{owner.secret_key}\n")
    add = ["add", name, "--endpoint", proxy.endpoint, "--key-file", file]
    added = cli.call("remote", *add)
    assert (added["listing"], added["virtual_hosted"], added["notes"]) == ("v2", False, [])
    assert shown(cairn, name) == added
    assert "exists already: change it with `cairn admin remote set`" in refusal(cli, *add)
    assert cli.run("remote", "set", name, "--key-file", "-", input=file.read_bytes()).returncode == 0
    with proxy.skew_clock(-100):
        assert re.search(r"clock is (9\d|100) s behind", cli.text("remote", "check", name))
    proxy.down()
    assert proxy.endpoint in refusal(cli, "check", name)
    assert "1MiB/s" in cli.text("remote", "set", name, "--bandwidth", "1MiB")
    assert cli.call("remote", "set", name, "--bandwidth", "none", "--requests", "none")["bytes_per_second"] == 0
    assert "administrator" in refusal(AdminCli(cairn, owner), "list")
    cli.text("remote", "remove", name)
    assert "there is no remote" in refusal(cli, "check", name)
    assert not proxy.seen(is_write)
    assert owner.secret_key not in json.dumps(added) + cairn.logs()


def test_a_remote_that_does_not_work_is_refused_with_the_reason(cairn, minio, proxy, proxy_to):
    cli, name, elsewhere = remote_cli(cairn, minio), random_name("old"), proxy_to(minio, "127.0.0.2")
    add = ["add", name, "--endpoint", proxy.endpoint]
    assert "CAIRN_REMOTE_ACCESS_KEY" in refusal(AdminCli(cairn), *add)
    assert "SignatureDoesNotMatch" in refusal(remote_cli(cairn, Keys(minio.access_key, "wrong-secret")), *add)
    assert "NoSuchBucket" in refusal(cli, *add, "--bucket", "absent")
    assert "no name of a bucket" in refusal(cli, *add, "--bucket", "..")
    assert "1 to 63 letters" in refusal(cli, "add", "a/b", "--endpoint", proxy.endpoint)
    said = refusal(cli, "add", name, "--endpoint", f"http://ann:hidden-word@{proxy.host}")
    assert "only a scheme, a host" in said
    assert "hidden-word" not in said + cairn.logs()
    with proxy.intercept(lambda *_: Answer(200, body=b"<html>\x1b[2JSign in</html>")):
        said = refusal(cli, *add)
    assert r"is no ListAllMyBucketsResult: <html>\u{1b}[2JSign in" in said and "give the S3 port" in said
    assert "try http://" in refusal(cli, "add", name, "--endpoint", f"https://{minio.host}")
    assert "needs Cairn's admin listener" in refusal(cli, "check", name, "--endpoint", minio.endpoint)
    with proxy.redirect(elsewhere):
        assert "redirect" in refusal(cli, *add)
    assert not elsewhere.requests
    assert shown(cairn, name) is None


def test_a_key_that_may_list_only_a_prefix_is_checked_there(cairn):
    owner, bucket = new_account(cairn), random_name("bucket")
    owner.client(cairn).create_bucket(Bucket=bucket)
    only = {"StringLike": {"s3:prefix": "own/*"}}
    rule = {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "*", "Condition": only}
    owner.policy({"Statement": [rule]}, user := owner.user())
    cli, add = remote_cli(cairn, user), ["add", bucket, "--endpoint", cairn.endpoint]
    assert "add --bucket" in refusal(cli, *add)
    cli.text("remote", *add, "--bucket", f"{bucket}/own/")
    cli.text("remote", "check", bucket)
    assert "AccessDenied" in refusal(cli, "check", bucket, "--bucket", bucket)
    cli.text("remote", "remove", bucket)


def test_a_private_authority_must_be_named(migrate, cairn, tls_minio):
    assert "certificate" in refusal(remote_cli(cairn, tls_minio), "add", "private", "--endpoint", tls_minio.endpoint)
    assert shown(cairn, migrate.remote(tls_minio))["endpoint"] == tls_minio.endpoint


def test_a_server_that_wants_host_names_is_found_out(migrate, cairn, imitated_oss):
    imitated_oss.new_bucket()
    assert shown(cairn, migrate.remote(imitated_oss))["virtual_hosted"]


def test_each_bucket_is_signed_for_its_own_region(migrate, cairn, minio, proxy):
    regions = {filled(minio, ["a"]): region for region in ("eu-1", "ap-2")}

    def is_wrong(request):
        return request.bucket in regions and f"/{regions[request.bucket]}/" not in request.headers["authorization"]

    def name_the_region(request, _):
        answer = error(400, "AuthorizationHeaderMalformed")
        answer.headers["x-amz-bucket-region"] = regions[request.bucket]
        return answer

    proxy.intercept(name_the_region, is_wrong)
    assert shown(cairn, migrate.remote(proxy, "--bucket", next(iter(regions))))["region"] == "eu-1"
    for bucket in regions:
        assert migrate.start(proxy, bucket).wait()["copied_versions"] == 1


def test_a_server_with_only_the_first_listing_migrates(migrate, cairn, minio, proxy):
    bucket = filled(minio, keys := [" a ", "b+%2F&<é", "c/", "c/d", "e\x01f"])
    proxy.refuse(501, "NotImplemented", lambda request: request.query.keys() & {"list-type", "versions"})
    assert shown(cairn, migrate.remote(proxy))["listing"] == "v1"
    migration = migrate.start(proxy, bucket)
    assert listed(cairn, bucket, MaxKeys=2) == keys
    assert migration.finish()["state"] == "finished"
    assert migration.differences() == []


def test_endpoint_and_key_change_during_a_migration_which_keeps_the_remote(migrate, cairn, minio, proxy, proxy_to):
    bucket, name, keys = filled(minio, ["a"]), migrate.remote(proxy), Keys(random_name("new"), "the-new-secret")
    migration, second = migrate.start(proxy, bucket), proxy_to(minio)
    assert f"'{bucket}' migrates from" in refusal(AdminCli(cairn), "remove", name)
    change = ["set", name, "--endpoint", second.endpoint, "--new-key"]
    assert "InvalidAccessKeyId" in refusal(remote_cli(cairn, keys), *change)
    assert shown(cairn, name)["endpoint"] == proxy.endpoint
    minio.mc(
        "admin",
        "user",
        "svcacct",
        "add",
        "old",
        minio.access_key,
        f"--access-key={keys.access_key}",
        f"--secret-key={keys.secret_key}",
    )
    remote_cli(cairn, keys).text("remote", *change)
    proxy.down()
    minio.s3().put_object(Bucket=bucket, Key="b", Body=b"late")
    assert cairn.s3().get_object(Bucket=bucket, Key="b")["Body"].read() == b"late"
    assert migration.finish()["state"] == "finished"
    assert all(keys.access_key in request.headers["authorization"] for request in second.seen())
    AdminCli(cairn).text("remote", "remove", name)


def test_keys_that_look_like_untidy_paths_arrive_as_they_are(migrate, cairn):
    bucket, target = filled(cairn, keys := ["./x", "/x", "a/../x", "a//b", "a/b", "x", "x "]), random_name("target")
    assert migrate.start(cairn, bucket, to=target).finish()["state"] == "finished"
    assert [cairn.s3().get_object(Bucket=target, Key=key)["Body"].read().decode() for key in keys] == keys


@pytest.mark.parametrize("vendor", ["minio", "seaweedfs"])
def test_a_source_that_tidies_paths_serves_no_object_under_a_second_name(migrate, cairn, vendor, request):
    source = request.getfixturevalue(vendor)
    paused(migrate, source, bucket := filled(source, ["a/b", "z"]))
    for key in ["/z", "./z", "a//b", "a/../z", "a/", "a"]:
        with refused(404, "NoSuchKey"):
            cairn.s3().get_object(Bucket=bucket, Key=key)
    assert listed(cairn, bucket, Prefix="a//") == listed(cairn, bucket, Prefix="/a") == []
    assert listed(cairn, bucket, StartAfter="a/./") == ["a/b", "z"]


def test_a_404_from_a_proxy_and_a_key_without_rights_are_outages(migrate, cairn, minio, proxy):
    paused(migrate, proxy, bucket := new_bucket(minio))
    for answer in [Answer(404, body=b"<html>Not Found</html>"), error(404, "NoSuchBucket"), error(403, "AccessDenied")]:
        with proxy.intercept(lambda *_, answer=answer: answer), refused(503, "ServiceUnavailable"):
            cairn.s3().get_object(Bucket=bucket, Key="a")
    with refused(404, "NoSuchKey"):
        cairn.s3().get_object(Bucket=bucket, Key="a")


@pytest.mark.parametrize("versioned", [False, True])
def test_seaweedfs_is_listed_completely_although_it_walks_folders(migrate, cairn, seaweedfs, proxy_to, versioned):
    # A page that ends inside of `d/` lacks the smaller keys beside that folder.
    keys = ["c", "d-1/x", "d-1/y", "d.txt", *(f"d/{number:04}" for number in range(1010)), "e", "e.txt"]
    bucket, proxy = filled(seaweedfs, keys, versioned=versioned), proxy_to(seaweedfs)
    proxy.rewrite(lambda _, answer: answer.headers.update(server="nginx"))
    assert shown(cairn, migrate.remote(proxy, "--bucket", bucket))["listing"] == "folders"
    paused(migrate, proxy, bucket)
    proxy.requests.clear()
    assert listed(cairn, bucket) == keys
    assert len(proxy.seen(is_listing)) < 30
    assert listed(cairn, bucket, StartAfter="d-1/x") == keys[2:]
    assert listed(cairn, bucket, Delimiter="/", MaxKeys=2) == ["c", "d-1/", "d.txt", "d/", "e", "e.txt"]
