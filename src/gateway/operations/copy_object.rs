//! `PUT /bucket/key` with `x-amz-copy-source`: copies an object.
//!
//! If an object is copied onto itself, the bytes stay in place where possible, and only the metadata is replaced.

use cairn_catalog::reply::Published;
use cairn_catalog::rows::{EncryptionMode, ObjectMeta, VersioningMode};
use cairn_objects::{PutRequest, ReplaceRequest, StageTarget, Staged};
use cairn_policy::Action;
use cairn_s3::checksum::ObjectChecksum;
use cairn_s3::operation::{CopyMetadata, CopyObject, CopyObjectOutput, CopyTags};
use cairn_s3::tagging::TagSet;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::{ETag, StandardHeaders};
use cairn_types::{CanonicalId, UnixMillis};

use super::Serve;
use crate::access::{
    Admitted, AuthorisedBucket, DecidedFirst, READ_TAGS, Right, ServedIn, authorise_copy_source, retry_on_bucket_change,
};
use crate::buckets::Freshness;
use crate::encryption::{NewEncryption, shown_encryption};
use crate::limits::VERSION_TRIES_MAX;
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply, answer_slowly};
use crate::steps::acl::ResolvedAcl;
use crate::steps::copy_source::{find_source, refuse_too_large};
use crate::steps::encryption::{new_encryption, unlocked, whole_seal};
use crate::steps::facts::{object_checksum, parts_count};
use crate::steps::new_object::{BodyIntegrity, NewLock, meta_of_headers, rights_of_new_object, with_settings};
use crate::steps::preconditions::with_condition;

impl Serve for CopyObject {
    type Access = DecidedFirst;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    /// Returns the rights on the destination. The rights on the source are decided when the source is looked up.
    fn access(&self) -> DecidedFirst {
        let has_tags = matches!(&self.tags, CopyTags::Replace(tags) if !tags.is_empty());
        let put = Right::on_object(Action::PutObject, &self.key, None);
        let rights = rights_of_new_object(put, &self.key, &self.settings, has_tags);
        DecidedFirst {
            bucket: self.bucket.clone(),
            rights,
            served_in: ServedIn::WritingRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let (exchange_copy, bucket) = (exchange.clone(), bucket.clone());
        answer_slowly(exchange, async move { copy_object(&exchange_copy, bucket, &self).await }).await
    }
}

async fn copy_object(
    exchange: &Exchange,
    mut bucket: AuthorisedBucket,
    copy: &CopyObject,
) -> Result<CopyObjectOutput, S3Error> {
    NewLock::new(exchange, copy.settings.lock, BodyIntegrity::Proved).check_or_reload(&mut bucket).await?;
    let mut source = authorise_copy_source(exchange, &copy.source, copy.expected_source_owner).await?;
    if source.id() == bucket.id() && copy.changes_nothing_in_same_bucket() {
        return Err(S3Error::with_message(
            S3ErrorCode::InvalidRequest,
            "This copy request is illegal because it is trying to copy an object to itself without changing the \
             object's metadata, storage class, website redirect location or encryption attributes.",
        ));
    }
    let mut tries = 1;
    loop {
        match try_copy(exchange, &mut bucket, &mut source, copy).await {
            // The source was overwritten during a metadata-only copy, or a bucket's configuration kept changing. Start
            // again.
            Err(error) if error.code == S3ErrorCode::OperationAborted && tries < VERSION_TRIES_MAX => tries += 1,
            result => return result,
        }
    }
}

/// Makes one attempt: finds the source's current version and copies it.
async fn try_copy(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    source: &mut AuthorisedBucket,
    copy: &CopyObject,
) -> Result<CopyObjectOutput, S3Error> {
    let found = find_source(source, &copy.source, &copy.source_conditions).await?;
    refuse_too_large(found.size())?;
    require_tags(bucket, source, copy, &found).await?;
    let found = unlocked(exchange, found, copy.source_customer_key.as_ref()).await?;

    let acl = ResolvedAcl::of(exchange, &copy.settings.acl).await?;
    let encryption = new_encryption(exchange, bucket, &copy.settings.encryption).await?;
    let encryption_output =
        shown_encryption(encryption.as_ref().map(|new| &new.row), copy.settings.encryption.customer_key());
    let attempt = Attempt { exchange, copy, found: &found, writer: exchange.writer(), acl };
    let copied = if can_keep_bytes(bucket, source, copy, &found, encryption.as_ref()) {
        attempt.replace_metadata(bucket).await
    } else {
        attempt.copy_bytes(bucket, encryption).await
    };
    let copied = copied.map_err(|error| with_condition(error, &copy.precondition))?;

    Ok(CopyObjectOutput {
        etag: copied.etag,
        last_modified: UnixMillis(copied.published.order.time),
        checksum: copied.checksum,
        version_id: bucket.shown_id(copied.published.id()),
        source_version_id: source.shown_id(found.version().id()),
        encryption: encryption_output,
    })
}

/// If tags are copied, checks that the caller may read the source's tags and may set them on the copy.
async fn require_tags(
    bucket: &mut AuthorisedBucket,
    source: &mut AuthorisedBucket,
    copy: &CopyObject,
    found: &Admitted,
) -> Result<(), S3Error> {
    if copy.tags != CopyTags::Copy || found.version().meta.tags.is_empty() {
        return Ok(());
    }
    source.require(vec![Right::on_version(READ_TAGS, &copy.source.key, copy.source.version_id)]).await?;
    bucket.reauthorise_with_stored_tags(&found.version().meta.tags, Vec::new()).await?;
    bucket.require(vec![Right::on_new_object(Action::PutObjectTagging, &copy.key)]).await
}

/// Returns whether the source's bytes can stay in place, so that only the metadata is replaced.
fn can_keep_bytes(
    bucket: &AuthorisedBucket,
    source: &AuthorisedBucket,
    copy: &CopyObject,
    found: &Admitted,
    encryption: Option<&NewEncryption>,
) -> bool {
    let version = found.version();
    let is_same_key = bucket.id() == source.id() && copy.key == copy.source.key;
    // Unless versioning is enabled, a write replaces the version whose id is "null".
    let replaces_null_version = bucket.configuration().settings.versioning != VersioningMode::Enabled;
    let overwrites_source = is_same_key && found.is_latest() && version.null && replaces_null_version;
    let has_requested_checksum = copy.checksum_algorithm.is_none_or(|requested| {
        let stored = object_checksum(&version.facts, parts_count(version));
        matches!(stored, Some(ObjectChecksum::FullObject(value)) if value.algorithm() == requested)
    });
    overwrites_source && has_requested_checksum && keeps_encryption(found, encryption)
}

/// Returns whether the stored bytes already have the requested encryption: source and copy are both unencrypted, or
/// both use SSE-S3.
fn keeps_encryption(found: &Admitted, new: Option<&NewEncryption>) -> bool {
    match (&found.version().meta.encryption, new) {
        (None, None) => true,
        (Some(before), Some(new)) => before.mode == EncryptionMode::Managed && new.row.mode == EncryptionMode::Managed,
        (None, Some(_)) | (Some(_), None) => false,
    }
}

/// One attempt to write the copy, after the source was found and all rights were granted.
struct Attempt<'a> {
    exchange: &'a Exchange,
    copy: &'a CopyObject,
    found: &'a Admitted,
    /// The account that writes the copy.
    writer: CanonicalId,
    /// The ACL that the request asks for.
    acl: ResolvedAcl,
}

struct Copied {
    published: Published,
    etag: ETag,
    checksum: Option<ObjectChecksum>,
}

impl Attempt<'_> {
    /// Gives the source new metadata, and leaves its bytes in place. No lock is set: a bucket with object lock has
    /// versioning enabled, so its copies never come here.
    async fn replace_metadata(&self, bucket: &mut AuthorisedBucket) -> Result<Copied, S3Error> {
        let version = self.found.version();
        let request = ReplaceRequest {
            key: self.copy.key.clone(),
            precondition: self.copy.precondition.clone(),
            source: version.order,
            meta: ObjectMeta { encryption: version.meta.encryption.clone(), ..self.meta() },
        };
        let published = retry_on_bucket_change!(bucket, |view| async {
            let mut request = request.clone();
            self.acl.stamp(bucket.access(), &self.writer, &mut request.meta)?;
            bucket.objects().replace_metadata(&view, request).await.map_err(CallFailure::from)
        })?;
        let checksum = object_checksum(&version.facts, parts_count(version));
        Ok(Copied { published, etag: version.facts.etag.clone(), checksum })
    }

    /// Stores the source's bytes a second time, and publishes them as a new version.
    async fn copy_bytes(
        &self,
        bucket: &mut AuthorisedBucket,
        encryption: Option<NewEncryption>,
    ) -> Result<Copied, S3Error> {
        let staged = self.stage(bucket, encryption.as_ref()).await?;
        let request = PutRequest {
            key: self.copy.key.clone(),
            precondition: self.copy.precondition.clone(),
            meta: ObjectMeta { encryption: encryption.map(|new| new.row), ..self.meta() },
            checksum: None,
        };
        let lock = NewLock::new(self.exchange, self.copy.settings.lock, BodyIntegrity::Proved);
        let published = retry_on_bucket_change!(bucket, |view| async {
            let mut request = request.clone();
            self.acl.stamp(bucket.access(), &self.writer, &mut request.meta)?;
            lock.stamp(bucket.configuration(), &mut request.meta)?;
            bucket.objects().put(&view, request, &staged).await.map_err(CallFailure::from)
        })?;
        let measured = staged.measured();
        let checksum = ObjectChecksum::FullObject(measured.requested_checksum.unwrap_or(measured.crc64_nvme));
        Ok(Copied { published, etag: measured.etag(), checksum: Some(checksum) })
    }

    /// Stores the source's bytes under the new key, without making them visible. The checksum keeps the source's
    /// algorithm, unless the request names another.
    async fn stage(
        &self,
        bucket: &mut AuthorisedBucket,
        encryption: Option<&NewEncryption>,
    ) -> Result<Staged, S3Error> {
        let size = self.found.size();
        let source_algorithm = self.found.version().facts.checksums.first().map(|checksum| checksum.algorithm);
        let target = StageTarget {
            bucket: bucket.pin(),
            key: self.copy.key.clone(),
            length: Some(size),
            checksum: self.copy.checksum_algorithm.or(source_algorithm),
            seal: whole_seal(encryption),
        };
        let staged = bucket.objects().stage_copy(target, self.found, 0..size).await;
        staged.map_err(|error| CallFailure::from(error).into_s3_error())
    }

    /// Returns the metadata of the copy: from the source or from the request, as the request says.
    fn meta(&self) -> ObjectMeta {
        let (copy, owner, source) = (self.copy, &self.writer, &self.found.version().meta);
        let base = match &copy.metadata {
            CopyMetadata::Replace { headers, user_metadata } => {
                meta_of_headers(owner, headers.clone(), user_metadata.clone())
            }
            // A website redirect is not copied. Like an ACL, it must be requested with each copy.
            CopyMetadata::Copy => ObjectMeta {
                owner: owner.clone(),
                headers: StandardHeaders { website_redirect: None, ..source.headers.clone() },
                user: source.user.clone(),
                ..ObjectMeta::default()
            },
        };
        let tags = match &copy.tags {
            CopyTags::Copy => TagSet::from_stored(source.tags.clone()),
            CopyTags::Replace(tags) => tags.clone(),
        };
        with_settings(base, tags, &copy.settings)
    }
}
