//! Moves versions to tiers, and looks after them there. `docs/internals/design/tiers.md` has the design.

mod appended;
mod audit;
mod copies;
mod damaged;
mod error;
mod garbage;
mod job;
mod label;
mod marks;
mod mover;
mod problems;
mod reader;
mod rows;
mod scrub;
mod transition;
mod unclaimed;
mod verify;

pub use audit::{CheckPosition, LostVersion, TierCheck};
pub use error::MoveError;
pub use job::TierJob;
pub use mover::Mover;
pub use reader::read_through;
pub use rows::usage;
pub use scrub::ScrubLimits;
pub use unclaimed::Unclaimed;
pub use verify::{LostObject, Verified, VerifyDepth};

#[cfg(test)]
mod tests;
