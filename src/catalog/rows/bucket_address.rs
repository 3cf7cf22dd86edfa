//! Names a bucket in any cluster.

use cairn_types::ClusterId;
use cairn_types::record::record;

record! {
    /// A bucket of this cluster or of a linked region. Like an ARN, the address names the bucket and not its id. So it
    /// still applies after the bucket was deleted and created again.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct BucketAddress without unknown {
        1 => pub cluster: ClusterId,
        /// Namespace of the bucket name. Empty means the default namespace.
        2 => pub namespace: String,
        3 => pub name: String,
    }
}
