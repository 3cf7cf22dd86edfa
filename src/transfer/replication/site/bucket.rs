//! A bucket of this cluster, with the parts of its configuration that replication uses.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::BucketFound;
use cairn_catalog::rows::{BucketAddress, BucketRow, BucketState, MigrationSwitches};
use cairn_objects::BucketView;
use cairn_types::record::{Record, record, record_enum};
use cairn_types::{CanonicalId, ClusterId};

use crate::homes::{WRITER_DOCUMENT, WriterDocument};
use crate::rules::{ReplicationRoute, Rules};

/// Name of the bucket document that holds [`AcceptedSources`].
pub const SOURCES_DOCUMENT: &str = "replication-sources";

record! {
    /// The sources that may replicate into a bucket even if the bucket's policy gives them no right.
    #[derive(Eq)]
    pub struct AcceptedSources {
        1 => pub sources: Vec<AcceptedSource>,
    }
}

record! {
    #[derive(Eq)]
    pub struct AcceptedSource {
        1 => pub bucket: BucketAddress,
        /// The source's owner. A bucket that another account creates under the same name is not accepted.
        2 => pub owner: CanonicalId,
        3 => pub acceptance: Acceptance,
    }
}

record_enum! {
    /// How a source got onto a bucket's list.
    pub enum Acceptance {
        /// The source is the destination of this bucket's one-way rule. It has no rights until a failover has moved the
        /// client writes to it. Then the source may add versions. It still cannot change or remove the versions that
        /// were written in this bucket.
        1 => Standby,
        /// The source's region has created this bucket, with the account `root` as its owner, and no administrator of
        /// this cluster has agreed yet.
        2 => Creator,
        /// An administrator of this cluster has agreed, or both buckets belong to one account.
        3 => Agreed,
    }
}

impl AcceptedSources {
    pub fn find(&self, bucket: &BucketAddress) -> Option<&AcceptedSource> {
        self.sources.iter().find(|source| source.bucket == *bucket)
    }

    /// Returns whether `bucket` is on the list with an acceptance other than `Standby`.
    pub fn accepts(&self, bucket: &BucketAddress) -> bool {
        self.find(bucket).is_some_and(|source| source.acceptance != Acceptance::Standby)
    }

    /// Finds the list of accepted sources among the documents of a bucket. If the list's document cannot be read,
    /// returns an empty list, so no source is accepted.
    pub fn of_documents(documents: &[(String, Bytes)]) -> Self {
        let document = documents.iter().find(|(name, _)| name == SOURCES_DOCUMENT);
        document.and_then(|(_, bytes)| Self::decode(bytes.clone()).ok()).unwrap_or_default()
    }

    /// Returns whether a linked region has created the bucket without the agreement of an administrator.
    pub fn has_creator(&self) -> bool {
        self.sources.iter().any(|source| source.acceptance == Acceptance::Creator)
    }
}

/// A bucket of this cluster under one configuration version. Once the configuration changes, the shards refuse requests
/// that use this value.
#[derive(Clone, PartialEq, Debug)]
pub struct LocalBucket {
    pub address: BucketAddress,
    pub view: BucketView,
    pub row: BucketRow,
    /// The configuration documents, each with its name.
    pub documents: Vec<(String, Bytes)>,
    /// The destinations of the bucket's rules. The list is also empty if the rules cannot be read.
    pub routes: Vec<Arc<ReplicationRoute>>,
}

impl LocalBucket {
    pub fn of(cluster: ClusterId, found: BucketFound) -> Self {
        let BucketFound { bucket, row, documents, .. } = found;
        let mut routes = Rules::of_documents(&documents).map(|rules| rules.routes()).unwrap_or_default();
        // A suspended migration leaves its source alone.
        if MigrationSwitches::of(&documents).is_some_and(|switches| switches.is_suspended()) {
            routes.iter_mut().for_each(|route| route.paused |= route.write_back.is_some());
        }
        Self {
            address: BucketAddress { cluster, namespace: row.namespace.clone(), name: row.name.as_str().to_owned() },
            view: BucketView {
                id: bucket,
                config_version: row.config_version,
                versioning: row.settings.versioning,
                // An arriving version keeps its id, also under a key that the bucket excludes from versioning.
                exclusions: None,
                object_lock: row.settings.object_lock,
                requester: None,
                checked: Vec::new(),
            },
            routes: routes.into_iter().map(Arc::new).collect(),
            row,
            documents,
        }
    }

    pub fn is_being_deleted(&self) -> bool {
        self.row.state == BucketState::Deleting
    }

    pub fn document(&self, name: &str) -> Option<&Bytes> {
        self.documents.iter().find(|(known, _)| known == name).map(|(_, document)| document)
    }

    pub fn route_to(&self, destination: &BucketAddress) -> Option<&Arc<ReplicationRoute>> {
        self.routes.iter().find(|route| route.destination == *destination)
    }

    pub fn sources(&self) -> AcceptedSources {
        AcceptedSources::of_documents(&self.documents)
    }

    /// Returns whether a failover, planned or not, has ever moved the client writes between this bucket and `partner`.
    pub(super) fn has_failed_over_with(&self, partner: &BucketAddress) -> bool {
        let writer = WriterDocument::decode(self.document(WRITER_DOCUMENT).cloned().unwrap_or_default());
        writer.is_ok_and(|writer| writer.partner(partner).is_some_and(|partner| partner.is_exclusive))
    }
}
