//! Multipart uploads.

use cairn_catalog::query::{BodyRange, ListPosition, LookupTarget, PartTarget};
use cairn_catalog::rows::ChecksumForm;
use cairn_s3::checksum::{ChecksumHasher, ExpectedChecksum, Md5Digest, ObjectChecksum, multipart_etag};
use cairn_test_cluster::{key, owner};
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType, Precondition};
use cairn_types::{MIB, UploadId};

use super::support::{Cluster, body, collect, meta, on_cluster};
use crate::stage::KnownDigests;
use crate::{
    CompleteParts, ListRequest, ListedUploadPart, NewUpload, ObjectError, OpenVersion, PutPart, ReadRequest,
    StreamError,
};

const PART: usize = 5 * MIB as usize;

async fn begin(cluster: &Cluster, checksum: Option<ChecksumForm>) -> UploadId {
    let new = NewUpload { key: key("key"), initiator: owner(), meta: meta(), checksum, origin: None };
    cluster.objects.create_upload(&cluster.bucket, new).await.unwrap()
}

async fn put_part(
    cluster: &Cluster,
    upload: UploadId,
    number: u16,
    body: &[u8],
    checksum: Option<ChecksumAlgorithm>,
) -> ListedUploadPart {
    let mut target = cluster.target("key", Some(body.len()));
    target.checksum = checksum;
    let staged = cluster.objects.stage(target, super::support::pieces(body)).await.unwrap();
    let part = PutPart { key: key("key"), upload, number, checksum: None };
    cluster.objects.put_part(&cluster.bucket, part, &staged).await.unwrap();
    ListedUploadPart { number, etag: Md5Digest::of(body).to_hex(), checksum: staged.measured().requested_checksum }
}

fn complete(upload: UploadId, parts: Vec<ListedUploadPart>) -> CompleteParts {
    CompleteParts {
        key: key("key"),
        upload,
        precondition: Precondition::default(),
        parts,
        expected_size: None,
        expected_checksum: None,
        lock: None,
        acl: None,
        original: None,
        original_is_empty: false,
        part_bytes_min: None,
    }
}

#[test]
fn a_copy_knows_the_md5_of_a_range_that_is_exactly_one_part() {
    on_cluster(6, |cluster| async move {
        let first = body(PART, 58);
        let last = body(10, 59);
        let upload = begin(&cluster, None).await;
        let parts =
            vec![put_part(&cluster, upload, 2, &first, None).await, put_part(&cluster, upload, 7, &last, None).await];
        cluster.complete(&complete(upload, parts)).await.unwrap();
        let source = cluster.open("key").await;
        let md5 = async |range| KnownDigests::of_source(&source, &range).await.md5;
        let cut = PART as u64;
        assert_eq!(md5(0..cut).await, Some(Md5Digest::of(&first)));
        assert_eq!(md5(cut..cut + 10).await, Some(Md5Digest::of(&last)));
        for range in [0..cut + 10, 0..10, 1..cut + 1, cut..cut + 9, 0..0] {
            assert_eq!(md5(range).await, None);
        }
    });
}

#[test]
fn parts_become_one_body_in_the_order_of_their_numbers() {
    on_cluster(6, |cluster| async move {
        let bodies = [body(PART, 60), body(PART + 1, 61), body(10, 62)];
        let upload = begin(&cluster, None).await;
        let last = put_part(&cluster, upload, 9, &bodies[2], None).await;
        put_part(&cluster, upload, 3, b"replaced", None).await;
        let second = put_part(&cluster, upload, 3, &bodies[1], None).await;
        let first = put_part(&cluster, upload, 1, &bodies[0], None).await;
        put_part(&cluster, upload, 10, b"not named", None).await;
        let listed = cluster.objects.list_parts(&cluster.bucket, &key("key"), upload, 1, 2).await.unwrap();
        assert_eq!(listed.parts.iter().map(|part| part.number).collect::<Vec<_>>(), [3, 9]);
        assert!(listed.more);
        let complete = complete(upload, vec![first, second, last]);
        let completed = cluster.complete(&complete).await.unwrap();
        let whole = bodies.concat();
        assert_eq!(completed.facts.size, whole.len() as u64);
        assert_eq!(completed.facts.etag.text, multipart_etag(bodies.iter().map(|body| Md5Digest::of(body))));
        let again = cluster.complete(&complete).await.unwrap();
        assert_eq!(again, completed);
        let read = cluster.open("key").await;
        assert!(collect(read.stream(0..read.size())).await.unwrap() == whole);
        let (start, end) = (PART - 5, 2 * PART + 5);
        assert!(collect(read.stream(start as u64..end as u64)).await.unwrap() == whole[start..end]);
        let second = read.part(1).unwrap();
        assert_eq!((second.number, second.offset, second.length), (3, PART as u64, PART as u64 + 1));
        let from_part = cluster.open_from("key", BodyRange::FromPart(2)).await;
        let part = from_part.part(2).unwrap();
        assert!(collect(from_part.stream(part.offset..part.offset + part.length)).await.unwrap() == bodies[2]);
        assert!(read.part(3).is_none());
    });
}

#[test]
fn complete_refuses_wrong_parts_sizes_and_checksums() {
    on_cluster(6, |cluster| async move {
        let upload = begin(&cluster, None).await;
        let small = put_part(&cluster, upload, 1, &body(100, 63), None).await;
        let other = put_part(&cluster, upload, 2, &body(100, 64), None).await;
        let run = async |parts| cluster.complete(&complete(upload, parts)).await;
        let too_small = run(vec![small.clone(), other.clone()]).await;
        assert_eq!(too_small, Err(ObjectError::EntityTooSmall { number: 1, size: 100 }));
        let order = run(vec![other.clone(), small.clone()]).await;
        assert_eq!(order, Err(ObjectError::InvalidPartOrder(1)));
        let wrong = ListedUploadPart { etag: other.etag.clone(), ..small.clone() };
        assert_eq!(run(vec![wrong]).await, Err(ObjectError::InvalidPart(1)));
        let missing = ListedUploadPart { number: 5, ..small.clone() };
        assert_eq!(run(vec![missing]).await, Err(ObjectError::InvalidPart(5)));
        let sized = CompleteParts { expected_size: Some(99), ..complete(upload, vec![small.clone()]) };
        let sized = cluster.complete(&sized).await;
        assert_eq!(sized, Err(ObjectError::SizeMismatch(100)));
        let sum = ChecksumHasher::of(ChecksumAlgorithm::Crc64Nvme, b"other bytes");
        let right = ChecksumHasher::of(ChecksumAlgorithm::Crc64Nvme, &body(100, 63));
        let summed = CompleteParts {
            expected_checksum: Some(ExpectedChecksum { value: sum, parts: None }),
            ..complete(upload, vec![small.clone()])
        };
        let summed = cluster.complete(&summed).await;
        assert_eq!(summed, Err(ObjectError::BadDigest(Some(ObjectChecksum::FullObject(right)))));
        run(vec![small]).await.unwrap();
        let unknown = complete(UploadId([7; 16]), vec![other]);
        let unknown = cluster.complete(&unknown).await;
        assert_eq!(unknown, Err(ObjectError::NoSuchUpload));
    });
}

#[test]
fn the_checksum_of_an_upload_is_computed_from_its_parts() {
    on_cluster(6, |cluster| async move {
        let bodies = [body(PART, 65), body(17, 66)];
        let crc32 = Some(ChecksumAlgorithm::Crc32);
        let form = ChecksumForm { algorithm: ChecksumAlgorithm::Crc32, kind: ChecksumType::FullObject };
        let upload = begin(&cluster, Some(form)).await;
        let first = put_part(&cluster, upload, 1, &bodies[0], crc32).await;
        let second = put_part(&cluster, upload, 2, &bodies[1], crc32).await;
        let whole = ChecksumHasher::of(ChecksumAlgorithm::Crc32, &bodies.concat());
        let request = CompleteParts {
            expected_checksum: Some(ExpectedChecksum { value: whole, parts: None }),
            ..complete(upload, vec![first, second])
        };
        let completed = cluster.complete(&request).await.unwrap();
        assert_eq!(completed.facts.checksums[0].value[..], *whole.as_bytes());

        let form = ChecksumForm { algorithm: ChecksumAlgorithm::Crc32, kind: ChecksumType::Composite };
        let upload = begin(&cluster, Some(form)).await;
        let first = put_part(&cluster, upload, 1, &bodies[0], crc32).await;
        let second = put_part(&cluster, upload, 2, &bodies[1], crc32).await;
        let bare = ListedUploadPart { checksum: None, ..second.clone() };
        let refused = cluster.complete(&complete(upload, vec![first.clone(), bare])).await;
        assert_eq!(refused, Err(ObjectError::ChecksumMissing(2)));
        let completed = cluster.complete(&complete(upload, vec![first, second])).await;
        assert_eq!(completed.unwrap().facts.checksums[0].kind, ChecksumType::Composite);
    });
}

#[test]
fn an_aborted_upload_is_gone() {
    on_cluster(6, |cluster| async move {
        let upload = begin(&cluster, None).await;
        let part = put_part(&cluster, upload, 1, &body(PART, 67), None).await;
        let after = ListPosition::Start;
        let request = ListRequest { prefix: "k".into(), delimiter: "".into(), after, max: 10 };
        let listed = cluster.objects.list_uploads(&cluster.bucket, request.clone()).await.unwrap();
        assert_eq!(listed.entries.iter().map(|entry| entry.upload).collect::<Vec<_>>(), [upload]);
        assert_eq!(cluster.objects.upload(&cluster.bucket, &key("key"), upload).await.unwrap().parts, 1);
        cluster.objects.abort_upload(&cluster.bucket, &key("key"), upload, None).await.unwrap();
        assert!(cluster.objects.list_uploads(&cluster.bucket, request).await.unwrap().entries.is_empty());
        let completed = cluster.complete(&complete(upload, vec![part])).await;
        assert_eq!(completed, Err(ObjectError::NoSuchUpload));
        let gone = cluster.objects.upload(&cluster.bucket, &key("key"), upload).await;
        assert_eq!(gone.err(), Some(ObjectError::NoSuchUpload));
    });
}

/// Opens a part without fetching the list of its blobs, so that a stream has to ask the shard again.
async fn open_part(cluster: &Cluster, upload: UploadId, number: u16) -> OpenVersion {
    let target = LookupTarget::Part(Box::new(PartTarget { upload, number, ..PartTarget::default() }));
    let request = ReadRequest { key: key("key"), target, body: BodyRange::Nothing };
    cluster.objects.open(&cluster.bucket, request).await.unwrap()
}

#[test]
fn the_read_of_a_part_survives_the_completion_of_its_upload() {
    on_cluster(6, |cluster| async move {
        let (upload, bytes) = (begin(&cluster, None).await, body(300_000, 70));
        let part = put_part(&cluster, upload, 4, &bytes, None).await;
        let read = open_part(&cluster, upload, 4).await;
        assert!(collect(read.stream(5..200_000)).await.unwrap() == bytes[5..200_000]);
        cluster.complete(&complete(upload, vec![part])).await.unwrap();
        assert!(collect(read.stream(0..read.size())).await.unwrap() == bytes);
    });
}

#[test]
fn the_read_of_a_part_never_continues_with_other_bytes() {
    on_cluster(6, |cluster| async move {
        let upload = begin(&cluster, None).await;
        put_part(&cluster, upload, 1, &body(300_000, 71), None).await;
        let replaced = open_part(&cluster, upload, 1).await;
        put_part(&cluster, upload, 1, &body(300_000, 72), None).await;
        assert_eq!(collect(replaced.stream(0..10)).await, Err(StreamError::VersionGone));
        let aborted = open_part(&cluster, upload, 1).await;
        cluster.objects.abort_upload(&cluster.bucket, &key("key"), upload, None).await.unwrap();
        assert_eq!(collect(aborted.stream(0..10)).await, Err(StreamError::VersionGone));
    });
}
