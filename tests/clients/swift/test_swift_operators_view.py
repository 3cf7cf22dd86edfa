"""What comparisons, restores, failovers and migrations say about large objects, keys for temporary URLs and links."""

from datetime import UTC, datetime, timedelta

import pytest

from harness.accounts import AdminCli, new_account
from harness.dialects import dialect_server
from harness.lifecycle import set_versioning
from harness.migration import Migrate
from harness.oci import bucket_path, oci_caller
from harness.remote_route import replicate
from harness.restores import restore_backup
from harness.shifted_clock import ShiftedClock
from harness.swift import sign_in
from harness.waiting import wait_until

ACCOUNT_KEY, BUCKET_KEY = "X-Account-Meta-Temp-URL-Key", "X-Container-Meta-Temp-URL-Key"
ONLY_MANIFESTS = "for 2 large objects, only the manifest was compared"


def write_large_objects(swift, bucket):
    swift.put(f"{bucket}_segments").expect(201)
    swift.store(f"{bucket}_segments/part/0", b"bytes")
    swift.put_static(f"{bucket}/static", [f"{bucket}_segments/part/0"]).expect(201)
    swift.put_dynamic(f"{bucket}/dynamic", f"{bucket}_segments/part/").expect(201)


def make_link(oci, bucket):
    """Returns the path under which the new link is revoked."""
    path = f"{bucket_path(oci.namespace(), bucket)}/p"
    expires = (datetime.now(UTC) + timedelta(days=1)).isoformat()
    link = oci.call("POST", path, {"name": "share", "accessType": "AnyObjectRead", "timeExpires": expires})
    return f"{path}/{link.expect(200).json()['id']}"


def status_of_url(swift, key, path):
    return swift.anonymous().get(path, **swift.temporary(key, "GET", path)).status


def reservations(line):
    return {reservation["kind"]: reservation["text"] for reservation in line["proof"]["reservations"]}


@pytest.fixture
def two_servers(tmp_path):
    flags = ("--outbound-allow", "127.0.0.1")
    with dialect_server(tmp_path / "one", *flags) as one, dialect_server(tmp_path / "two", *flags) as two:
        yield one, two


@pytest.fixture
def regions(own_regions):
    for server in (own_regions.east, own_regions.west):
        server.stop()
        server.open_dialects().start()
    return own_regions.link()


def test_the_proofs_of_a_backup_and_its_restore_name_the_large_objects(two_servers):
    store, remote = two_servers
    swift, migrate = sign_in(store), Migrate(store)
    swift.put("films").expect(201)
    set_versioning(store.s3(), "films")
    route = replicate(migrate, "films", remote)
    write_large_objects(swift, "films")
    route.wait()
    verified = route.text("verify", "--deep")
    assert ONLY_MANIFESTS in verified and "films_segments" in verified
    assert ONLY_MANIFESTS in migrate.text("restore", f"{migrate.remote(remote)}/{route.copy}", "restored")
    migration = migrate.start(remote, route.copy)
    migration.wait()
    assert "films_segments" in reservations(migration.command("verify"))["large-objects"]


def test_a_deep_comparison_and_a_handover_name_the_large_objects(regions):
    shop = new_account(regions.east, "shop")
    swift = sign_in(regions.east, shop)
    swift.put("films").expect(201)
    write_large_objects(swift, "films")
    shop.admin.call("region", "carry", "west", "--accounts", "shop")
    shop.admin.call("replication", "enable", "films", "--to", "west", "--existing", "--one-writer")
    regions.wait_in_step("films")
    outwards, back = shop.admin.call("replication", "verify", "films", "--deep")["directions"]
    assert outwards["manifests"] == {"count": 2, "segment_buckets": ["films_segments"]}
    assert "manifests" not in back
    assert "Not checked: whether any large objects" in shop.admin.text("region", "handover", "west")
    assert "large objects" in shop.admin.call("region", "takeover", "west")["reservations"][0]


@pytest.mark.parametrize("way_back", ["handover", "takeover"])
def test_the_url_keys_of_an_account_end_when_it_leaves_its_home(regions, way_back):
    shop = new_account(regions.east, "shop")
    swift = sign_in(regions.east, shop)
    swift.put("films").expect(201)
    swift.store("films/trailer")
    swift.post("", {ACCOUNT_KEY: "old"}).expect(204)
    make_link(oci_caller(regions.east, shop), "films")
    shop.admin.call("region", "carry", "west", "--accounts", "shop")
    assert status_of_url(swift, "old", "films/trailer") == 200
    texts = [shop.admin.text("region", verb, "west") for verb in ("homes", "handover")]
    wait_until(lambda: status_of_url(swift, "old", "films/trailer") == 401, "the key has ended", 15)
    for text in texts:
        assert "shop: 1 keys for temporary URLs" in text and "shop: 1 pre-authenticated requests" in text

    if way_back == "handover":
        AdminCli(regions.west).call("region", "handover", "east")
    else:
        assert "temporary URLs" in shop.admin.call("region", "takeover", "west")["left_behind"][0]
    assert swift.head().with_prefix("x-account-meta-") == {}
    swift.post("", {f"{ACCOUNT_KEY}-2": "new"}).expect(204)
    assert [status_of_url(swift, key, "films/trailer") for key in ("old", "new")] == [401, 200]


def test_a_restore_names_the_links_and_url_keys_that_it_brings_back(tmp_path):
    with dialect_server(tmp_path / "server") as server:
        shop = new_account(server, "shop")
        swift, oci = sign_in(server, shop), oci_caller(server, shop)
        swift.put("films", headers={BUCKET_KEY: "sesame-1", f"{BUCKET_KEY}-2": "sesame-2"}).expect(201)
        swift.post("", {ACCOUNT_KEY: "sesame-3"}).expect(204)
        link = make_link(oci, "films")
        shop.admin.text("metadata", "backup", tmp_path / "backup")
        oci.call("DELETE", link).expect(204)
        swift.post("films", {BUCKET_KEY: ""}).expect(204)
        swift.post("", {ACCOUNT_KEY: ""}).expect(204)
        logs = server.logs()
        restore_backup(server, tmp_path / "backup")
        for verb in ("check-restore", "finish-restore"):
            rules = shop.admin.call("metadata", verb)["standing_rules"]
            actions = {(rule["bucket"], rule["kind"]): rule["action"] for rule in rules}
            assert "1 keys of the account shop" in actions[None, "temp-url-keys"]
            assert "2 keys" in actions["films", "temp-url-keys"]
            assert "1 pre-authenticated requests" in actions["films", "links"]
        assert logs.count("RemoveTempUrlKey") == 2 and f"link {link.rpartition('/')[2]} of bucket 'films'" in logs
        assert "sesame" not in logs


def test_a_migration_keeps_a_wide_name_of_the_source_and_names_the_metadata_that_it_leaves_out(two_servers):
    source, store = two_servers
    swift, migrate = sign_in(source), Migrate(store)
    swift.put("films", headers={"X-Container-Meta-Colour": "red"}).expect(201)
    write_large_objects(swift, "films")
    remote = migrate.remote(source)
    assert "no valid name" in migrate.refusal("start", f"{remote}/not_there")
    assert "no valid name" in migrate.refusal("start", f"{remote}/films", "typed_name")
    migrate.call("plan", f"{remote}/films_segments")
    migrate.call("start", remote)
    assert store.s3().get_object(Bucket="films_segments", Key="part/0")["Body"].read() == b"bytes"
    for bucket in ("films", "films_segments"):
        migrate.of(bucket).wait()
        assert ("bucket-metadata" in reservations(migrate.of(bucket).command("verify"))) == (bucket == "films")


def test_a_token_from_a_clock_that_was_far_ahead_ends_with_the_correction(own_server, tmp_path, monkeypatch):
    clock = ShiftedClock(tmp_path, monkeypatch)
    own_server.settings.update(clock.variables)
    own_server.open_dialects().start()
    before = sign_in(own_server)
    clock.set_ahead(days=40)
    ahead = sign_in(own_server)
    ahead.head().expect(204)
    clock.set_ahead(days=0)
    before.head().expect(204)
    ahead.head().expect(401)


def test_a_url_key_counts_as_unset_once_the_key_of_its_setter_is_deleted(dialects, tenant, swift):
    keys = tenant.account.key()
    setter = sign_in(dialects, keys)
    setter.post("", {ACCOUNT_KEY: "secret"}).expect(204)
    setter.post(tenant.bucket, {BUCKET_KEY: "secret"}).expect(204)

    def shown():
        return [swift.head().with_prefix("x-account-meta-"), swift.head(tenant.bucket).with_prefix("x-container-meta-")]

    tenant.account.admin.text("key", "disable", keys.access_key)
    assert shown() == [{"temp-url-key": "secret"}] * 2
    tenant.account.admin.text("key", "delete", keys.access_key)
    wait_until(lambda: shown() == [{}, {}], "both keys are hidden", 15)
