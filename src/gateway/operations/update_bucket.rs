//! Changes a bucket's metadata, public access, referer rules and keys for temporary URLs.
//!
//! # Invariants
//! All rights and limits are checked before the first write. Between two writes, the bucket is never more open than
//! before the request or after it: old keys go first, the ACL and the referer rules change in one command, and new keys
//! come last.

use bytes::Bytes;
use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::format::{EVENTS_FORMAT, USER_METADATA_FORMAT};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketSettings;
use cairn_metadata::{MetadataError, set_bucket_document};
use cairn_model::buckets::Freshness;
use cairn_model::failover::require_format_of_copy;
use cairn_model::temp_url::{self, KeySlots, forget_bucket_keys, log_key_changes};
use cairn_model::user_metadata;
use cairn_objects::BucketRefusal;
use cairn_policy::Action;
use cairn_s3::operation::{BucketConfiguration, BucketVersion, KeyChange, UpdateBucket, UpdateBucketOutput};
use cairn_s3::referer::RefererRules;
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, require_configurable, retry_on_change};
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply, catalog_failed};
use crate::steps::bucket_configuration::public_access;
use crate::steps::format::require_format;

impl Serve for UpdateBucket {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    /// The right for `public_access` is missing here, because its conditions need a value that the head lacks.
    fn access(&self) -> DecidedBeforeServing {
        let has_metadata = !self.metadata.is_empty() || self.temp_url_keys.iter().any(Option::is_some);
        let is_empty = !has_metadata && self.referers.is_none() && self.public_access.is_none();
        let wanted = [
            (has_metadata, Action::PutBucketTagging),
            (self.referers.is_some(), Action::PutBucketReferer),
            (is_empty, Action::ListBucket),
        ];
        let actions = wanted.into_iter().filter(|(is_wanted, _)| *is_wanted).map(|(_, action)| action);
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: actions.map(Right::on_bucket).collect(),
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        _: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        if let Some(wanted) = self.public_access {
            bucket.require_to_set_acl(public_access::canned_acl(wanted)).await?;
        }
        let mut condition = self.if_version;
        let version = retry_on_change!(bucket, attempt(&self, bucket, &mut condition))?;
        Ok(UpdateBucketOutput { version }.into())
    }
}

/// Makes the writes that the bucket still lacks. Clears `condition` after a write, which has changed the version.
async fn attempt(
    update: &UpdateBucket,
    bucket: &AuthorisedBucket,
    condition: &mut Option<BucketVersion>,
) -> Result<BucketVersion, CallFailure> {
    let exchange = bucket.exchange();
    let mut version = BucketVersion { bucket: bucket.id(), configuration: bucket.configuration().config_version };
    let writes = plan(update, bucket).await?;
    if condition.is_some_and(|wanted| wanted != version) {
        return Err(S3Error::new(S3ErrorCode::PreconditionFailed).into());
    }
    for write in writes {
        let changes_keys = write.sub_resource == temp_url::DOCUMENT;
        let command = SetBucketDocument { bucket: version.bucket, expected: version.configuration, ..write };
        let stored = set_bucket_document(exchange.gateway.objects().session(), command, exchange.deadline).await;
        exchange.gateway.buckets().forget(bucket.qualified_name());
        forget_bucket_keys(exchange.gateway.model(), bucket.qualified_name());
        version.configuration = match stored {
            Ok(scope) => scope.config_version,
            Err(MetadataError::Refused(Refusal::ConfigurationChanged(current))) => {
                return Err(CallFailure::BucketChanged(BucketRefusal::Stale(current)));
            }
            Err(error) => return Err(catalog_failed(&error).into()),
        };
        if let Some(caller) = exchange.caller.identity().filter(|_| changes_keys) {
            let holder = format!("bucket '{}' of account {}", update.bucket, caller.account_id());
            log_key_changes(&update.temp_url_keys, &holder, caller);
        }
        *condition = None;
    }
    Ok(version)
}

/// Checks all parts, and returns their writes in order. A part that the bucket has already needs no write.
async fn plan(update: &UpdateBucket, bucket: &AuthorisedBucket) -> Result<Vec<SetBucketDocument>, S3Error> {
    let access = access_write(update, bucket).await?;
    let metadata = metadata_write(update, bucket).await?;
    let keys = keys_write(&update.temp_url_keys, bucket).await?;
    // Each region has its own keys, so that a key can be revoked wherever it works.
    if access.is_some() || metadata.is_some() {
        require_configurable(&bucket.exchange().gateway, bucket.configuration()).await?;
    }
    let mut old_keys = None;
    if access.is_some() && keys.is_some() {
        let removals = update.temp_url_keys.each_ref().map(|change| change.as_ref().map(|_| KeyChange::Remove));
        old_keys = keys_write(&removals, bucket).await?;
    }
    let new_keys = keys.filter(|keys| Some(keys) != old_keys.as_ref());
    Ok([old_keys, access, metadata, new_keys].into_iter().flatten().collect())
}

/// Returns the one write for the referer rules and the ACL.
async fn access_write(update: &UpdateBucket, bucket: &AuthorisedBucket) -> Result<Option<SetBucketDocument>, S3Error> {
    let exchange = bucket.exchange();
    let present = bucket.configuration();
    let shown = present.referer_rules().ok().map(|rules| rules.map(RefererRules::hosts).unwrap_or_default());
    let mut write = None;
    // A tool that writes back the hosts that it has read must not wipe out the paths in rules of OSS.
    if let Some(hosts) = update.referers.as_ref().filter(|hosts| Some(*hosts) != shown.as_ref()) {
        require_format(exchange, EVENTS_FORMAT, "A referer rule").await?;
        require_format_of_copy(exchange.gateway.model(), &present.access.owner, EVENTS_FORMAT).await?;
        write = document_write(bucket, BucketConfiguration::Referer.parameter(), hosts.to_xml()?.map(Bytes::from));
    }
    if let Some(wanted) = update.public_access {
        let acl = public_access::acl_to_store(bucket, wanted).await?;
        if acl != present.settings.acl {
            write.get_or_insert_default().settings = Some(BucketSettings { acl, ..present.settings.clone() });
        }
    }
    Ok(write)
}

async fn metadata_write(
    update: &UpdateBucket,
    bucket: &AuthorisedBucket,
) -> Result<Option<SetBucketDocument>, S3Error> {
    if update.metadata.is_empty() {
        return Ok(None);
    }
    let exchange = bucket.exchange();
    let document = user_metadata::changed(bucket.configuration().document(user_metadata::DOCUMENT), &update.metadata)?;
    let write = document_write(bucket, user_metadata::DOCUMENT, document);
    if write.is_some() {
        require_format(exchange, USER_METADATA_FORMAT, "Metadata of a bucket").await?;
        require_format_of_copy(exchange.gateway.model(), &bucket.access().owner, USER_METADATA_FORMAT).await?;
    }
    Ok(write)
}

async fn keys_write(
    changes: &[Option<KeyChange>; 2],
    bucket: &AuthorisedBucket,
) -> Result<Option<SetBucketDocument>, S3Error> {
    if changes.iter().all(Option::is_none) {
        return Ok(None);
    }
    let exchange = bucket.exchange();
    let caller = exchange.caller.identity().ok_or(S3ErrorCode::AccessDenied)?;
    let slots = KeySlots::of_bucket(exchange.gateway.model(), bucket.configuration());
    if slots.touches_foreign_key(changes, caller) && !bucket.allows(Action::PutBucketPolicy) {
        let message = "Somebody else has set this key for temporary URLs. Changing it needs s3:PutBucketPolicy.";
        return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
    }
    let write = document_write(bucket, temp_url::DOCUMENT, slots.changed(changes, caller)?);
    if write.is_some() {
        require_format(exchange, USER_METADATA_FORMAT, "A key for temporary URLs").await?;
    }
    Ok(write)
}

fn document_write(bucket: &AuthorisedBucket, name: &str, document: Option<Bytes>) -> Option<SetBucketDocument> {
    let differs = bucket.configuration().document(name) != document.as_ref();
    differs.then(|| SetBucketDocument { sub_resource: name.to_owned(), document, ..SetBucketDocument::default() })
}
