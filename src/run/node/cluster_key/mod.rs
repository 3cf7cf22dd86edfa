//! Changes of the cluster key: every gateway follows them, one gateway leads a rotation, and a command without a
//! gateway replaces a lost key. `cairn_model::key_history` has the decisions.

mod keeper;
pub mod losses;
mod place;
mod problems;
pub mod replace;
mod rotation;

pub(crate) use keeper::{KeeperParts, KeyKeeper};
pub(crate) use place::KeyPlace;
