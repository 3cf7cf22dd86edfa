"""Cairn's binary imitates `minio`, `mc` and `curl` when it is run under those names. Tested here without containers."""

import json
import os
import shlex
import socket
import subprocess
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from botocore.exceptions import ClientError

from harness import manual
from harness.archives import entry as tar_entry
from harness.dropin import PASSWORD, ROOT, USER, buckets, client, minio
from harness.files import change_times
from harness.processes import cairn_binary, clean_environment, free_port, http_status, run
from harness.waiting import DEADLINE_SECONDS, wait_until

pytestmark = [
    pytest.mark.skipif("CAIRN_TEST_ENDPOINT" in os.environ, reason="starts its own processes"),
    pytest.mark.xdist_group("minio-commands"),
]

TREE = {"a b+c%20&<ü>.txt": b"odd", "empty": b"", "css/site.css": b"p {}"}
MIB = 1 << 20


@pytest.fixture(scope="module")
def url(links):
    with minio(links, "shared", **ROOT) as url:
        yield url


@pytest.fixture
def boto(url):
    return client(url, USER, PASSWORD)


@pytest.fixture
def sh(links, url, tmp_path):
    """A function that runs a script and returns its output. The script's directory contains the folder `tree`, with the
    files of `TREE`. The `mc` alias `s` points to the server of the fixture `url`. The script must exit with
    `status`."""
    for name, content in TREE.items():
        (tmp_path / "tree" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "tree" / name).write_bytes(content)
    alias = url.replace("//", f"//{USER}:{PASSWORD}@")
    environment = clean_environment(HOME=str(tmp_path), PATH=f"{links}:{os.environ['PATH']}", MC_HOST_s=alias)

    def sh(script, status=0, **variables):
        done = run(["bash", "-ec", script], {**environment, **variables}, check=False, cwd=tmp_path)
        output = (done.stdout + done.stderr).decode()
        assert done.returncode == status, output
        return output

    return sh


def keys(s3, bucket):
    return {entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])}


@contextmanager
def scripted_server(*answers):
    """Runs an HTTP server that answers each request with the next of `answers`. Yields the server's URL, and a list
    that collects the headers of the requests."""
    seen = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            seen.append(self.headers)
            self.wfile.write(b"HTTP/1.0 " + answers[len(seen) - 1])

        do_HEAD = do_GET

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}", seen
        finally:
            server.shutdown()


@pytest.mark.slow
def test_a_changed_root_pair_replaces_the_old_one_and_the_default_never_returns(links, tmp_path):
    (tmp_path / "env").write_text(f'# keys\nexport MINIO_ROOT_USER="{USER}"\nMINIO_ROOT_PASSWORD=another-secret\n')
    pairs = [("minioadmin", "minioadmin"), (USER, PASSWORD), (USER, "another-secret")]
    for variables, valid in [({}, 0), (ROOT, 1), ({"MINIO_CONFIG_ENV_FILE": str(tmp_path / "env")}, 2), ({}, 2)]:
        with minio(links, "changing", **variables) as url:
            assert buckets(client(url, *pairs[valid])) == []
            for old in pairs[:valid]:
                with pytest.raises(ClientError, match="InvalidAccessKeyId|SignatureDoesNotMatch"):
                    buckets(client(url, *old))


def test_a_second_root_key_in_the_variables_disables_the_default(links, sh):
    admin = f"127.0.0.1:{free_port()}"
    with minio(links, "second", CAIRN_ADMIN_LISTEN=admin):
        create = f"{cairn_binary()} admin key create --json --endpoint http://{admin} 2>errors"
        key = json.loads(sh(create, CAIRN_ROOT_ACCESS_KEY="minioadmin", CAIRN_ROOT_SECRET_KEY="minioadmin"))
    user, password = key["access_key"], key["secret_key"]
    with minio(links, "second", MINIO_ROOT_USER=user, MINIO_ROOT_PASSWORD=password) as url:
        assert buckets(client(url, user, password)) == []
        with pytest.raises(ClientError, match="InvalidAccessKeyId"):
            buckets(client(url))


@pytest.mark.slow
def test_a_restart_does_not_enable_a_disabled_root_key(links, sh):
    admin = f"127.0.0.1:{free_port()}"
    with minio(links, "disabled", CAIRN_ADMIN_LISTEN=admin, **ROOT):
        command = f"{cairn_binary()} admin key %s --json --endpoint http://{admin} 2>errors"
        key = json.loads(sh(command % "create", CAIRN_ROOT_ACCESS_KEY=USER, CAIRN_ROOT_SECRET_KEY=PASSWORD))
        user, password = key["access_key"], key["secret_key"]
        sh(command % f"disable {USER}", CAIRN_ROOT_ACCESS_KEY=user, CAIRN_ROOT_SECRET_KEY=password)
    addresses = "--address 127.0.0.1:0 --console-address 127.0.0.1:0"
    start = f"timeout {DEADLINE_SECONDS} minio server {links}/disabled {addresses}"
    assert "root key pair was disabled" in sh(start, 1, CAIRN_ADMIN_LISTEN="127.0.0.1:0", **ROOT)
    with minio(links, "disabled") as url:
        assert buckets(client(url, user, password)) == []
        with pytest.raises(ClientError, match="InvalidAccessKeyId"):
            buckets(client(url, USER, PASSWORD))


@pytest.mark.parametrize("command", ["metadata restore backup", "metadata recover", "metadata remove 1", "root-key"])
def test_only_root_is_refused_in_the_directory_of_an_ordinary_user(sh, tmp_path, command):
    is_root = os.geteuid() == 0
    if is_root:
        os.chown(tmp_path / "tree", 65532, 65532)
    assert ("belongs to uid" in sh(f"{cairn_binary()} admin {command} --data tree", 1)) == is_root


def test_a_deleted_bucket_does_not_come_back_from_its_folder(links):
    for folder in ("bare", "filled/inner", "lost+found"):
        (links / "folders" / folder).mkdir(parents=True)
    for expected in (["bare", "filled"], []):
        with minio(links, "folders") as url:
            assert buckets(client(url)) == expected
            for name in expected:
                client(url).delete_bucket(Bucket=name)
    assert (links / "folders/filled/inner").exists()
    assert "filled do not become objects" in (links / "folders.log").read_text()


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("MINIO_ROOT_USER=alone minio server data", "must be set together"),
        ("MINIO_API_ROOT_ACCESS=off minio server data", "remove MINIO_API_ROOT_ACCESS"),
        ("MINIO_POLICY_PLUGIN_URL=http://opa minio server data", "remove MINIO_POLICY_PLUGIN_URL"),
        ("MINIO_DOMAIN=http://s3.test minio server data", "MINIO_DOMAIN"),
        ("MINIO_ROOT_USER_FILE=/dev/null MINIO_ROOT_PASSWORD_FILE=/dev/null minio server data", "is empty"),
        ("MINIO_NOTIFY_AMQP_ENABLE=off MINIO_NOTIFY_AMQP_ENABLE_B=on minio server data", "MINIO_NOTIFY_AMQP_ENABLE_B"),
        ("MINIO_ROOT_USER=root,user MINIO_ROOT_PASSWORD=long-enough minio server data", "without commas"),
        ("MINIO_ROOT_USER_FILE=/nowhere minio server data", "cannot read /nowhere"),
        ("MINIO_DEFAULT_BUCKETS=abc:pubic minio server data", "is not one of none, download"),
        ("MINIO_DEFAULT_BUCKETS=No_Name minio server data", "cannot be the name of a bucket"),
        ("minio server 'http://minio{1...4}/data'", "must be local directories"),
        ("$CAIRN server --data data,old --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0", "old holds MinIO's data"),
    ],
)
def test_a_refused_start_changes_nothing(sh, tmp_path, script, reason):
    (tmp_path / "old/.minio.sys").mkdir(parents=True)
    before = change_times(tmp_path)
    assert reason in sh(script, 1, CAIRN=cairn_binary())
    assert change_times(tmp_path) == before


def test_an_alias_is_stored_only_if_its_keys_work(sh, url, tmp_path):
    assert "SignatureDoesNotMatch" in sh(f"mc alias set new {url} {USER} wrong-secret", 1)
    assert "mc alias set" in sh("mc mb new/bucket", 1)
    sh(f"mc config --quiet host add new {url}/ {USER} {shlex.quote(PASSWORD)} --api s3v4; mc ready new; mc ls new")
    assert json.loads(sh("mc admin info --json new"))["mode"] == "online"
    assert "cairn admin" in sh("mc admin heal new", 1)
    assert (tmp_path / ".mc/config.json").stat().st_mode & 0o077 == 0
    assert "new" not in sh("mc alias rm new >/dev/null; mc alias list")


def test_a_missing_secret_comes_from_standard_input(sh, url):
    sh(f"echo {shlex.quote(PASSWORD)} | mc alias set piped {url} {USER}; mc ls piped")
    assert "secret key is missing" in sh(f"mc alias set bare {url} {USER} </dev/null", 1)


def test_pipe_stores_its_input(sh, boto):
    sh("mc mb s/piped; echo zone | mc pipe s/piped/raw/.keep")
    assert boto.get_object(Bucket="piped", Key="raw/.keep")["Body"].read() == b"zone\n"


@pytest.mark.slow
def test_pipe_sends_parts_while_its_input_is_open(links, url, boto, seeded_random):
    content = seeded_random.randbytes(11 * MIB)
    boto.create_bucket(Bucket="streamed")
    environment = clean_environment(HOME=str(links), MC_HOST_s=url.replace("//", f"//{USER}:{PASSWORD}@"))
    command = [links / "mc", "pipe", "--part-size", "5MiB", "s/streamed/dump"]
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE) as mc:
        mc.stdin.write(content)
        mc.stdin.flush()
        (upload,) = wait_until(lambda: boto.list_multipart_uploads(Bucket="streamed").get("Uploads"), "it has begun")
        named = {"Bucket": "streamed", "Key": "dump", "UploadId": upload["UploadId"]}
        wait_until(lambda: len(boto.list_parts(**named).get("Parts", [])) == 2, "two parts have arrived")
    assert mc.returncode == 0 and boto.get_object(Bucket="streamed", Key="dump")["Body"].read() == content


def test_a_default_retention_is_set(sh, boto):
    sh("mc mb --with-lock s/retained; mc retention set --default GOVERNANCE 30d s/retained")
    rule = boto.get_object_lock_configuration(Bucket="retained")["ObjectLockConfiguration"]["Rule"]
    assert rule == {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 30}}


@pytest.mark.slow
def test_mv_never_removes_the_only_copy(sh, boto):
    sh("mc mb s/moved; mc cp -r tree/ s/moved/css")
    for arguments in ("s/moved/css/empty s/moved/css/", "tree/empty ./tree/../tree", "-r s/moved/css/ s/moved/css"):
        assert "nothing was moved" in sh(f"mc mv {arguments}", 1)
    assert "NoSuchBucket" in sh("mc mv tree/empty s/nowhere/", 1)
    sh("mc mv -r s/moved/css/ back; diff -r tree back")
    assert not keys(boto, "moved")


@pytest.mark.slow
def test_preserve_keeps_the_mode_and_the_time_of_a_file(sh):
    sh("mc mb s/preserved; chmod 751 tree/empty; touch -d @1000000 tree/empty; mc cp -a tree/empty s/preserved")
    assert sh("mc cp -a s/preserved/empty back >/dev/null; stat -c '%a %Y' back") == "751 1000000\n"


@pytest.mark.slow
def test_guards_find_the_words_of_the_real_mc(sh, url):
    sh("mc mb --with-versioning s/words; head -c 1536 /dev/zero | mc pipe 's/words/a b'")
    for command, words in [
        ("mc -v", "mc "),
        ("mc alias list s", f"URL       : {url}"),
        ("mc version info s/words", "s/words versioning is enabled"),
        ("mc anonymous get s/words", "Access permission for `s/words` is `private`"),
        ("mc ls s/words", "] 1.5KiB STANDARD a b"),
        ("mc du s/words", "1.5KiB\t1 object\twords"),
        ("mc stat 's/words/a b'", "Size      : 1.5 KiB"),
        ("mc find s/words --exec 'printf \"<%s>\" {base}'", "<a b>"),
        ("curl -f $(mc share download 's/words/a b' | sed -n 's/^Share: //p') | wc -c", "1536"),
    ]:
        assert words in sh(command), command


@pytest.mark.slow
def test_versions_are_listed_and_removed_over_several_pages(sh, boto):
    sh("mc mb --with-versioning s/paged; mkdir many; touch 'many/a +'{1..501}; mc cp -r many s/paged")
    assert sh("mc rm -r --force s/paged >/dev/null; mc ls -r --versions s/paged | wc -l") == "1002\n"
    sh("mc rb --force s/paged")
    assert "paged" not in buckets(boto)


@pytest.mark.slow
def test_mirror_with_watch_copies_later_files(sh):
    arrives = "until mc stat s/watched/%s; do sleep 0.1; done"
    watch = f"timeout {DEADLINE_SECONDS} mc mirror --watch tree s/watched & trap 'kill $!' EXIT"
    sh(f"mc mb s/watched; {watch}; {arrives % 'empty'}; touch tree/later; {arrives % 'later'}")


@pytest.mark.slow
def test_mirror_with_watch_keeps_what_others_write_to_the_target(sh, boto):
    script = f"""
        mc mb s/shared; echo old | mc pipe s/shared/surplus
        timeout {DEADLINE_SECONDS} mc mirror --watch --overwrite --remove tree s/shared & trap 'kill $!' EXIT
        while mc stat s/shared/surplus; do sleep 0.1; done
        echo mine | mc pipe s/shared/other; echo edited | mc pipe s/shared/css/site.css; rm tree/empty
        while mc stat s/shared/empty; do sleep 0.1; done
        for content in first second; do
            echo $content > new; mv new tree/later
            until mc cat s/shared/later | grep $content; do sleep 0.1; done
        done"""
    sh(script)
    assert keys(boto, "shared") == set(TREE) - {"empty"} | {"other", "later"}
    assert sh("mc cat s/shared/css/site.css") == "edited\n"


@pytest.mark.slow
def test_mirror_with_watch_replaces_no_object_unless_asked(sh):
    script = f"""
        mc mb s/kept; echo first | mc pipe s/kept/from/early; echo mine | mc pipe s/kept/to/early; touch remarks
        timeout {DEADLINE_SECONDS} mc mirror --watch s/kept/from s/kept/to 2>remarks & trap 'kill $!' EXIT
        is_kept() {{ until grep "$1. has changed" remarks; do mc cat s/kept/to/$1 | grep mine; sleep 0.1; done; }}
        is_kept early
        echo mine | mc pipe s/kept/to/late; echo second | mc pipe s/kept/from/late
        is_kept late"""
    sh(script)
    assert sh("mc cat s/kept/to/early s/kept/to/late") == "mine\nmine\n"


@pytest.mark.slow
def test_find_with_watch_names_each_write_once(sh):
    script = f"""
        mc mb s/found; mc cp tree/empty s/found/1.tar; mc cp tree/empty s/found/x.tar; touch names
        timeout {DEADLINE_SECONDS} mc find s/found --name '[^x]*' --watch --print {{base}} > names & trap 'kill $!' EXIT
        until grep 1.tar names; do kill -0 $!; sleep 0.1; done
        mc cp tree/empty s/found/2.tar
        until grep 2.tar names; do kill -0 $!; sleep 0.1; done"""
    sh(script)
    assert sh("cat names") == "1.tar\n2.tar\n"


@pytest.mark.slow
def test_mv_keeps_an_object_that_becomes_a_folder_without_its_bytes(sh, boto):
    boto.create_bucket(Bucket="folders")
    for key, body in {"in/full/": b"bytes", "in/bare/": b"", "in/file": b"x"}.items():
        boto.put_object(Bucket="folders", Key=key, Body=body)
    assert "`s/folders/in/full/` is kept" in sh("mc mv -r s/folders/in/ out/")
    assert keys(boto, "folders") == {"in/full/"}


@pytest.mark.slow
def test_brackets_in_a_pattern_spare_the_names_of_both_readings(sh, boto):
    sh("mc mb s/brackets; mkdir none; for key in [ab]/1 a/1 c/1; do mc cp tree/empty s/brackets/$key; done")
    assert sh("mc find s/brackets --path '[ab]/*'") == "s/brackets/[ab]/1\n"
    sh("mc mirror --remove --exclude '[ab]/*' none s/brackets")
    assert keys(boto, "brackets") == {"[ab]/1", "a/1"}


@pytest.mark.slow
def test_only_the_old_name_of_anonymous_warns_of_an_open_bucket(sh):
    sh("mc mb s/warned")
    for words in ("set public", "set download", "upload"):
        warning = sh(f"mc policy {words} s/warned >/dev/null")
        assert "newest real mc ignores `mc policy`" in warning and "`s/warned` is now open" in warning
    assert sh("(mc anonymous set public s/warned; mc policy get s/warned; mc policy set none s/warned) >out") == ""


@pytest.mark.slow
def test_an_unclosed_quote_in_an_attribute_is_text(sh, boto):
    sh("""mc mb s/quoted; mc cp --attr "author=O'Neil;year=1" tree/empty s/quoted""")
    assert boto.head_object(Bucket="quoted", Key="empty")["Metadata"] == {"author": "O'Neil", "year": "1"}


@pytest.mark.slow
@pytest.mark.parametrize("flag", ["--attr Content-Language=", "--custom-header Content-Language:"])
def test_a_header_may_have_letters_beyond_ascii(sh, boto, flag):
    sh(f"mc mb --ignore-existing s/letters; mc cp {flag}français tree/empty s/letters")
    assert boto.head_object(Bucket="letters", Key="empty")["ContentLanguage"].encode("latin-1").decode() == "français"
    boto.delete_object(Bucket="letters", Key="empty")


@pytest.mark.slow
def test_json_keeps_the_fields_of_release_0_2_0(sh):
    def said(command):
        return [json.loads(line) for line in sh(f"mc --json {command}").splitlines()]

    assert said("admin group ls s")[0]["groups"] == []
    sh("mc admin user add s plain secret-of-plain; mc admin user svcacct add s plain --access-key of-plain")
    for command in ("admin user info s plain", "admin user ls s"):
        assert said(command)[-1].items() >= {"policyName": "", "memberOf": []}.items()
    sh("mc admin group add s few plain; mc admin group rm s few plain")
    assert said("admin group info s few")[0].items() >= {"groupPolicy": "", "members": []}.items()
    assert said("admin group rm s few")[0]["members"] == []
    key = {"accessKey": "of-plain", "parentUser": "plain", "accountStatus": "on", "impliedPolicy": True, "name": ""}
    key |= {"description": "", "userType": "Service Account", "userProvider": "builtin"}
    assert said("admin user svcacct ls s plain") == [{**key, "policy": "", "status": "success"}]
    for command in ("user svcacct", "accesskey"):
        assert said(f"admin {command} info s of-plain")[0].items() >= {**key, "expiration": None}.items()
    assert "of-plain" not in sh("mc admin accesskey ls s") and "of-plain" in sh("mc admin accesskey ls s --all")
    assert json.loads(sh("mc admin info s"))["mode"] == "online"
    sh("mc mb s/emptied; mc cp tree/empty s/emptied")
    assert [line.get("key") for line in said("rb --force s/emptied")] == ["s/emptied/empty", None]


def test_buckets_are_made_and_removed(sh, boto):
    sh("mc mb s/made; mc mb -p s/made/; mc mb s/made/folder; mc stat s/made; mc mb --with-lock s/locked")
    assert "already own it" in sh("mc mb s/made s/second")
    assert "has no object lock" in sh("mc mb --with-lock s/made", 1)
    assert keys(boto, "made") == {"folder/"}
    assert boto.get_object_lock_configuration(Bucket="locked")["ObjectLockConfiguration"]["ObjectLockEnabled"]
    sh("mc version enable s/second; mc cp tree/empty s/second; mc rm s/second/empty; mc rb --force s/second")
    assert "second" not in buckets(boto)
    assert "BucketNotEmpty" in sh("mc rb s/made", 1)
    assert "`s/made` does not exist" in sh("mc rb --force s/made; mc stat s/made", 1)
    assert "NoSuchBucket" in sh("mc ls s/made", 1)


def test_anonymous_access_is_set_for_each_prefix_and_other_statements_stay(sh, boto, url, tmp_path):
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::open/*"}
    allow = {**deny, "Effect": "Allow", "Action": "s3:GetObject"}
    (tmp_path / "policy").write_text(json.dumps({"Version": "2012-10-17", "Statement": [deny, allow]}))
    sh("mc mb s/open; mc mirror tree s/open")
    for command, statuses in [
        ("anonymous set-json policy s/open", [200, 200, 403]),
        ("anonymous set none s/open", [403, 403, 403]),
        ("policy download s/open/css", [200, 403, 403]),
        ("policy set public s/open", [200, 200, 200]),
        ("anonymous set upload s/open", [200, 403, 403]),
    ]:
        sh(f"mc {command}")
        assert [http_status(f"{url}/open/{key}") for key in ("css/site.css", "empty", "")] == statuses, command
    assert "`upload`" in sh("mc anonymous get s/open; mc cp tree/empty guest/open/gift", MC_HOST_guest=url)
    assert "still allow anonymous access" in sh("mc anonymous set none s/open")
    assert "AccessDenied" in sh("mc cp tree/empty guest/open/css/gift", 1, MC_HOST_guest=url)
    sh("mc anonymous set private s/open/css")
    assert json.loads(boto.get_bucket_policy(Bucket="open")["Policy"])["Statement"] == [deny]


def test_anonymous_get_names_no_level_that_is_more_closed_than_the_policy(sh, boto):
    sh("mc mb s/levels; mc anonymous set download s/levels/css")
    assert "`download`" in sh("mc anonymous get s/levels/css")
    assert "is `public`" in sh("mc anonymous set upload s/levels; mc anonymous get s/levels/css")
    in_ram = {"Effect": "Allow", "Principal": ["*"], "Action": ["oss:GetObject"], "Resource": ["acs:oss:*:*:levels/*"]}
    boto.put_bucket_policy(Bucket="levels", Policy=json.dumps({"Version": "1", "Statement": [in_ram]}))
    assert "`custom`" in sh("mc anonymous get s/levels")


def test_cp_copies_a_folder_or_its_content_and_rm_spares_similar_names(sh, boto):
    sh("mc mb s/copies; mc cp -r tree s/copies; mc cp --recursive tree/ s/copies/tree2; mc cp -r s/copies/tree back")
    sh("diff -r tree back/tree")
    assert keys(boto, "copies") == {f"{folder}/{name}" for folder in ("tree", "tree2") for name in TREE}
    assert boto.head_object(Bucket="copies", Key="tree/css/site.css")["ContentType"] == "text/css"
    assert [json.loads(line)["key"] for line in sh("mc ls --json s/copies").splitlines()] == ["tree/", "tree2/"]
    assert sh("mc cat s/copies/tree/css/site.css") == "p {}"
    assert "add --recursive" in sh("mc cp tree s/copies", 1)
    assert "--force" in sh("mc rm -r s/copies", 1)
    assert "--rewind" in sh("mc rm -r --force --rewind 1d s/copies", 1)
    assert sh("mc rm -r --force --older-than 1d s/copies") == ""
    assert "names no bucket" in sh("mc rm -r --force s/", 1)
    sh("mc rm -r --force s/copies/tree; mc rm s/copies/tree2/empty")
    assert keys(boto, "copies") == {f"tree2/{name}" for name in TREE if name != "empty"}


def test_mirror_replaces_and_removes_only_when_asked(sh, boto):
    sh("mc mb s/mirror; mc mirror tree s/mirror")
    assert sh("mc mirror --overwrite tree s/mirror") == ""
    assert "add --overwrite" in sh("printf 'a {}' > tree/css/site.css; rm tree/empty; mc mirror tree s/mirror")
    assert "no folder" in sh("mc mirror --remove s/mirror/typo s/mirror", 1)
    sh("mc mirror --remove --exclude 'emp*' tree s/mirror")
    assert keys(boto, "mirror") == set(TREE) and sh("mc cat s/mirror/css/site.css") == "p {}"
    sh("mc mirror --overwrite --remove tree s/mirror; mc mirror s/mirror back; diff -r tree back")
    boto.put_object(Bucket="mirror", Key="newer/site.css", Body=b"b {}")
    assert sh("mc mirror --overwrite s/mirror/css s/mirror/newer >/dev/null; mc cat s/mirror/newer/site.css") == "a {}"


def test_mirror_keeps_the_copies_of_files_that_it_skips(sh, boto):
    sh("mc mb s/skipped; mc mirror tree s/skipped; mv tree/css .; ln -s ../css tree/css; rm tree/empty")
    assert "`css` is skipped" in sh("mc mirror --remove tree s/skipped")
    assert keys(boto, "skipped") == set(TREE) - {"empty"}


def test_mirror_refuses_a_source_inside_its_target_and_an_unknown_alias(sh):
    sh("mc mb s/nested; mc mirror tree s/nested; mc mirror s/nested/css s/nested/cs")
    for arguments in ("s/nested/css s/nested", "tree/css ./tree"):
        assert "is inside" in sh(f"mc mirror --remove {arguments}", 1)
    assert "`new` is not an alias" in sh("mc mirror s new", 1)


def one_object(key, version=1):
    """Returns two answers for `scripted_server`: a listing with one object, and the GET of that object. The object was
    last modified in 2020, and its content is the digit `version`."""
    listing = f"""200 OK\r\n\r\n<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>{key}</Key>
        <Size>1</Size><ETag>"{version}-2"</ETag><LastModified>2020-01-01T00:00:00.{version}Z</LastModified>
        </Contents></ListBucketResult>"""
    return listing.encode(), f'200 OK\r\nETag: "{version}-2"\r\n\r\n{version}'.encode()


@pytest.mark.parametrize("target", ["s/raced", "back"])
def test_mirror_notices_a_change_that_is_older_than_the_copy(sh, target):
    sh("mc mb -p s/raced")
    for version, is_copied in [(1, True), (2, True), (2, False)]:
        with scripted_server(*one_object("key", version)) as (other, _):
            assert ("->" in sh(f"mc mirror --overwrite other/bucket {target}", MC_HOST_other=other)) == is_copied
        assert sh(f"mc cat {target}/key") == str(version)


def test_a_download_spares_the_unfinished_file_of_a_process_with_the_same_id(sh):
    # `exec` gives `mc` the shell's process id. `mc` must not touch an existing temporary file whose name has that id.
    sh("printf other > .mc-$$-0; exec mc cp tree/css/site.css copy")
    assert sh("cat .mc-* copy") == "otherp {}"


@pytest.mark.parametrize("key", ["../escaped", "a//b", "a/./b"])
def test_a_key_cannot_leave_the_target_folder_or_take_another_name(sh, tmp_path, key):
    with scripted_server(*one_object(key)) as (other, _):
        assert "cannot be a file inside" in sh("mc mirror other/bucket back", 1, MC_HOST_other=other)
    assert not (tmp_path / "escaped").exists()


@pytest.mark.slow
def test_the_documented_commands_copy_a_whole_server(sh, links, tmp_path, seeded_random):
    large = seeded_random.randbytes(17 * MIB)
    (tmp_path / "large.pdf").write_bytes(large)
    with minio(links, "old", MINIO_DEFAULT_BUCKETS="bare,full", **ROOT) as old, minio(links, "new", **ROOT) as new:
        source, target = client(old, USER, PASSWORD), client(new, USER, PASSWORD)
        source.put_object(Bucket="full", Key="folder/")
        script = manual.block("Copy the objects", "mc mirror")
        script = script.replace("http://minio:9000", old).replace("http://cairn:9000", new)
        sh(script, **ROOT)
        sh("mkdir many; touch many/{1..1001}; mc cp -r many old/full; mc cp --attr owner=ann large.pdf old/full")
        sh(script, **ROOT)
        assert buckets(target) == ["bare", "full"]
        assert sum(page["KeyCount"] for page in target.get_paginator("list_objects_v2").paginate(Bucket="full")) == 1003
        copy = target.get_object(Bucket="full", Key="large.pdf")
        metadata = {"owner": "ann", "mc-source-etag": source.head_object(Bucket="full", Key="large.pdf")["ETag"]}
        assert (copy["ContentType"], copy["Metadata"]) == ("application/pdf", metadata)
        assert copy["ETag"].endswith('-2"')
        assert copy["Body"].read() == large


def test_a_source_that_breaks_off_leaves_no_file_object_or_upload(sh, boto, tmp_path):
    head = b"200 OK\r\nContent-Length: %d\r\n\r\n" % (20 * MIB)
    sh("mc mb s/broken")
    for target in ("back/", "s/broken"):
        with scripted_server(head, head + bytes(18 * MIB)) as (source, _):
            assert "cannot copy" in sh(f"mc cp other/bucket/key {target}", 1, MC_HOST_other=source)
    assert not list((tmp_path / "back").iterdir()) and not keys(boto, "broken")
    assert "Uploads" not in boto.list_multipart_uploads(Bucket="broken")


def test_a_copy_unpacks_an_archive_only_if_the_command_asks_for_it(sh, boto):
    archive = tar_entry("planted")
    head = b"200 OK\r\nx-amz-meta-snowball-auto-extract: true\r\nx-amz-meta-minio-snowball-prefix: p\r\n\r\n"
    sh("mc mb s/archives")
    for flags, expected in [("", {"a.tar"}), ("--attr snowball-auto-extract=true", {"a.tar", "planted"})]:
        with scripted_server(head, head + archive) as (source, _):
            sh(f"mc cp {flags} other/bucket/a.tar s/archives", MC_HOST_other=source)
        assert keys(boto, "archives") == expected


@pytest.mark.slow
def test_mc_retries_and_signs_for_the_region_that_the_server_names(sh):
    answers = [b"503 Busy\r\n\r\n", b"400 Bad\r\n\r\n<Error><Region>eu-9</Region></Error>", b"200 OK\r\n\r\nhello"]
    with scripted_server(*answers) as (other, seen):
        assert sh("mc cat other/bucket/key", MC_HOST_other=other.replace("//", "//user:secret@")) == "hello"
    assert "/eu-9/s3/" in seen[-1]["Authorization"]
    with scripted_server(answers[0], answers[2]) as (other, seen):
        assert "is ready" in sh("mc ready other", MC_HOST_other=other) and len(seen) == 2


def test_every_command_takes_json_before_or_after_its_name(sh, url):
    def said(command, status=0, **variables):
        (line,) = sh(command, status, **variables).splitlines()
        return json.loads(line)

    for command, fields in [
        (f"mc --json alias set --api s3v2 old {url} {USER} {shlex.quote(PASSWORD)}", {"alias": "old", "URL": url}),
        ("mc ready --json old", {"alias": "old", "healthy": True}),
        ("mc --json mb old/json", {"bucket": "old/json"}),
        ("mc cp tree/css/site.css s/json --json", {"source": "tree/css/site.css", "size": 4}),
        ("mc -json ls s/json", {"key": "site.css", "type": "file", "size": 4}),
        ("mc --json=true stat s/json/site.css", {"size": 4, "metadata": {"Content-Type": "text/css"}}),
        ("mc mirror --json s/json back", {"target": "back/site.css"}),
        ("mc policy download --json s/json 2>warning", {"bucket": "s/json", "permission": "download"}),
        ("MC_JSON=1 mc rm s/json/site.css", {"key": "s/json/site.css"}),
        ("mc --json version enable s/json", {"versioning": {"status": "Enabled", "MFADelete": ""}}),
        ("mc rb --json s/json", {"bucket": "s/json"}),
        ("mc alias --json rm old", {"alias": "old"}),
    ]:
        assert said(command).items() >= {"status": "success", **fields}.items(), command
    assert said("mc --json admin info s --insecure")["info"]["mode"] == "online"
    failed = said("mc --json ls s/json", 1)
    assert failed["status"] == "error" and "NoSuchBucket" in failed["error"]["cause"]["message"]


def test_mc_takes_the_other_global_flags_of_the_real_one(sh):
    with scripted_server(b"200 OK\r\n\r\nhello") as (other, seen):
        # Nobody listens on 127.0.0.2, so only `--resolve` leads to the server.
        host = other.replace("http://127.0.0.1", "127.0.0.2")
        flags = f"--dp --no-color --json=false --conn-read-deadline 1m -H x-team:sales --resolve {host}=127.0.0.1"
        assert sh(f"mc {flags} cat other/bucket/key", MC_HOST_other=f"http://{host}") == "hello"
    assert (seen[0]["Host"], seen[0]["x-team"]) == (host, "sales")
    assert "are ignored" in sh("mc --limit-upload 1MiB --limit-download 1MiB alias list")


def test_keys_cannot_control_the_terminal_or_forge_a_line(sh, boto):
    key = "a\x1b[31m\x9b\u202e\n[2026-01-01 00:00:00 UTC] 1B STANDARD second-line"
    boto.create_bucket(Bucket="terminal")
    boto.put_object(Bucket="terminal", Key=key)
    assert json.loads(sh("mc ls --json s/terminal"))["key"] == key
    for command, status in [
        ("mc ls s/terminal", 0),
        ("mc ls --json s/terminal", 0),
        ("mc cp -r s/terminal/ copied", 0),
        ("mc mirror s/terminal back", 0),
        ("for file in back/*; do echo more > \"$file\"; done; mc mirror s/terminal back", 0),
        ('mc cp "s/terminal/$KEY-missing" back', 1),
        ("mc rm -r --force s/terminal", 0),
    ]:
        output = sh(command, status, KEY=key)
        assert "second-line" in output and output.removesuffix("\n").isprintable(), command
    with scripted_server(b"403 No\r\n\r\n<Error><Message>\x1b[2J\nforged</Message></Error>") as (other, _):
        assert sh("mc cat other/bucket/key", 1, MC_HOST_other=other).removesuffix("\n").isprintable()


def test_curl_has_the_exit_statuses_that_health_checks_rely_on(sh, url):
    assert "AccessDenied" in sh(f"curl {url}/ -X GET -i --connect-timeout 5")
    assert "403" in sh(f"curl -fsS {url}", 22)
    assert sh(f"curl -s -o /dev/null -w '%{{http_code}}\\n' {url}/minio/health/live") == "200\n"
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        assert sh(f"curl -s -w '%{{http_code}}' 127.0.0.1:{silent.getsockname()[1]}", 7) == "000"
        silent.listen()
        sh(f"curl -m 0.1 127.0.0.1:{silent.getsockname()[1]}", 28)
    with scripted_server(b"503 Busy\r\n\r\n", b"302 Found\r\nLocation: /x\r\n\r\n", b"200 OK\r\n\r\nup") as (other, _):
        assert sh(f"curl -fL --retry 1 --retry-delay 0.01 {other}") == "up"
