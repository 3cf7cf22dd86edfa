"""The values that the conditions of a policy see, and the rights that conditional and encrypted requests need."""

import io
import json
from dataclasses import replace

import pytest

from harness.accounts import Refused, admin_cli, new_account, random_name
from harness.errors import refused
from harness.forms import body_of, post
from harness.identity import temporary
from harness.kept_data import FOLDER, restore
from harness.raw_http import send
from harness.signing import plain
from harness.waiting import wait_until

SSE = "s3:x-amz-server-side-encryption"
KMS = {"ServerSideEncryption": "aws:kms"}


@pytest.fixture(scope="module")
def account(store):
    """A second account, which does not own the bucket."""
    return new_account(store)


def rule(bucket, effect, action, condition=None, principal="*", paths=("/*",)):
    resources = [f"arn:aws:s3:::{bucket}{path}" for path in paths]
    statement = {"Effect": effect, "Principal": principal, "Action": action, "Resource": resources}
    return {**statement, "Condition": condition} if condition else statement


def set_policy(s3, bucket, *statements):
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))


def denied():
    return refused(403, "AccessDenied")


class Upload:
    """A multipart upload with one part."""

    def __init__(self, s3, bucket, key="k", **settings):
        self.s3, self.names = s3, {"Bucket": bucket, "Key": key}
        self.names["UploadId"] = s3.create_multipart_upload(**self.names, **settings)["UploadId"]

    def part(self, client=None, **more):
        self.etag = (client or self.s3).upload_part(**self.names, PartNumber=1, Body=b"part", **more)["ETag"]
        return self

    def copy(self, source, client=None):
        answer = (client or self.s3).upload_part_copy(**self.names, PartNumber=1, CopySource=source)
        self.etag = answer["CopyPartResult"]["ETag"]
        return self

    def complete(self, client=None, **more):
        parts = {"Parts": [{"PartNumber": 1, "ETag": self.etag}]}
        return (client or self.s3).complete_multipart_upload(**self.names, MultipartUpload=parts, **more)


@pytest.mark.parametrize(
    "key, value, method, path, query, header",
    [
        ("s3:prefix", "home/", "HEAD", "", [("prefix", "home/")], None),
        ("s3:x-amz-metadata-directive", "COPY", "PUT", "/k", [], "x-amz-metadata-directive"),
        ("s3:x-amz-object-ownership", "BucketOwnerEnforced", "PUT", "/k", [], "x-amz-object-ownership"),
        (
            "s3:x-amz-object-ownership",
            "BucketOwnerEnforced",
            "DELETE",
            "",
            [("ownershipControls", None)],
            "x-amz-object-ownership",
        ),
        ("s3:RequestObjectTag/team", "blue", "DELETE", "/k", [], "x-amz-tagging"),
        ("s3:x-amz-acl", "private", "GET", "/k", [], "x-amz-acl"),
    ],
)
def test_a_key_exists_only_for_the_operations_that_define_it(
    store, s3, bucket, key, value, method, path, query, header
):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    set_policy(s3, bucket, rule(bucket, "Allow", "s3:*", {"StringEquals": {key: value}}, paths=("", "/*")))
    headers = [(header, f"team={value}" if header == "x-amz-tagging" else value)] if header else []
    assert send(store.address, plain(method, f"/{bucket}{path}", store.host, query, headers)).status == 403


def test_an_ownership_header_cannot_stand_in_for_the_document(store, s3, bucket):
    unless = {"StringNotEquals": {"s3:x-amz-object-ownership": "BucketOwnerEnforced"}}
    set_policy(s3, bucket, rule(bucket, "Deny", "s3:PutBucketOwnershipControls", unless, paths=("",)))
    document = b"<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>"
    headers = [("x-amz-object-ownership", "BucketOwnerEnforced")]
    request = store.signer().sign(
        plain("PUT", f"/{bucket}", store.host, [("ownershipControls", None)], headers, document)
    )
    assert send(store.address, request).status == 403
    s3.delete_bucket_policy(Bucket=bucket)
    assert send(store.address, request).status == 200


def test_the_settings_of_a_copy_do_not_open_its_source(store, s3, bucket, account):
    s3.put_object(Bucket=bucket, Key="secret", Body=b"x")
    set_policy(s3, bucket, rule(bucket, "Allow", "s3:*", {"StringEquals": {SSE: "AES256"}}, {"AWS": account.arn}))
    writer, encrypted = account.client(store), {"Bucket": bucket, "Key": "k", "ServerSideEncryption": "AES256"}
    writer.put_object(**encrypted)
    with denied():
        writer.copy_object(**encrypted, CopySource=f"{bucket}/secret")


def test_a_policy_that_demands_encryption_admits_an_encrypted_multipart_upload(store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="source", Body=b"x")
    unencrypted = Upload(s3, bucket).part()
    set_policy(
        s3,
        bucket,
        rule(bucket, "Deny", "s3:PutObject", {"StringNotEquals": {SSE: "AES256"}}),
        rule(bucket, "Deny", "s3:PutObject", {"Null": {SSE: "true"}}),
    )
    s3.upload_fileobj(io.BytesIO(bytes(9 << 20)), bucket, "large", ExtraArgs={"ServerSideEncryption": "AES256"})
    assert s3.head_object(Bucket=bucket, Key="large")["ServerSideEncryption"] == "AES256"
    copied = Upload(s3, bucket, ServerSideEncryption="AES256").copy(f"{bucket}/source")
    assert copied.complete()["ETag"] == copied.complete()["ETag"], "a client may repeat the request"

    for attempt in (unencrypted.part, lambda: unencrypted.copy(f"{bucket}/source"), unencrypted.complete):
        with denied():
            attempt()
    query = [("partNumber", "1"), ("uploadId", unencrypted.names["UploadId"])]
    stray = plain("PUT", f"/{bucket}/k", store.host, query, [("x-amz-server-side-encryption", "AES256")])
    assert send(store.address, store.signer().sign(stray)).status == 403


@pytest.mark.parametrize(
    "condition, settings, header",
    [
        (
            {"StringLike": {f"{SSE}-aws-kms-key-id": "arn:aws:kms:*:key/default"}},
            {**KMS, "SSEKMSKeyId": "default"},
            None,
        ),
        ({"StringEquals": {SSE: "aws:kms:dsse"}}, {"ServerSideEncryption": "aws:kms:dsse"}, None),
        (
            {"StringEquals": {"s3:RequestObjectTag/team": "blue"}},
            {"Tagging": "team=blue"},
            ("x-amz-tagging", "team=blue"),
        ),
        (
            {"StringEquals": {"s3:x-amz-acl": "bucket-owner-full-control"}},
            {"ACL": "bucket-owner-full-control"},
            ("x-amz-acl", "bucket-owner-full-control"),
        ),
        (
            {"StringEquals": {"s3:x-amz-storage-class": "STANDARD_IA"}},
            {"StorageClass": "STANDARD_IA"},
            ("x-amz-storage-class", "STANDARD_IA"),
        ),
    ],
)
@pytest.mark.parametrize("ownership", ["ObjectWriter", "BucketOwnerPreferred"])
def test_parts_are_decided_by_the_settings_of_their_upload(
    store, s3, bucket, account, ownership, condition, settings, header
):
    s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": ownership}]})
    set_policy(s3, bucket, rule(bucket, "Allow", "s3:PutObject*", condition, {"AWS": account.arn}))
    Upload(account.client(store), bucket, **settings).part().complete()

    query = [("partNumber", "1"), ("uploadId", Upload(s3, bucket).names["UploadId"])]
    stray = plain("PUT", f"/{bucket}/k", store.host, query, [header] if header else [])
    signer = store.signer().but(access_key=account.access_key, secret_key=account.secret_key)
    assert send(store.address, signer.sign(stray)).status == 403


@pytest.mark.parametrize(
    "effect, operator, admitted",
    [
        ("Deny", "StringEquals", ["team=red", "team=red&Team=green", "other=blue"]),
        ("Deny", "StringNotEquals", ["Team=blue", "team=blue&TEAM=blue"]),
        ("Allow", "StringEquals", ["Team=blue", "team=blue&TEAM=blue"]),
        ("Allow", "StringNotEquals", ["team=red", "team=red&Team=green", "other=blue"]),
    ],
)
def test_the_keys_of_tags_ignore_case_and_a_second_spelling_gains_nothing(
    store, s3, bucket, effect, operator, admitted
):
    spellings = ["Team=blue", "team=blue&TEAM=blue", "team=red", "team=red&Team=green", "other=blue"]
    spellings += ["team=red&Team=blue", "team=blue&Team=red"]
    for number, tags in enumerate(spellings):
        s3.put_object(Bucket=bucket, Key=str(number), Tagging=tags)
    set_policy(
        s3,
        bucket,
        *([rule(bucket, "Allow", "s3:*")] if effect == "Deny" else []),
        rule(bucket, effect, "s3:GetObject", {operator: {"s3:ExistingObjectTag/team": "blue"}}),
        rule(bucket, effect, "s3:PutObject*", {operator: {"s3:RequestObjectTag/TEAM": "blue"}}),
    )
    for number, tags in enumerate(spellings):
        get = plain("GET", f"/{bucket}/{number}", store.host)
        put = plain("PUT", f"/{bucket}/new{number}", store.host, [], [("x-amz-tagging", tags)])
        expected = 200 if tags in admitted else 403
        assert [send(store.address, request).status for request in (get, put)] == [expected] * 2, tags


def test_a_second_spelling_of_a_tag_does_not_lift_a_deny_with_a_variable(s3, bucket):
    for key, tags in {"a": "Hide=a", "b": "hide=x&Hide=b", "c": "hide=x"}.items():
        s3.put_object(Bucket=bucket, Key=key, Tagging=tags)
    in_resource = rule(bucket, "Deny", "s3:GetObject", paths=("/${s3:ExistingObjectTag/hide}",))
    in_condition = rule(
        bucket, "Deny", "s3:GetObject", {"StringLike": {"s3:authType": "*${s3:ExistingObjectTag/hide}"}}
    )
    for statement, hidden in ((in_resource, "ab"), (in_condition, "b")):
        set_policy(s3, bucket, statement)
        s3.get_object(Bucket=bucket, Key="c")
        for key in hidden:
            with denied():
                s3.get_object(Bucket=bucket, Key=key)


@pytest.mark.parametrize("effect", ["Allow", "Deny"])
def test_a_policy_can_demand_that_writes_never_replace_an_object(store, s3, bucket, account, effect):
    s3.put_object(Bucket=bucket, Key="source", Body=b"x")
    writer, who = account.client(store), {"AWS": account.arn}
    statements = {
        "Allow": [
            rule(bucket, "Allow", "s3:PutObject", {"Null": {"s3:if-none-match": "false"}}, who),
            rule(bucket, "Allow", "s3:PutObject", {"Bool": {"s3:ObjectCreationOperation": "false"}}, who),
        ],
        "Deny": [
            rule(bucket, "Allow", "s3:PutObject", None, who),
            rule(
                bucket,
                "Deny",
                "s3:PutObject",
                {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}},
            ),
        ],
    }
    set_policy(s3, bucket, rule(bucket, "Allow", "s3:GetObject", None, who), *statements[effect])
    writes = {
        "put": lambda **more: writer.put_object(Bucket=bucket, Key="put", **more),
        "copy": lambda **more: writer.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/source", **more),
        "parts": lambda **more: Upload(writer, bucket, "parts").copy(f"{bucket}/source").part().complete(**more),
    }
    for write in writes.values():
        with denied():
            write()
        write(IfNoneMatch="*")
        with refused(412, "PreconditionFailed"):
            write(IfNoneMatch="*")
        with denied():
            write(IfNoneMatch='"another"')


def test_a_form_cannot_pass_a_policy_that_demands_conditional_writes(store, s3, bucket):
    unconditional = {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}}
    set_policy(s3, bucket, rule(bucket, "Allow", "s3:PutObject"))
    form = body_of([("key", "k"), ("If-None-Match", "*")])
    assert send(store.address, post(store, bucket, form)).status == 204
    set_policy(s3, bucket, rule(bucket, "Allow", "s3:PutObject"), rule(bucket, "Deny", "s3:PutObject", unconditional))
    assert send(store.address, post(store, bucket, form)).status == 403


def test_a_policy_can_demand_an_etag_for_writes_and_deletes(s3, bucket):
    etags = {key: s3.put_object(Bucket=bucket, Key=key, Body=b"x")["ETag"] for key in "abcd"}
    missing = {"Null": {"s3:if-match": "true"}}
    creating = {**missing, "Bool": {"s3:ObjectCreationOperation": "true"}}
    set_policy(
        s3, bucket, rule(bucket, "Deny", "s3:PutObject", creating), rule(bucket, "Deny", "s3:DeleteObject", missing)
    )
    upload = Upload(s3, bucket, "a").part()
    for attempt in (
        upload.complete,
        lambda: s3.put_object(Bucket=bucket, Key="a"),
        lambda: s3.delete_object(Bucket=bucket, Key="a"),
    ):
        with denied():
            attempt()
    etag = upload.complete(IfMatch=etags["a"])["ETag"]
    etag = s3.put_object(Bucket=bucket, Key="a", IfMatch=etag)["ETag"]
    s3.delete_object(Bucket=bucket, Key="a", IfMatch=etag)
    entries = [{"Key": "b", "ETag": etags["b"]}, {"Key": "c"}, {"Key": "d", "ETag": "*"}]
    answer = s3.delete_objects(Bucket=bucket, Delete={"Objects": entries})
    assert [entry["Key"] for entry in answer["Deleted"]] == ["b", "d"]
    assert [(entry["Key"], entry["Code"]) for entry in answer["Errors"]] == [("c", "AccessDenied")]
    s3.delete_bucket_policy(Bucket=bucket)


def test_a_condition_with_an_etag_needs_the_right_to_read(store, s3, bucket, account):
    etag = s3.put_object(Bucket=bucket, Key="k", Body=b"secret")["ETag"]
    s3.put_object(Bucket=bucket, Key="source", Body=b"x")
    writer, who, names = account.client(store), {"AWS": account.arn}, {"Bucket": bucket, "Key": "k"}
    write = rule(bucket, "Allow", ["s3:PutObject", "s3:DeleteObject"], None, who)
    guesses = [
        lambda: writer.put_object(**names, IfMatch='"guess"'),
        lambda: writer.put_object(**names, IfNoneMatch=etag),
        lambda: writer.copy_object(**names, CopySource=f"{bucket}/source", IfMatch='"guess"'),
        lambda: Upload(writer, bucket).part().complete(IfMatch='"guess"'),
        lambda: writer.rename_object(**names, RenameSource="source", DestinationIfMatch='"guess"'),
        lambda: writer.delete_object(**names, IfMatch='"guess"'),
    ]
    for readable, status, code in (("/source", 403, "AccessDenied"), ("/*", 412, "PreconditionFailed")):
        set_policy(s3, bucket, write, rule(bucket, "Allow", "s3:GetObject", None, who, (readable,)))
        for guess in guesses:
            with refused(status, code):
                guess()
        answer = writer.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k", "ETag": '"guess"'}]})
        assert answer["Errors"][0]["Code"] == code
    set_policy(s3, bucket, write)
    with refused(412, "PreconditionFailed"):
        writer.put_object(**names, IfNoneMatch="*")
    writer.delete_object(**names, IfMatch="*")


@pytest.fixture
def vault(store, account):
    """The client of the second account, and a bucket of that account with the object `k` under its default KMS key."""
    owner, name = account.client(store), random_name("vault")
    owner.create_bucket(Bucket=name)
    owner.put_object(Bucket=name, Key="k", Body=b"secret", **KMS)
    return owner, name


def user_without(store, account, action, resource="*"):
    """Returns the client of a new user who may do everything in S3, and has a Deny for `action`."""
    user = account.user()
    allow = {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}
    account.policy({"Statement": [allow, {"Effect": "Deny", "Action": action, "Resource": resource}]}, user)
    return user.client(store)


def test_a_deny_of_kms_decrypt_closes_the_objects_of_that_key(store, account, vault):
    owner, name = vault
    client = user_without(store, account, "kms:Decrypt", f"arn:aws:kms:*:{account.account_id}:key/default")
    names = {"Bucket": name, "Key": "k"}
    for attempt in (
        lambda: client.get_object(**names),
        lambda: client.head_object(**names, ChecksumMode="ENABLED"),
        lambda: client.get_object_attributes(**names, ObjectAttributes=["Checksum"]),
        lambda: client.copy_object(Bucket=name, Key="plain", CopySource=f"{name}/k"),
        lambda: Upload(client, name, "plain").copy(f"{name}/k"),
        Upload(client, name, **KMS).part,
    ):
        with pytest.raises(client.exceptions.ClientError) as caught:
            attempt()
        assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 403
    client.head_object(**names)
    client.put_object(Bucket=name, Key="new", Body=b"x", **KMS)

    other = admin_cli(store).call("kms", "create", random_name("key"), "--account", account.account_id)["key_name"]
    owner.put_object(**names, Body=b"open", **KMS, SSEKMSKeyId=other)
    assert client.get_object(**names)["Body"].read() == b"open", "another key needs no Allow"


def test_a_deny_of_kms_generate_data_key_refuses_every_write_with_that_key(store, account, vault):
    owner, name = vault
    client, names = user_without(store, account, "kms:GenerateDataKey*"), {"Bucket": name, "Key": "new"}
    with denied():
        client.put_object(**names, **KMS)
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}}
    owner.put_bucket_encryption(Bucket=name, ServerSideEncryptionConfiguration={"Rules": [default]})
    upload = Upload(owner, name).part()
    for attempt in (
        lambda: client.put_object(**names),
        lambda: client.put_object(**names, Body=b"x", WriteOffsetBytes=0),
        lambda: client.copy_object(**names, CopySource=f"{name}/k"),
        lambda: client.create_multipart_upload(**names),
        lambda: upload.part(client),
        lambda: upload.copy(f"{name}/k", client),
        lambda: upload.complete(client),
    ):
        with denied():
            attempt()
    form = client.generate_presigned_post(name, "new")
    assert send(store.address, post(store, name, body_of(form["fields"].items()))).status == 403
    client.put_object(**names, ServerSideEncryption="AES256")
    assert client.get_object(Bucket=name, Key="k")["Body"].read() == b"secret"


@pytest.mark.parametrize("form", ["{}-01-01 00:00:00Z", "{}-01-01T00:00:00+0000", "{}-01-01 00:00:00 +0100"])
def test_a_date_in_a_policy_can_have_a_space_or_a_zone_without_a_colon(s3, bucket, form):
    def deny_after(year):
        return rule(bucket, "Deny", "s3:PutObject", {"DateGreaterThan": {"aws:CurrentTime": form.format(year)}})

    set_policy(s3, bucket, deny_after(2999))
    s3.put_object(Bucket=bucket, Key="k")
    set_policy(s3, bucket, deny_after(2001))
    with denied():
        s3.put_object(Bucket=bucket, Key="k")


def test_creating_a_policy_warns_if_it_relies_on_the_dialect_of_minio(store, account, tmp_path):
    def create(*resources):
        file = tmp_path / "policy.json"
        arns = [f"arn:aws:s3:::{resource}" for resource in resources]
        file.write_text(json.dumps({"Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": arns}]}))
        name = random_name("policy")
        done = admin_cli(store).run(
            "policy", "create", name, "--account", account.account_id, "--document", file, "--json"
        )
        assert json.loads(done.stdout)["policy_name"] == name
        return done.stderr.decode()

    warning = create("b/*")
    assert warning.startswith("warning: ") and warning.endswith("add the resource arn:aws:s3:::b\n")
    assert create("b/*", "b") == ""


def unsigned_get(store, bucket):
    return send(store.address, plain("GET", f"/{bucket}/k", store.host)).status


@pytest.mark.parametrize(
    "condition",
    [
        {"StringEquals": {"aws:PrincipalAccount": "anonymous"}},
        {"StringEquals": {"aws:userid": "anonymous"}},
        {"Null": {"aws:PrincipalArn": "true"}, "Bool": {"aws:PrincipalIsAWSService": "false"}},
    ],
)
def test_a_condition_can_single_out_unsigned_requests(store, s3, bucket, account, condition):
    s3.put_object(Bucket=bucket, Key="k", Body=b"text")
    set_policy(s3, bucket, rule(bucket, "Allow", "s3:GetObject"), rule(bucket, "Deny", "s3:GetObject", condition))
    assert unsigned_get(store, bucket) == 403
    account.client(store).get_object(Bucket=bucket, Key="k")


def test_a_grant_to_the_anonymous_caller_is_public(s3, bucket):
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicPolicy": True})
    with denied():
        set_policy(s3, bucket, rule(bucket, "Allow", "s3:GetObject", {"StringEquals": {"aws:userid": "anonymous"}}))


def test_only_temporary_credentials_are_known_to_lack_a_second_factor(store, s3, bucket, account):
    s3.put_object(Bucket=bucket, Key="k", Body=b"text")
    without = rule(bucket, "Deny", "s3:GetObject", {"Bool": {"aws:MultiFactorAuthPresent": "false"}})
    set_policy(s3, bucket, rule(bucket, "Allow", "s3:GetObject"), without)
    account.client(store).get_object(Bucket=bucket, Key="k")
    assert unsigned_get(store, bucket) == 200
    with denied():
        temporary(account.client(store, "sts").get_session_token()).client(store).get_object(Bucket=bucket, Key="k")


@pytest.mark.faults
def test_a_policy_that_format_1_cannot_read_waits_for_the_end_of_the_upgrade(own_server):
    restore(own_server, FOLDER / "format-1")
    server = own_server.start()
    server.s3().create_bucket(Bucket="write-once")
    account = new_account(server)
    of_bucket = rule("write-once", "Deny", "s3:PutObject", {"Null": {"s3:if-none-match": "true"}})
    of_user = {"Statement": {name: value for name, value in of_bucket.items() if name != "Principal"}}
    with refused(400, "MalformedPolicy"):
        set_policy(server.s3(), "write-once", of_bucket)
    with pytest.raises(Refused, match="s3:if-none-match only after the upgrade"):
        account.policy(of_user)

    server.stop()
    server.extra = ["--finish-upgrade-after", "0s"]
    server.start()
    # The disks are marked before the last shard has the format. The list of jobs needs that shard.
    wait_until(lambda: server.admin.command("job", "list", check=False).returncode == 0, "the upgrade is finished")
    set_policy(server.s3(), "write-once", of_bucket)
    replace(account, admin=admin_cli(server)).policy(of_user)
