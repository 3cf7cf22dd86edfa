//! Address of a call: a shard, or a key whose shard is looked up.

use cairn_catalog::command::KeyScope;
use cairn_types::{BucketId, Label, ShardId};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Route<'a> {
    /// The shard that holds this key. The bytes need not be a valid key: they may be a listing prefix, for example.
    Key(BucketId, &'a [u8]),
    Shard(ShardId),
}

impl<'a> Route<'a> {
    pub const ROOT: Self = Self::Shard(ShardId::ROOT);

    /// Returns the route to the key of `scope`.
    pub fn of_scope(scope: &'a KeyScope) -> Self {
        Self::Key(scope.bucket, scope.key.as_bytes())
    }

    /// Returns the route to the shard that holds the run row named by `label`.
    pub fn of_label(label: &'a Label) -> Self {
        Self::Key(label.bucket, label.key.as_bytes())
    }
}
