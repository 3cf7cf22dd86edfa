"""Metadata nodes go missing, return, move and are replaced. Also tests how small clusters survive the loss of a node.

Each of the nine shards has three members. `cairn server` keeps one member on each of its first three disks. So a test
can take a member away by unmounting its disk. A voter is a member that has a vote in Raft.
"""

import json
import os
import re
import shutil
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from harness.certificates import Authority
from harness.deployment import NO_MAJORITY, configure
from harness.disks import mount, unmount
from harness.healing import wait_for_three_voters
from harness.load import (
    Load,
    assert_all_read,
    create_bucket,
    create_filled_bucket,
    put_all,
    put_when_possible,
    wrong_or_missing,
)
from harness.processes import Daemon, cairn_binary, clean_environment, free_port, run
from harness.waiting import wait_until

pytestmark = [
    pytest.mark.faults,
    pytest.mark.timeout(600),
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="needs processes that it can kill"),
]


def whole_log(daemon):
    return daemon.log_path.read_text("utf-8", "replace")


def working_members(store):
    """Returns one set for each shard: the node ids of the members that have not failed."""
    shards = store.admin.status()["shards"]
    return [{member["node"] for member in shard["members"] if not member.get("failure")} for shard in shards]


def wait_until_served(store, bucket, expected):
    """Waits until all objects can be read and a new one can be stored. Adds the new object to `expected`."""
    wait_until(lambda: not wrong_or_missing(store, bucket, expected), "everything reads")
    expected |= put_when_possible(store, bucket, [(f"later/{len(expected)}", 300_000)])


@pytest.fixture
def start(tmp_path):
    """A function that starts `cairn` in the background. The processes are killed after the test."""
    daemons = []

    def start_one(*arguments, prefix=()):
        command = [*prefix, cairn_binary(), *arguments]
        daemons.append(Daemon(command, tmp_path / f"{len(daemons)}.log", clean_environment()))
        return daemons[-1]

    yield start_one
    for daemon in daemons:
        daemon.kill()
        print(daemon.log())
    shutil.rmtree(tmp_path)


def new_address():
    return f"127.0.0.1:{free_port()}"


def metadata_arguments(authority, directory, address, contacts):
    addresses = ["--node-listen", address, "--admin-listen", new_address(), "--metadata", ",".join(contacts)]
    certificates = authority.issue("metadata", "at-" + re.sub("[.:]", "-", address))
    return ["metadata", "--data", directory, "--certificates", certificates, *addresses]


def init_arguments(authority, directory, addresses):
    files = ["--cluster-key-file", directory / "key", "--credentials-dir", directory]
    return ["cluster", "init", "--metadata", ",".join(addresses), "--certificates", authority.operator, *files]


def test_a_member_that_is_removed_from_a_stopped_server_is_replaced_at_the_next_start(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    data = [part for disk in server.disks() for part in ("--data", disk)]
    done = run([cairn_binary(), "admin", "metadata", "remove", "2", *data])
    assert b"metadata member 2 is given up" in done.stdout
    server.start()
    wait_for_three_voters(server, without=2)
    wait_until_served(server, bucket, expected)


def test_a_server_without_a_majority_names_the_directories_and_serves_once_they_are_mounted(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    server.kill()
    first, second = (unmount([disk]) for disk in server.disks()[:2])
    server.launch()
    notice = wait_until(lambda: re.search(f"{NO_MAJORITY}.*", server.logs()), "the server says why it waits")[0]
    assert [disk for disk in server.disks() if str(disk) in notice] == server.disks()[:2]
    assert server.stop() == 0
    server.launch()
    wait_until(lambda: whole_log(server.daemon).count(NO_MAJORITY) == 2, "the server waits again")
    assert not any(path for disk in server.disks()[:2] for path in disk.iterdir())
    mount(first)
    wait_until(server.admin.ready, "the server serves")
    assert_all_read(server, bucket, expected)
    mount(second)
    wait_for_three_voters(server)
    assert working_members(server) == [{1, 2, 3}] * 9


@pytest.mark.alone
def test_a_member_that_is_unmounted_under_load_runs_again_when_it_is_mounted(own_server):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    with Load(server, bucket, writers=1, sizes=(100,), pause=0.05) as load:
        aside = unmount(server.disks()[:1])
        wait_until(lambda: working_members(server) == [{2, 3}] * 9, "the member has stopped")
        wait_until(lambda: server.admin.heal_status()["awaits_voter"], "a voter is lacking")
        wait_until_served(server, bucket, expected)
        mount(aside)
        wait_for_three_voters(server)
    assert working_members(server) == [{1, 2, 3}] * 9
    server.kill()
    unmount(server.disks()[1:2])
    data = f"{server.data}/disk{{1...6}}"
    recover = run([cairn_binary(), "admin", "metadata", "recover", "--data", data], check=False)
    assert recover.returncode == 1 and b"two of three members are here, a majority: just start" in recover.stderr
    server.start()
    assert_all_read(server, bucket, expected | load.acknowledged)


def test_a_member_that_stays_away_is_replaced_and_its_directory_gets_a_new_member_later(own_server):
    own_server.disk_count = 4
    own_server.extra = ["--metadata-replace-after", "10s"]
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    disk = server.disks()[1]
    aside = unmount([disk])
    wait_for_three_voters(server, without=2)
    mount(aside)
    wait_until((disk / "metadata-of-member-2").exists, "the old member is set aside")
    assert "use `cairn admin disk add`" in server.admin.refusal("metadata", "add", new_address())
    unmount(server.disks()[2:3])
    server.admin.show("metadata", "remove", "3")
    wait_for_three_voters(server, without=3)
    assert (disk / "metadata" / "metadata.identity").exists()
    assert_all_read(server, bucket, expected)


@pytest.mark.alone
def test_a_member_leaves_a_drained_disk_although_the_server_is_killed_meanwhile(own_server, seeded_random):
    own_server.disk_count = 7
    server = own_server.start()
    bucket = create_bucket(server)
    wait_for_three_voters(server)
    with Load(server, bucket, writers=1, sizes=(100,), pause=0.05) as load:
        server.admin.show("disk", "drain", "1")
        for _ in range(2):
            writes = load.count() + seeded_random.randrange(1, 80)
            wait_until(lambda: load.count() >= writes, "more writes are acknowledged")
            server.kill()
            server.start()
        wait_for_three_voters(server, without=1)
    wait_until((server.disks()[0] / "metadata-of-member-1").exists, "the old member is set aside")
    assert_all_read(server, bucket, load.acknowledged)


@pytest.mark.parametrize("damage", [os.mkfifo, Path.touch], ids=["hanging", "broken"])
def test_a_server_starts_without_a_member_that_cannot_be_opened(own_server, damage):
    server = own_server.start()
    bucket, expected = create_filled_bucket(server)
    assert server.stop() == 0
    # RocksDB reads this file first. Replace it with an empty file, or with a named pipe. Reading the pipe blocks, like
    # a read from a dying device.
    current = server.disks()[0] / "rows" / "CURRENT"
    current.unlink()
    damage(current)
    server.launch()
    wait_until(server.admin.ready, "the server serves")
    assert_all_read(server, bucket, expected)
    assert working_members(server) == [{2, 3}] * 9


def test_cluster_init_waits_for_nodes_and_can_be_repeated_after_a_failure(start, tmp_path):
    addresses = [new_address() for _ in range(3)]
    authority = Authority(tmp_path / "certificates").create()
    nodes = [metadata_arguments(authority, tmp_path / address, address, addresses) for address in addresses]
    first = start(*nodes[0], "--metadata-memory", "48MiB")
    start(*nodes[1])
    for is_killed in (True, False):
        init = start(*init_arguments(authority, tmp_path, addresses))
        wait_until(lambda: f"waiting for metadata node {addresses[2]}" in init.log(), "init waits")
        if is_killed:
            init.kill()
    assert "the cache of the metadata takes up to 48 MiB" in whole_log(first)
    obstacle = tmp_path / "root-credentials.new"
    obstacle.mkdir()  # makes the last step fail, after the cluster is complete
    start(*nodes[2])
    assert init.wait() == 1 and "the cluster is made" in init.log()
    obstacle.rmdir()
    run([cairn_binary(), *init_arguments(authority, tmp_path, addresses)])
    pair = dict(line.split("=", 1) for line in (tmp_path / "root-credentials").read_text().splitlines())
    # On a complete cluster, init succeeds only with a valid root key pair.
    run([cairn_binary(), *init_arguments(authority, tmp_path, addresses)], clean_environment(**pair))


def test_one_dns_name_leads_to_all_metadata_nodes(start, tmp_path):
    port, hosts = free_port(), ["127.0.0.2", "127.0.0.3", "127.0.0.4"]
    shared, addresses = f"metadata.test:{port}", [f"{host}:{port}" for host in hosts]
    (tmp_path / "hosts").write_text("".join(f"{host} metadata.test\n" for host in hosts))
    # Each process gets this file as its private /etc/hosts.
    script = 'mount --bind "$0" /etc/hosts && RESOLV_MULTI=on exec "$@"'
    prefix = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, tmp_path / "hosts"]
    authority = Authority(tmp_path / "certificates").create()
    nodes = [start(*metadata_arguments(authority, tmp_path / one, one, [shared]), prefix=prefix) for one in addresses]
    wait_until(lambda: all("frame: started" in node.log() for node in nodes), "all nodes listen")
    init = start(*init_arguments(authority, tmp_path, [shared]), prefix=prefix)
    assert init.wait() == 1 and "stands for several metadata nodes" in init.log()
    run([cairn_binary(), *init_arguments(authority, tmp_path, addresses)])
    for address in addresses:
        peers, others = tmp_path / address / "peers", set(addresses) - {address}
        wait_until(lambda: set(peers.read_text().split()) == others, "the node has found both peers")


def test_cluster_up_finishes_a_first_start_that_was_killed(own_cluster):
    cluster = own_cluster
    cluster.storage_count = 1
    # Kill `cairn cluster up` twice: first before it has initialised the cluster, then before it has added the disks.
    for role in ("metadata", "storage"):
        cluster.launch()
        wait_until(lambda: cluster.reload() and cluster.processes(role)[0].get("pid"), f"{role} is starting")
        cluster.daemon.kill()
        cluster.reload()
        cluster.kill_processes([process for process in cluster.processes() if process.get("pid")])
    cluster.start()
    assert_all_read(cluster, *create_filled_bucket(cluster))
    assert len(cluster.admin.status()["disks"]) == 1


def test_processes_follow_a_metadata_node_to_a_new_address_and_need_only_one_contact(own_cluster):
    own_cluster.storage_count = 1
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    first, _, moved = cluster.processes("metadata")
    peers = Path(moved["data"][0]) / "peers"
    wait_until(lambda: len(peers.read_text().split()) == 2, "the node has noted its peers")
    cluster.kill_processes([moved])
    address = new_address()
    configure(moved, "node-listen", f'"{address}"')
    configure(moved, "metadata", f'["{new_address()}"]')
    cluster.start_processes([moved])
    wait_until(lambda: address in [node["address"] for node in cluster.admin.status()["nodes"]], "it registers")
    wait_for_three_voters(cluster)
    # Give a gateway the address of only one metadata node: the moved one. That node has just started, so it does not
    # lead the root shard. The gateway must ask that node where the leader is.
    gateway = cluster.processes("gateway")[1]
    cluster.kill_processes([gateway])
    configure(gateway, "metadata", f'["{address}"]')
    cluster.start_processes([gateway])
    cluster.kill_processes([first])
    wait_until_served(cluster, bucket, expected)


def test_a_removed_metadata_node_that_returns_sets_its_state_aside_and_is_added_again(own_cluster, start, tmp_path):
    own_cluster.storage_count = 1
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    foreign = new_address()
    assert f"{foreign} does not answer" in cluster.admin.refusal("metadata", "add", foreign)
    start(*metadata_arguments(cluster.authority, tmp_path / "foreign", foreign, [foreign]))
    run([cairn_binary(), *init_arguments(cluster.authority, tmp_path, [foreign])])
    assert f"{foreign} belongs to another cluster" in cluster.admin.refusal("metadata", "add", foreign)
    assert "is not a metadata node" in cluster.admin.refusal("metadata", "remove", "44")

    first, _, third = cluster.processes("metadata")
    cluster.kill_processes([third])
    wait_until_served(cluster, bucket, expected)
    assert "would be left with too few voters: add a node first" in cluster.admin.refusal("metadata", "remove", "2")
    # `metadata remove` runs twice, to show that it can be repeated.
    for noun in ("metadata", "metadata", "node"):
        cluster.admin.show(noun, "remove", "3")

    def roles():
        shards = cluster.admin.status()["shards"]
        return [[(member["node"], member["is_learner"]) for member in shard["members"]] for shard in shards]

    wait_until(lambda: roles() == [[(1, False), (2, True)]] * 9, "the two other nodes are a voter and a learner")
    cluster.start_processes([third], ready=False)
    wait_until(lambda: "to use this node again" in Path(third["log"]).read_text(), "the node is empty")
    assert (Path(third["data"][0]) / "rows-of-member-3").exists()
    assert "did not close its files" not in Path(third["log"]).read_text()
    added = cluster.admin.show("metadata", "add", third["address"])
    assert added["node"] != 3 and cluster.admin.show("metadata", "add", third["address"]) == added
    wait_for_three_voters(cluster)
    cluster.kill_processes([first])
    wait_until_served(cluster, bucket, expected)


def test_a_restarted_storage_node_avoids_the_members_that_a_recovery_gave_up(own_cluster):
    own_cluster.storage_count = own_cluster.gateway_count = 1
    cluster = own_cluster.start()
    survivor, *old = cluster.processes("metadata")
    [storage] = cluster.processes("storage")
    cluster.kill_processes([survivor, *old])
    # `metadata recover` lets the survivor continue alone. The command gives up the other two members: they must never
    # be used again, even if they return.
    done = run([cairn_binary(), "admin", "metadata", "recover", "--json", "--data", survivor["data"][0]])
    shards = json.loads(done.stdout)["shards"]
    assert [(one["shard"], one["member"], one["lost_members"]) for one in shards] == [(n, 1, [2, 3]) for n in range(9)]
    cluster.start_processes([survivor])
    wait_until((Path(storage["data"][0]) / "given-up").exists, "the storage node has noted the recovery")

    cluster.kill_processes(cluster.processes())
    cluster.start_processes(old)  # the two old members elect a leader among themselves
    cluster.start_processes([storage], ready=False)
    admin = cluster.admin_of(storage)
    wait_until(lambda: admin.serving() or "metadata does not answer" in admin.health("serving")[1], "a verdict")
    assert not admin.serving() and admin.status()["cluster"] is None
    cluster.start_processes([survivor])
    wait_until(admin.ready, "the storage node follows the survivor")
    for process in old:
        wait_until(lambda: "quarantined" in cluster.admin_of(process).health("ready")[1], "an old node stops")


def test_three_nodes_read_and_write_with_one_down(own_cluster):
    own_cluster.storage_count = 3
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    cluster.kill_processes([cluster.process("metadata-1"), cluster.process("storage-1")])
    wait_until_served(cluster, bucket, expected)
    assert_all_read(cluster, bucket, expected)


def test_two_nodes_with_one_disk_each_refuse_bodies_above_the_inline_limit_while_one_is_down(own_cluster):
    own_cluster.storage_count = 2
    cluster = own_cluster.start()
    bucket, expected = create_filled_bucket(cluster)
    machine = [cluster.process("metadata-1"), cluster.process("storage-1")]
    cluster.kill_processes(machine)
    expected |= put_when_possible(cluster, bucket, [("inline", 16_384)])
    wait_until(lambda: not wrong_or_missing(cluster, bucket, expected), "everything reads")
    with pytest.raises(ClientError) as refused:
        put_all(cluster, bucket, [("one-copy", 16_385)])
    assert refused.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
    cluster.start_processes(machine)
    wait_until_served(cluster, bucket, expected)
