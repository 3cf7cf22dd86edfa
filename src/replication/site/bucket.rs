//! A bucket of this cluster, with the parts of its configuration that replication uses.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::BucketFound;
use cairn_catalog::rows::{BucketAddress, BucketRow};
use cairn_objects::BucketView;
use cairn_types::ClusterId;
use cairn_types::record::{Record, record};

use crate::rules::{Route, Rules};

/// Name of the bucket document that holds [`AcceptedSources`].
pub const SOURCES_DOCUMENT: &str = "replication-sources";

record! {
    /// The buckets that may replicate into a bucket because an administrator of this cluster has agreed.
    #[derive(Eq)]
    pub struct AcceptedSources {
        1 => pub sources: Vec<BucketAddress>,
    }
}

/// A bucket of this cluster under one configuration version. Shards refuse it once there is a newer version.
#[derive(Clone, PartialEq, Debug)]
pub struct LocalBucket {
    pub address: BucketAddress,
    pub view: BucketView,
    pub row: BucketRow,
    /// The configuration documents, each with its name.
    pub documents: Vec<(String, Bytes)>,
    /// The destinations of the bucket's rules. The list is also empty if the rules cannot be read.
    pub routes: Vec<Arc<Route>>,
}

impl LocalBucket {
    pub fn of(cluster: ClusterId, found: BucketFound) -> Self {
        let BucketFound { bucket, row, documents, .. } = found;
        let routes = Rules::of_documents(&documents).map(|rules| rules.routes()).unwrap_or_default();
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
            },
            routes: routes.into_iter().map(Arc::new).collect(),
            row,
            documents,
        }
    }

    pub fn document(&self, name: &str) -> Option<&Bytes> {
        self.documents.iter().find(|(known, _)| known == name).map(|(_, document)| document)
    }

    pub fn route_to(&self, destination: &BucketAddress) -> Option<&Arc<Route>> {
        self.routes.iter().find(|route| route.destination == *destination)
    }

    /// Returns the sources that an administrator has accepted. A document that cannot be read accepts nobody.
    pub fn sources(&self) -> AcceptedSources {
        let document = self.document(SOURCES_DOCUMENT).cloned().unwrap_or_default();
        AcceptedSources::decode(document).unwrap_or_default()
    }
}
