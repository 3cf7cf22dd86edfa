//! Copies the configuration of a carried account's replicated buckets: policy, ACL, CORS rules and so on.
//!
//! A *carried* account exists in both of two linked regions, and can be changed only in one of them, its *home*.
//!
//! The configuration is copied from the account's home to the bucket of the same name and owner in the other region.
//! Versioning, replication, lifecycle, inventory, notification and logging are set in each region separately.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::format::{EVENTS_FORMAT, USER_METADATA_FORMAT};
use cairn_catalog::rows::{BucketAddress, BucketSettings, Quota, QuotaHolder, VersioningMode};
use cairn_metadata::{quota, set_bucket_document};
use cairn_model::buckets::Bucket;
use cairn_model::failover::COPY_DOCUMENT;
use cairn_model::user_metadata;
use cairn_replication::homes::WRITER_DOCUMENT;
use cairn_replication::rules::Rules;
use cairn_replication::site::LocalBucket;
use cairn_s3::operation::BucketConfiguration;
use cairn_types::record::record;

use super::{HomeError, PeerRegion};

/// The documents that are copied, in the order of copying: those that restrict access come first.
const CARRIED: [BucketConfiguration; 9] = [
    BucketConfiguration::Process,
    BucketConfiguration::PublicAccessBlock,
    BucketConfiguration::Policy,
    BucketConfiguration::OwnershipControls,
    BucketConfiguration::Encryption,
    BucketConfiguration::ObjectLock,
    BucketConfiguration::Cors,
    BucketConfiguration::RequestPayment,
    BucketConfiguration::Tagging,
];

/// More documents that are copied, once the receiving region has reached [`EVENTS_FORMAT`]. Until then they count as a
/// difference between the regions, and the rest of the account is still copied.
const CARRIED_LATER: [BucketConfiguration; 8] = [
    BucketConfiguration::Referer,
    BucketConfiguration::Website,
    BucketConfiguration::Abac,
    BucketConfiguration::Accelerate,
    BucketConfiguration::Analytics,
    BucketConfiguration::IntelligentTiering,
    BucketConfiguration::Metrics,
    BucketConfiguration::Style,
];

/// Returns the names of all documents that are copied, in the order of copying. The keys for temporary URLs stay
/// behind, because they are sealed with the key of this cluster.
fn carried_names() -> impl Iterator<Item = &'static str> {
    CARRIED.into_iter().chain(CARRIED_LATER).map(BucketConfiguration::parameter).chain([user_metadata::DOCUMENT])
}

record! {
    /// The part of a bucket's configuration that is copied to the other region.
    pub struct BucketImage {
        /// The values of `settings.versioning` and `settings.local_quota` are ignored.
        1 => pub settings: BucketSettings,
        2 => pub documents: BTreeMap<String, Bytes>,
    }
}

impl BucketImage {
    pub(super) fn of(settings: &BucketSettings, documents: &[(String, Bytes)]) -> Self {
        let travels = |name: &str| carried_names().any(|carried| carried == name);
        Self {
            settings: BucketSettings { versioning: VersioningMode::default(), local_quota: None, ..settings.clone() },
            documents: documents.iter().filter(|(name, _)| travels(name)).cloned().collect(),
            ..Self::default()
        }
    }

    /// Names a setting that a region of format 2 would drop, and so serve objects that the setting closes.
    pub(super) fn guard_of_format_3(&self) -> Option<&'static str> {
        if self.documents.contains_key(BucketConfiguration::Process.parameter()) {
            return Some("separators of styles, or the protection of originals");
        }
        self.settings.demands_restores.then_some("archived objects without direct reads")
    }

    /// Returns the configuration that `copy` must get. Object lock stays on if `copy` has it, because object lock can
    /// never be turned off.
    pub(super) fn wanted_for(mut self, copy: &Self) -> Self {
        self.settings.object_lock |= copy.settings.object_lock;
        self
    }
}

/// Returns whether a bucket replicates to `twin`, or is paired with it for failover.
pub(super) fn is_tied_to(bucket: &Bucket, twin: &BucketAddress) -> bool {
    bucket.writer.as_ref().is_ok_and(|writer| writer.partner(twin).is_some())
        || Rules::of_documents(&bucket.documents).is_ok_and(|rules| rules.has_destination(twin))
}

impl PeerRegion {
    /// Gives `bucket` the configuration from the account's home. If `wanted` is `None`, stops marking the present
    /// configuration as a copy, so that clients may change it again.
    pub(super) async fn copy_configuration(
        &self,
        bucket: &LocalBucket,
        wanted: Option<&BucketImage>,
    ) -> Result<(), HomeError> {
        let mut changes = Vec::new();
        if wanted.is_some() != bucket.document(COPY_DOCUMENT).is_some() {
            changes.push(document_change(COPY_DOCUMENT, wanted.map(|_| Bytes::from_static(b"copy"))));
        }
        changes.extend(wanted.map(|wanted| changes_towards(bucket, wanted)).unwrap_or_default());
        self.apply_in_order(bucket, changes).await
    }

    /// Gives `bucket` a configuration, without marking it as a copy.
    pub(super) async fn set_configuration(&self, bucket: &LocalBucket, wanted: &BucketImage) -> Result<(), HomeError> {
        self.apply_in_order(bucket, changes_towards(bucket, wanted)).await
    }

    /// Copies the configuration of a source bucket to its new destination, if the destination is in the account's home
    /// region. All later copying goes from the home to the other region. So without this step, the new bucket's empty
    /// configuration would replace the source's.
    pub(super) async fn fill_blank_configuration(
        &self,
        bucket: &LocalBucket,
        source: &BucketAddress,
        wanted: &BucketImage,
    ) -> Result<(), HomeError> {
        let present = BucketImage::of(&bucket.row.settings, &bucket.documents);
        let is_blank = present.documents.is_empty() && present.settings.acl.is_none();
        let is_new = bucket.routes.is_empty() && bucket.document(WRITER_DOCUMENT).is_none();
        if !is_blank || !is_new || source.name != bucket.address.name {
            return Ok(());
        }
        let mut wanted = wanted.clone().wanted_for(&present);
        wanted.settings.quota_bytes = present.settings.quota_bytes.or(wanted.settings.quota_bytes);
        wanted.settings.quota_objects = present.settings.quota_objects.or(wanted.settings.quota_objects);
        self.apply_in_order(bucket, changes_towards(bucket, &wanted)).await
    }

    /// Fails if somebody else changes the bucket's configuration meanwhile.
    async fn apply_in_order(&self, bucket: &LocalBucket, changes: Vec<SetBucketDocument>) -> Result<(), HomeError> {
        let mut expected = bucket.row.config_version;
        for change in changes {
            let needs_format = CARRIED_LATER.iter().any(|kind| kind.parameter() == change.sub_resource);
            if needs_format && self.own_format().await? < EVENTS_FORMAT {
                continue;
            }
            if change.sub_resource == user_metadata::DOCUMENT && self.own_format().await? < USER_METADATA_FORMAT {
                continue;
            }
            let new_quota = change.settings.as_ref().map(Quota::of_bucket);
            let change = SetBucketDocument { bucket: bucket.view.id, expected, ..change };
            let session = self.model.objects().session();
            expected = set_bucket_document(session, change, self.deadline()).await?.config_version;
            if new_quota.is_some_and(|new| new != Quota::of_bucket(&bucket.row.settings)) {
                quota::enforce(session, &QuotaHolder::Bucket(bucket.view.id)).await?;
            }
        }
        Ok(())
    }
}

fn changes_towards(bucket: &LocalBucket, wanted: &BucketImage) -> Vec<SetBucketDocument> {
    let mut changes = Vec::new();
    for name in carried_names() {
        if wanted.documents.get(name) != bucket.document(name) {
            changes.push(document_change(name, wanted.documents.get(name).cloned()));
        }
    }
    let present = &bucket.row.settings;
    let object_lock = present.object_lock || wanted.settings.object_lock;
    let settings = BucketSettings {
        versioning: present.versioning,
        object_lock,
        local_quota: present.local_quota.clone(),
        ..wanted.settings.clone()
    };
    if settings != *present {
        changes.push(SetBucketDocument { settings: Some(settings), ..SetBucketDocument::default() });
    }
    // The protection of originals ends only after the grants have narrowed.
    changes.sort_by_key(|change| {
        change.document.is_none() && change.sub_resource == BucketConfiguration::Process.parameter()
    });
    changes
}

fn document_change(name: &str, document: Option<Bytes>) -> SetBucketDocument {
    SetBucketDocument { sub_resource: name.to_owned(), document, ..SetBucketDocument::default() }
}
