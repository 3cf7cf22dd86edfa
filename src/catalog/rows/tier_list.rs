//! The root shard's list of tiers. A *tier* is a bucket on another S3 server that holds the bytes of cold versions.

use bytes::Bytes;
use cairn_types::record::{record, record_enum};

record_enum! {
    /// Decides whether versions move to a tier. A tier can be read in every state.
    pub enum TierState {
        1 => Open,
        /// All versions are brought back.
        2 => Recalling,
        /// Nothing moves, because the tier is being removed or is getting another endpoint.
        3 => Closed,
    }
}

record! {
    /// A bucket on another S3 server that holds the bytes of cold versions.
    #[derive(Eq)]
    pub struct TierRow {
        1 => pub name: String,
        2 => pub state: TierState,
        /// Scheme, host and port, such as `https://s3.example.com`.
        3 => pub endpoint: String,
        4 => pub bucket: String,
        /// The region in the signatures.
        5 => pub region: String,
        6 => pub access_key: String,
        /// The secret key, encrypted with the cluster key.
        7 => pub wrapped_secret: Bytes,
        /// The certificate authorities of the server as PEM; empty for those of the system.
        8 => pub authority: String,
        /// Whether requests name the bucket in the host instead of the path.
        9 => pub virtual_hosted: bool,
        /// The storage class that uploads ask the server for; empty for its default.
        10 => pub remote_class: String,
        /// Whether clients must restore a version before they can read it.
        11 => pub archive: bool,
        /// How long the object of a deleted version stays on the tier.
        12 => pub keep_deleted_millis: u64,
        /// Bytes per second for background transfers in each direction; 0 for no limit.
        13 => pub bandwidth: u64,
    }
}

impl TierRow {
    /// Returns whether both rows surely name the same bucket. With another access key, a name can mean the bucket of
    /// another account.
    pub fn has_location_of(&self, other: &Self) -> bool {
        (&self.endpoint, &self.bucket, self.virtual_hosted, &self.access_key)
            == (&other.endpoint, &other.bucket, other.virtual_hosted, &other.access_key)
    }
}

record! {
    /// All tiers of the cluster.
    #[derive(Eq)]
    pub struct TierList {
        /// Number of changes so far.
        1 => pub version: u64,
        /// In the order of their names.
        2 => pub tiers: Vec<TierRow>,
    }
}

impl TierList {
    pub fn find(&self, name: &str) -> Option<&TierRow> {
        self.tiers.iter().find(|tier| tier.name == name)
    }
}
