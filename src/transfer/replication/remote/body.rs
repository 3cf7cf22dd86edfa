//! Reads a version in clear text, and stores it at the remote with its metadata.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_catalog::rows::{EncryptionMode, VersionName, VersionRow};
use cairn_encryption::SealingKey;
use cairn_objects::{ObjectError, OpenVersion};
use cairn_remotes::{Call, CallError, ObjectHead, Payload, Provenance, Writing};
use cairn_runtime::boxed;
use cairn_runtime::permits::BytePermit;
use cairn_s3::auth::uri_encode;
use cairn_s3::checksum::{Md5, Md5Digest};
use cairn_types::s3::ETagKind;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use http::Response;

use super::omissions::{LeftOut, Offer};
use super::outbound::Replacement;
use super::plan::{Entry, KeyState};
use super::send::head_of;
use super::{Outbound, failed};
use crate::limits::{BATCHED_BODY_BYTES_MAX, PIECE_BYTES, REMOTE_PART_BYTES, REMOTE_PARTS_MAX};
use crate::site::{SiteError, StoredVersions, read_failed, reason};

/// A version on its way to the remote.
pub(super) struct Original<'a> {
    pub(super) outbound: &'a Outbound,
    pub(super) state: &'a KeyState,
    pub(super) row: &'a VersionRow,
    data_key: Option<SealingKey>,
}

/// The body of one request. It is held in memory, because its MD5 must be sent first.
pub(super) struct Piece {
    chunks: Vec<Bytes>,
    pub(super) length: u64,
    pub(super) md5: Md5Digest,
    _memory: BytePermit,
}

/// The answer to the request that has stored a copy.
pub(super) struct Stored {
    pub(super) answer: Response<String>,
    pub(super) left_out: LeftOut,
}

impl Outbound {
    pub(super) async fn original<'a>(
        &'a self,
        state: &'a KeyState,
        row: &'a VersionRow,
    ) -> Result<Original<'a>, SiteError> {
        let stored = StoredVersions { site: self.shipper.replication.sites.local(), bucket: &self.shipper.source };
        let data_key = match &row.meta.encryption {
            Some(encryption) => Some(stored.sealing_key(encryption).await?),
            None => None,
        };
        Ok(Original { outbound: self, state, row, data_key })
    }

    /// Stores a version as the current object of its key, and returns the new entry.
    #[boxed]
    pub(super) async fn put(&self, state: &KeyState, row: &VersionRow) -> Result<Entry, SiteError> {
        if state.entries.is_empty() {
            self.require_room(&state.remote_key).await?;
        }
        let original = self.original(state, row).await?;
        let Stored { answer, left_out } = match original.parts().await? {
            Some(parts) => original.put_in_parts(&parts).await?,
            None => original.put_whole().await?,
        };
        if state.entries.is_empty() {
            self.note_folders_of(&state.remote_key);
        }
        let head =
            ObjectHead { size: Some(row.facts.size), user: Vec::from_iter(left_out.metadata()), ..head_of(&answer) };
        Ok(Entry {
            stored: self.now(),
            head,
            provenance: Some(original.provenance()),
            is_just_sent: true,
            ..Entry::default()
        })
    }
}

impl Original<'_> {
    pub(super) fn name(&self) -> VersionName {
        VersionName { key: self.state.key.clone(), order: self.row.order }
    }

    fn provenance(&self) -> Provenance {
        let (version_id, modified, etag) = (self.row.id(), self.row.last_modified(), self.row.facts.etag.text.clone());
        Provenance {
            bucket: self.state.bucket,
            version_id,
            modified,
            etag,
            has_opaque_etag: self.row.facts.etag.kind == ETagKind::Opaque,
            symlink_target: self.row.meta.symlink_target.clone(),
            large: self.row.meta.large.clone(),
        }
    }

    /// Looks the version up again. So a long transfer ends when its version or its rule does.
    #[boxed]
    pub(super) async fn open(&self, offset: u64) -> Result<OpenVersion, SiteError> {
        let shipper = &self.outbound.shipper;
        match shipper.replication.objects.open_stored(&shipper.source.view, &self.name(), offset).await {
            Ok(open) => open.unlocked(self.data_key.clone()).map_err(|error| read_failed(&error)),
            Err(ObjectError::NoSuchKey | ObjectError::NoSuchVersion) => {
                Err(SiteError::refused(reason::SRC_OBJECT_NOT_FOUND, "the version was removed while it was read"))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Returns `None` for a single PUT. Keeps the client's parts if they suit S3, so that the copy gets the same ETag.
    async fn parts(&self) -> Result<Option<Vec<Range<u64>>>, SiteError> {
        let size = self.row.facts.size;
        if size > BATCHED_BODY_BYTES_MAX && self.row.body.parts().is_some() {
            let open = self.open(0).await?;
            let parts: Vec<_> = (0..).map_while(|ordinal| open.part(ordinal)).collect();
            // Some servers demand that all parts but the last have one length.
            if let [first, ..] = &parts[..]
                && parts.len() as u64 <= REMOTE_PARTS_MAX
                && (REMOTE_PART_BYTES.contains(&first.length) || (parts.len() == 1 && size <= PIECE_BYTES))
                && parts.iter().map(|part| part.offset..part.offset + part.length).eq(cut(size, first.length))
            {
                return Ok(Some(cut(size, first.length).collect()));
            }
        }
        Ok((size > PIECE_BYTES).then(|| cut(size, PIECE_BYTES.max(size.div_ceil(REMOTE_PARTS_MAX))).collect()))
    }

    #[boxed]
    pub(super) async fn read(&self, range: Range<u64>) -> Result<Piece, SiteError> {
        let length = range.end - range.start;
        let memory = self.outbound.capacity().memory.take(length).await;
        let mut bytes = self.open(range.start).await?.stream_even_if_archived(range);
        let (mut chunks, mut md5) = (Vec::new(), Md5::new());
        while let Some(chunk) = bytes.try_next().await.map_err(|error| read_failed(&error))? {
            md5.update(&chunk);
            // The chunk itself may hold memory that the stream needs for the next one.
            chunks.push(Bytes::copy_from_slice(&chunk));
        }
        Ok(Piece { chunks, length, md5: md5.finish(), _memory: memory })
    }

    #[boxed]
    async fn put_whole(&self) -> Result<Stored, SiteError> {
        let piece = self.read(0..self.row.facts.size).await?;
        let open = || piece.stream();
        let mut offer = Offer::whole(&self.row.meta);
        loop {
            let complete =
                |call| piece.attach(self.describe(call, &offer), Payload::Stream { length: piece.length, open: &open });
            let answer = self
                .outbound
                .replace(self.outbound.permit()?, self.replacement(Writing::PutObject, piece.length), &complete)
                .await;
            match answer {
                Ok(answer) => return Ok(Stored { answer, left_out: offer.left_out }),
                Err(error) => offer = self.offer_after(&offer, &error)?,
            }
        }
    }

    /// Returns the attributes for another attempt, or else the error.
    pub(super) fn offer_after(&self, refused: &Offer, error: &CallError) -> Result<Offer, SiteError> {
        let smaller = refused.after(error, self.state.writes_back.is_some());
        smaller.ok_or_else(|| failed(reason::DST_PUT_NOT_PERMITTED, error))
    }

    pub(super) fn replacement(&self, operation: Writing, bytes: u64) -> Replacement<'_> {
        Replacement { operation, key: &self.state.remote_key, expected: self.state.entries.last(), bytes }
    }

    /// Adds the headers of the new object.
    pub(super) fn describe<'c>(&self, mut call: Call<'c>, offer: &Offer) -> Call<'c> {
        let (meta, mut user) = (&offer.meta, offer.meta.user.clone());
        let standard = [
            ("content-encoding", &meta.headers.content_encoding),
            ("content-disposition", &meta.headers.content_disposition),
            ("content-language", &meta.headers.content_language),
            ("cache-control", &meta.headers.cache_control),
            ("expires", &meta.headers.expires),
            ("x-amz-website-redirect-location", &meta.headers.website_redirect),
        ];
        // Without a type, some servers guess one.
        call = call.header("content-type", meta.headers.content_type.as_deref().unwrap_or(b"binary/octet-stream"));
        // SeaweedFS lists a folder among the versions only if it has this type.
        if self.outbound.is_folder(&self.state.key) {
            call = call.header("content-type", "httpd/unix-directory");
        }
        for (name, value) in standard {
            call = call.optional_header(name, value.as_deref().unwrap_or_default());
        }
        self.provenance().write(self.state.remote_key.as_bytes(), self.row.facts.size, &mut user);
        for (name, value) in user.into_iter().chain(offer.left_out.metadata()) {
            call = call.header(&format!("x-amz-meta-{name}"), value);
        }
        let pair = |(key, value): &(String, String)| {
            format!("{}={}", uri_encode(key.as_bytes()), uri_encode(value.as_bytes()))
        };
        call = call.optional_header("x-amz-tagging", meta.tags.iter().map(pair).collect::<Vec<_>>().join("&"));
        if let Some(retention) = self.outbound.retention_of(self.row).filter(|_| self.outbound.has_locks) {
            call = call.header("x-amz-object-lock-mode", retention.mode.as_str());
            call = call.header("x-amz-object-lock-retain-until-date", retention.until.to_string());
        }
        if self.outbound.has_locks && meta.lock.as_ref().is_some_and(|lock| lock.legal_hold) {
            call = call.header("x-amz-object-lock-legal-hold", "ON");
        }
        let translation = self.outbound.shipper.route.translation_of(&self.state.key, self.row);
        let has_kms_key = meta.encryption.as_ref().is_some_and(|row| row.mode != EncryptionMode::Managed);
        if let Some(key) = translation.kms_key.filter(|_| has_kms_key) {
            call = call
                .header("x-amz-server-side-encryption", "aws:kms")
                .header("x-amz-server-side-encryption-aws-kms-key-id", key);
        }
        call.optional_header("x-amz-storage-class", translation.class.map_or("", |class| class.as_str()))
    }
}

impl Piece {
    pub(super) fn stream<E: Send + 'static>(&self) -> BoxStream<'static, Result<Bytes, E>> {
        stream::iter(self.chunks.clone()).map(Ok).boxed()
    }

    /// Adds the body and its MD5. `streamed` serves a long body, which a signature would have to hash again.
    pub(super) fn attach<'c>(&self, call: Call<'c>, streamed: Payload<'c>) -> Call<'c> {
        let body = match &self.chunks[..] {
            [] => Payload::Whole(Bytes::new()),
            [only] => Payload::Whole(only.clone()),
            _ => streamed,
        };
        call.header("content-md5", STANDARD.encode(self.md5.0)).body(body)
    }
}

/// Cuts `size` bytes into ranges of `length` bytes.
fn cut(size: u64, length: u64) -> impl Iterator<Item = Range<u64>> {
    (0..size.div_ceil(length)).map(move |index| index * length..size.min((index + 1) * length))
}
