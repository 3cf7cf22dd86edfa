//! `PUT /bucket/key?renameObject`: moves an object to another key in one step, so every reader finds the
//! object under exactly one of the two keys.

use cairn_bucket_logs::OperationLabel;
use cairn_catalog::command::{ETagCondition, HttpConditions};
use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::{LargeBody, ObjectMeta, VersionRow, VersioningMode};
use cairn_imports::through::IfMissing;
use cairn_model::buckets::Freshness;
use cairn_model::encryption::NewEncryption;
use cairn_objects::{RenameRequest, Staged};
use cairn_policy::{Acl, Action};
use cairn_s3::condition::{ReadConditions, RenamePreconditions};
use cairn_s3::operation::{RenameObject, RenameObjectOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::s3::Precondition;
use cairn_types::{ObjectKey, VersionId, VersionOrder};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, storage_headers};
use crate::renames::{RenameKeys, RenameToken};
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply};
use crate::steps::acl::{acl_headers, acl_of_private_replica};
use crate::steps::acl_rights::SharedObject;
use crate::steps::bucket_rules::{admit_inherited, missing_default_encryption, stage_encrypted_copy};
use crate::steps::manifest::refuse_write_back;
use crate::steps::manifest_contents::require_for_stored;
use crate::steps::preconditions::etag_condition;
use crate::steps::symlink::{Link, require_for_link};

impl Serve for RenameObject {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        // The right to write depends on the settings of the source. `check_kept_attributes` decides it.
        let mut rights = vec![
            Right::on_object(Action::GetObject, &self.source, None),
            Right::on_object(Action::DeleteObject, &self.source, None),
        ];
        rights.extend(Right::for_condition(&self.key, &self.destination_conditions.entity));
        DecidedBeforeServing {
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
        if self.source == self.key {
            let message = "The source and the destination of a rename must be different keys.";
            return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
        }
        let request = RenameRequest {
            key: self.key,
            source: self.source,
            source_conditions: source_conditions(self.source_conditions)?,
            conditions: destination_conditions(self.destination_conditions),
            owner: exchange.writer(),
            decided: None,
            lock: None,
            acl: None,
        };
        let line = exchange.begin_line(bucket.configuration(), OperationLabel::IndirectDelete, &request.source);
        let version = match self.client_token {
            Some(token) => rename_once(exchange, bucket, request, token).await,
            None => rename(exchange, bucket, &request).await,
        };
        line.end(bucket.configuration(), version.as_ref().map(|_| None));
        Ok(RenameObjectOutput { version_id: bucket.shown_id(version?) }.into())
    }
}

/// Renames the object and remembers the client token. A client that repeats its request to this gateway gets the first
/// answer again.
async fn rename_once(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    request: RenameRequest,
    text: String,
) -> Result<VersionId, S3Error> {
    let renames = exchange.gateway.renames();
    let keys = RenameKeys { key: request.key.clone(), source: request.source.clone() };
    let token = RenameToken { bucket: bucket.id(), caller: exchange.caller.principal().clone(), text };
    if let Some(version) = renames.done(&token, &keys)? {
        return Ok(version);
    }
    let version = rename(exchange, bucket, &request).await?;
    renames.keep(token, keys, version.clone());
    Ok(version)
}

/// Renames the object. Starts again if the source or the bucket's configuration changes meanwhile.
async fn rename(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    request: &RenameRequest,
) -> Result<VersionId, S3Error> {
    let mut copy = None;
    // `prepare_retry` ends the loop after `BUCKET_ATTEMPTS_MAX` attempts.
    loop {
        match try_rename(exchange, bucket, request, &mut copy).await {
            Ok(version) => return Ok(version),
            Err(failure) => bucket.prepare_retry(failure).await?,
        }
    }
}

/// The bytes of an unencrypted source, staged for the new key with the bucket's default encryption.
struct EncryptedCopy {
    source: VersionOrder,
    staged: Staged,
    encryption: NewEncryption,
}

/// Reads the source, checks the caller's rights for that version, and moves exactly that version. `copy` keeps the
/// encrypted bytes for the next attempt.
async fn try_rename(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    request: &RenameRequest,
    copy: &mut Option<EncryptedCopy>,
) -> Result<VersionId, CallFailure> {
    let found = match bucket.latest_version(&request.source, BodyRange::Nothing).await {
        Ok(found) => found,
        Err(error) => {
            check_kept_attributes(bucket, &request.key, &ObjectMeta::default()).await?;
            return Err(error.into());
        }
    };
    let source = found.version();
    if !bucket.checked_version(&request.source, None).covers(source.order) {
        // The source was replaced after the access check.
        return Err(CallFailure::VersionChanged);
    }
    if takes_away_id(bucket, request, source) {
        let right = Right::on_object(Action::DeleteObjectVersion, &request.source, Some(source.id()));
        bucket.require_for_attempt(right).await?;
    }
    check_kept_attributes(bucket, &request.key, &source.meta).await?;
    if let Some(large) = source.large() {
        refuse_write_back(bucket.configuration(), &request.key)?;
        require_for_stored(bucket, Link { key: &request.key, target: &request.source }, large).await?;
    }
    let lock = admit_inherited(bucket, source.meta.clone(), source.meta.lock.as_ref())?;
    bucket.prepare_removal(&request.source, &source.id()).await?;
    if request.conditions != HttpConditions::default() {
        let if_missing = if request.conditions.matches.is_some() { IfMissing::Fails } else { IfMissing::Proceeds };
        bucket.prepare_change(&request.key, None, if_missing).await?;
    }
    let view = bucket.view();
    if copy.as_ref().is_none_or(|copy| copy.source != source.order) {
        *copy = Box::pin(encrypted_copy(exchange, bucket, request, source)).await?;
    }
    let acl = acl_of_private_replica(source, &source.meta.owner).as_ref().map(Acl::encode);
    let request = RenameRequest { decided: Some(source.order), lock, acl, ..request.clone() };
    let renamed = match copy {
        None => bucket.objects().rename(&view, request).await,
        Some(EncryptedCopy { staged, encryption, .. }) => {
            bucket.objects().rename_and_encrypt(&view, request, staged, encryption.row.clone()).await
        }
    };
    Ok(renamed?.id())
}

/// Returns whether the rename removes a version that a plain delete of the source would keep.
fn takes_away_id(bucket: &AuthorisedBucket, request: &RenameRequest, source: &VersionRow) -> bool {
    !source.null || bucket.view().versioning_of(&[&request.source]) == VersioningMode::Enabled
}

/// Encrypts the bytes of `source` if the bucket's default demands that. An encrypted source keeps its encryption.
async fn encrypted_copy(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    request: &RenameRequest,
    source: &VersionRow,
) -> Result<Option<EncryptedCopy>, CallFailure> {
    if source.meta.encryption.is_some() {
        return Ok(None);
    }
    let Some(encryption) = missing_default_encryption(exchange, bucket, None).await? else { return Ok(None) };
    bucket.pin();
    let readable = bucket.latest_version(&request.source, BodyRange::From(0)).await?;
    if readable.version().order != source.order {
        return Err(CallFailure::VersionChanged);
    }
    let staged = stage_encrypted_copy(bucket, &request.key, &readable, &encryption).await?;
    bucket.confirm_caller().await?;
    // The ETag of a symlink stands for its target's key, not for its empty body. That of a manifest stands for its
    // segments.
    let keeps_etag = source.meta.symlink_target.is_some() || matches!(source.large(), Some(LargeBody::Static(_)));
    let staged = if keeps_etag { staged.with_etag(source.facts.etag.clone()) } else { staged };
    Ok(Some(EncryptedCopy { source: source.order, staged, encryption }))
}

/// Checks that the caller could upload an object with the same settings to `key`. Otherwise a caller could upload a
/// public object to `drafts/` and rename it to `private/`, where a policy forbids public objects.
async fn check_kept_attributes(
    bucket: &mut AuthorisedBucket,
    key: &ObjectKey,
    meta: &ObjectMeta,
) -> Result<(), S3Error> {
    let mut headers = acl_headers(bucket.access(), meta)?;
    let mut rights = vec![Right::on_object(Action::PutObject, key, None)];
    if !meta.tags.is_empty() {
        rights.push(Right::on_new_object(Action::PutObjectTagging, key));
    }
    if !headers.is_empty() {
        rights.push(Right::on_new_object(Action::PutObjectAcl, key));
    }
    headers.extend(storage_headers(meta));
    bucket.check_as_if_sent(rights, meta, headers).await?;
    if let Some(target) = &meta.symlink_target {
        require_for_link(bucket, Link { key, target }).await?;
    }
    SharedObject { bucket: bucket.access(), key, meta }.require_for_kept(bucket.exchange())
}

fn source_conditions(wanted: ReadConditions) -> Result<HttpConditions, S3Error> {
    Ok(HttpConditions {
        matches: wanted.if_match.map(|tags| etag_condition(tags, "x-amz-rename-source-if-match")).transpose()?,
        differs: wanted
            .if_none_match
            .map(|tags| etag_condition(tags, "x-amz-rename-source-if-none-match"))
            .transpose()?,
        modified_since: wanted.if_modified_since,
        unmodified_since: wanted.if_unmodified_since,
        ..HttpConditions::default()
    })
}

fn destination_conditions(wanted: RenamePreconditions) -> HttpConditions {
    let any = || Some(ETagCondition::Any);
    let (matches, differs) = match wanted.entity {
        Precondition::Unconditional => (None, None),
        Precondition::Absent => (None, any()),
        Precondition::Exists => (any(), None),
        Precondition::Matches(etag) => (Some(ETagCondition::Is(etag)), None),
        Precondition::Differs(etag) => (None, Some(ETagCondition::Is(etag))),
    };
    HttpConditions {
        matches,
        differs,
        modified_since: wanted.if_modified_since,
        unmodified_since: wanted.if_unmodified_since,
        ..HttpConditions::default()
    }
}
