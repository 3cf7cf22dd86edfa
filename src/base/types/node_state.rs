//! The states in the life cycle of a node. Both the node's row in the metadata and the cluster map store the state.

use crate::record::record_enum;

record_enum! {
    /// The state that the cluster wants a node to be in. The state does not say whether the node answers right now.
    pub enum NodeState {
        /// The node is in service.
        1 => Active,
        /// The node gets no new data, and is being emptied so that it can be removed.
        2 => Draining,
        /// The node is gone for good. Its id is never used again.
        3 => Removed,
    }
}
