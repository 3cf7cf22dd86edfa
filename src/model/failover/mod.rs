//! The facts about failover that a change to an account or a bucket must respect. `cairn-regions` does the failover.
//!
//! - `standing` tells whether an account can be changed in this region.
//! - `copied_bucket` tells whether a bucket's configuration is a copy.
//! - `deleted` remembers the ids of deleted accounts, so that no region can carry an account with such an id.

mod copied_bucket;
mod deleted;
mod standing;

pub use copied_bucket::{COPY_DOCUMENT, is_copy};
pub use deleted::{FormerHolder, former_holder, note_deletion, was_deleted};
pub use standing::{Standing, is_carried, require_format_of_copy, standing};
