//! Moves versions to tiers, and looks after them there. `docs/internals/design/tiers.md` has the design.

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
mod transition;
mod verify;

pub use audit::{CheckPosition, LostVersion, TierCheck};
pub use error::MoveError;
pub use job::TierJob;
pub use mover::Mover;
pub use reader::read_through;
pub use rows::usage;
pub use verify::{LostObject, Verified, VerifyDepth};

#[cfg(test)]
mod tests;
