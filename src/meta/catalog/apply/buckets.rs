//! Creates, configures and deletes buckets, in the root shard.

use cairn_types::{BucketId, ConfigVersion};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity::check_account;
use super::job::{forget_bucket, index_rules};
use super::quota::check_new_bucket;
use crate::command::{BucketScope, CreateBucket, FinishDeleteBucket, SetBucketDocument, SetBucketState};
use crate::format::{CHOSEN_COMPARTMENT_FORMAT, COMPARTMENT_FORMAT};
use crate::keys::{
    account_key, bucket_document_key, bucket_key, bucket_name_key, deleted_bucket_key, owned_bucket_key, prefix_range,
};
use crate::limits::DOCUMENT_BYTES_MAX;
use crate::reply::{BucketChanged, Refusal};
use crate::rows::{
    AccountRow, BucketDocumentRow, BucketNameRow, BucketRow, BucketSettings, BucketState, DeletedBucketRow,
};

/// Creates a bucket. The shards that hold object keys learn of the bucket only later, from a `RecordConfiguration`
/// command.
pub(super) fn create(draft: &mut Draft<'_>, command: &CreateBucket) -> Result<BucketChanged, Halt> {
    let documents = &command.documents;
    let bad_document = |(_, document): &(_, bytes::Bytes)| document.len() > DOCUMENT_BYTES_MAX;
    if command.namespace.contains('\0') || command.name.as_str().is_empty() || documents.iter().any(bad_document) {
        return refuse(Refusal::OutOfBounds);
    }
    check_account(draft, &command.owner)?;
    let name_key = bucket_name_key(&command.namespace, &command.name);
    if let Some(taken) = draft.get::<BucketNameRow>(&name_key)? {
        return Err(name_taken(draft, command, taken.bucket)?.into());
    }
    let key = bucket_key(command.bucket);
    let used = draft.get::<BucketRow>(&key)?.is_some()
        || draft.get::<DeletedBucketRow>(&deleted_bucket_key(command.bucket))?.is_some();
    if used || command.bucket == BucketId(0) {
        return refuse(Refusal::IdTaken);
    }
    check_new_bucket(draft, &command.owner, &command.namespace)?;
    let version = ConfigVersion(1);
    let row = BucketRow {
        name: command.name.clone(),
        namespace: command.namespace.clone(),
        owner: command.owner.clone(),
        region: command.region.clone(),
        created: draft.now,
        state: BucketState::Active,
        config_version: version,
        settings: first_settings(draft, command)?,
        ..BucketRow::default()
    };
    let name = BucketNameRow { bucket: command.bucket };
    draft.put(name_key, &name);
    draft.put(owned_bucket_key(&command.owner, &command.namespace, &command.name), &name);
    draft.put(key, &row);
    for (sub_resource, document) in documents {
        let row = BucketDocumentRow { document: document.clone(), version, ..BucketDocumentRow::default() };
        draft.put(bucket_document_key(command.bucket, sub_resource), &row);
    }
    index_rules(draft, command.bucket, documents.iter().map(|(name, _)| (name.as_str(), true)))?;
    Ok(changed(draft, command.bucket, version))
}

/// Adds the owner's default compartment, unless the command names one. The shard does this, so that buckets made by a
/// migration or for replication get the default too.
fn first_settings(draft: &Draft<'_>, command: &CreateBucket) -> Result<BucketSettings, Halt> {
    let mut settings = command.settings.clone();
    if settings.compartment.is_some() && draft.has_reached(CHOSEN_COMPARTMENT_FORMAT)? {
        settings.compartment.take_if(|path| path == "/");
    } else if draft.has_reached(COMPARTMENT_FORMAT)? {
        let owner = draft.get::<AccountRow>(&account_key(&command.owner))?;
        settings.compartment = owner.and_then(|owner| owner.default_compartment);
    }
    Ok(settings)
}

/// Returns the refusal to send when the bucket name is already taken.
fn name_taken(draft: &Draft<'_>, command: &CreateBucket, bucket: BucketId) -> Result<Refusal, Halt> {
    let row: BucketRow = draft.required(&bucket_key(bucket))?;
    Ok(match row.state {
        _ if row.owner != command.owner => Refusal::BucketExists,
        BucketState::Deleting => Refusal::BucketBusy,
        BucketState::Active => Refusal::BucketOwnedByYou(BucketScope { bucket, config_version: row.config_version }),
    })
}

/// Sets or removes a sub-resource of a bucket, such as its policy.
pub(super) fn set_document(draft: &mut Draft<'_>, command: &SetBucketDocument) -> Result<BucketChanged, Halt> {
    if command.document.as_ref().is_some_and(|document| document.len() > DOCUMENT_BYTES_MAX) {
        return refuse(Refusal::OutOfBounds);
    }
    let key = bucket_key(command.bucket);
    let Some(mut row) = draft.get::<BucketRow>(&key)? else {
        return refuse(Refusal::NoSuchBucket);
    };
    if row.state == BucketState::Deleting {
        return refuse(Refusal::BucketBusy);
    }
    if command.expected != ConfigVersion(0) && command.expected != row.config_version {
        return Err(Refusal::ConfigurationChanged(row.config_version).into());
    }
    row.config_version = row.config_version.next();
    if let Some(settings) = &command.settings {
        row.settings = settings.clone();
    }
    if !command.sub_resource.is_empty() {
        index_rules(draft, command.bucket, [(command.sub_resource.as_str(), command.document.is_some())])?;
        let document_key = bucket_document_key(command.bucket, &command.sub_resource);
        match &command.document {
            None => draft.delete(document_key),
            Some(document) => {
                let (document, version) = (document.clone(), row.config_version);
                draft.put(document_key, &BucketDocumentRow { document, version, ..BucketDocumentRow::default() });
            }
        }
    }
    draft.put(key, &row);
    Ok(changed(draft, command.bucket, row.config_version))
}

/// Begins the deletion of a bucket, or cancels the deletion.
pub(super) fn set_state(draft: &mut Draft<'_>, command: &SetBucketState) -> Result<BucketChanged, Halt> {
    let key = bucket_key(command.bucket);
    let Some(mut row) = draft.get::<BucketRow>(&key)? else {
        return refuse(Refusal::NoSuchBucket);
    };
    if row.state != command.state {
        let deletion = deleted_bucket_key(command.bucket);
        match command.state {
            BucketState::Deleting => draft.put(deletion, &DeletedBucketRow::default()),
            BucketState::Active => draft.delete(deletion),
        }
        row.state = command.state;
        row.config_version = row.config_version.next();
        draft.put(key, &row);
    }
    Ok(changed(draft, command.bucket, row.config_version))
}

/// Removes a bucket. The sender of the command must first have closed the bucket to writes in every shard ("sealed"
/// it). A `DeletedBucketRow` stays until the shards have removed their seals.
pub(super) fn finish_delete(draft: &mut Draft<'_>, command: &FinishDeleteBucket) -> Result<(), Halt> {
    let key = bucket_key(command.bucket);
    let Some(row) = draft.get::<BucketRow>(&key)? else { return Ok(()) };
    if row.state != BucketState::Deleting {
        return refuse(Refusal::BucketBusy);
    }
    draft.delete(bucket_name_key(&row.namespace, &row.name));
    draft.delete(owned_bucket_key(&row.owner, &row.namespace, &row.name));
    draft.delete_range(prefix_range(bucket_document_key(command.bucket, "").to_vec()));
    draft.delete(key);
    draft.put(deleted_bucket_key(command.bucket), &DeletedBucketRow { deleted: Some(draft.index) });
    super::metering::forget_charges(draft, command.bucket)?;
    forget_bucket(draft, command.bucket)
}

fn changed(draft: &Draft<'_>, bucket: BucketId, config_version: ConfigVersion) -> BucketChanged {
    BucketChanged { bucket, config_version, at: draft.index, ..BucketChanged::default() }
}
