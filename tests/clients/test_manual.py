"""Follows the manual on fresh machines (containers), as an operator would.

`follow(heading, words)` runs the code block that is under that heading and contains those words. The tests use the
same paths and addresses as the manual. systemd runs the processes, with the units in deploy/systemd."""

import json
import re
import shutil

import pytest

from harness import manual
from harness.file_access import UNATTENDED_SFTP, folder_policy, recent_rclone
from harness.machines import Machine
from harness.releases import NEW, OLD

pytestmark = pytest.mark.faults

CLUSTER = "A cluster of many processes"
# In the manual, metadata nodes have the addresses 10.0.0.x, storage nodes 10.0.1.x, and gateways 10.0.2.x.
ROLES = ["metadata", "storage", "gateway"]
CURL = (
    "curl --silent --show-error --fail-with-body --header x-amz-content-sha256:UNSIGNED-PAYLOAD "
    '--aws-sigv4 "aws:amz:${REGION:-us-east-1}:s3" --user "$CAIRN_ROOT_ACCESS_KEY:$CAIRN_ROOT_SECRET_KEY"'
)
BUCKET = "http://127.0.0.1:9000/photos"
STORE = f"head -c 1M /dev/urandom > cat.jpg; {CURL} -X PUT {BUCKET}; {CURL} -T cat.jpg {BUCKET}/cat.jpg"
READ_BACK = f"{CURL} {BUCKET}/cat.jpg | cmp - cat.jpg"
WRITE_AND_READ_BACK = f"{CURL} -T cat.jpg {BUCKET}/another.jpg; {READ_BACK}"
ROOT_KEY = ". ./root-credentials; export CAIRN_ROOT_ACCESS_KEY CAIRN_ROOT_SECRET_KEY\n"


@pytest.fixture
def new_machine(podman, tmp_path):
    """A function that makes a machine with Cairn installed. All machines of a test share one network."""
    machines = []

    def make():
        machines.append(Machine(podman, tmp_path / f"machine-{len(machines)}", machines[0] if machines else None))
        machines[-1].follow("Install with systemd", "useradd")
        return machines[-1]

    yield make
    journals = [machine.close() for machine in reversed(machines)]
    for journal in journals:
        print(journal[-6000:])
        assert "panicked at" not in journal


@pytest.fixture
def server(new_machine):
    """A machine on which `cairn server` has stored one object."""
    machine = new_machine()
    machine.follow("One server with systemd")
    machine.run("cp /srv/cairn/disk1/root-credentials .")
    machine.profile = ROOT_KEY
    machine.run(STORE)  # no wait is needed, because systemctl has already waited for the server to start
    return machine


def test_the_first_start_and_the_first_accounts(new_machine):
    machine = new_machine()
    machine.run(f"({manual.block('Install and first start', 'cairn server')}) > log 2>&1 &")
    machine.wait_for("cat log", manual.block("Install and first start", "S3 is served", "text").splitlines()[0])
    machine.wait_for(manual.block("Look at the status"), "nothing needs attention")

    accounts = "Accounts, users and access keys"
    machine.profile = manual.block(accounts, "env.sh")
    machine.follow(accounts, "account create")
    assert "is attached to user 'alice'" in machine.follow(accounts, "user create")
    assert '"email":"sales@example.org"' in machine.follow("The admin API")


def test_the_units_of_rclone_serve_sftp_and_ftp(server):
    shutil.copy(recent_rclone(), server.root / "local/bin")
    (server.home / "policy.json").write_text(json.dumps(folder_policy()))
    server.run("cairn admin user create acme; cairn admin policy create acme --document policy.json")
    server.run("cairn admin policy attach acme --user acme")
    key = json.loads(server.run("cairn admin key create --user acme --json"))
    server.profile += f"export AWS_ACCESS_KEY_ID={key['access_key']} AWS_SECRET_ACCESS_KEY={key['secret_key']}"
    server.profile += UNATTENDED_SFTP
    server.run(f"{CURL} -X PUT http://127.0.0.1:9000/inbox")

    def upload(heading, port):
        server.wait_for(f": < /dev/tcp/127.0.0.1/{port}")
        server.run("head -c 1M /dev/urandom > report.csv")
        assert "Failure" not in server.follow(heading, "report.csv")
        server.run(f"{CURL} http://127.0.0.1:9000/inbox/acme/report.csv | cmp - report.csv")

    server.follow("Serve SFTP", "systemctl")
    upload("Serve SFTP", 2022)
    server.run("systemctl restart cairn-sftp")  # `sftp` would refuse a new host key
    upload("Serve SFTP", 2022)
    server.follow("Serve FTP", "systemctl")
    upload("Serve FTP", 2121)

    def ftp(folder="inbox/acme", secret=key["secret_key"]):
        return f"curl -sS --user {key['access_key']}/{folder}:{secret} ftp://127.0.0.1:2121"

    server.run(f"{ftp()}/report.csv | cmp - report.csv")
    assert server.run(f"{ftp()}/ --list-only").split() == ["report.csv"]
    assert "530" in server.run(f"! {ftp(secret='mistyped')}/")
    assert "RETR response: 551" in server.run(f"! {ftp('photos')}/cat.jpg")
    server.run("cairn admin quota set --bucket inbox --objects 1")
    assert "450" in server.run(f"! {ftp()}/ -T cat.jpg")


def test_the_service_is_confined_and_comes_back_after_it_hangs(server):
    process = server.run("systemctl show --value --property MainPID cairn-server").strip()
    status = server.run(f"cat /proc/{process}/status")
    assert "Uid:\t0" not in status and "NoNewPrivs:\t1" in status
    assert re.search(r"^\S+ / \S+ ro,", server.run(f"cat /proc/{process}/mounts"), re.MULTILINE)
    server.wait_for("systemctl status cairn-server", 'Status: "ready"')

    shorter = "s/^WatchdogSec=.*/WatchdogSec=3s/"
    server.run(f"sed -i '{shorter}' /etc/systemd/system/cairn-server.service; systemctl daemon-reload")
    server.run("systemctl restart cairn-server; systemctl kill --signal STOP cairn-server")
    server.wait_for("journalctl -u 'cairn-*'", "Failed with result 'watchdog'")
    server.wait_for(WRITE_AND_READ_BACK)


def test_a_server_is_upgraded_and_rolled_back(server):
    def process():
        return server.run("systemctl show --value --property MainPID cairn-server")

    for release in (NEW, OLD):
        before = process()
        server.download(release)
        server.follow("Upgrade `cairn server`")
        assert process() != before
        server.run(f"cmp cairn /usr/local/bin/cairn; {WRITE_AND_READ_BACK}")


def test_a_disk_is_added_to_the_running_service_and_becomes_full(server):
    server.run("mkdir /mnt/disk7; mount -t tmpfs -o size=8G,uid=cairn,mode=700 disk /mnt/disk7")
    assert "disk 7 (server, /mnt/disk7) is in use" in server.follow("More disks and nodes", "disk add")

    server.run("mount -o remount,size=64M /mnt/disk7")  # less than Cairn reserves on the smallest disk
    complaint = re.search(r"is full: \D+", manual.block("Full disks", "needs attention", "text")).group()
    server.wait_for("cairn admin status", f"disk 7 on node 4 {complaint}")
    server.run(f"{WRITE_AND_READ_BACK}; {CURL} -X DELETE {BUCKET}/another.jpg")
    assert "failures: 0" in server.follow("Space of deleted objects", "collect")

    server.run("mount -o remount,size=8G /mnt/disk7")
    server.wait_for("cairn admin status --check")


def test_a_server_recovers_from_a_lost_majority(server):
    server.run("systemctl stop cairn-server; find /srv/cairn/disk{1,2} -mindepth 1 -delete")
    server.run("systemctl start --no-block cairn-server")
    server.wait_for("journalctl -u 'cairn-*'", "waiting for a majority of the metadata members")
    assert server.run("systemctl show --value --property ActiveState cairn-server") == "activating\n"

    server.run("systemctl stop cairn-server")
    assert "continues alone" in server.run(manual.block("The majority is lost", "/srv/cairn"), user="cairn")
    server.run(f"systemctl start cairn-server; {READ_BACK}")


def test_a_cluster_is_installed_gets_new_certificates_and_is_upgraded(new_machine):
    cluster = ThreeMachines([new_machine() for _ in range(3)])
    cluster.install()
    cluster.renew_certificates()
    cluster.replace_the_authority()
    cluster.upgrade()
    cluster.revoke_a_certificate()


class ThreeMachines:
    """Each machine has a metadata node and a storage node. The first machine also has the gateway, and the operator's
    commands run there."""

    def __init__(self, machines):
        self.machines = dict(enumerate(machines, start=1))
        self.operator = machines[0]

    def install(self):
        operator = self.operator
        operator.run("for address in 10.0.{0..2}.{1..3}; do ip address add $address dev lo; done")
        operator.follow(CLUSTER, "cert init")
        for number in self.machines:
            self.start("metadata", number)
        assert "the cluster is made" in operator.follow(CLUSTER, "cluster init")
        exports = re.findall(r"^export .*\n", manual.block(CLUSTER, "cluster init"), re.MULTILINE)
        for number in self.machines:
            self.start("storage", number)
        assert "is valid" in operator.follow(CLUSTER, "config check")
        operator.profile = "".join([*exports, ROOT_KEY, "REGION=eu-central-1\n"])
        assert "the cluster has 6 disks" in operator.follow(CLUSTER, "cluster grow")
        self.start("gateway", 1)
        operator.run(STORE)
        status = operator.follow("The admin port", "--certificates", {"admin status": "admin status --verbose"})
        assert "storage-3" in status

    def start(self, role, number):
        """Starts process `number` of a role. The example in the manual configures only the first process of
        each role, so this method adapts its names and addresses."""
        machine, name = self.machines[number], f"{role}-{number}"
        config = manual.block(CLUSTER, f"# {role}.toml", "toml", replace={"-1": f"-{number}"})
        config = re.sub(r'(listen = "10\.0\.\d)\.1', rf"\1.{number}", config)
        (machine.home / f"{role}.toml").write_text(config)
        shutil.copytree(self.operator.home / "certificates" / name, machine.home / name)
        machine.follow("A cluster with systemd", f"cairn-{role}", {f"{role}-1": name})

    def renew_certificates(self):
        self.change_certificates(manual.block("Renew certificates"), "cairn_certificate_expiry_timestamp_seconds")

    def replace_the_authority(self):
        # A table in the manual lists the steps. Each row has a command, and a metric that shows its effect.
        page = (manual.CHECKOUT / "docs/operate/certificates.md").read_text()
        steps = re.findall(r"^\| `(cairn cluster cert rotate \w+)` \|.*\| `(\w+)` [^|]+\|$", page, re.MULTILINE)
        assert len(steps) == 3
        for command, metric in steps:
            self.change_certificates(command, metric)
            self.operator.run(WRITE_AND_READ_BACK)

    def change_certificates(self, command, metric):
        """Runs a command, copies the changed files to the machines, and waits until `metric` has changed in every
        process."""
        example = manual.block("Certificates", "curl").strip()
        processes = [("gateway", 1), *((role, number) for role in ("metadata", "storage") for number in self.machines)]
        reads = {}
        for role, number in processes:
            address = f"10.0.{ROLES.index(role)}.{number}"
            curl = example.replace("10.0.1.1", address).replace("storage-1.storage", f"{role}-{number}.{role}")
            reads[address] = f"{curl} --silent | grep ^{metric}"
            self.operator.run(f"{reads[address]} > old-{address}")
        self.operator.run(command)
        for machine in self.machines.values():
            for file in machine.root.glob("etc/cairn/*/*"):
                shutil.copyfile(self.operator.home / "certificates" / file.parent.name / file.name, file)
        for address, read in reads.items():
            self.operator.wait_for(f"{read} | grep --invert-match --fixed-strings --file old-{address}")

    def upgrade(self):
        heading, operator = "Upgrade a cluster", self.operator
        operator.profile += manual.block(heading, "export")
        status = manual.block(heading, "$ cairn cluster upgrade status", "text")
        finish = manual.block(heading, "$ cairn cluster upgrade finish", "text")
        status_command, *_, way_back = status.removeprefix("$ ").splitlines()

        self.change_release(self.machines[2], NEW)
        assert "no upgrade is under way" not in operator.run(status_command)
        self.change_release(self.machines[2], OLD)
        operator.wait_for(status_command, "no upgrade is under way")
        for machine in self.machines.values():
            self.change_release(machine, NEW)
        operator.wait_for(status_command, way_back)
        assert "is finished" in operator.run(finish.removeprefix("$ ").splitlines()[0])
        operator.run(WRITE_AND_READ_BACK)

    def change_release(self, machine, release):
        machine.download(release)
        machine.follow("Upgrade a cluster", "systemctl")
        self.operator.wait_for("cairn admin status --check=cluster")
        self.operator.run(READ_BACK)

    def revoke_a_certificate(self):
        self.operator.follow("Revoke a certificate")
        self.operator.wait_for("cairn admin status", "(storage-3) does not answer")
        self.operator.run(READ_BACK)
