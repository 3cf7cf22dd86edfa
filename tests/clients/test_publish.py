"""`make publish` against Debian's Docker registry, and the workflows that call it (docs/internals/releasing.md).

This part has no build of Cairn for the other architecture, so a tiny stand-in program is packed there. The tests of
refusals use a stand-in for both architectures, which is faster."""

import hashlib
import io
import json
import os
import re
import shutil
import sys
import tarfile
import tomllib
import urllib.parse

import boto3
import pytest
import yaml

from harness.images import MACHINE, VERSION, obstacle_to_containers, pack
from harness.places import CACHE, CHECKOUT, XTASK
from harness.processes import (
    ROOT_ACCESS_KEY,
    ROOT_SECRET_KEY,
    cairn_binary,
    clean_environment,
    free_port,
    http_status,
    run,
)
from harness.registry import PASSWORD, USER, Release, git, like_harbor, running_registry, stand_in
from harness.waiting import wait_until

pytestmark = pytest.mark.xdist_group("images")

ARCHITECTURES = ["amd64", "arm64"]
IMAGES = {"cairn": "owner/store", "cairn-minio": "owner/store-minio"}
ALL_TAGS = {f"{repository}:{tag}" for repository in IMAGES.values() for tag in (VERSION, "latest")}
STANDARD_LIBRARIES = {"rust-std", "libstdc++"}
SOURCE = "https://example.invalid/Owner/Store"
ACTIONLINT = CACHE / "actionlint/bin/actionlint"
WORKFLOWS = [CHECKOUT / ".github/workflows" / name for name in ("ci.yml", "release.yml")]

VALIDATE = """
import json, sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.spdx import is_expression
from cyclonedx.validation.json import JsonStrictValidator
from packageurl import PackageURL

validator = JsonStrictValidator(SchemaVersion.V1_6)
assert validator.validate_str('{"bomFormat": "CycloneDX", "specVersion": "1.6", "components": [{}]}')
for path in sys.argv[1:]:
    text = open(path).read()
    assert (error := validator.validate_str(text)) is None, error
    document = json.loads(text)
    components = [document["metadata"]["component"], *document["components"]]
    assert len({component["bom-ref"] for component in components}) == len(components)
    for component in components:
        url = PackageURL.from_string(component["purl"])
        assert url.to_string() == component["purl"], (url.to_string(), component)
        assert url.type == "oci" or url.version.removeprefix("v") == component["version"], component
        assert all(is_expression(licence["expression"]) for licence in component.get("licenses", [])), component
"""


def packages_of(architecture):
    return [f"cairn-{VERSION}-linux-{architecture}.tar.gz", f"cairn_{VERSION}_{architecture}.deb"]


def digest(data):
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def components(release, name):
    """Returns the document `NAME.cdx.json` of the release, and its components."""
    document = json.loads((release.files / f"{name}.cdx.json").read_text())
    return document["metadata"]["component"], document["components"]


def versions(listed, kind):
    return {(each["name"], each["version"]) for each in listed if each["purl"].startswith(f"pkg:{kind}/")}


def manifest_of(registry, repository, architecture):
    index = json.loads(registry.get(f"{repository}/manifests/{VERSION}"))
    [listed] = [each for each in index["manifests"] if each["platform"]["architecture"] == architecture]
    return registry.get(f"{repository}/manifests/{listed['digest']}")


def refusal(release, to, *words, **options):
    """Expects that publishing fails and writes no files. Returns the message."""
    done = release.publish(to, *words, check=False, **options)
    assert done.returncode != 0 and not release.files.exists()
    return (done.stdout + done.stderr).decode()


@pytest.fixture(scope="module")
def stand_ins(work_directory):
    release = Release(work_directory / "stand-ins")
    for architecture in ARCHITECTURES:
        release.add(architecture, stand_in(architecture, release.directory))
    return release


@pytest.fixture
def release(stand_ins, tmp_path):
    return stand_ins.copy(tmp_path / "the release:1")


@pytest.fixture
def registry(tmp_path):
    with running_registry(tmp_path / "registry") as registry:
        yield registry


@pytest.fixture
def to(registry):
    return f"{registry.address}/owner/store"


@pytest.fixture(scope="module")
def published(stand_ins, work_directory):
    """A release with the tested binary, and the registry that has it."""
    release = stand_ins.copy(work_directory / "published").add(MACHINE, cairn_binary())
    with running_registry(release.directory / "registry") as registry:
        release.publish(f"{registry.address}/Owner/Store", TAG=f"v{VERSION}", SOURCE=SOURCE)
        yield release, registry
    shutil.rmtree(release.directory)


@pytest.mark.parametrize("repository", IMAGES.values())
def test_podman_pulls_a_published_image_and_serves_an_object(published, podman, repository):
    _, registry = published
    port, image, body = free_port(), f"{registry.address}/{repository}", os.urandom(1 << 20)
    podman("pull", "--tls-verify=false", f"--arch={MACHINE}", image)
    names = ("CAIRN_ROOT_ACCESS_KEY", "CAIRN_ROOT_SECRET_KEY")
    names = ("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD") if repository.endswith("-minio") else names
    options = [f"--env={names[0]}={ROOT_ACCESS_KEY}", f"--env={names[1]}={ROOT_SECRET_KEY}", "--volume=/data"]
    podman("run", "--detach", "--name=pulled", "--pull=never", f"--publish=127.0.0.1:{port}:9000", *options, image)
    try:
        endpoint = f"http://127.0.0.1:{port}"
        wait_until(lambda: http_status(endpoint) == 403, "the container serves S3")
        s3 = boto3.Session(ROOT_ACCESS_KEY, ROOT_SECRET_KEY).client("s3", "us-east-1", endpoint_url=endpoint)
        s3.create_bucket(Bucket="pulled")
        s3.put_object(Bucket="pulled", Key="object", Body=body)
        assert s3.get_object(Bucket="pulled", Key="object")["Body"].read() == body
    finally:
        podman("rm", "--force", "--volumes", "--time=0", "pulled")


@pytest.mark.parametrize(("image", "repository"), IMAGES.items())
def test_the_index_has_the_built_images_and_podman_picks_each(published, podman, image, repository):
    release, registry = published
    assert set(registry.tags()) == ALL_TAGS
    text = registry.get(f"{repository}/manifests/{VERSION}")
    assert registry.get(f"{repository}/manifests/latest") == text
    name = f"{registry.address}/{repository}:{VERSION}"
    assert f"{name}@{digest(text)}" in (release.files / "images.txt").read_text().splitlines()
    index = json.loads(text)
    assert index["annotations"] == {
        "org.opencontainers.image.version": VERSION,
        "org.opencontainers.image.revision": release.commit(),
        "org.opencontainers.image.source": SOURCE,
    }
    assert [each["platform"] for each in index["manifests"]] == [
        {"os": "linux", "architecture": architecture} for architecture in ARCHITECTURES
    ]
    for architecture, listed in zip(ARCHITECTURES, index["manifests"], strict=True):
        with tarfile.open(release.cache / f"image/{image}-{architecture}.tar") as archive:
            assert json.load(archive.extractfile("index.json"))["manifests"][0]["digest"] == listed["digest"]
        pulled = podman("pull", "--quiet", "--tls-verify=false", f"--arch={architecture}", name).stdout.decode().strip()
        assert f"sha256:{pulled}" == json.loads(manifest_of(registry, repository, architecture))["config"]["digest"]
        assert podman("inspect", "--format={{.Architecture}}", pulled).stdout.decode().strip() == architecture


def test_sha256sum_accepts_every_file_of_the_release(published):
    release, _ = published
    packages = [name for architecture in ARCHITECTURES for name in packages_of(architecture)]
    images = [f"{image}-{VERSION}-image-{architecture}" for image in IMAGES for architecture in ARCHITECTURES]
    names = {*packages, *(f"{name}.cdx.json" for name in packages + images), "images.txt"}
    names |= {release.sources(architecture).name for architecture in ARCHITECTURES}
    assert {path.name for path in release.files.iterdir()} == names | {"SHA256SUMS"}
    said = run(["sha256sum", "--check", "--strict", "SHA256SUMS"], clean_environment(LC_ALL="C"), cwd=release.files)
    assert set(said.stdout.decode().splitlines()) == {f"{name}: OK" for name in names}
    for name in packages:
        built = digest((release.cache / "package" / name).read_bytes())
        assert digest((release.files / name).read_bytes()) == built
        assert f"sha256:{components(release, name)[0]['hashes'][0]['content']}" == built


def test_the_lists_of_components_follow_the_published_schema(published):
    lists = list(published[0].files.glob("*.cdx.json"))
    assert len(lists) == 8
    run([sys.executable, "-c", VALIDATE, *lists], clean_environment(PYTHONPATH=str(CACHE / "sbom")))


@pytest.mark.parametrize("architecture", ARCHITECTURES)
def test_a_list_has_the_linked_crates_and_libraries_and_no_tool_of_the_build(published, architecture):
    _, listed = components(published[0], packages_of(architecture)[0])
    locked = tomllib.loads((CHECKOUT / "Cargo.lock").read_text())["package"]
    checksums = {(each["name"], each["version"]): each.get("checksum") for each in locked}
    crates = [each for each in listed if each["purl"].startswith("pkg:cargo/")]
    assert all(each["hashes"][0]["content"] == checksums[each["name"], each["version"]] for each in crates)
    names = {each["name"] for each in crates}
    assert {"tokio", "ring", "rocksdb", "openraft", "clap"} <= names
    assert not names & {"syn", "serde_derive", "cc", "bindgen", "proptest", "windows-sys", "libz-sys", "cairn-s3"}

    # A crate that compiles C brings a library along. Only these two have just files of their own.
    with_c = {each["name"] for each in locked if "cc" in each.get("dependencies", [])} & names
    libraries = [each["name"] for each in listed if each not in crates and each["name"] not in STANDARD_LIBRARIES]
    assert {each["name"] for each in listed} >= STANDARD_LIBRARIES
    assert len(libraries) == len(with_c - {"ring", "reed-solomon-erasure"})
    for library in ("rocksdb", "lz4", "jemalloc", "zstd", "bzip2"):
        assert any(library in name for name in libraries), library
    # Only amd64 can link Debian's jemalloc, which is built for pages of 4 KiB.
    assert ("libjemalloc-dev" in libraries) == (architecture == MACHINE == "amd64")


def test_a_list_has_what_the_binary_itself_shows(published):
    release, _ = published
    tarball = packages_of(MACHINE)[0]
    with tarfile.open(release.files / tarball) as archive:
        binary = archive.extractfile(f"{tarball.removesuffix('.tar.gz')}/bin/cairn").read()
    _, listed = components(release, tarball)

    # Messages of panics name the folders of crates. A binary for tests may also have the simulator's crates.
    folders = {name.decode() for name in re.findall(rb"/registry/src/[^/\0]+/([\w.+-]+)/src/", binary)}
    unlisted = folders - {f"{name}-{version}" for name, version in versions(listed, "cargo")}
    assert len(folders) > 50 and {name.rpartition("-")[0] for name in unlisted} <= {"rand_chacha", "rand_core"}

    def version_of(word):
        [found] = [each for each in listed if word in each["name"] and not each["purl"].startswith("pkg:cargo/")]
        return re.match(r"[\d.]+", found["version"])[0].encode()

    assert b"rustc version " + version_of("rust-std") in binary
    assert re.search(rb"GCC: \([^)]*\) " + re.escape(version_of("libstdc++")), binary)
    assert version_of("jemalloc") + b"-0-g" in binary


@pytest.mark.parametrize("architecture", ARCHITECTURES)
@pytest.mark.parametrize(("image", "repository"), IMAGES.items())
def test_the_list_of_an_image_adds_the_debian_packages_in_its_layers(published, image, repository, architecture):
    release, registry = published
    manifest = manifest_of(registry, repository, architecture)
    subject, listed = components(release, f"{image}-{VERSION}-image-{architecture}")
    assert subject["purl"] == f"pkg:oci/{image}@{digest(manifest)}?arch={architecture}"
    installed = set()
    for layer in json.loads(manifest)["layers"]:
        with tarfile.open(fileobj=io.BytesIO(registry.get(f"{repository}/blobs/{layer['digest']}"))) as files:
            for file in (file for file in files if file.name.startswith("var/lib/dpkg/status.d/")):
                fields = dict(re.findall(r"^(\w+): (.*)$", files.extractfile(file).read().decode(), re.MULTILINE))
                installed.add((fields["Package"], fields["Version"]))
    _, of_binary = components(release, packages_of(architecture)[0])
    added = [each for each in listed if each not in of_binary]
    assert len(listed) == len(of_binary) + len(installed) and versions(added, "deb") == installed
    assert all(re.search(f"[?]arch=({architecture}|all)&distro=debian-", each["purl"]) for each in added)
    assert "libc6" in dict(installed) and ("bash" in dict(installed)) == (image == "cairn-minio")


def test_a_registry_with_a_password_takes_the_login_of_skopeo(release, tmp_path):
    with running_registry(tmp_path / "registry", password=True) as registry:
        to = f"{registry.address}/owner/store"
        assert f"skopeo login {registry.address}" in refusal(release, to)
        login = ["skopeo", "login", "--tls-verify=false", "--username", USER, "--password-stdin", registry.address]
        run(login, release.environment(), input=PASSWORD.encode())

        right = release.login_file.read_text()
        secret = json.loads(right)["auths"][registry.address]["auth"]
        release.login_file.write_text(right.replace(secret, "bWFpbnRhaW5lcjpleHBpcmVk"))  # maintainer:expired
        said = refusal(release, to)
        assert "no tag was set" in said and "expired" not in said and registry.is_empty()

        release.login_file.write_text(right)
        done = release.publish(to)
        assert set(registry.tags()) == ALL_TAGS
        assert not any(word.encode() in done.stdout + done.stderr for word in (PASSWORD, secret))


def test_a_registry_that_is_down_is_named(release):
    said = refusal(release, f"127.0.0.1:{free_port()}/owner/store")
    assert "no tag was set" in said and "connection refused" in said


def test_plain_http_is_refused_beyond_the_loopback_address(release, tmp_path):
    if obstacle := obstacle_to_containers():
        pytest.skip(obstacle)
    with running_registry(tmp_path / "registry", distant=True) as registry:
        to, inside = f"{registry.address}/owner/store", ("nsenter", f"--net=/proc/{registry.daemon.pid}/ns/net")
        assert "HTTP response to HTTPS client" in refusal(release, to, prefix=inside)
        release.edit_records("*/*", profile="quick")
        assert "only for a rehearsal" in refusal(release, to, "PROFILE=quick", prefix=inside)
        assert registry.is_empty()


def test_a_quick_build_can_be_rehearsed_on_this_machine(release, registry, to):
    release.edit_records("*/*", profile="quick", rust="1.999.0")
    release.publish(to, "PROFILE=quick")
    assert set(registry.tags()) == ALL_TAGS


def test_each_missing_file_is_named_with_its_command(release, registry, to):
    built = [path for folder in ("image", "package") for path in (release.cache / folder).iterdir()]
    assert len(built) == 20
    for path in built:
        aside = path.rename(release.directory / "aside")
        said = refusal(release, to)
        target = "sources" if "sources" in path.name else path.parent.name
        assert path.name in said and f"make {target} ARCH={re.search('a..64', path.name)[0]}" in said
        aside.rename(path)
    assert registry.is_empty()


@pytest.mark.parametrize("file", ["image/cairn-minio-arm64.tar", f"package/cairn_{VERSION}_amd64.deb"])
@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"version": "0.0.1"}, 'it has the version "0.0.1"'),
        ({"commit": "0" * 40}, 'it has the commit "0000'),
        ({"commit": None}, "not those of a commit"),
        ({"profile": "quick"}, 'it has the profile "quick"'),
        ({"profile": None}, "compiled elsewhere"),
        ({"architecture": "other"}, 'it has the architecture "other"'),
        ({"library_variables": ["ROCKSDB_LIB_DIR"]}, "its libraries are unknown"),
        ({"rust": "1.999.0"}, 'compiled with Rust "1.999.0"'),
        ({"components": []}, "its record is damaged"),
    ],
)
def test_a_file_of_another_build_is_refused(release, registry, to, file, fields, reason):
    release.edit_records(file, **fields)
    said = refusal(release, to)
    assert file in said and reason in said and registry.is_empty()


def test_the_sources_have_each_debian_package_of_the_images(release, registry, to):
    release.edit_records(f"image/{release.sources(MACHINE).name}", debian_packages=[])
    assert "lacks the sources of" in refusal(release, to) and registry.is_empty()

    (release.cache / "debian").symlink_to(CACHE / "debian")
    run(["make", "--silent", "--directory", CHECKOUT, "sources", f"XTASK='{XTASK}'"], release.environment())
    release.publish(to)
    _, of_binary = components(release, packages_of(MACHINE)[0])
    _, listed = components(release, f"cairn-minio-{VERSION}-image-{MACHINE}")
    wanted = set()
    for package in (each for each in listed if each not in of_binary):
        upstream = urllib.parse.parse_qs(package["purl"].partition("?")[2]).get("upstream", [package["name"]])
        name, _, version = upstream[0].partition("@")
        wanted.add((name, version or package["version"]))
    found = set()
    with tarfile.open(release.files / release.sources(MACHINE).name) as archive:
        for name in (name for name in archive.getnames() if name.endswith(".dsc")):
            text = archive.extractfile(name).read().decode()
            found.add(tuple(re.search(f"^{field}: (.*)$", text, re.MULTILINE)[1] for field in ("Source", "Version")))
            files = re.findall(r"^ (\w{64}) \d+ (\S+)$", text, re.MULTILINE)
            assert files and all(digest(archive.extractfile(file).read()) == f"sha256:{sha}" for sha, file in files)
    assert found == wanted and {"bash", "busybox", "glibc"} < set(dict(found))


def test_a_registry_with_its_own_words_for_a_missing_tag_gets_the_release(release, registry):
    with like_harbor(registry) as address:
        release.publish(f"{address}/owner/store")
    assert set(registry.tags()) == ALL_TAGS


def start(release, architecture):
    script = [CHECKOUT / ".github/start", architecture, release.cache, free_port(), free_port()]
    return run(script, clean_environment(), check=False)


def test_the_workflow_starts_the_binary_of_each_image_and_package(published):
    done = start(published[0], MACHINE)
    assert done.returncode == 0 and done.stdout.count(b"serves an object") == 4, done.stderr.decode()


@pytest.mark.parametrize("architecture", ARCHITECTURES)
def test_the_workflow_stops_at_a_binary_that_serves_nothing(stand_ins, architecture):
    done = start(stand_ins, architecture)
    said = done.stderr.decode()
    assert done.returncode != 0 and f"stand-in for {architecture}" in said and "does not serve an object" in said


def test_a_file_that_was_cut_short_is_refused(release, registry, to):
    os.truncate(release.cache / "package" / packages_of("arm64")[0], 1000)
    assert "has changed since its record" in refusal(release, to) and registry.is_empty()


def test_a_record_names_the_commit_only_of_a_clean_checkout(tmp_path):
    checkout = shutil.copytree(CHECKOUT, tmp_path / "checkout", ignore=shutil.ignore_patterns(".git", "target"))
    git(checkout, "init", "--quiet")
    git(checkout, "add", "--all")
    git(checkout, "commit", "--quiet", "--message=copy")

    def record(note):
        said = pack(stand_in(MACHINE, tmp_path), tmp_path, checkout).stderr.decode()
        assert note in said if note else "will refuse" not in said
        return json.loads((tmp_path / f"cairn-{MACHINE}.tar.build.json").read_text())

    clean = record(None)
    assert (clean["commit"], clean["profile"]) == (git(checkout, "rev-parse", "HEAD"), None)
    (checkout / "src/operate/console/web/new.js").touch()
    changed = record("web/new.js")
    assert changed["commit"] is None and changed["sha256"] == clean["sha256"]


def test_the_checkout_must_be_clean_and_at_the_tag_of_its_version(release, registry, to):
    (release.checkout / "forgotten").touch()
    assert "forgotten" in refusal(release, to)
    (release.checkout / "forgotten").unlink()
    git(release.checkout, "tag", "--annotate", "--message=release", f"v{VERSION}")
    git(release.checkout, "commit", "--quiet", "--allow-empty", "--message=later")
    assert "belongs to another commit" in refusal(release, to) and registry.is_empty()
    git(release.checkout, "checkout", "--quiet", f"v{VERSION}")
    release.publish(to)


@pytest.mark.parametrize("tag", ["v0.0.1", VERSION, f"v{VERSION}-rc.1", "v1'\"$(shell echo a)`echo b`"])
def test_a_tag_that_differs_from_the_version_is_refused(release, registry, to, tag):
    assert f"the tag is {json.dumps(tag)}, but Cargo.toml has" in refusal(release, to, TAG=tag)
    assert registry.is_empty()


def test_there_is_no_default_registry_and_a_password_in_the_name_is_not_repeated(release, registry, to):
    assert "usage: make publish TO=" in refusal(release, "")
    said = refusal(release, f"{USER}:{PASSWORD}@{to}")
    assert "without a scheme, a login or a tag" in said and PASSWORD not in said and registry.is_empty()


def test_nothing_is_tagged_until_both_images_are_uploaded_and_the_run_can_be_repeated(release, registry, to):
    obstacle = registry.repositories / "owner/store-minio"
    obstacle.parent.mkdir(parents=True)
    obstacle.touch()
    assert f"uploaded {to}@" in refusal(release, to) and registry.tags() == {}
    obstacle.unlink()
    release.publish(to)
    tags, sums = registry.tags(), (release.files / "SHA256SUMS").read_text()
    assert set(tags) == ALL_TAGS

    # The state after an interruption between two tags.
    shutil.rmtree(obstacle / "_manifests/tags")
    (release.files / "left over").touch()
    release.publish(to)
    assert registry.tags() == tags and (release.files / "SHA256SUMS").read_text() == sums
    assert not (release.files / "left over").exists()


def push_other_image(directory, name, labels):
    """Pushes an image without layers."""
    directory.mkdir()
    config = json.dumps({"os": "linux", "architecture": MACHINE, "config": {"Labels": labels}}).encode()
    (directory / digest(config).removeprefix("sha256:")).write_bytes(config)
    listed = {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": digest(config), "size": len(config)}
    manifest = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": listed}
    (directory / "manifest.json").write_text(json.dumps(manifest | {"layers": []}))
    run(["skopeo", "copy", "--dest-tls-verify=false", "--dest-no-creds", f"dir:{directory}", f"docker://{name}"])


def test_a_version_that_is_published_with_other_content_stays(release, registry, to, tmp_path):
    push_other_image(tmp_path / "other", f"{to}-minio:{VERSION}", {})
    before = registry.tags()
    said = refusal(release, to)
    assert "already published with other content" in said and "uploaded" not in said and registry.tags() == before


def test_a_tag_that_cannot_be_read_does_not_count_as_missing(release, registry, to, tmp_path):
    push_other_image(tmp_path / "other", f"{to}-minio:{VERSION}", {})
    (registry.repositories / f"owner/store-minio/_manifests/tags/{VERSION}/current/link").write_text("damaged")
    assert f"cannot read {to}-minio:{VERSION}" in refusal(release, to)
    assert registry.tags() == {f"owner/store-minio:{VERSION}": "damaged"}


@pytest.mark.parametrize(("version", "moves"), [("0.0.9", True), ("999.0.0", False), (None, False)])
def test_latest_moves_only_from_an_older_version(release, registry, to, tmp_path, version, moves):
    push_other_image(
        tmp_path / "other", f"{to}:latest", {"org.opencontainers.image.version": version} if version else {}
    )
    before = registry.tags()["owner/store:latest"]
    said = release.publish(to).stdout.decode()
    tags = registry.tags()
    assert tags["owner/store:latest"] == (tags[f"owner/store:{VERSION}"] if moves else before)
    assert ("stays as it is" in said) != moves


@pytest.mark.skipif(
    not ACTIONLINT.exists(), reason="needs actionlint, which install.py installs if micromamba is there"
)
def test_actionlint_and_shellcheck_accept_the_workflows():
    run([ACTIONLINT, *WORKFLOWS], cwd=CHECKOUT)
    run(["shellcheck", *(CHECKOUT / ".github" / name for name in ("setup", "start", "release"))])


def test_the_workflows_call_only_what_exists_and_only_the_publishing_job_may_write():
    workflows = [yaml.safe_load(path.read_text()) for path in WORKFLOWS]
    assert all(workflow["permissions"] == {"contents": "read"} for workflow in workflows)
    jobs = [(name, job) for workflow in workflows for name, job in workflow["jobs"].items()]
    assert [name for name, job in jobs if "permissions" in job] == ["publish"]
    steps = [step for _, job in jobs for step in job.get("steps", [])]
    assert all(re.fullmatch(r"actions/[\w-]+@[0-9a-f]{40}", step["uses"]) for step in steps if "uses" in step)

    scripts = "\n".join(step.get("run", "") for step in steps)
    assert "${{" not in scripts
    order = ["rustup target add", "make image", "make package", ".github/start", "xtask/bootstrap", "skopeo login"]
    assert sorted(order, key=scripts.index) == order
    programs = set(re.findall(r"^\.\S+", scripts, re.MULTILINE))
    assert ".ci/run" in programs and all(os.access(CHECKOUT / program, os.X_OK) for program in programs)
    targets = set(re.findall(r"^make (\S+)", scripts + (CHECKOUT / ".ci/run").read_text(), re.MULTILINE))
    assert targets == {"check", "test", "image", "sources", "package", "publish"}
    for target in targets:
        said = run(["make", "--silent", "--directory", CHECKOUT, target, "XTASK=echo"]).stdout
        assert said.decode().split()[0] == target


@pytest.mark.parametrize(
    ("state", "sums", "calls"),
    [
        ("release not found", "", ["view", "create", "upload", "upload", "edit"]),
        ("HTTP 502", "", ["view"]),
        ("draft", "", ["view", "upload", "upload", "edit"]),
        ("unfinished", "", ["view", "upload", "upload"]),
        ("whole", "same", ["view", "download"]),
        ("whole", "other", ["view", "download"]),
    ],
)
def test_the_release_on_github_is_a_draft_until_it_is_whole_and_then_stays(release, to, tmp_path, state, sums, calls):
    """A script stands in for `gh`. `state` is the state of the release, or the error of the look-up."""
    release_of = {
        "draft": {"isDraft": True, "assets": [{"name": "SHA256SUMS"}]},
        "unfinished": {"isDraft": False, "assets": [{"name": "images.txt"}]},
        "whole": {"isDraft": False, "assets": [{"name": "images.txt"}, {"name": "SHA256SUMS"}]},
    }
    view = (
        f"echo '{json.dumps(release_of[state])}' | jq -r \"$7\"" if state in release_of else f"echo {state} >&2; exit 1"
    )
    (tmp_path / "log").write_bytes(release.publish(to).stdout)
    (tmp_path / "same").symlink_to(release.files / "SHA256SUMS")
    (tmp_path / "other").touch()
    (tmp_path / "gh").write_text(
        '#!/bin/sh\necho "$2" >>calls; printf "%s\\n" "$@" >>"$2"\n'
        f"case $2 in view) {view} ;; download) cat {sums} ;; esac\n"
    )
    (tmp_path / "gh").chmod(0o755)
    environment = clean_environment(PATH=f"{tmp_path}:{os.environ['PATH']}")
    done = run([CHECKOUT / ".github/release", "v1.2.3", release.files, "log"], environment, check=False, cwd=tmp_path)
    assert (done.returncode != 0) == (sums == "other" or state == "HTTP 502")
    assert (tmp_path / "calls").read_text().split() == calls
    if "create" in calls:
        assert "--draft" in (tmp_path / "create").read_text().splitlines()
    if "upload" in calls:
        uploaded = [line for line in (tmp_path / "upload").read_text().splitlines() if line.startswith("/")]
        assert sorted(uploaded) == sorted(map(str, release.files.iterdir())) and uploaded[-1].endswith("/SHA256SUMS")
    if "edit" in calls:
        assert (tmp_path / "edit").read_text().split()[3:] == ["--draft=false", "--prerelease=false", "--latest=true"]
