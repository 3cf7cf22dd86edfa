"""Runs the recipes of docs/start/hadoop.md and from-oss.md with HDFS, DistCp and Spark."""

import hashlib
import json
import os
import shlex
import sys

import pytest

from harness import manual
from harness.places import CACHE
from harness.processes import Daemon, clean_environment, free_port, run
from harness.steady_load import MIB
from harness.tiers import names_in, objects_in
from harness.waiting import wait_until

pytestmark = [pytest.mark.xdist_group("hadoop"), pytest.mark.timeout(1800)]

JARS, SPARK = CACHE / "hadoop/lib", CACHE / "pyspark/pyspark"
# DistCp expects the libraries of an installed Hadoop, such as commons-cli. Spark has them too.
CLASS_PATH = f"{SPARK}/jars/*:{JARS}/*:{CACHE}/hadoop/classes"
TOOLS = {"distcp": "org.apache.hadoop.tools.DistCp", "fs": "org.apache.hadoop.fs.FsShell"}
# The programs are short, so the optimising compiler would cost more time than it saves.
QUICK_JAVA = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
SECONDS = 900


class Hadoop:
    """Has the configuration of the manual, and keeps all temporary files in `folder`."""

    def __init__(self, store, folder):
        assert JARS.exists() and SPARK.exists(), "Hadoop is not installed: run tests/clients/install.py hadoop"
        self.folder, self.s3 = folder, store.s3()
        own = {"http://127.0.0.1:9000": store.endpoint, "ACCESS_KEY": store.access_key, "SECRET_KEY": store.secret_key}
        places = ("hadoop.tmp.dir", "mapreduce.jobtracker.staging.root.dir")
        more = "".join(f"<property><name>{name}</name><value>{folder / name}</value></property>" for name in places)
        more += manual.block("Hadoop's OSS connector", language="xml", replace=own)
        own["</configuration>"] = f"{more}</configuration>"
        (folder / "core-site.xml").write_text(manual.block("Configure S3A", language="xml", replace=own))
        self.java = ["java", "-cp", f"{folder}:{CLASS_PATH}"]
        self.environment = clean_environment(
            JAVA_TOOL_OPTIONS=f"{QUICK_JAVA} -Djava.io.tmpdir={folder}",
            HADOOP_CONF_DIR=str(folder),
            SPARK_CONF_DIR=str(folder),
            SPARK_HOME=str(SPARK),
            SPARK_LOCAL_IP="127.0.0.1",
            PYSPARK_PYTHON=sys.executable,
        )

    def run(self, line):
        """Runs a command that begins with `hadoop`."""
        _, tool, *words = shlex.split(line)
        run([*self.java, TOOLS[tool], *words], self.environment, SECONDS, cwd=self.folder)

    def submit(self, script):
        (self.folder / "job.py").write_text(script)
        names = ("hadoop-aws", "bundle", "analyticsaccelerator", "wildfly-openssl", "spark-hadoop-cloud")
        jars = os.pathsep.join(str(jar) for jar in JARS.iterdir() if jar.name.startswith(names))
        options = ["--master", "local[2]", "--conf", "spark.ui.enabled=false", "--driver-class-path", jars]
        command = [SPARK / "bin/spark-submit", *options, "job.py"]
        return run(command, self.environment, SECONDS, cwd=self.folder).stdout.decode()


@pytest.fixture
def hadoop(own_server, tmp_path):
    own_server.start().s3().create_bucket(Bucket="lake")
    return Hadoop(own_server, tmp_path)


@pytest.fixture
def hdfs(hadoop, tmp_path):
    """The address of a running HDFS."""
    port = free_port()
    daemon = Daemon([*hadoop.java, "Hdfs", "hdfs", port], tmp_path / "hdfs.log", hadoop.environment, tmp_path)
    try:
        wait_until(lambda: daemon.require_running() and "HDFS is ready" in daemon.log(), "HDFS is ready", SECONDS)
        yield f"hdfs://127.0.0.1:{port}"
    finally:
        daemon.kill()


def digests(files):
    return {name: hashlib.sha256(body).hexdigest() for name, body in files.items()}


def test_distcp_copies_from_hdfs_follows_its_changes_and_copies_back(hadoop, hdfs, tmp_path, seeded_random):
    def put(folder, sizes):
        (tmp_path / folder / "warehouse/empty folder").mkdir(parents=True)
        for name, size in sizes.items():
            (path := tmp_path / folder / "warehouse" / name).parent.mkdir(parents=True, exist_ok=True)
            files[name] = seeded_random.randbytes(size)
            path.write_bytes(files[name])
        hadoop.run(f"hadoop fs -put -f {folder}/warehouse {hdfs}/")

    def copy_to_cairn():
        hadoop.run(manual.block("Copy from HDFS", replace={"hdfs://namenode:8020": hdfs}))
        stored = objects_in(hadoop.s3, "lake").items()
        found = {key.removeprefix("warehouse/"): body for key, body in stored if not key.endswith("/")}
        assert digests(found) == digests(files)
        return hadoop.s3.list_objects_v2(Bucket="lake", Prefix="warehouse/large")["Contents"][0]

    files, sizes = {}, {"large": 70 * MIB, "empty": 0, "a b+c%20": 10, "changed": 100, "deleted": 100}
    put("first", sizes | {f"day={number % 3}/part-{number}": 9_999 * number for number in range(12)})
    large = copy_to_cairn()
    assert large["ETag"].endswith('-2"')

    put("second", {"changed": 100, "new": 100})
    hadoop.run(f"hadoop fs -rm {hdfs}/warehouse/deleted")
    del files["deleted"]
    assert copy_to_cairn() == large

    hadoop.run(manual.block("Copy back to HDFS", replace={"hdfs://namenode:8020": hdfs}))
    hadoop.run(f"hadoop fs -get {hdfs}/restored restored")
    restored = tmp_path / "restored"
    found = {str(path.relative_to(restored)): path.read_bytes() for path in restored.rglob("*") if path.is_file()}
    assert digests(found) == digests(files)
    assert (restored / "empty folder").is_dir()


def test_distcp_copies_to_oss_and_back_together_with_objects_of_boto3(hadoop, hdfs, tmp_path, seeded_random):
    sizes = {"large": 101 * MIB, "empty": 0, "a b+c%20": 10, "day=1/part-0": 99_999}
    files = {name: seeded_random.randbytes(size) for name, size in sizes.items()}
    (tmp_path / "warehouse/empty folder").mkdir(parents=True)
    for name, body in files.items():
        (path := tmp_path / "warehouse" / name).parent.mkdir(exist_ok=True)
        path.write_bytes(body)
    hadoop.run(f"hadoop fs -put warehouse {hdfs}/")
    there, back = manual.block("Hadoop's OSS connector", replace={"hdfs://namenode:8020": hdfs}).splitlines()

    hadoop.run(there)
    stored = objects_in(hadoop.s3, "lake").items()
    found = {key.removeprefix("warehouse/"): body for key, body in stored if not key.endswith("/")}
    assert digests(found) == digests(files)

    files["day=2/from boto3"] = seeded_random.randbytes(MIB)
    hadoop.s3.put_object(Bucket="lake", Key="warehouse/day=2/from boto3", Body=files["day=2/from boto3"])
    hadoop.run(back)
    hadoop.run(f"hadoop fs -get {hdfs}/restored restored")
    restored = tmp_path / "restored"
    found = {str(path.relative_to(restored)): path.read_bytes() for path in restored.rglob("*") if path.is_file()}
    assert digests(found) == digests(files)
    assert (restored / "empty folder").is_dir()


def test_spark_writes_parquet_with_the_magic_committer_and_reads_it(hadoop, tmp_path):
    s3, heading = hadoop.s3, "Write Parquet with Spark"
    s3.put_object(Bucket="lake", Key="orders/shop=3/overwritten.parquet", Body=b"of an earlier job")
    (tmp_path / "spark-defaults.conf").write_text(manual.block(heading, language="properties"))

    said = hadoop.submit(manual.block(heading, language="python"))

    assert f"Row(count(1)=25000, sum(id)={sum(range(3, 100_000, 4))})" in said
    success = json.load(s3.get_object(Bucket="lake", Key="orders/_SUCCESS")["Body"])
    assert success["committer"] == "magic" and len(success["filenames"]) == 8
    stored = {f"/{key}" for key in names_in(s3, "lake") if not key.endswith("/")}
    assert stored == {"/orders/_SUCCESS", *success["filenames"]}
    assert "Uploads" not in s3.list_multipart_uploads(Bucket="lake")
