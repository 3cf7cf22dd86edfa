//! Gives policy conditions the values that are not in a request's head: the settings of a multipart upload or of a
//! stored object, and the ETag of one key in DeleteObjects.

use std::sync::Arc;

use cairn_catalog::query::{BodyRange, LookupTarget, PartTarget};
use cairn_catalog::rows::{Encryption, EncryptionMode, ObjectMeta, UploadOrigin};
use cairn_objects::{ObjectError, ReadRequest};
use cairn_policy::{Action, BucketAccess};
use cairn_runtime::boxed;
use cairn_s3::condition::ETagMatch;
use cairn_s3::encryption::RequestedEncryption;
use cairn_s3::header::parse_iso_date;
use cairn_s3::lock::LegalHold;
use cairn_s3::operation::DeleteTarget;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::{CannedAcl, Retention, StorageClass};
use cairn_types::{BucketName, ObjectKey, UnixMillis, UploadId};

use super::{Admitted, AuthorisedBucket};
use crate::access::conditions::{KMS_KEY_HEADER, LEGAL_HOLD_HEADER, LOCK_MODE_HEADER, RETAIN_UNTIL_HEADER};
use crate::access::right::{Right, RightTarget};
use crate::request::{CallFailure, ConditionOverrides, UploadValues};
use crate::steps::acl::acl_headers;
use crate::steps::encryption::choose_encryption;

/// The names of all other headers about encryption begin with this one.
pub(super) const ENCRYPTION_HEADER: &str = "x-amz-server-side-encryption";

/// A default retention counts from a moment shortly before its upload began. Dates that differ by less are the same.
const SAME_DATE_MS: u64 = 60_000;

/// How far an upload has come.
#[derive(Clone, Copy)]
struct Progress {
    began: UnixMillis,
    is_completed: bool,
}

impl AuthorisedBucket {
    /// Checks the rights for one key of DeleteObjects. Conditions see the key's ETag as `s3:if-match`. Returns a copy
    /// of `self` that is authorised for this key only.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn authorised_to_delete(&self, target: &DeleteTarget) -> Result<Self, S3Error> {
        let rights = Right::to_delete(&target.key, target.version_id.clone(), &target.conditions);
        let if_match = match &target.conditions.etag {
            None => return self.authorised_for(rights).await,
            Some(ETagMatch::Any) => "*".to_owned(),
            Some(ETagMatch::OneOf(tags)) => tags.iter().map(|tag| tag.quoted()).collect::<Vec<_>>().join(", "),
        };
        let mut with_etag = self.clone();
        Arc::make_mut(&mut with_etag.exchange.facts).overrides.stored_headers = vec![("if-match", if_match)];
        with_etag.authorised_for(rights).await
    }

    /// If a copy has reached `source` through a symlink, checks the copy's rights as if it had named the target. The
    /// segments of a large object get the same check when they are read.
    ///
    /// # Errors
    /// `AccessDenied`
    #[boxed]
    pub(crate) async fn check_followed_source(&mut self, source: &Admitted) -> Result<(), S3Error> {
        if source.followed_to().is_none() && source.joined().is_none() {
            return Ok(());
        }
        // A retry of the write does not repeat this check.
        self.reload_and_authorise().await?;
        source.joined().inspect(|joined| joined.copy_to(self));
        let Some(target) = source.followed_to() else { return Ok(()) };
        let mut direct = self.clone();
        Arc::make_mut(&mut direct.exchange.facts).overrides.source_key = Some(target.clone());
        self.check_for_attempt(direct).await
    }

    /// Checks the rights of a copy as if it had named a segment as its source.
    #[boxed]
    pub(super) async fn check_copied_segment(&self, bucket: &BucketName, key: &ObjectKey) -> Result<(), S3Error> {
        let mut direct = self.clone();
        let overrides = &mut Arc::make_mut(&mut direct.exchange.facts).overrides;
        overrides.source_bucket = Some(bucket.clone());
        overrides.source_key = Some(key.clone());
        direct.authorise_again().await
    }

    /// Requires further `rights`. From here on, conditions see `headers`, which describe `meta`, as the request's.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn require_as_if_sent(
        &mut self,
        rights: Vec<Right>,
        meta: &ObjectMeta,
        headers: Vec<(&'static str, String)>,
    ) -> Result<(), S3Error> {
        let overrides = &mut Arc::make_mut(&mut self.exchange.facts).overrides;
        overrides.stored_headers = headers;
        overrides.inferred_from = Some(Arc::new(meta.clone()));
        self.require(rights).await
    }

    /// Requires the right to set the bucket's ACL. From here on, conditions see `acl` as the header `x-amz-acl`.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn require_to_set_acl(&mut self, acl: CannedAcl) -> Result<(), S3Error> {
        Arc::make_mut(&mut self.exchange.facts).overrides.stored_headers = vec![("x-amz-acl", acl.as_str().to_owned())];
        self.require(vec![Right::on_bucket(Action::PutBucketAcl)]).await
    }

    /// Reads the settings of the upload that the request continues, if the operation has such condition keys. The
    /// settings never change, so they are read only once. A missing upload has no settings.
    pub(super) async fn read_upload_values(&mut self) -> Result<(), CallFailure> {
        let facts = &self.exchange.facts;
        if facts.keys.of_upload.is_empty() || facts.overrides.upload.is_some() {
            return Ok(());
        }
        let named = self.rights.iter().find_map(|right| match &right.target {
            RightTarget::Upload(key, Some(upload)) => Some((key, *upload)),
            _ => None,
        });
        let Some((key, upload)) = named else { return Ok(()) };
        let (values, inferred_from) = match Box::pin(self.settings_of_upload(key, upload)).await {
            Ok((meta, Some(origin), state)) => (sent_values(origin, meta, state), None),
            Ok((meta, None, state)) => (inferred_values(self.access(), &meta, state)?, Some(Arc::new(meta))),
            Err(ObjectError::NoSuchUpload) => (UploadValues::default(), None),
            Err(error) => return Err(error.into()),
        };
        let overrides = &mut Arc::make_mut(&mut self.exchange.facts).overrides;
        overrides.upload = Some(Arc::new(values));
        overrides.inferred_from = inferred_from;
        Ok(())
    }

    /// Returns the metadata of the upload's object, and the headers that began the upload if they are stored.
    async fn settings_of_upload(
        &self,
        key: &ObjectKey,
        upload: UploadId,
    ) -> Result<(ObjectMeta, Option<UploadOrigin>, Progress), ObjectError> {
        match self.objects().upload(&self.view(), key, upload).await {
            // A client may repeat a CompleteMultipartUpload that has succeeded. The object then has the settings.
            Err(ObjectError::NoSuchUpload) => {
                let target = LookupTarget::Part(Box::new(PartTarget { upload, number: 1, ..PartTarget::default() }));
                let request = ReadRequest { key: key.clone(), target, body: BodyRange::Nothing };
                let found = self.objects().open(&self.view(), request).await?;
                let version = found.version();
                let began = UnixMillis(version.reserved_id.unwrap_or(version.order).time);
                Ok((version.meta.clone(), None, Progress { began, is_completed: true }))
            }
            open => open.map(|row| (row.meta, row.origin, Progress { began: row.initiated, is_completed: false })),
        }
    }

    /// Decides again after `denial`, if the conditions saw stored settings that equal the bucket's defaults.
    ///
    /// A request without these headers stores the same object, and so needs no other right. Either may have been sent.
    /// The lock of a completed upload is also left out, because it may have been set later.
    pub(super) async fn check_without_defaults(&mut self, denial: S3Error) -> Result<(), S3Error> {
        let facts = Arc::clone(&self.exchange.facts);
        let Some(meta) = &facts.overrides.inferred_from else { return Err(denial) };
        let default = choose_encryption(&self.exchange, self, &RequestedEncryption::default()).await.ok().flatten();
        let is_default_encryption = default.zip(meta.encryption.as_ref()).is_some_and(|(it, row)| it.is_method_of(row));
        let rule = self.bucket.retention.as_ref().ok().copied().flatten();
        let (upload, lock) = (facts.overrides.upload.as_ref(), meta.lock.as_ref());
        let is_completed = upload.is_some_and(|upload| upload.is_completed);
        let default_retention = rule.zip(upload).map(|(rule, upload)| rule.starting_at(upload.began));
        let hides_retention = lock.and_then(|lock| lock.retention).is_some_and(|own| {
            let is_like = |it: Retention| it.mode == own.mode && it.until.0.abs_diff(own.until.0) < SAME_DATE_MS;
            is_completed || default_retention.is_some_and(is_like)
        });
        let all: [(bool, Hide); 3] = [
            (is_default_encryption, hide_encryption),
            (hides_retention, hide_retention),
            (is_completed && lock.is_some_and(|lock| lock.legal_hold), hide_legal_hold),
        ];
        let possible: Vec<Hide> =
            all.into_iter().filter_map(|(is_possible, hide)| is_possible.then_some(hide)).collect();
        for subset in 1..1_usize << possible.len() {
            for (_, hide) in possible.iter().enumerate().filter(|(at, _)| subset >> at & 1 == 1) {
                hide(&mut Arc::make_mut(&mut self.exchange.facts).overrides);
            }
            let checked = self.check_both_stages().await;
            self.exchange.facts = Arc::clone(&facts);
            if !checked.as_ref().is_err_and(|error| error.code == S3ErrorCode::AccessDenied) {
                return checked;
            }
        }
        Err(denial)
    }
}

/// Takes one setting out of the stored values.
type Hide = fn(&mut ConditionOverrides);

fn hide_encryption(overrides: &mut ConditionOverrides) {
    overrides.stored_headers.retain(|(name, _)| !name.starts_with(ENCRYPTION_HEADER));
    if let Some(upload) = &mut overrides.upload {
        Arc::make_mut(upload).headers.retain(|(name, _)| !name.starts_with(ENCRYPTION_HEADER));
    }
}

fn hide_retention(overrides: &mut ConditionOverrides) {
    if let Some(upload) = overrides.upload.as_mut().map(Arc::make_mut) {
        upload.headers.retain(|(name, _)| name != LOCK_MODE_HEADER);
        upload.retain_until = None;
    }
}

fn hide_legal_hold(overrides: &mut ConditionOverrides) {
    if let Some(upload) = &mut overrides.upload {
        Arc::make_mut(upload).headers.retain(|(name, _)| name != LEGAL_HOLD_HEADER);
    }
}

/// Returns the values of the request that began an upload.
fn sent_values(origin: UploadOrigin, meta: ObjectMeta, Progress { began, is_completed }: Progress) -> UploadValues {
    let date = origin.headers.iter().find(|(name, _)| name == RETAIN_UNTIL_HEADER);
    let retain_until = date.and_then(|(_, date)| parse_iso_date(date));
    UploadValues { headers: origin.headers, tags: meta.tags, retain_until, began, is_completed }
}

/// Returns the values of a request that would give an object `meta`.
fn inferred_values(
    bucket: &BucketAccess,
    meta: &ObjectMeta,
    Progress { began, is_completed }: Progress,
) -> Result<UploadValues, S3Error> {
    let mut headers = acl_headers(bucket, meta)?;
    if meta.acl.is_some() && headers.is_empty() {
        // The requested ACL grants only the owner. If that is the bucket's owner, two canned ACLs give this result.
        headers.push(("x-amz-acl", CannedAcl::Private.as_str().to_owned()));
        if meta.owner == bucket.owner {
            headers.push(("x-amz-acl", CannedAcl::BucketOwnerFullControl.as_str().to_owned()));
        }
    }
    headers.extend(storage_headers(meta));
    let retention = meta.lock.as_ref().and_then(|lock| lock.retention);
    headers.extend(retention.map(|retention| (LOCK_MODE_HEADER, retention.mode.as_str().to_owned())));
    if meta.lock.as_ref().is_some_and(|lock| lock.legal_hold) {
        headers.push((LEGAL_HOLD_HEADER, LegalHold::On.as_str().to_owned()));
    }
    let headers = headers.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    Ok(UploadValues {
        headers,
        tags: meta.tags.clone(),
        retain_until: retention.map(|it| it.until),
        began,
        is_completed,
    })
}

/// Returns an object's storage class, redirect and encryption as the headers of an upload.
pub(crate) fn storage_headers(meta: &ObjectMeta) -> Vec<(&'static str, String)> {
    let mut headers: Vec<_> = meta.encryption.iter().flat_map(encryption_headers).collect();
    if meta.class != StorageClass::Standard {
        headers.push(("x-amz-storage-class", meta.class.as_str().to_owned()));
    }
    if let Some(location) = &meta.headers.website_redirect {
        headers.push(("x-amz-website-redirect-location", String::from_utf8_lossy(location).into_owned()));
    }
    headers
}

fn encryption_headers(encryption: &Encryption) -> Vec<(&'static str, String)> {
    let kind = |name: &str| (ENCRYPTION_HEADER, name.to_owned());
    let key = || (KMS_KEY_HEADER, encryption.key_id.clone());
    match encryption.mode {
        EncryptionMode::Managed => vec![kind("AES256")],
        EncryptionMode::Kms => vec![kind("aws:kms"), key()],
        EncryptionMode::KmsDual => vec![kind("aws:kms:dsse"), key()],
        EncryptionMode::Customer => vec![("x-amz-server-side-encryption-customer-algorithm", "AES256".to_owned())],
    }
}
