//! `PutObject` with `x-amz-write-offset-bytes`, and `AppendObject`: appends bytes to an object.

mod rules;

use bytes::Bytes;
use cairn_catalog::query::BodyRange;
use cairn_catalog::reply::Published;
use cairn_catalog::rows::{ObjectMeta, VersionKind, VersionRow};
use cairn_encryption::SealingKey;
use cairn_imports::through::IfMissing;
use cairn_model::encryption::{NewEncryption, check_same_encryption, shown_encryption};
use cairn_objects::{AppendRequest, Appended, ObjectError, OpenVersion, PutRequest};
use cairn_policy::{Acl, AclTarget, BucketAccess};
use cairn_s3::checksum::Md5Digest;
use cairn_s3::encryption::RequestedEncryption;
use cairn_s3::operation::{PutObject, PutObjectOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::s3::{ETag, OssAcl, Precondition};
use cairn_types::{ObjectKey, UnixMillis};

pub(crate) use self::rules::AppendTo;
use crate::access::{AuthorisedBucket, CheckedVersion};
use crate::request::{BodyChecks, CallFailure, Exchange, Payload, StagedBody};
use crate::steps::acl::ResolvedAcl;
use crate::steps::acl_rights::SharedObject;
use crate::steps::bucket_rules::{admit, has_guards_format, stage_encrypted_copy};
use crate::steps::encryption::{key_for_more_bytes, new_encryption, seal_for_object, seal_with_new_salt};
use crate::steps::facts::object_checksum;
use crate::steps::new_object::{new_class, new_meta};
use crate::steps::preconditions::with_condition;
use crate::steps::quota::{NewBytes, require_room};

/// Appends the body to the object, and returns after the new bytes are durable and visible.
pub(crate) async fn append(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: PutObject,
    to: AppendTo,
    offset: u64,
    payload: Payload<'_>,
) -> Result<PutObjectOutput, S3Error> {
    bucket.check_configuration(|bucket| to.check_bucket(bucket, &put)).await?;
    let acl = ResolvedAcl::of(exchange, &put.settings.acl).await?;
    let (headers, user_metadata) = (put.headers.clone(), put.user_metadata.clone());
    let mut meta = new_meta(bucket, &exchange.writer(), headers, user_metadata, put.tags.clone(), &put.settings);
    let precondition = put.precondition.clone();
    let mut append =
        Append { exchange, put: &put, key: &put.key, to, offset, acl, precondition, ignores_encryption: false };
    let mut existing = append.check(bucket, &mut meta).await?;
    to.check_size(offset.saturating_add(payload.length().unwrap_or(0)))?;
    let encryption = append.encryption(bucket, &meta, existing.as_ref()).await?;
    let seal = match (&encryption, &existing) {
        (Some(stored), Some(_)) => Some(seal_with_new_salt(exchange, &stored.key, &stored.row)),
        (new, _) => seal_for_object(new.as_ref()),
    };
    meta.encryption = encryption.as_ref().map(|encryption| encryption.row.clone());
    // The checks may have reloaded the bucket.
    meta.class = new_class(bucket, &put.settings);

    // The checksum of the appended bytes must be computed with the algorithm of the existing object.
    let required_algorithm =
        existing.as_ref().and_then(|found| Some(found.version().facts.checksums.first()?.algorithm));
    let checks = BodyChecks { content_md5: put.content_md5, checksum: put.checksum, required_algorithm };
    let class = existing.as_ref().map_or(meta.class, |found| found.version().meta.class);
    let new =
        if existing.is_some() { NewBytes::Appended(&put.precondition) } else { NewBytes::Version(&put.precondition) };
    require_room(bucket, &put.key, new, payload.length()).await?;
    let StagedBody { staged, checksum } = payload.stage(exchange, bucket.pin(), &put.key, class, seal, checks).await?;
    to.check_size(offset.saturating_add(staged.measured().size))?;
    append.confirm_caller(bucket, &meta, existing.as_ref()).await?;
    let staged = if to == AppendTo::Appendable { staged.appendable() } else { staged };
    if let Some(found) = existing.take_if(|_| to == AppendTo::Appendable && staged.measured().size == 0) {
        return append.unchanged(bucket, found, encryption.map(|encryption| encryption.key)).await;
    }

    // The body has arrived and is verified, so a client's mistake can no longer leave the object changed.
    if let (Some(new), Some(plain)) = (&encryption, existing.as_ref().filter(|found| !is_encrypted(found))) {
        let replaced = Box::pin(append.encrypt_existing(bucket, plain, new)).await;
        replaced.map_err(|error| with_condition(error, &put.precondition))?;
        existing = append.check(bucket, &mut meta).await?;
        if key_id_of(existing.as_ref()).as_ref() != Some(&new.row.encryption_id) {
            return Err(S3ErrorCode::ServiceUnavailable.into());
        }
    }

    let staged_for = key_id_of(existing.as_ref());
    let data_key = encryption.map(|encryption| encryption.key);
    let precondition = append.precondition.clone();
    let mut request =
        AppendRequest { key: put.key.clone(), precondition, offset, meta, checksum, decided: None, data_key };
    // `prepare_retry` ends the loop after `BUCKET_ATTEMPTS_MAX` attempts.
    let appended = loop {
        // Access was checked against the tags and the ACL of `existing`, so the shard must refuse any other version.
        let checked =
            existing.as_ref().map_or(CheckedVersion::Missing, |found| CheckedVersion::Only(found.version().order));
        request.decided = checked.for_shard();
        let attempt = async {
            bucket.prepare_change(&request.key, None, IfMissing::Proceeds).await?;
            bucket.objects().append(&bucket.view(), request.clone(), &staged).await.map_err(|error| match error {
                ObjectError::InvalidWriteOffset(size) => CallFailure::Final(to.wrong_offset(size)),
                other => other.into(),
            })
        };
        let failure = match attempt.await {
            Ok(appended) => break appended,
            Err(failure) => failure,
        };
        bucket.prepare_retry(failure).await.map_err(|error| with_condition(error, &put.precondition))?;
        // The object or the bucket's configuration has changed. Check the offset, the ACL and the rights again.
        existing = append.check(bucket, &mut request.meta).await?;
        let keeps_key = key_id_of(existing.as_ref()) == staged_for;
        if !keeps_key || existing.as_ref().is_some_and(|found| is_encrypted(found) != request.data_key.is_some()) {
            // The bytes were staged for the encryption of another version. The client must send them again.
            return Err(S3ErrorCode::ServiceUnavailable.into());
        }
    };

    let meta = existing.as_ref().map_or(&request.meta, |found| &found.version().meta);
    Ok(append.output(bucket, &appended, meta).await)
}

/// The parts of the request that every attempt needs.
struct Append<'a> {
    exchange: &'a Exchange,
    put: &'a PutObject,
    key: &'a ObjectKey,
    to: AppendTo,
    offset: u64,
    acl: ResolvedAcl,
    precondition: Precondition,
    /// Whether the request names another encryption than the object's, which a later append of OSS may do.
    ignores_encryption: bool,
}

impl Append<'_> {
    /// Returns the encryption of the whole object after the append. `meta` holds the request's attributes.
    async fn encryption(
        &mut self,
        bucket: &mut AuthorisedBucket,
        meta: &ObjectMeta,
        existing: Option<&OpenVersion>,
    ) -> Result<Option<NewEncryption>, S3Error> {
        let requested = &self.put.settings.encryption;
        let Some(found) = existing.filter(|_| self.to == AppendTo::Appendable) else {
            return encryption_after(self.exchange, bucket, requested, existing).await;
        };
        let kept = encryption_after(self.exchange, bucket, &RequestedEncryption::default(), existing).await?;
        self.ignores_encryption = check_same_encryption(kept.as_ref().map(|kept| &kept.row), requested).is_err();
        if self.ignores_encryption {
            let stored = &found.version().meta;
            let ignored = self.ignored_headers(bucket.access(), meta, stored);
            Box::pin(bucket.check_with_stored_tags(&stored.tags, ignored)).await?;
        }
        Ok(kept)
    }

    /// Works like [`ignored_headers`], and also hides an encryption that has no effect.
    fn ignored_headers(&self, bucket: &BucketAccess, meta: &ObjectMeta, stored: &ObjectMeta) -> Vec<&'static str> {
        let mut ignored = ignored_headers(bucket, meta, stored);
        ignored.extend(self.ignores_encryption.then_some("x-amz-server-side-encryption"));
        ignored
    }

    /// Finds the object to append to, and checks the offset, the rights and the bucket's rules. Sets the owner and the
    /// ACL in `meta`, which is used if the append creates the object.
    async fn check(
        &self,
        bucket: &mut AuthorisedBucket,
        meta: &mut ObjectMeta,
    ) -> Result<Option<OpenVersion>, S3Error> {
        let existing = match bucket.latest_version(self.key, BodyRange::Nothing).await {
            Ok(found) => Some(found),
            Err(error) if error.code == S3ErrorCode::NoSuchKey => None,
            Err(error) => return Err(error),
        };
        // The lookup may have reloaded the bucket.
        self.to.check_bucket(bucket.configuration(), self.put)?;
        existing.iter().try_for_each(|found| self.to.check_version(found.version(), bucket.now()))?;
        let size = existing.as_ref().map_or(0, OpenVersion::size);
        if size != self.offset {
            return Err(self.to.wrong_offset(size));
        }
        let acl = self.acl.apply_to(bucket.access(), &self.exchange.writer(), meta)?;
        SharedObject { bucket: bucket.access(), key: self.key, meta }.require_for_new(self.exchange, acl.as_ref())?;
        match &existing {
            None => admit(bucket, meta)?,
            Some(found) => {
                let stored = &found.version().meta;
                // The first access check saw the attributes of the request, but the object keeps its own.
                let ignored = self.ignored_headers(bucket.access(), meta, stored);
                bucket.check_with_stored_tags(&stored.tags, ignored).await?;
                self.refuse_other_acl(bucket.access(), stored)?;
                admit(bucket, &mut stored.clone())?;
            }
        }
        Ok(existing)
    }

    /// Refuses an ACL of OSS that the object does not have. OSS would set it, so the client relies on its effect.
    fn refuse_other_acl(&self, bucket: &BucketAccess, stored: &ObjectMeta) -> Result<(), S3Error> {
        let ResolvedAcl::Oss(named) = self.acl else { return Ok(()) };
        let target = AclTarget::Object { owner: &stored.owner, bucket_owner: &bucket.owner };
        let present = stored.acl.clone().map_or(Some(OssAcl::Default), |acl| Acl::decode(acl).ok()?.to_oss(target));
        if present == Some(named) || !bucket.ownership.has_acls() {
            return Ok(());
        }
        let message = "An append cannot change the ACL of an existing object. Use PutObjectAcl.";
        Err(S3Error::with_message(S3ErrorCode::NotImplemented, message))
    }

    /// Checks that the caller still exists and may still append to `existing`. `meta` holds the request's attributes.
    async fn confirm_caller(
        &self,
        bucket: &mut AuthorisedBucket,
        meta: &ObjectMeta,
        existing: Option<&OpenVersion>,
    ) -> Result<(), S3Error> {
        let has_changed = bucket.confirm_caller().await?;
        let Some(stored) = existing.filter(|_| has_changed).map(|found| &found.version().meta) else { return Ok(()) };
        let ignored = self.ignored_headers(bucket.access(), meta, stored);
        Box::pin(bucket.check_with_stored_tags(&stored.tags, ignored)).await
    }

    /// Answers an append without bytes, which leaves `found` as it is.
    async fn unchanged(
        &self,
        bucket: &mut AuthorisedBucket,
        found: OpenVersion,
        key: Option<SealingKey>,
    ) -> Result<PutObjectOutput, S3Error> {
        let found = found.unlocked(key).map_err(CallFailure::from)?;
        let VersionRow { order, null, reserved_id, mut facts, meta, .. } = found.version().clone();
        if !self.shows_digests(bucket).await {
            // The stored ETag can be the MD5 of the earlier bytes.
            facts.etag = ETag::new(Md5Digest::of(b"").to_hex());
        }
        let version = Published { order, null, reserved_id, ..Published::default() };
        Ok(self.output(bucket, &Appended { version, facts }, &meta).await)
    }

    async fn output(&self, bucket: &mut AuthorisedBucket, whole: &Appended, meta: &ObjectMeta) -> PutObjectOutput {
        let (facts, modified) = (&whole.facts, UnixMillis(whole.version.order.time));
        let shows_digests = self.shows_digests(bucket).await;
        PutObjectOutput {
            last_modified: None,
            etag: facts.etag.clone(),
            md5: None,
            checksum: object_checksum(facts, None).filter(|_| shows_digests),
            crc64: facts.crc64_xz.filter(|_| shows_digests),
            version_id: bucket.shown_id(whole.version.id()),
            encryption: shown_encryption(meta.encryption.as_ref(), self.put.settings.encryption.customer_key()),
            object_size: Some(facts.size),
            expiration: bucket.configuration().expiration(self.key.as_str(), modified, facts.size, meta),
        }
    }

    /// Returns whether the caller may see digests of the whole object. They also cover the earlier bytes, and a few
    /// bytes can be recovered from their CRC.
    async fn shows_digests(&self, bucket: &mut AuthorisedBucket) -> bool {
        self.offset == 0 || bucket.may_read_written(self.key).await
    }

    /// Replaces the object with an encrypted copy of itself, if the request's condition holds.
    async fn encrypt_existing(
        &mut self,
        bucket: &mut AuthorisedBucket,
        plain: &OpenVersion,
        encryption: &NewEncryption,
    ) -> Result<(), S3Error> {
        let version = plain.version();
        let readable = bucket.latest_version(self.key, BodyRange::From(0)).await?;
        if readable.version().order != version.order {
            return Err(S3ErrorCode::ServiceUnavailable.into());
        }
        let staged = stage_encrypted_copy(bucket, self.key, &readable, encryption).await?;
        let staged = if version.kind == VersionKind::Appendable { staged.appendable() } else { staged };
        let mut meta = ObjectMeta { encryption: Some(encryption.row.clone()), ..version.meta.clone() };
        admit(bucket, &mut meta)?;
        bucket.rely_on_exactly(self.key, version);
        let put = PutRequest { key: self.key.clone(), precondition: self.precondition.clone(), meta, checksum: None };
        match bucket.objects().put(&bucket.view(), put, &staged).await.map_err(CallFailure::from) {
            Ok(_) => {}
            Err(CallFailure::BucketChanged(_) | CallFailure::VersionChanged) => {
                return Err(S3ErrorCode::ServiceUnavailable.into());
            }
            Err(failure) => return Err(failure.into()),
        }
        // The copy can have another ETag than the one that the client has named.
        if self.precondition != Precondition::Unconditional {
            self.precondition = Precondition::Matches(staged.measured().etag());
        }
        bucket.authorise_again().await
    }
}

/// Returns the encryption of the whole object after the append. An existing object keeps its encryption. Only the
/// bucket's default can add one, because a request's own key could lock other readers out of the existing bytes.
async fn encryption_after(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    requested: &RequestedEncryption,
    existing: Option<&OpenVersion>,
) -> Result<Option<NewEncryption>, S3Error> {
    let Some(existing) = existing else { return new_encryption(exchange, bucket, requested).await };
    if let Some(row) = existing.version().meta.encryption.clone() {
        check_same_encryption(Some(&row), requested)?;
        let key = key_for_more_bytes(exchange, Some(&row), requested.customer_key()).await?;
        return Ok(key.map(|key| NewEncryption { row, key }));
    }
    let by_default = new_encryption(exchange, bucket, &RequestedEncryption::default()).await?;
    if requested.method.is_some() {
        check_same_encryption(by_default.as_ref().map(|new| &new.row), requested)?;
    }
    // In format 1, the shard could not verify that an encrypted copy replaces the very version that was read.
    if by_default.is_some() && !has_guards_format(exchange).await? {
        let message = "An append can encrypt an existing object when the upgrade of the cluster is finished.";
        return Err(S3Error::with_message(S3ErrorCode::NotImplemented, message));
    }
    Ok(by_default)
}

fn is_encrypted(found: &OpenVersion) -> bool {
    found.version().meta.encryption.is_some()
}

/// Returns the value that identifies the data key of an object; `None` if the object is missing or unencrypted.
fn key_id_of(existing: Option<&OpenVersion>) -> Option<Bytes> {
    Some(existing?.version().meta.encryption.as_ref()?.encryption_id.clone())
}

/// Returns the name prefixes of the headers to hide from policy conditions.
///
/// An append keeps the stored ACL, storage class and redirect. A header that asks for another value has no effect, so
/// it must not satisfy a condition. A header that asks for the stored value is accurate, and stays visible.
fn ignored_headers(bucket: &BucketAccess, requested: &ObjectMeta, stored: &ObjectMeta) -> Vec<&'static str> {
    let acl = |meta: &ObjectMeta| meta.acl.clone().unwrap_or_else(|| Acl::private(&meta.owner).encode());
    let inherits_public_acl = stored.acl.is_none() && bucket.inherited_acl().is_public();
    let acl_differs = inherits_public_acl || acl(requested) != acl(stored);
    let headers = [
        (acl_differs, "x-amz-acl"),
        (acl_differs, "x-amz-grant-"),
        (requested.class != stored.class, "x-amz-storage-class"),
        (requested.headers.website_redirect != stored.headers.website_redirect, "x-amz-website-redirect-location"),
    ];
    headers.into_iter().filter(|(differs, _)| *differs).map(|(_, prefix)| prefix).collect()
}
