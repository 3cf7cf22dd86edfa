"""The console's forecast of rights and its list of usable buckets, compared with real requests."""

import re
from urllib.parse import parse_qsl, urlsplit

from harness import sign_on
from harness.accounts import admin_cli, random_name
from harness.console_http import Visitor
from harness.identity import Tenant, allow, code_of, deny, policy, trusting
from harness.sign_on import Provider, SigningKey

authority = sign_on.authority

KEYS = ["file", "home/ann/a", "home/ann/locked/a", "home/bob/a", "shared/a", "public"]


def may(visitor, *needs):
    answer = visitor.send("POST", "api/rights", json=needs)
    assert answer.status == 200, answer.data
    return answer.json()


def usable(store, who, role=None):
    listed = Visitor(store.console_url).sign_in(who, role).send("GET", "api/buckets").json()["buckets"]
    return {one["name"]: (one["use"], *one["prefixes"]) for one in listed}


def below(*prefixes):
    return {"Condition": {"StringLike": {"s3:prefix": list(prefixes)}}}


def test_a_forecast_agrees_with_the_real_request_and_changes_nothing(store, tenant):
    bucket, arn = tenant.bucket, f"arn:aws:s3:::{tenant.bucket}"
    for key in KEYS:
        tenant.s3.put_object(Bucket=bucket, Key=key, Body=b"text", ACL="public-read" if key == "public" else "private")
    boundary = tenant.policy("limit", allow(["s3:Get*", "s3:Put*", "s3:List*"]))
    own = [allow("s3:*", f"{arn}/home/${{aws:username}}/*"), deny("s3:Put*", f"{arn}/home/*/locked/*")]
    ann = tenant.user("ann", *own, PermissionsBoundary=boundary)
    tenant.iam.create_group(GroupName="team")
    listing = allow("s3:ListBucket", arn, **below("home/${aws:username}/*"))
    tenant.iam.put_group_policy(GroupName="team", PolicyName="list", PolicyDocument=policy(listing))
    tenant.iam.add_user_to_group(GroupName="team", UserName="ann")
    tenant.set_bucket_policy(allow("s3:GetObject", f"{arn}/shared/*", Principal={"AWS": tenant.arn("user/ann")}))
    visitor, s3 = Visitor(store.console_url).sign_in(ann), ann.client(store)

    calls = {
        "s3:GetObject": s3.get_object,
        "s3:PutObjectTagging": lambda **at: s3.put_object_tagging(Tagging={"TagSet": []}, **at),
        "s3:PutObject": s3.put_object,
        "s3:DeleteObject": s3.delete_object,
    }
    needs = [{"action": action, "bucket": bucket, "key": key} for action in calls for key in KEYS]
    forecast = may(visitor, *needs)
    assert [tenant.s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in KEYS] == [b"text"] * len(KEYS)
    assert forecast == [code_of(calls[need["action"]], Bucket=bucket, Key=need["key"]) is None for need in needs]
    assert forecast.count(True) == 6

    def folders(action):
        prefixes = ["", "home/", "home/ann/", "home/ann/locked/", "home/bob/"]
        answers = may(visitor, *[{"action": action, "bucket": bucket, "prefix": prefix} for prefix in prefixes])
        return [prefix for prefix, answer in zip(prefixes, answers, strict=True) if answer]

    assert folders("s3:PutObject") == ["", "home/", "home/ann/"]
    assert folders("s3:ListBucket") == ["home/ann/", "home/ann/locked/"]
    assert folders("s3:DeleteObject") == []


def test_only_a_condition_on_the_requests_own_parameters_counts_as_perhaps(store, tenant):
    def forecast(*statements):
        user = tenant.user(random_name("user"), *statements)
        return may(Visitor(store.console_url).sign_in(user), {"action": "s3:PutObject", "bucket": tenant.bucket})[0]

    encrypted = {"StringEquals": {"s3:x-amz-server-side-encryption": "AES256"}}
    assert forecast(allow("s3:PutObject", Condition=encrypted))
    assert forecast(allow("s3:*"), deny("s3:*", Condition={"Null": {"s3:x-amz-server-side-encryption": "true"}}))
    assert forecast(allow("s3:*", Condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}))
    assert not forecast(allow("s3:*", Condition={"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}))
    assert not forecast(allow("s3:*"), deny("s3:*", Condition={"Bool": {"aws:SecureTransport": "false"}}))
    assert not forecast(allow("s3:GetObject"), deny("s3:*", Condition=encrypted))


def test_creating_buckets_and_actions_of_iam_are_forecast(store, tenant):
    own_keys = allow("iam:CreateAccessKey", tenant.arn("user/${aws:username}"))
    needs = [{"action": "s3:CreateBucket"}, {"action": "iam:ListUsers"}]
    needs += [{"action": "iam:CreateAccessKey", "resource": tenant.arn(f"user/{name}")} for name in ("ann", "bob")]
    for name, bucket, expected in [
        ("ann", tenant.bucket, [False, False, True, False]),
        ("bob", random_name("later"), [True, False, False, True]),
        ("eve", "eve-*", [True, False, False, False]),
    ]:
        user = tenant.user(name, own_keys, allow("s3:*", [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]))
        assert may(Visitor(store.console_url).sign_in(user), *needs) == expected, name


def test_a_forecast_needs_a_sign_in_has_limits_and_does_not_spell_out_a_secret_folder(store, tenant):
    secret = f"arn:aws:s3:::{tenant.bucket}/x7k2/*"
    listing = allow("s3:ListBucket", tenant.objects[:-2], Principal="*", **below("x7k2/*"))
    tenant.set_bucket_policy(allow("s3:GetObject", secret, Principal="*"), listing)
    ann, visitor = tenant.user("ann"), Visitor(store.console_url)
    assert (visitor.send("POST", "api/rights", json=[]).status, visitor.send("GET", "api/buckets").status) == (401, 401)
    visitor.sign_in(ann)
    assert re.fullmatch(r"\d+\.\d+\.\d+.*", visitor.session["version"])
    guesses = [{"action": "s3:GetObject", "bucket": tenant.bucket, "prefix": text} for text in ("x", "y", "x7k2/")]
    assert may(visitor, *guesses) == [False, False, True]
    assert usable(store, ann) == {}
    assert may(visitor, *[{"action": "s3:ListAllMyBuckets"}] * 100) == [False] * 100
    for needs in ([{"action": "s3:ListAllMyBuckets"}] * 101, [{"action": "s3:Fly"}], {}):
        assert visitor.send("POST", "api/rights", json=needs).status == 400


def test_the_list_has_the_buckets_that_any_policy_opens_and_no_other(store, tenant):
    stem, stranger = random_name("team"), Tenant(store)
    first, second, granted, drop = (f"{stem}-{end}" for end in ("a1", "a2", "granted", "drop"))
    for name in (first, second, granted, drop):
        tenant.s3.create_bucket(Bucket=name)
    ann = tenant.user(
        "ann",
        allow("s3:ListBucket", [f"arn:aws:s3:::{stem}-a*", stranger.objects[:-2]]),
        deny("s3:*", f"arn:aws:s3:::{second}"),
        allow("s3:PutObject", "arn:aws:s3:::*-drop/${aws:username}/*"),
    )
    assert usable(store, ann) == {first: ("list",), drop: ("upload", "ann/")}

    to_ann = {"Principal": {"AWS": tenant.arn("user/ann")}}
    grant = allow("s3:ListBucket", f"arn:aws:s3:::{granted}", **to_ann, **below("a/*", "a/b/*", "c/*"))
    tenant.s3.put_bucket_policy(Bucket=granted, Policy=policy(grant))
    stranger.set_bucket_policy(allow("s3:ListBucket", stranger.objects[:-2], **to_ann))
    more = {granted: ("list", "a/", "c/"), stranger.bucket: ("list",)}
    assert usable(store, ann) == {first: ("list",), drop: ("upload", "ann/"), **more}
    assert code_of(ann.client(store).list_buckets) == "AccessDenied"

    tenant.role("reader", allow("s3:ListBucket", f"arn:aws:s3:::{second}"))
    assert usable(store, tenant.user("bob", allow("sts:AssumeRole")), "reader") == {second: ("list",)}
    everything = dict.fromkeys((first, second, granted, drop, tenant.bucket), ("nothing",))
    assert usable(store, tenant.user("eve", allow("s3:ListAllMyBuckets"))) == everything


def test_a_user_in_a_namespace_sees_the_buckets_of_that_namespace(store):
    tenant = Tenant(store, admin_cli(store).account(None, "--namespace", random_name("space").replace("-", "")))
    ann = tenant.user("ann", allow("s3:ListBucket", tenant.objects[:-2]))
    assert usable(store, ann) == {tenant.bucket: ("list",)}
    needs = [{"action": action, "bucket": tenant.bucket} for action in ("s3:ListBucket", "s3:PutObject")]
    assert may(Visitor(store.console_url).sign_in(ann), *needs) == [True, False]


def test_a_person_from_single_sign_on_gets_the_folder_of_their_claim(own_server, authority, tmp_path):
    store, admin = own_server.start(), admin_cli(own_server)
    iam, client = store.client("iam"), ["--client-id", "cairn"]
    for name in ("homes", "payroll"):
        store.client("s3").create_bucket(Bucket=name)
    with Provider(authority, [SigningKey(tmp_path / "key", "RSA")]) as provider:
        provider.changed_fields = {f"{name}_endpoint": f"{provider.url}/{name}" for name in ("authorization", "token")}
        arn = admin.call("provider", "set", provider.url, *client, "--authority", authority.pem)["arn"]
        audience = {"StringEquals": {f"{provider.name}:aud": "cairn"}}
        trust = trusting(arn, "sts:AssumeRoleWithWebIdentity", "Federated", Condition=audience)
        iam.create_role(RoleName="staff", AssumeRolePolicyDocument=trust)
        home = allow("s3:ListBucket", "arn:aws:s3:::homes", **below(f"${{{provider.name}:sub}}/*"))
        iam.put_role_policy(RoleName="staff", PolicyName="home", PolicyDocument=policy(home))
        admin.call("provider", "set-console", provider.url, *client, "--role", "staff")
        visitor = Visitor(store.console_url)
        begun = visitor.send("POST", "api/sign-in/oidc", json={"provider": provider.url, "redirect_uri": "x"}).json()
        nonce = dict(parse_qsl(urlsplit(begun["url"]).query))["nonce"]
        provider.changed_fields["id_token"] = provider.token(nonce=nonce, sub="ann")
        assert visitor.attempt(method="oidc", code="code", **begun).status == 200
    listed = visitor.send("GET", "api/buckets").json()["buckets"]
    assert [(one["name"], one["prefixes"]) for one in listed] == [("homes", ["ann/"])]
