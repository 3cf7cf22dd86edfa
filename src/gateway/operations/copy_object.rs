//! `PUT /bucket/key` with `x-amz-copy-source`: copies an object.
//!
//! If an object is copied onto itself, the bytes stay in place where possible, and only the metadata is replaced.

use cairn_catalog::reply::Published;
use cairn_catalog::rows::{EncryptionMode, LargeBody, ObjectMeta, VersionKind, VersionRow, VersioningMode};
use cairn_model::buckets::Freshness;
use cairn_model::encryption::{NewEncryption, shown_encryption};
use cairn_objects::{PutRequest, ReplaceRequest, StageTarget, Staged};
use cairn_policy::Action;
use cairn_s3::checksum::ObjectChecksum;
use cairn_s3::header::keep_client_key;
use cairn_s3::large_object::not_lockable;
use cairn_s3::operation::{CopyMetadata, CopyObject, CopyObjectOutput, CopyTags, SelfCopy};
use cairn_s3::tagging::TagSet;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::UnixMillis;
use cairn_types::s3::{ETag, ETagKind, StandardHeaders};

use super::Serve;
use crate::access::{
    Admitted, AuthorisedBucket, DecidedBeforeServing, READ_TAGS, Right, ServedIn, Symlinks, WhenFound,
    authorise_copy_source, retry_on_change,
};
use crate::limits::VERSION_TRIES_MAX;
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply, answer_slowly};
use crate::steps::copy_source::{find_source, refuse_too_large};
use crate::steps::edit::{ObjectEdit, refusal};
use crate::steps::encryption::{new_encryption, seal_for_object, unlocked};
use crate::steps::facts::{object_checksum, parts_count};
use crate::steps::kept_settings::keep_settings;
use crate::steps::new_object::{Protection, SentChecksum, meta_of_headers, rights_of_new_object, with_settings};
use crate::steps::overwrite;
use crate::steps::preconditions::with_condition;
use crate::steps::quota::{NewBytes, require_room};

impl Serve for CopyObject {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    /// Returns the rights on the destination. The rights on the source are decided when the source is looked up.
    fn access(&self) -> DecidedBeforeServing {
        let has_tags = matches!(&self.tags, CopyTags::Replace(tags) if !tags.is_empty());
        let put = Right::on_object(Action::PutObject, &self.key, None);
        let mut rights = rights_of_new_object(put, &self.key, &self.settings, has_tags);
        rights.extend(Right::for_condition(&self.key, &self.precondition));
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights,
            served_in: ServedIn::WritingRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        mut self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        if ObjectEdit::of(exchange).is_some() {
            self.onto_itself = SelfCopy::Updates;
        }
        let exchange_copy = exchange.clone();
        let bucket = bucket.clone();
        answer_slowly(exchange, async move { copy_object(&exchange_copy, bucket, &self).await }).await
    }
}

async fn copy_object(
    exchange: &Exchange,
    mut bucket: AuthorisedBucket,
    copy: &CopyObject,
) -> Result<CopyObjectOutput, S3Error> {
    let protection =
        Protection::checked(exchange, &mut bucket, &copy.key, &copy.settings, SentChecksum::NoBody).await?;
    let mut source = authorise_copy_source(exchange, &copy.source, copy.expected_source_owner).await?;
    if copy.onto_itself == SelfCopy::Rewrites && source.id() == bucket.id() && copy.changes_nothing_in_same_bucket() {
        return Err(S3Error::with_message(
            S3ErrorCode::InvalidRequest,
            "This copy request is illegal because it is trying to copy an object to itself without changing the \
             object's metadata, storage class, website redirect location or encryption attributes.",
        ));
    }
    let mut tries = 1;
    let mut exchange = exchange.clone();
    loop {
        match try_copy(&exchange, &mut bucket, &mut source, copy, &protection).await {
            // The source was changed during a copy onto itself, or a bucket's configuration kept changing. Start again.
            Err(error) if error.code == S3ErrorCode::OperationAborted && tries < VERSION_TRIES_MAX => {
                tries += 1;
                exchange.renew_deadline();
                Box::pin(bucket.authorise_again()).await?;
                Box::pin(source.authorise_again()).await?;
            }
            Err(error) => bucket.prepare_restart(error).await?,
            Ok(copied) => return Ok(copied),
        }
    }
}

/// Makes one attempt: finds the source's current version and copies it.
async fn try_copy(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    source: &mut AuthorisedBucket<WhenFound>,
    copy: &CopyObject,
    protection: &Protection,
) -> Result<CopyObjectOutput, S3Error> {
    let is_update = copy.onto_itself == SelfCopy::Updates && bucket.id() == source.id() && copy.key == copy.source.key;
    let symlinks = if is_update { Symlinks::Keep } else { Symlinks::Follow };
    if is_update && source.is_migrating() && copy.source.version_id.is_none() {
        // The shard can notice a racing write only to a version that is stored here.
        Box::pin(source.find_stored(&copy.key, None)).await?;
    }
    let found = find_source(exchange, source, &copy.source, &copy.source_conditions, symlinks).await?;
    if !is_update {
        refuse_too_large(found.size())?;
    } else if found.version().large().is_some() {
        check_update_of_manifest(copy, &found.version().meta)?;
    }
    adopt_source_tags(bucket, source, copy, &found).await?;
    bucket.check_followed_source(&found).await?;
    let found = unlocked(exchange, found, copy.source_customer_key.as_ref()).await?;

    let kept = match is_update {
        true => Some(Box::pin(keep_settings(exchange, bucket, copy, &found)).await?),
        false => None,
    };
    let (copy, protection) = kept.as_deref().map_or((copy, protection), |(copy, protection)| (copy, protection));
    let encryption = new_encryption(exchange, bucket, &copy.settings.encryption).await?;
    let stays_manifest = is_update && found.version().large().is_some();
    let encryption_output = shown_encryption(
        encryption.as_ref().filter(|_| !stays_manifest).map(|new| &new.row),
        copy.settings.encryption.customer_key(),
    );
    let attempt = Attempt { copy, found: &found, protection, is_update };
    let copied =
        if can_keep_bytes(bucket, source, copy, &found, encryption.as_ref()) && attempt.is_in_pool(bucket).await? {
            attempt.replace_metadata(bucket).await
        } else {
            attempt.copy_bytes(bucket, encryption).await
        };
    let copied = copied.map_err(|error| with_condition(error, &copy.precondition))?;
    // The bill follows the request, whether or not the bytes could stay in place.
    if !is_onto_itself(bucket, source, copy, &found) || copied.meta.class != found.version().meta.class {
        found.retrieval().count(found.size());
    }

    let last_modified = UnixMillis(copied.published.order.time);
    Ok(CopyObjectOutput {
        etag: copied.etag,
        last_modified,
        checksum: copied.checksum,
        crc64: copied.crc64,
        version_id: bucket.shown_id(copied.published.id()),
        source_version_id: source.shown_id(found.named().version().id()),
        encryption: encryption_output,
        expiration: bucket.configuration().expiration(copy.key.as_str(), last_modified, found.size(), &copied.meta),
    })
}

/// Refuses an update that would give a manifest a protection or a class that its segments do not get.
fn check_update_of_manifest(copy: &CopyObject, stored: &ObjectMeta) -> Result<(), S3Error> {
    if !copy.settings.lock.is_none() {
        return Err(not_lockable());
    }
    if copy.settings.storage_class.is_some_and(|class| class != stored.class) {
        return Err(refusal("The bytes of a large object are in its segments. Change the storage class of those."));
    }
    Ok(())
}

/// If tags are copied, checks that the caller may read the source's tags and may set them on the copy. All later
/// access checks of this request see these tags and rights too.
async fn adopt_source_tags(
    bucket: &mut AuthorisedBucket,
    source: &mut AuthorisedBucket<WhenFound>,
    copy: &CopyObject,
    found: &Admitted,
) -> Result<(), S3Error> {
    if copy.tags != CopyTags::Copy || found.named().version().meta.tags.is_empty() {
        return Ok(());
    }
    let read_tags = Right::on_version(READ_TAGS, &copy.source.key, copy.source.version_id.clone());
    source.require(vec![read_tags.free_on_minio()]).await?;
    // From here on, policy conditions see the source's tags as the request's tags. Check the rights again with them.
    let ignored_headers = Vec::new();
    *bucket = bucket.authorised_with_stored_tags(&found.named().version().meta.tags, ignored_headers).await?;
    bucket.require(vec![Right::on_new_object(Action::PutObjectTagging, &copy.key).free_on_minio()]).await
}

/// Returns whether the source is the latest version of the copy's own key.
fn is_onto_itself(
    bucket: &AuthorisedBucket,
    source: &AuthorisedBucket<WhenFound>,
    copy: &CopyObject,
    found: &Admitted,
) -> bool {
    bucket.id() == source.id()
        && copy.key == copy.source.key
        && found.followed_to().is_none()
        && found.joined().is_none()
        && found.is_latest()
}

/// Returns whether the source's bytes can stay in place, so that only the metadata is replaced.
fn can_keep_bytes(
    bucket: &AuthorisedBucket,
    source: &AuthorisedBucket<WhenFound>,
    copy: &CopyObject,
    found: &Admitted,
    encryption: Option<&NewEncryption>,
) -> bool {
    let version = found.version();
    // Unless versioning is enabled, a write replaces the version whose id is "null".
    let replaces_null_version = bucket.configuration().settings.versioning != VersioningMode::Enabled;
    let overwrites_source = is_onto_itself(bucket, source, copy, found) && version.null && replaces_null_version;
    let has_requested_checksum = copy.checksum_algorithm.is_none_or(|requested| {
        let stored = object_checksum(&version.facts, parts_count(version));
        matches!(stored, Some(ObjectChecksum::FullObject(value)) if value.algorithm() == requested)
    });
    // A copy onto itself is the way in which clients take an object off its tier.
    overwrites_source && version.body.tier().is_none() && has_requested_checksum && keeps_encryption(found, encryption)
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

/// Returns whether `copy` can show the ETag of `source`. The ETag of a body that was written with KMS only looks like
/// an MD5. Once the object has left KMS, clients such as rclone would compare that ETag and report damage.
fn can_keep_etag(source: &VersionRow, copy: &Staged) -> bool {
    let hides_md5 = source.facts.etag.kind == ETagKind::Opaque
        && source.meta.encryption.as_ref().is_some_and(|row| row.mode != EncryptionMode::Managed);
    !hides_md5
        || copy.measured().opaque_etag.is_some()
        || source.kind == VersionKind::Symlink
        || matches!(source.large(), Some(LargeBody::Static(_)))
}

/// One attempt to write the copy, after the source was found and all rights were granted.
struct Attempt<'a> {
    copy: &'a CopyObject,
    found: &'a Admitted,
    protection: &'a Protection,
    /// Whether the copy keeps the ETag and the kind of its source (see [`SelfCopy::Updates`]).
    is_update: bool,
}

struct Copied {
    published: Published,
    meta: ObjectMeta,
    etag: ETag,
    checksum: Option<ObjectChecksum>,
    crc64: Option<u64>,
}

impl Attempt<'_> {
    /// Returns whether the bytes of an object that is copied onto itself are in the pool of the copy's class.
    async fn is_in_pool(&self, bucket: &AuthorisedBucket) -> Result<bool, S3Error> {
        let (order, class) = (self.found.version().order, self.meta(bucket)?.class);
        Ok(bucket
            .objects()
            .is_in_pool(&bucket.view(), &self.copy.key, order, class)
            .await
            .map_err(CallFailure::from)?)
    }

    /// Gives the source new metadata, and leaves its bytes in place.
    async fn replace_metadata(&self, bucket: &mut AuthorisedBucket) -> Result<Copied, S3Error> {
        let version = self.found.version();
        let request = ReplaceRequest {
            key: self.copy.key.clone(),
            precondition: self.copy.precondition.clone(),
            source: version.order,
            meta: ObjectMeta { encryption: version.meta.encryption.clone(), ..self.meta(bucket)? },
        };
        let guard = self.copy.settings.overwrite;
        let published = retry_on_change!(bucket, async {
            if self.is_update {
                // The kept ACL must not undo a PutObjectAcl that came in between.
                bucket.rely_on_exactly(&request.key, version);
            }
            let view = bucket.view();
            let mut request = request.clone();
            self.protection.apply_to(bucket, &request.key, &mut request.meta)?;
            request.precondition = overwrite::condition(bucket, &request.key, guard, &request.precondition);
            bucket.prepare_condition(&request.key, &request.precondition).await?;
            bucket.objects().replace_metadata(&view, request).await.map_err(|error| match CallFailure::from(error) {
                changed @ CallFailure::VersionChanged if self.is_update => CallFailure::Final(changed.into()),
                failure => failure,
            })
        })
        .map_err(|error| overwrite::explain(error, guard))?;
        let checksum = object_checksum(&version.facts, parts_count(version));
        Ok(Copied {
            published,
            meta: request.meta,
            etag: version.facts.etag.clone(),
            checksum,
            crc64: version.facts.crc64_xz,
        })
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
            meta: ObjectMeta { encryption: encryption.map(|new| new.row), ..self.meta(bucket)? },
            checksum: None,
        };
        let stored = (!self.found.is_foreign()).then(|| self.found.version());
        let is_of_latest = self.copy.source.version_id.is_none() || (stored.is_some() && self.found.is_latest());
        let published = if self.is_update && is_of_latest {
            // An update of attributes must not undo a write that was acknowledged while the bytes were copied.
            self.protection.publish_over(bucket, &request, &staged, stored).await?
        } else {
            self.protection.publish(bucket, &request, &staged).await?
        };
        let measured = staged.measured();
        let checksum = ObjectChecksum::FullObject(measured.requested_checksum.unwrap_or(measured.crc64_nvme));
        Ok(Copied {
            published,
            meta: request.meta,
            etag: staged.etag(),
            checksum: Some(checksum),
            crc64: Some(measured.crc64_xz),
        })
    }

    /// Stores the source's bytes under the new key, without making them visible. The checksum keeps the source's
    /// algorithm, unless the request names another.
    async fn stage(
        &self,
        bucket: &mut AuthorisedBucket,
        encryption: Option<&NewEncryption>,
    ) -> Result<Staged, S3Error> {
        let size = self.found.size();
        refuse_too_large(size)?;
        require_room(bucket, &self.copy.key, NewBytes::Version(&self.copy.precondition), Some(size)).await?;
        let source_algorithm = self.found.version().facts.checksums.first().map(|checksum| checksum.algorithm);
        let target = StageTarget {
            account: bucket.caller_account(),
            bucket: bucket.pin(),
            key: self.copy.key.clone(),
            class: self.meta(bucket)?.class,
            length: Some(size),
            checksum: self.copy.checksum_algorithm.or(source_algorithm),
            seal: seal_for_object(encryption),
        };
        let staged = bucket.objects().stage_copy(target, self.found, 0..size).await.map_err(CallFailure::from)?;
        if !self.is_update {
            return Ok(staged);
        }
        let source = self.found.version();
        let staged = if can_keep_etag(source, &staged) { staged.with_etag(source.facts.etag.clone()) } else { staged };
        Ok(if source.kind == VersionKind::Appendable { staged.appendable() } else { staged })
    }

    /// Returns the metadata of the copy: from the source or from the request, as the request says. A key with which a
    /// client has encrypted the bytes goes with the bytes, also through a symlink.
    fn meta(&self, bucket: &AuthorisedBucket) -> Result<ObjectMeta, S3Error> {
        let copy = self.copy;
        let owner = &self.protection.writer;
        let source = &self.found.named().version().meta;
        let mut base = match &copy.metadata {
            CopyMetadata::Replace { headers, user_metadata } => {
                meta_of_headers(owner, headers.clone(), user_metadata.clone())
            }
            // A website redirect is not copied. Like an ACL, it must be requested with each copy.
            CopyMetadata::Copy | CopyMetadata::Amend(_) | CopyMetadata::Merge { .. } => ObjectMeta {
                owner: owner.clone(),
                headers: StandardHeaders { website_redirect: None, ..copy.metadata.amend(self.found.headers()) },
                user: copy.metadata.merge(&source.user)?,
                ..ObjectMeta::default()
            },
        };
        if copy.keeps_type && base.headers.content_type.is_none() {
            base.headers.content_type = self.found.headers().content_type;
        }
        base.user = keep_client_key(base.user, &self.found.version().meta.user)?;
        let tags = match &copy.tags {
            CopyTags::Copy => TagSet::from_stored(source.tags.clone()),
            CopyTags::Replace(tags) => tags.clone(),
        };
        let symlink_target = source.symlink_target.clone().filter(|_| self.is_update);
        let large = source.large.clone().filter(|_| self.is_update);
        Ok(with_settings(bucket, ObjectMeta { symlink_target, large, ..base }, tags, &copy.settings))
    }
}
