"""The first steps of a new user: configuration, credentials, directories, starting and stopping."""

import contextlib
import json
import os
import signal
import socket
import stat
import subprocess
import time
from pathlib import Path

import pytest

from harness.accounts import new_bucket_name
from harness.certificates import Authority
from harness.deployment import Server
from harness.processes import (
    Daemon,
    cairn_binary,
    clean_environment,
    free_port,
    http_status,
    pid_alive,
    run,
    wait_ready,
)
from harness.raw_http import connect, read_response
from harness.signing import UNSIGNED, plain
from harness.waiting import wait_until

pytestmark = pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes")


def config_command(tmp_path, text, subcommand, *options, **environment):
    """Runs `cairn config …` for a server, on a file with this text; returns the finished process and its output."""
    path = tmp_path / "cairn.toml"
    path.write_text(text)
    command = [cairn_binary(), "config", subcommand, "server", "--config", path, *options]
    done = run(command, clean_environment(**environment), check=False)
    return done, (done.stdout + done.stderr).decode()


def minimal_configuration(tmp_path):
    """Returns the only line that a server's configuration must have."""
    return f'data = ["{tmp_path}/disk{{1...6}}"]\n'


def printed_configuration(tmp_path, **environment):
    """Returns the output of `cairn config print` for a file that sets only the data directories."""
    done, said = config_command(tmp_path, minimal_configuration(tmp_path), "print", "--redacted", **environment)
    assert done.returncode == 0, said
    return said


def keys_of(text):
    """Returns the names of the settings in the text of a configuration file."""
    return [line.partition("=")[0].strip() for line in text.splitlines() if "=" in line and not line.startswith("#")]


def test_a_configuration_with_only_the_data_directories_is_valid(tmp_path):
    done, said = config_command(tmp_path, minimal_configuration(tmp_path), "check")
    assert done.returncode == 0, said


def test_the_output_of_config_print_passes_config_check(tmp_path):
    done, said = config_command(tmp_path, printed_configuration(tmp_path), "check")
    assert done.returncode == 0, said


@pytest.mark.slow
def test_the_error_for_an_unknown_key_suggests_the_nearest_one(tmp_path):
    names = keys_of(printed_configuration(tmp_path))
    assert len(names) > 10
    for name in names:
        misspelt = name + "x"
        done, said = config_command(tmp_path, minimal_configuration(tmp_path) + f'{misspelt} = "value"\n', "check")
        assert done.returncode != 0
        assert misspelt in said and name in said.replace(misspelt, ""), said


def test_a_misspelt_variable_gets_a_warning_in_config_check_and_at_the_start(tmp_path):
    # Kubernetes sets CAIRN_PORT by itself for a service named `cairn`, so this variable must cause no warning.
    variables = {"CAIRN_ACESS_LOG": "stdout", "CAIRN_PORT": "tcp://10.0.0.1:9000"}
    checked, said = config_command(tmp_path, minimal_configuration(tmp_path), "check", **variables)
    assert checked.returncode == 0, said
    # This gateway exits at once, because its certificate is missing.
    command = [cairn_binary(), "gateway", "--metadata", "127.0.0.1:1", "--certificates", tmp_path]
    started = run([*command, "--cluster-key-file", tmp_path / "key"], clean_environment(**variables), check=False)
    for output in (said, (started.stdout + started.stderr).decode()):
        assert "did you mean CAIRN_ACCESS_LOG?" in output and "CAIRN_PORT" not in output, output


def test_all_unknown_keys_are_reported_at_once(tmp_path):
    text = minimal_configuration(tmp_path) + 'first_nonsense = 1\nsecond_nonsense = "x"\nthird_nonsense = [1]\n'
    done, said = config_command(tmp_path, text, "check")
    assert done.returncode != 0
    missing = [name for name in ("first_nonsense", "second_nonsense", "third_nonsense") if name not in said]
    assert not missing, said


def test_all_wrong_values_are_reported_at_once(tmp_path):
    wrong = 'listen = "nowhere"\ninline-limit = "many"\npath-style = "perhaps"\nlog-format = "smoke"\nregion = "UPPER CASE"\n'
    done, said = config_command(tmp_path, minimal_configuration(tmp_path) + wrong, "check")
    assert done.returncode != 0
    missing = [name for name in keys_of(wrong) if name not in said]
    assert not missing, said


def test_the_environment_beats_the_file(tmp_path):
    text = minimal_configuration(tmp_path) + 'region = "from-file"\n'
    assert '"from-file"' in config_command(tmp_path, text, "print")[1]
    assert '"from-environment"' in config_command(tmp_path, text, "print", CAIRN_REGION="from-environment")[1]


def test_the_error_for_invalid_toml_names_the_line(tmp_path):
    done, said = config_command(tmp_path, 'region = "x"\nthis is no toml\n', "check")
    assert done.returncode != 0 and "line 2" in said, said


def test_a_secret_is_never_printed(tmp_path):
    secret = "this-secret-must-not-be-shown-0123456789"
    environment = {"CAIRN_ROOT_ACCESS_KEY": "AKNEWCOMER0000000000", "CAIRN_ROOT_SECRET_KEY": secret}
    assert secret not in printed_configuration(tmp_path, **environment)


def test_a_secret_has_no_flag_unless_a_release_had_one():
    done = run([cairn_binary(), "replicator", "--cluster-key", "ab" * 32], check=False)
    assert done.returncode != 0 and "unexpected argument '--cluster-key'" in done.stderr.decode()


def test_the_help_lists_every_subcommand():
    said = run([cairn_binary(), "--help"]).stdout.decode()
    for word in ("server", "metadata", "storage", "gateway", "replicator", "cluster", "config", "admin", "bench"):
        assert word in said


@pytest.mark.slow
def test_a_data_pattern_expands_to_six_directories(own_server):
    own_server.start()
    # A server reports ready without waiting for a disk that is slow to open.
    wait_until(lambda: len(own_server.admin.status()["disks"]) == 6, "six disks are listed")
    assert all(any(disk.iterdir()) for disk in own_server.disks())


def test_the_server_warns_about_several_directories_on_one_device(own_server):
    own_server.start()
    assert "device" in own_server.logs().lower()


def server_command(data, port, admin_port, *more):
    """Returns the command line of `cairn server`. `data` is a directory pattern such as `disk{1...6}`."""
    listen = ["--listen", f"127.0.0.1:{port}", "--admin-listen", f"127.0.0.1:{admin_port}"]
    return [cairn_binary(), "server", "--data", data, *listen, "--console-listen", "127.0.0.1:0", *more]


@pytest.fixture
def start_server(tmp_path):
    """A function that starts `cairn server`, by default without root keys in the environment. Stops all servers
    afterwards."""
    started = []

    def start(data="disk{1...6}", environment=None, *more, admin_port=None):
        port, admin_port = free_port(), admin_port or free_port()
        environment = environment or clean_environment(HOME=str(tmp_path))
        daemon = Daemon(
            server_command(tmp_path / data, port, admin_port, *more), tmp_path / "server.log", environment, tmp_path
        )
        daemon.endpoint, daemon.admin = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{admin_port}"
        started.append(daemon)
        return daemon

    yield start
    for daemon in started:
        daemon.kill()


@pytest.mark.slow
def test_a_first_start_without_root_keys_generates_them_and_names_their_file(start_server, tmp_path):
    daemon = start_server()
    wait_ready(daemon.admin, daemon)
    files = [path for path in named_paths(daemon.log()) if path.is_file()]
    assert files, daemon.log()
    secret_file = files[0]
    assert stat.S_IMODE(secret_file.stat().st_mode) == 0o600
    for line in secret_file.read_text().splitlines():
        value = line.rpartition("=")[2].strip().strip('"')
        if len(value) >= 32:
            assert value not in daemon.log(), "the log contains the secret"


def named_paths(text):
    """Returns the absolute paths in a text."""
    words = (word.strip("'\",.;:()=`") for word in text.replace("=", " ").split())
    return [Path(word) for word in words if word.startswith("/") and "\x00" not in word]


def test_root_keys_can_come_from_files(start_server, tmp_path):
    (tmp_path / "access").write_text("AKFROMAFILE000000000\n")
    (tmp_path / "secret").write_text("from-a-file/with+signs-0123456789abcdef\n")
    environment = clean_environment(
        CAIRN_ROOT_ACCESS_KEY_FILE=str(tmp_path / "access"), CAIRN_ROOT_SECRET_KEY_FILE=str(tmp_path / "secret")
    )
    daemon = start_server("disk{1...6}", environment)
    wait_ready(daemon.admin, daemon)
    store = Server(tmp_path / "unused")  # never started: it only provides a client for `daemon`
    store.endpoints = [daemon.endpoint]
    store.access_key, store.secret_key = "AKFROMAFILE000000000", "from-a-file/with+signs-0123456789abcdef"
    assert store.s3().list_buckets()["Buckets"] == []


@pytest.mark.parametrize(
    ("access", "secret", "reason"),
    [
        ("AKNEWCOMER0000000000", "", "root-secret-key: is empty"),
        ("AKNEWCOMER0000000000", "short", "root-secret-key: has 5 characters, not 8 to 128"),
        ("", "a-long-enough-secret", "root-access-key: is empty"),
        ("ab", "a-long-enough-secret", "root-access-key: must be 3 to 128"),
    ],
)
@pytest.mark.slow
def test_a_malformed_root_key_pair_is_refused_with_the_reason(start_server, tmp_path, access, secret, reason):
    environment = clean_environment(CAIRN_ROOT_ACCESS_KEY=access, CAIRN_ROOT_SECRET_KEY=secret)
    daemon = start_server("disk{1...6}", environment)
    assert daemon.wait() != 0
    assert reason in daemon.log()
    assert not list(tmp_path.glob("disk*")), "the server created directories"
    daemon = start_server()
    wait_ready(daemon.admin, daemon)


@pytest.mark.parametrize(
    ("access", "secret", "reason"),
    [
        ("minioadmin", "minioadmin", "is the access key itself"),
        ("admin", "password", "is publicly known"),
        ("AKNEWCOMER0000000000", "RustFSAdmin", "is publicly known"),
    ],
)
@pytest.mark.slow
def test_only_a_single_server_takes_a_well_known_secret_and_warns_at_each_start(
    start_server, tmp_path, access, secret, reason
):
    """The server here listens on a loopback address. test_minio_dropin.py tests that a server on a public address
    refuses a well-known secret."""
    weak = clean_environment(CAIRN_ROOT_ACCESS_KEY=access, CAIRN_ROOT_SECRET_KEY=secret)
    cluster = run([cairn_binary(), "cluster", "up", "--dir", tmp_path / "cluster"], weak, check=False)
    assert cluster.returncode != 0 and f"root-secret-key: {reason}" in cluster.stderr.decode()
    for starts, environment in enumerate([weak, clean_environment()], 1):
        daemon = start_server("disk1", environment)
        wait_ready(daemon.admin, daemon)
        assert daemon.stop() == 0
        assert daemon.log_path.read_text().count(f"INSECURE: THE ROOT SECRET IS EASY TO GUESS: it {reason}") == starts


@pytest.mark.parametrize("milliseconds", [5, 20, 40, 80, 160, 320])
@pytest.mark.slow
def test_a_server_killed_during_its_first_start_can_start_again(start_server, tmp_path, milliseconds):
    daemon = start_server()
    try:
        daemon.process.wait(milliseconds / 1000)
    except subprocess.TimeoutExpired:
        daemon.kill()
    daemon = start_server()
    wait_ready(daemon.admin, daemon)
    store = Server(tmp_path / "unused")
    store.endpoints = [daemon.endpoint]
    store.access_key, store.secret_key = read_key_pair(tmp_path / "disk1" / "root-credentials")
    assert store.s3().list_buckets()["Buckets"] == []


def read_key_pair(path):
    """Reads the key pair from a file of root credentials."""
    lines = dict(line.split("=", 1) for line in path.read_text().splitlines())
    return lines["CAIRN_ROOT_ACCESS_KEY"], lines["CAIRN_ROOT_SECRET_KEY"]


@pytest.mark.parametrize("data", ["disk1", "disk{1...6}"], ids=["one", "six"])
@pytest.mark.slow
def test_the_log_of_a_first_start_has_no_warnings_and_shows_how_to_upload(start_server, tmp_path, data):
    daemon = start_server(data)
    wait_ready(daemon.admin, daemon)
    assert daemon.stop() == 0
    log = daemon.log()
    assert not [line for line in log.splitlines() if " WARN " in line or " ERROR " in line], log
    assert ("all 6 data directories are on one device" in log) == (data != "disk1")
    for word in (daemon.endpoint, str(tmp_path / "disk1" / "root-credentials"), "s3 cp"):
        assert word in log


def test_a_stop_is_quiet(own_server):
    """A task that does not end by itself holds the stop up until a timeout, and the server then logs a warning."""
    own_server.start()
    assert own_server.stop() == 0
    tail = own_server.logs().partition("stopping")[2]
    assert "stopped" in tail and "WARN" not in tail and "ERROR" not in tail, tail


def test_a_port_conflict_is_logged_once_as_the_last_line(start_server, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        daemon = start_server(admin_port=port)
        assert daemon.wait() != 0
    errors = [line for line in daemon.log().splitlines() if " ERROR " in line]
    assert errors == daemon.log().splitlines()[-1:] and f"listen on 127.0.0.1:{port}" in errors[0], daemon.log()
    assert not list(tmp_path.glob("disk*")), "the server created directories"


@pytest.mark.slow
def test_the_log_lists_settings_that_an_existing_cluster_ignores(own_server):
    own_server.start()
    assert own_server.stop() == 0
    assert "ignored" not in own_server.logs()
    own_server.extra = ["--region", "eu-other-1"]
    secret = "another-secret-of-the-root-account-01"
    own_server.settings = {"CAIRN_ROOT_SECRET_KEY": secret}
    own_server.start()
    log = own_server.logs()
    assert 'region "eu-other-1" is ignored' in log and "root-secret-key are ignored" in log, log
    assert secret not in log


@pytest.mark.slow
def test_the_cluster_key_is_enough_to_replace_a_lost_root_key_pair(own_server):
    own_server.start()
    bucket = new_bucket_name()
    own_server.s3().create_bucket(Bucket=bucket)
    assert own_server.stop() == 0
    command = [cairn_binary(), "admin", "root-key", "--json", "--data", f"{own_server.data}/disk{{1...6}}"]
    other_key = clean_environment(CAIRN_CLUSTER_KEY="fedcba9876543210" * 4)
    refused = run(command, other_key, check=False)
    assert refused.returncode != 0 and b"another cluster" in refused.stderr
    pair = json.loads(run(command).stdout)
    own_server.start()
    own_server.access_key, own_server.secret_key = pair["access_key"], pair["secret_key"]
    assert [bucket["Name"] for bucket in own_server.s3().list_buckets()["Buckets"]] == [bucket]


@pytest.fixture
def authority(tmp_path):
    return Authority(tmp_path / "certificates").create()


@pytest.fixture
def metadata_node(authority, tmp_path):
    """The address of a running metadata node that does not belong to a cluster yet."""
    address, admin = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
    options = ["--data", tmp_path / "metadata", "--node-listen", address, "--metadata", address, "--admin-listen", admin]
    options += ["--certificates", authority.issue("metadata", "metadata-1")]
    daemon = Daemon([cairn_binary(), "metadata", *options], tmp_path / "metadata.log", clean_environment())
    live = f"http://{admin}/health/live"
    wait_until(lambda: daemon.require_running() and http_status(live) == 200, "the node answers")
    yield address
    daemon.kill()


def test_a_second_init_changes_nothing(metadata_node, authority, tmp_path):
    key = ["--metadata", metadata_node, "--certificates", authority.operator, "--cluster-key-file", tmp_path / "key"]
    init = [cairn_binary(), "cluster", "init", *key, "--credentials-dir"]
    for name in ("first", "second"):
        (tmp_path / name).mkdir()
    run([*init, tmp_path / "first"])
    kept = (tmp_path / "first" / "root-credentials").read_text()
    again = run([*init, tmp_path / "first"], check=False)
    assert again.returncode != 0 and b"root-credentials exists" in again.stderr
    elsewhere = run([*init, tmp_path / "second"], check=False)
    assert elsewhere.returncode != 0 and b"nothing was changed" in elsewhere.stderr
    assert (tmp_path / "first" / "root-credentials").read_text() == kept
    assert not (tmp_path / "second" / "root-credentials").exists()
    pair = json.loads(run([cairn_binary(), "admin", "root-key", "--json", *key]).stdout)
    assert len(pair["secret_key"]) == 40


def test_cluster_grow_says_what_it_waits_for(metadata_node, authority, tmp_path):
    key = ["--cluster-key-file", tmp_path / "key", "--credentials-dir", tmp_path]
    contacts = ["--metadata", metadata_node, "--certificates", authority.operator]
    run([cairn_binary(), "cluster", "init", *contacts, *key])
    grow = [cairn_binary(), "cluster", "grow", *contacts, "--disks", "3"]
    daemon = Daemon(grow, tmp_path / "grow.log", clean_environment())
    try:
        wait_until(lambda: "0 of 3 are registered" in daemon.log(), "the command says what it waits for")
    finally:
        daemon.kill()


def test_no_process_outlives_the_supervisor(own_cluster):
    own_cluster.start()
    # The supervisor is the process `cairn cluster up`. Kill it while it is stopping the other processes.
    own_cluster.daemon.send(signal.SIGINT)
    own_cluster.daemon.kill()
    pids = [process["pid"] for process in own_cluster.processes()]
    wait_until(lambda: not any(pid_alive(pid) for pid in pids), "all processes have ended")


@pytest.mark.slow
def test_a_cluster_key_from_the_environment_is_not_written_to_a_disk(start_server, tmp_path):
    secret = "from-the-environment/0123456789abcdef"
    pair = {"CAIRN_ROOT_ACCESS_KEY": "AKNEWCOMER0000000000", "CAIRN_ROOT_SECRET_KEY": secret}
    daemon = start_server("disk{1...6}", clean_environment(CAIRN_CLUSTER_KEY="0123456789abcdef" * 4, **pair))
    wait_ready(daemon.admin, daemon)
    store = Server(tmp_path / "unused")
    store.endpoints, store.access_key, store.secret_key = [daemon.endpoint], pair["CAIRN_ROOT_ACCESS_KEY"], secret
    assert store.s3().list_buckets()["Buckets"] == []
    assert not list(tmp_path.glob("disk*/cluster-key")), "the cluster key was written to a disk"
    assert daemon.stop() == 0
    other = start_server("disk{1...6}", clean_environment(CAIRN_CLUSTER_KEY="fedcba9876543210" * 4))
    assert other.wait() != 0
    errors = [line for line in other.log().splitlines() if " ERROR " in line]
    assert errors == other.log().splitlines()[-1:] and "the cluster key is that of another cluster" in errors[0]


@pytest.mark.parametrize("count", [1, 4])
@pytest.mark.slow
def test_a_server_can_run_with_one_or_four_directories(start_server, count):
    daemon = start_server(f"disk{{1...{count}}}")
    wait_ready(daemon.admin, daemon)


def test_a_bad_pattern_is_refused(start_server):
    daemon = start_server("disk{6...1}")
    assert daemon.wait() != 0


def test_a_server_can_use_a_region_other_than_us_east_1(own_server):
    own_server.extra = ["--region", "eu-test-7"]
    own_server.region = "eu-test-7"
    own_server.start()
    s3, name = own_server.s3(), new_bucket_name()
    s3.create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": "eu-test-7"})
    assert s3.get_bucket_location(Bucket=name)["LocationConstraint"] == "eu-test-7"
    assert s3.head_bucket(Bucket=name)["BucketRegion"] == "eu-test-7"
    with pytest.raises(s3.exceptions.ClientError) as caught:
        s3.create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": "eu-test-7"})
    assert caught.value.response["Error"]["Code"] == "BucketAlreadyOwnedByYou"
    own_server.region = "us-east-1"
    assert own_server.s3().list_objects_v2(Bucket=name)["KeyCount"] == 0


@pytest.mark.slow
def test_a_directory_of_another_cluster_is_refused(own_server, start_server, tmp_path):
    first = start_server()
    wait_ready(first.admin, first)
    assert first.stop() == 0
    own_server.start()
    assert own_server.stop() == 0
    foreign, ours = tmp_path / "disk2", own_server.disks()[1]
    ours.rename(own_server.directory / "aside")
    foreign.rename(ours)
    own_server.launch()
    assert own_server.daemon.wait() != 0
    assert "cluster" in own_server.logs().lower() and str(ours) in own_server.logs()
    ours.rename(foreign)
    (own_server.directory / "aside").rename(ours)
    own_server.start()


@pytest.mark.slow
def test_a_directory_in_use_is_refused(own_server):
    own_server.start()
    second = Server(own_server.directory / "second", data=own_server.data)
    second.launch()
    try:
        assert second.daemon.wait() != 0
    finally:
        second.daemon.kill()
    assert own_server.admin.ready()


def begin_upload(server, bucket, body):
    """Begins a PUT; returns the connection once the server has answered `100 Continue` and waits for the body."""
    headers = [("x-amz-content-sha256", UNSIGNED), ("Expect", "100-continue")]
    request = server.signer().sign(plain("PUT", f"/{bucket}/object", server.host, headers=headers, body=body))
    connection = connect(server.address)
    connection.sendall(request.head_bytes())
    assert connection.recv(25) == b"HTTP/1.1 100 Continue\r\n\r\n"
    return connection


@pytest.mark.slow
def test_a_stop_lets_an_upload_finish(own_server):
    own_server.start()
    bucket, body = new_bucket_name(), b"u" * 3_000_000
    own_server.s3().create_bucket(Bucket=bucket)
    with begin_upload(own_server, bucket, body) as connection:
        connection.sendall(body[:1_000_000])
        own_server.daemon.send(signal.SIGTERM)
        wait_until(lambda: not own_server.admin.ready(), "the server is no longer ready")
        connection.sendall(body[1_000_000:])
        assert read_response(connection, "PUT").status == 200
    assert own_server.daemon.wait() == 0
    own_server.start()
    assert own_server.s3().get_object(Bucket=bucket, Key="object")["Body"].read() == body


def test_a_signal_at_the_very_end_of_the_start_stops_the_server(own_server, tmp_path):
    # The log goes to a full pipe, and its first line is "started". So the server hangs right after it becomes ready.
    os.mkfifo(pipe := tmp_path / "log")
    with open(os.open(pipe, os.O_RDWR | os.O_NONBLOCK), "r+b", buffering=0) as log:
        while log.write(b"\n"):
            pass
        own_server.launcher = ("sh", "-c", f'exec "$@" 2> {pipe}', "sh")
        own_server.extra = ["--log-level", "off,cairn::roles::frame=info"]
        own_server.start().daemon.send(signal.SIGTERM)
        assert own_server.admin.ready(), "the log does not hold the server up"
        log.read()
        assert own_server.daemon.wait() == 0


def test_a_second_signal_ends_the_server_at_once(own_server):
    own_server.extra = ["--upload-timeout", "1h", "--stop-timeout", "1h"]
    own_server.start()
    bucket = new_bucket_name()
    own_server.s3().create_bucket(Bucket=bucket)
    with begin_upload(own_server, bucket, b"x" * 1_000_000) as connection:
        connection.sendall(b"x" * 1000)
        own_server.daemon.send(signal.SIGTERM)
        wait_until(lambda: not own_server.admin.ready(), "the server is no longer ready")
        assert own_server.daemon.running(), "the server did not wait for the upload"
        own_server.daemon.send(signal.SIGTERM)
        assert own_server.daemon.wait() == 130


@pytest.mark.slow
def test_a_restarted_server_keeps_all_objects(own_server):
    own_server.start()
    bucket = new_bucket_name()
    own_server.s3().create_bucket(Bucket=bucket)
    for number in range(5):
        own_server.s3().put_object(Bucket=bucket, Key=f"{number}", Body=str(number).encode() * 50_000)
        assert own_server.stop() == 0
        own_server.start()
    for number in range(5):
        assert (
            own_server.s3().get_object(Bucket=bucket, Key=f"{number}")["Body"].read() == str(number).encode() * 50_000
        )


def test_status_reports_disks_shards_and_redundancy(store):
    # An earlier test's write may have been answered before its last fragment was stored.
    wait_until(lambda: store.admin.status()["degraded_versions"] == 0, "all fragments are stored")
    status = store.admin.status()
    assert len([disk for disk in status["disks"] if disk["capacity_bytes"] > 0]) == 6
    assert len(status["shards"]) == 9, "expected the root shard and 8 data shards"
    assert all(shard["leader"] is not None for shard in status["shards"])
    assert status["degraded_versions"] == 0
    assert all(node["up"] for node in status["nodes"])


def test_metrics_are_served(store):
    assert http_status(f"{store.admin.url}/metrics") == 200
    assert store.admin.live()


def test_ctrl_c_stops_a_cluster_and_it_starts_again(own_cluster):
    own_cluster.start()
    bucket = new_bucket_name()
    own_cluster.s3().create_bucket(Bucket=bucket)
    own_cluster.s3().put_object(Bucket=bucket, Key="object", Body=b"kept" * 30_000)
    pids = [process["pid"] for process in own_cluster.processes()]
    assert len(pids) == 12
    second = run([cairn_binary(), "cluster", "up", "--dir", own_cluster.state], check=False)
    assert b"already running" in second.stderr and all(map(pid_alive, pids)), "a second `up` must stop nothing"
    assert own_cluster.stop() == 0
    own_cluster.start()
    assert own_cluster.s3(gateway=1).get_object(Bucket=bucket, Key="object")["Body"].read() == b"kept" * 30_000


def test_a_cluster_names_the_process_whose_port_is_taken(own_cluster):
    """The ports are chosen before the processes start, so another program can take one in between."""
    own_cluster.launch()
    wait_until(own_cluster.reload, "the ports are chosen")
    own_cluster.daemon.kill()
    port = int(own_cluster.process("metadata-2")["address"].rpartition(":")[2])
    assert port == own_cluster.first_port + 3
    wait_until(
        lambda: not any(pid_alive(p["pid"]) for p in own_cluster.reload()["processes"] if p["pid"]),
        "the processes have followed their supervisor",
    )
    with wait_until(lambda: socket.create_server(("127.0.0.1", port)), "the port is free"):
        assert own_cluster.launch().daemon.wait() == 1
    assert f"metadata-2 cannot listen on 127.0.0.1:{port}" in own_cluster.daemon.log()
    own_cluster.start()


def test_a_new_cluster_refuses_a_first_port_that_it_cannot_use(tmp_path):
    def refusal(port):
        command = [cairn_binary(), "cluster", "up", "--dir", tmp_path, "--first-port", port]
        done = run(command, check=False)
        assert done.returncode == 1
        return done.stderr.decode()

    with socket.create_server(("127.0.0.1", port := free_port())):
        assert f"127.0.0.1:{port}: choose another --first-port" in refusal(port)
    assert "choose a lower --first-port" in refusal(65_535)


@pytest.mark.slow
def test_deleted_objects_are_garbage_collected(store, s3, bucket):
    s3.put_object(Bucket=bucket, Key="object", Body=b"x" * 3_000_000)
    upload = s3.create_multipart_upload(Bucket=bucket, Key="parts")["UploadId"]
    s3.upload_part(Bucket=bucket, Key="parts", UploadId=upload, PartNumber=1, Body=b"y" * 2_000_000)
    s3.abort_multipart_upload(Bucket=bucket, Key="parts", UploadId=upload)
    s3.put_object(Bucket=bucket, Key="object", Body=b"z" * 3_000_000)
    s3.delete_object(Bucket=bucket, Key="object")
    wait_until(lambda: store.admin.status()["garbage_rows"] == 0, "the garbage table is empty")


@pytest.mark.slow
def test_an_idle_server_sleeps_between_its_shared_wake_ups(own_server):
    """Most of an idle server's CPU time goes into waking up, so its periodic tasks wake up together. If each task had
    its own timer, there would never be 0.3 seconds in which all threads sleep."""
    own_server.start()
    threads = Path(f"/proc/{own_server.daemon.pid}/task")

    def run_times():
        times = {}
        for thread in threads.iterdir():
            with contextlib.suppress(OSError):
                times[thread.name] = (thread / "schedstat").read_text()
        assert times
        return times

    def no_thread_runs():
        before = run_times()
        time.sleep(0.3)
        return run_times() == before

    wait_until(no_thread_runs, "all threads sleep for 0.3 seconds")
