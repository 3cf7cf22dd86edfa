//! The changes of the cluster key (`docs/internals/formats/secrets.md`): a part of the cluster's row.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{NodeId, SessionId, UnixMillis};

record! {
    /// The cluster keys besides the present one, and the state of a rotation.
    #[derive(Eq)]
    pub struct ClusterKeys {
        /// Rises by one with each change.
        1 => pub version: u64,
        /// The earlier keys. Each is encrypted with a key that follows it in this list, or with the present key.
        2 => pub earlier: Vec<EarlierKey>,
        /// The key that a rotation has announced. Nothing else is encrypted with that key yet.
        3 => pub next: Option<NextKey>,
        /// Whether a rotation waits until all processes encrypt with the present key.
        4 => pub is_switching: bool,
        /// The reports of the processes. Outside a rotation, only a process that lacks the key reports.
        5 => pub holders: Vec<KeyHolder>,
    }
}

record! {
    /// A cluster key that only decrypts.
    #[derive(Eq)]
    pub struct EarlierKey {
        1 => pub id: Bytes,
        /// The key, encrypted with a later key. Empty if the key is lost.
        2 => pub wrapped: Bytes,
        /// When the next key took its place; 0 if this metadata has never had it as the present key.
        3 => pub retired: UnixMillis,
        /// Whether the session tokens under this key are refused.
        4 => pub has_ended_sessions: bool,
    }
}

record! {
    /// The announced cluster key. The catalog never holds that key under an older one.
    #[derive(Eq)]
    pub struct NextKey {
        1 => pub id: Bytes,
        /// The present key, encrypted with the announced key. So a process can start with either key.
        2 => pub wrapped_present: Bytes,
    }
}

record! {
    /// The report of one gateway or replicator about its cluster keys.
    #[derive(Eq)]
    pub struct KeyHolder {
        1 => pub session: SessionId,
        2 => pub node: NodeId,
        /// Whether the key file or setting of the process has the present key.
        3 => pub stores_present: bool,
        /// Whether the process decrypts with the announced key, and would find that key after a restart.
        4 => pub stores_next: bool,
        /// Id of the key with which the process encrypts.
        5 => pub encrypts_with: Bytes,
        /// Whether the process could not start again, because its files have lost the key.
        6 => pub lacks_key: bool,
    }
}
