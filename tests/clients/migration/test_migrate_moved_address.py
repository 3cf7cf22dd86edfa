"""The address of a migration's source leads elsewhere: to Cairn itself, or to another store."""

import os
import re
from contextlib import closing

import pytest

from harness.accounts import AdminCli, Keys, random_name
from harness.errors import refused
from harness.fault_proxy import is_download
from harness.foreign_stores import Minio, new_bucket
from harness.lifecycle import keys_of
from harness.migration import Migrate, remote_cli
from harness.oss import resolving_oss
from harness.regions import SmallServer
from harness.releases import OLD, PREVIOUS_BINARY, running
from harness.remote_route import RemoteRoute
from harness.waiting import wait_until

KEYS = [f"key-{number:02}" for number in range(20)]
THIS_CLUSTER = "the source's address leads to this cluster"
ANOTHER_STORE = "the source's address leads to another store"
NEEDS_0_2_0 = pytest.mark.skipif(not PREVIOUS_BINARY, reason="needs CAIRN_PREVIOUS_BIN")


def filled(store, bucket=None, keys=KEYS, body=b"old"):
    bucket = new_bucket(store, bucket)
    for key in keys:
        store.s3().put_object(Bucket=bucket, Key=key, Body=body)
    return bucket


def read(store, bucket, key):
    return store.s3().get_object(Bucket=bucket, Key=key)["Body"].read()


def set_endpoint(migrate, remote, store, keys=None):
    remote_cli(migrate.store, keys or store).text("remote", "set", remote, "--endpoint", store.endpoint)


def assert_stops(migrate, bucket, message):
    for words in (["status", bucket, "--wait"], ["finish", bucket], ["verify", bucket]):
        done = migrate.run(*words)
        said = (done.stdout + done.stderr).decode()
        assert done.returncode == 1 and message in said and "cairn admin remote set" in said, (words, said)
    assert migrate.of(bucket).status()["state"] == "stopped"


def assert_unknown(store, bucket, key):
    """Checks that no request takes `key`, which only the source has, for missing."""
    s3 = store.s3()
    for request in (
        lambda: s3.get_object(Bucket=bucket, Key=key),
        lambda: s3.put_object(Bucket=bucket, Key=key, Body=b"created", IfNoneMatch="*"),
        lambda: s3.list_objects_v2(Bucket=bucket),
    ):
        with refused(503, "ServiceUnavailable"):
            request()


def is_upgraded(server):
    return server.admin.status()["upgrade"] is None


def as_nginx(_, answer):
    answer.headers["server"] = "nginx"


@pytest.mark.parametrize("copies", [0, 19], ids=["without copies", "with copies"])
def test_the_host_name_moves_to_cairn_and_the_migration_finishes_after_remote_set(own_cairn, tmp_path, copies):
    own_cairn.settings |= resolving_oss(own_cairn.directory)
    hosts = own_cairn.directory / "hosts"

    def point_name_at(address):
        # nss_wrapper reads the file again when the second of its time changes.
        later = hosts.stat().st_mtime + 2
        hosts.write_text(f"127.0.0.1 localhost\n{address} old.cairn.example\n")
        os.utime(hosts, (later, later))

    point_name_at("127.0.0.2")
    migrate = Migrate(own_cairn.start())
    with closing(Minio(tmp_path / "minio")) as minio:
        minio.endpoints = [f"http://127.0.0.2:{own_cairn.port}"]
        filled(minio.start(), "photos", KEYS[:copies])
        name = f"http://old.cairn.example:{own_cairn.port}"
        remote_cli(own_cairn, minio).text("remote", "add", "old", "--endpoint", name)
        migrate.call("start", "old/photos")
        migration = migrate.of("photos")
        migration.wait()
        migration.command("pause")
        for key in KEYS[copies:]:
            minio.s3().put_object(Bucket="photos", Key=key, Body=b"old")

        point_name_at("127.0.0.1")
        # The restart ends the open connections.
        minio.close()
        minio.start()
        assert_unknown(own_cairn, "photos", KEYS[-1])
        migration.command("resume")
        assert_stops(migrate, "photos", THIS_CLUSTER)
        assert THIS_CLUSTER in own_cairn.admin.command("status", check=False).stdout.decode()
        assert THIS_CLUSTER in migrate.refusal("resume", "photos", "--accept-source")
        assert_unknown(own_cairn, "photos", KEYS[-1])
        assert [read(own_cairn, "photos", key) for key in KEYS[:copies]] == [b"old"] * copies

        set_endpoint(migrate, "old", minio)
        assert migration.finish()["proof"]["equal"]
    assert {key: read(own_cairn, "photos", key) for key in keys_of(own_cairn.s3(), "photos")} == dict.fromkeys(
        KEYS, b"old"
    )


@pytest.mark.parametrize("case", ["unknown key", "no such bucket", "another bucket", "the balancer drops the mark"])
def test_the_migration_stops_whatever_cairn_answers_and_goes_on_by_itself(migrate, cairn, own_minio, proxy_to, case):
    bucket, balancer = filled(own_minio), proxy_to(own_minio)
    balancer.rewrite(as_nginx)
    target = bucket if case in ("unknown key", "the balancer drops the mark") else random_name("renamed")
    if case == "unknown key":
        balancer.access_key, balancer.secret_key = "only-at-minio", "secret-of-minio"
        own_minio.mc("admin", "user", "add", "old", balancer.access_key, balancer.secret_key)
        own_minio.mc("admin", "policy", "attach", "old", "consoleAdmin", "--user", balancer.access_key)
    if case == "another bucket":
        filled(cairn, bucket, ["stranger"])
    migration = migrate.start(balancer, bucket, to=target)
    migration.wait()
    migration.command("pause")
    own_minio.s3().put_object(Bucket=bucket, Key="late", Body=b"late")

    def without_mark(request, forward):
        request.headers.pop("cdn-loop")
        return forward(request)

    balancer.upstream = cairn
    if case == "the balancer drops the mark":
        balancer.intercept(without_mark)
    else:
        assert_unknown(cairn, target, "late")
    migration.command("resume")
    assert_stops(migrate, target, THIS_CLUSTER)
    assert_unknown(cairn, target, "late")

    balancer.upstream = own_minio
    # The `finish` that has failed must not take effect later.
    migration.wait_for(state="following", done_versions=len(KEYS) + 1)
    assert keys_of(cairn.s3(), target) == [*KEYS, "late"]
    assert migration.finish()["proof"]["equal"]


def test_a_move_in_the_middle_of_a_pass_stops_it(migrate, cairn, proxy):
    minio = proxy.upstream
    bucket = filled(minio)
    with proxy.hold(is_download) as downloads:
        migration = migrate.start(proxy, bucket)
        downloads.wait()
        proxy.upstream = cairn
    assert THIS_CLUSTER in migration.wait_for(state="stopped")["problem"]

    set_endpoint(migrate, migrate.remote(proxy), minio)
    assert migration.wait()["set_aside"] == 0
    assert migration.finish()["proof"]["equal"]
    assert keys_of(cairn.s3(), bucket) == KEYS


@pytest.mark.parametrize("is_finished", [False, True], ids=["migrating", "finished"])
def test_a_write_back_never_reaches_a_bucket_of_cairn_with_the_sources_name(migrate, cairn, proxy, is_finished):
    minio, target = proxy.upstream, random_name("renamed")
    bucket = filled(minio, keys=["a"])
    filled(cairn, bucket, ["a"], b"of a stranger")
    migration = migrate.start(proxy, bucket, "--write-back", to=target)
    route = RemoteRoute(cairn, target, minio, bucket)
    migration.wait()
    cairn.s3().put_object(Bucket=target, Key="first", Body=b"new")
    wait_until(lambda: "first" in keys_of(minio.s3(), bucket), "the write-back works")
    if is_finished:
        migration.finish()

    proxy.upstream = cairn
    cairn.s3().put_object(Bucket=target, Key="a", Body=b"new")
    wait_until(lambda: re.search("leads to (this cluster|a wrong store)", route.text("status")), "the write-back fails")
    assert read(cairn, bucket, "a") == b"of a stranger"

    proxy.upstream = minio
    wait_until(lambda: read(minio, bucket, "a") == b"new", "the write-back goes on")
    route.text("disable", "--to", f"{migrate.remote(proxy)}/{bucket}")


def test_a_verify_after_the_finish_does_not_compare_the_bucket_with_itself(migrate, cairn, proxy):
    minio = proxy.upstream
    migration = migrate.start(proxy, filled(minio))
    migration.finish()
    proxy.upstream = cairn
    assert THIS_CLUSTER in migrate.refusal("verify", migration.bucket)

    proxy.upstream = minio
    assert migration.wait_for(state="finished")["proof"]["equal"]


@pytest.mark.parametrize("kind", ["minio", "cairn"])
def test_another_store_is_the_source_only_after_the_operator_has_accepted_it(migrate, cairn, proxy, tmp_path, kind):
    bucket = filled(proxy.upstream)
    proxy.rewrite(as_nginx)
    migration = migrate.start(proxy, bucket)
    migration.wait()
    with closing((Minio if kind == "minio" else SmallServer)(tmp_path / "other")) as other:
        filled(other.start(), bucket, [*KEYS, "late"])
        proxy.upstream = other
        assert_stops(migrate, bucket, ANOTHER_STORE)
        assert f"cairn migrate resume {bucket} --accept-source" in migration.status()["problem"]
        assert_unknown(cairn, bucket, "late")
        migration.command("resume")
        assert ANOTHER_STORE in migration.wait_for(state="stopped")["problem"]

        migration.command("resume", "--accept-source")
        assert migration.finish()["proof"]["equal"]
    assert keys_of(cairn.s3(), bucket) == [*KEYS, "late"]


def test_a_new_balancer_in_front_of_the_same_store_stops_nothing(migrate, minio, proxy):
    migration = migrate.start(minio, filled(minio))
    migration.wait()
    proxy.rewrite(as_nginx)
    set_endpoint(migrate, migrate.remote(minio), proxy)
    assert migration.finish()["proof"]["equal"]


def test_a_bucket_migrates_into_another_one_of_its_cluster_and_refuses_that_cluster(migrate, cairn, proxy_to):
    itself, bucket, target = proxy_to(cairn), filled(cairn), random_name("target")
    migration = migrate.start(itself, bucket, "--write-back", to=target)
    cairn.s3().put_object(Bucket=target, Key="new", Body=b"new")
    wait_until(lambda: "new" in keys_of(cairn.s3(), bucket), "the write is sent back")
    marks = {request.headers.get("cdn-loop", "") for request in itself.requests}
    assert all(re.fullmatch("(cairn, )?cairn; cluster=[0-9a-f]{32}", mark) for mark in marks), marks

    marked = Keys(cairn.access_key, cairn.secret_key).client(cairn)
    marked.meta.events.register(
        "before-send.s3.*", lambda request, **_: request.headers.update({"CDN-Loop": max(marks)})
    )
    for operation, more in {
        "list_object_versions": {},
        "get_bucket_versioning": {},
        "get_object": {"Key": "new"},
        "put_object": {"Key": "new"},
        "delete_object": {"Key": "new"},
        "create_multipart_upload": {"Key": "new"},
    }.items():
        with refused(421, "MisdirectedRequest"):
            getattr(marked, operation)(Bucket=target, **more)

    assert migration.finish()["proof"]["equal"]
    assert keys_of(marked, target) == [*KEYS, "new"]
    AdminCli(cairn).text("replication", "disable", target, "--to", f"{migrate.remote(itself)}/{bucket}")


@NEEDS_0_2_0
def test_a_migration_of_release_0_2_0_is_pinned_by_its_next_pass(own_cairn, own_minio, proxy):
    bucket, migrate = filled(proxy.upstream), Migrate(own_cairn)
    filled(own_minio, bucket, ["stranger"])
    with running(OLD):
        own_cairn.start()
        migration = migrate.start(proxy, bucket)
        migration.wait()
        own_cairn.stop()
    own_cairn.extra += ["--finish-upgrade-after", "0s"]
    own_cairn.start()
    wait_until(lambda: is_upgraded(own_cairn), "the upgrade is finished")
    migration.wait()

    proxy.upstream = own_minio
    assert_stops(migrate, bucket, ANOTHER_STORE)
