//! `PutObject` of an archive whose files become objects.
//!
//! # Invariants
//! The first object is published only after the whole body is verified and every file is authorised and staged
//! (stored, but not visible yet).
//!
//! # Crash
//! The objects are published one by one. After a failure or a disconnect in that phase, only some of them exist.

use std::collections::BTreeMap;

use cairn_bucket_logs::OperationLabel;
use cairn_catalog::rows::Encryption;
use cairn_objects::limits::BLOB_BYTES_SCARCE;
use cairn_objects::{PutRequest, StageTarget, Staged};
use cairn_s3::archive::{UnpackedObject, Unpacking, invalid_archive};
use cairn_s3::checksum::Md5;
use cairn_s3::operation::{PutObject, PutObjectOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use cairn_types::s3::ETag;
use futures::{StreamExt, TryStreamExt, stream};

use super::rights_to_put;
use crate::access::AuthorisedBucket;
use crate::archive::ArchiveReader;
use crate::archive_memory::ArchiveRoom;
use crate::limits::{ARCHIVE_BLOB_BYTES, ARCHIVE_FILE_BYTES, ARCHIVE_PUBLISHES_AT_ONCE, ARCHIVE_READER_BYTES};
use crate::request::{CallFailure, Exchange, Payload};
use crate::steps::encryption::{new_encryption, seal_for_object};
use crate::steps::new_object::{Protection, SentChecksum, new_class, new_meta};

/// Stores each file of the archive as an object. The archive itself is not stored.
///
/// The steps: check the request, stage all files while hashing the body, verify `Content-MD5`, publish the files.
pub(super) async fn unpack(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    payload: Payload<'_>,
) -> Result<PutObjectOutput, S3Error> {
    if put.write_offset.is_some() {
        return Err(invalid_archive("it was sent as an append"));
    }
    // Anonymous callers are refused: with gzip, they could store a thousand times as much as they send.
    let (_, account) = exchange.require_account()?;
    if exchange.is_presigned() {
        let message = "A presigned URL is valid for one key, so it cannot unpack an archive.";
        return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
    }
    // Get the current bucket policy. With an outdated one from the cache, a forbidden object key would be noticed only
    // after other objects have been published.
    bucket.reload_and_authorise().await?;
    let protection = Protection::checked(exchange, bucket, &put.key, &put.settings, SentChecksum::of(&put)).await?;
    let upload = Upload { exchange, bucket, put: &put, protection };

    let mut memory = exchange.gateway.archive_memory().room_for(account);
    memory.reserve(ARCHIVE_READER_BYTES)?;
    let mut md5 = Md5::new();
    let body = payload.into_stream(put.checksum)?.inspect_ok(|piece| md5.update(piece)).boxed();
    let archive = ArchiveReader::open(body, exchange.gateway.settings().limits.archive_bytes_max).await?;
    let files = upload.stage_all(archive, &mut memory).await?;
    let md5 = md5.finish();
    if let Some(sent) = put.content_md5 {
        sent.verify(&md5)?;
    }

    let files = stream::iter(files.into_values()).map(Ok);
    files.try_for_each_concurrent(ARCHIVE_PUBLISHES_AT_ONCE, |file| upload.publish(*file)).await?;
    Ok(PutObjectOutput {
        last_modified: None,
        crc64: None,
        etag: ETag::new(md5.to_hex()),
        md5: Some(md5),
        checksum: None,
        version_id: None,
        encryption: None,
        object_size: None,
        expiration: None,
    })
}

/// The parts of the request that apply to all files.
struct Upload<'a> {
    exchange: &'a Exchange,
    bucket: &'a AuthorisedBucket,
    put: &'a PutObject,
    protection: Protection,
}

struct StagedFile {
    object: UnpackedObject,
    encryption: Option<Encryption>,
    staged: Staged,
}

impl Upload<'_> {
    /// Stages all files. If a path appears twice, the later file wins, as with the command `tar`.
    async fn stage_all(
        &self,
        mut archive: ArchiveReader<'_>,
        memory: &mut ArchiveRoom<'_>,
    ) -> Result<BTreeMap<ObjectKey, Box<StagedFile>>, S3Error> {
        let unpacking = Unpacking::of(self.put);
        let mut files = BTreeMap::new();
        while let Some(entry) = archive.next_entry().await? {
            // With a large policy, one access check can take milliseconds. Let other tasks run between two files.
            tokio::task::yield_now().await;
            let Some(object) = unpacking.object_of(&entry)? else { continue };
            let key = object.key.clone();
            let file = self.stage(object, entry.size, &mut archive, memory).await;
            let file = file.map_err(|error| error.element("Key", key.as_str()))?;
            files.insert(key, Box::new(file));
        }
        Ok(files)
    }

    /// Checks the rights for one file, reserves memory for it, and stores its bytes without making them visible. A
    /// small file stays in memory, to be stored inline, if enough memory is free. Any other file goes to the disks.
    async fn stage(
        &self,
        object: UnpackedObject,
        size: u64,
        archive: &mut ArchiveReader<'_>,
        memory: &mut ArchiveRoom<'_>,
    ) -> Result<StagedFile, S3Error> {
        let mut bucket = self.bucket.authorised_for_archive_file(rights_to_put(self.put, &object.key)).await?;
        self.protection.check_acl(bucket.exchange(), bucket.access(), &object.key)?;
        let encryption = new_encryption(self.exchange, &mut bucket, &self.put.settings.encryption).await?;
        let objects = self.exchange.gateway.objects();
        let is_inline = size <= objects.settings().inline_bytes() && memory.is_plentiful();
        let inline_bytes = if is_inline { size } else { 0 };
        let context_bytes = encryption.as_ref().map_or(0, |new| new.row.context.len());
        memory.reserve(bookkeeping_bytes(&object, context_bytes, size) + inline_bytes)?;

        let data = stream::try_unfold(archive, |archive| async move {
            Ok::<_, S3Error>(archive.next_data().await?.map(|piece| (piece, archive)))
        });
        let seal = seal_for_object(encryption.as_ref());
        let class = new_class(self.bucket, &self.put.settings);
        let target = StageTarget {
            account: bucket.caller_account(),
            bucket: bucket.pin(),
            key: object.key.clone(),
            class,
            length: Some(size),
            checksum: None,
            seal,
        };
        let staged =
            objects.stage_with_inline_limit(target, data.fuse(), inline_bytes).await.map_err(CallFailure::from)?;
        Ok(StagedFile { object, encryption: encryption.map(|new| new.row), staged: staged.compacted() })
    }

    /// Checks the rights for one staged file again, and makes the file visible.
    async fn publish(&self, file: StagedFile) -> Result<(), S3Error> {
        let StagedFile { object: UnpackedObject { key, headers, user_metadata }, encryption, staged } = file;
        let put = self.put;
        let writer = &self.protection.writer;
        let mut bucket = self.bucket.authorised_for_archive_file(rights_to_put(put, &key)).await?;
        let mut meta = new_meta(self.bucket, writer, headers, user_metadata, put.tags.clone(), &put.settings);
        meta.encryption = encryption;
        let request = PutRequest { key, precondition: put.precondition.clone(), meta, checksum: None };
        let line = self.exchange.begin_line(bucket.configuration(), OperationLabel::IndirectPut, &request.key);
        let published = self.protection.publish(&mut bucket, &request, &staged).await;
        line.end(bucket.configuration(), published.as_ref().map(|_| Some(staged.measured().size)));
        published.map(drop).map_err(|error| error.element("Key", request.key.as_str()))
    }
}

/// Returns the most memory that a staged file of `size` bytes needs, apart from inline bytes.
fn bookkeeping_bytes(object: &UnpackedObject, context_bytes: usize, size: u64) -> u64 {
    let text_bytes = (object.text_bytes() + context_bytes) as u64;
    // `ARCHIVE_FILE_BYTES` covers the first blob. A file has the most blobs when memory is scarce, because it is then
    // cut after every `BLOB_BYTES_SCARCE` bytes.
    let further_blobs_max = size / BLOB_BYTES_SCARCE;
    ARCHIVE_FILE_BYTES + text_bytes + further_blobs_max * ARCHIVE_BLOB_BYTES
}
