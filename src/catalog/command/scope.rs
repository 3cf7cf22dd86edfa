//! The key that a command or query is about.

use cairn_types::record::record;
use cairn_types::{BucketId, ConfigVersion, ObjectKey};

use crate::rows::Requester;

record! {
    /// A key, and the configuration version under which the request was authorised.
    #[derive(Eq)]
    pub struct KeyScope without unknown {
        1 => pub bucket: BucketId,
        2 => pub key: ObjectKey,
        /// The bucket's configuration version at the time the gateway authorised the request. A shard that has recorded
        /// a newer version refuses the request.
        3 => pub config_version: ConfigVersion,
        /// The request, for the bucket's feed. Gateways set it only for buckets whose feed has readers.
        4 => pub requester: Option<Box<Requester>>,
    }
}
