"""Whatever one of the four dialects writes, each of them reads: S3, OSS, Swift and OCI's native API."""

from dataclasses import dataclass
from urllib.parse import quote

from harness.files import pattern
from harness.lifecycle import set_versioning
from harness.oci import bucket_path, object_path, oci_caller
from harness.oss_signing import OssSigner
from harness.raw_http import send
from harness.signing import Signer, plain

MEBIBYTE = 1 << 20
FIRST_PART, LAST_PART = pattern(5 * MEBIBYTE, "first"), b"last"


@dataclass(frozen=True)
class Content:
    body: bytes
    content_type: str
    metadata: dict[str, str]

    def headers(self, prefix):
        return {"Content-Type": self.content_type} | {prefix + name: value for name, value in self.metadata.items()}


def content_of(answer, prefix):
    assert answer.status in (200, 206), answer
    metadata = {name.removeprefix(prefix): value for name, value in answer.headers if name.startswith(prefix)}
    return Content(answer.body, answer.header("Content-Type"), metadata)


class XmlDialect:
    """S3 or OSS. Each dialect's `write` returns the id of the new version."""

    def __init__(self, store, bucket, signer, prefix):
        self.store, self.bucket, self.signer, self.prefix = store, bucket, signer, prefix

    def call(self, method, key="", headers=None, body=b"", **query):
        path = quote(f"/{self.bucket}/{key}")
        request = plain(method, path, self.store.host, query.items(), (headers or {}).items(), body)
        answer = send(self.store.address, self.signer.sign(request))
        assert answer.status in (200, 206), answer
        return answer

    def write(self, key, content):
        return self.call("PUT", key, content.headers(f"{self.prefix}meta-"), content.body).header(
            f"{self.prefix}version-id"
        )

    def write_large(self, key, content):
        upload = self.call("POST", key, content.headers(f"{self.prefix}meta-"), uploads=None).xml().findtext("UploadId")
        parts = ""
        for number, body in enumerate([FIRST_PART, LAST_PART], 1):
            etag = self.call("PUT", key, body=body, uploadId=upload, partNumber=str(number)).header("ETag")
            parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
        document = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
        return self.call("POST", key, body=document, uploadId=upload).header(f"{self.prefix}version-id")

    def read(self, key, version=None):
        return content_of(self.call("GET", key, **({"versionId": version} if version else {})), f"{self.prefix}meta-")

    def sizes(self):
        return {one.findtext("Key"): int(one.findtext("Size")) for one in self.call("GET").xml().iter("Contents")}

    def versions(self):
        listing = self.call("GET", versions=None).xml()
        return {(one.findtext("Key"), one.findtext("VersionId")) for one in listing.iter("Version")}


class SwiftDialect:
    def __init__(self, swift, bucket):
        self.swift, self.bucket = swift, bucket

    def write(self, key, content):
        answer = self.swift.store(f"{self.bucket}/{key}", content.body, content.headers("X-Object-Meta-"))
        return answer.header("X-Object-Version-Id")

    def write_large(self, key, content):
        holder = f"{self.bucket}_segments"
        self.swift.put(holder).expect(201)
        self.swift.store(f"{holder}/1", FIRST_PART)
        self.swift.store(f"{holder}/2", LAST_PART)
        answer = self.swift.put_static(
            f"{self.bucket}/{key}", [f"{holder}/1", f"{holder}/2"], content.headers("X-Object-Meta-")
        )
        return answer.expect(201).header("X-Object-Version-Id")

    def read(self, key, version=None):
        query = {"version-id": version} if version else {}
        return content_of(self.swift.get(f"{self.bucket}/{key}", **query), "x-object-meta-")

    def sizes(self):
        return {entry["name"]: entry["bytes"] for entry in self.swift.listing(self.bucket)}

    def versions(self):
        return {(entry["name"], entry["version_id"]) for entry in self.swift.listing(self.bucket, versions=None)}


class OciDialect:
    def __init__(self, oci, bucket):
        self.oci, self.at = oci, (oci.namespace(), bucket)

    def write(self, key, content):
        answer = self.oci.call("PUT", object_path(*self.at, key), content.body, content.headers("opc-meta-"))
        return answer.expect(200).header("version-id")

    def write_large(self, key, content):
        metadata = {f"opc-meta-{name}": value for name, value in content.metadata.items()}
        details = {"object": key, "contentType": content.content_type, "metadata": metadata}
        upload = self.oci.call("POST", f"{bucket_path(*self.at)}/u", details).expect(200).json()["uploadId"]
        path, parts = f"{bucket_path(*self.at)}/u/{quote(key, safe='')}", []
        for number, body in enumerate([FIRST_PART, LAST_PART], 1):
            answer = self.oci.call("PUT", path, body, uploadId=upload, uploadPartNum=number).expect(200)
            parts.append({"partNum": number, "etag": answer.header("ETag")})
        return self.oci.call("POST", path, {"partsToCommit": parts}, uploadId=upload).expect(200).header("version-id")

    def read(self, key, version=None):
        query = {"versionId": version} if version else {}
        return content_of(self.oci.call("GET", object_path(*self.at, key), **query), "opc-meta-")

    def sizes(self):
        listing = self.oci.call("GET", f"{bucket_path(*self.at)}/o", fields="name,size").expect(200).json()
        return {entry["name"]: entry["size"] for entry in listing["objects"]}

    def versions(self):
        listing = self.oci.call("GET", f"{bucket_path(*self.at)}/objectversions").expect(200).json()
        return {(entry["name"], entry["versionId"]) for entry in listing["items"]}


def test_each_dialect_reads_what_each_has_written(dialects, tenant, swift):
    bucket, keys = swift.new_container(), (tenant.account.access_key, tenant.account.secret_key)
    set_versioning(tenant.s3, bucket)
    everyone = {
        "s3": XmlDialect(dialects, bucket, Signer(*keys, dialects.region), "x-amz-"),
        "oss": XmlDialect(dialects, bucket, OssSigner(*keys), "x-oss-"),
        "swift": SwiftDialect(swift, bucket),
        "oci": OciDialect(oci_caller(dialects, tenant.account), bucket),
    }
    versions, newest = {}, {}
    for name, writer in everyone.items():
        small = Content(f"by {name}".encode(), f"text/x-{name}", {"writer": name, "two-words": "a b"})
        large = Content(FIRST_PART + LAST_PART, f"video/x-{name}", {"writer": name})
        for key, content, write in [
            ("shared ä+/file", small, writer.write),
            (f"large/{name}", large, writer.write_large),
        ]:
            versions[key, write(key, content)] = newest[key] = content
    assert len(versions) == 8
    for name, reader in everyone.items():
        assert reader.sizes() == {key: len(content.body) for key, content in newest.items()}, name
        assert reader.versions() == versions.keys(), name
        # pytest would take minutes to show the difference of two large bodies.
        assert [key for key, content in newest.items() if reader.read(key) != content] == [], name
        assert [
            at for at, content in versions.items() if at[0].startswith("shared") and reader.read(*at) != content
        ] == [], name
