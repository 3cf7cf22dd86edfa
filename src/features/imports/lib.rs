//! Copies one key from the source of a migration (`docs/internals/design/migration.md`).
//!
//! An [`Importer`] lays both sides of a key next to each other ([`KeySides`]), makes a [`KeyPlan`] and carries it out.
//! Passes, gateways and the proof share that plan.
//!
//! # Invariants
//! A version is published only after its whole body has passed the best check that the source offers. The shard decides
//! between an import and a client, so an outdated plan never undoes a client's change.
//!
//! # Cancel safety
//! Every call can be dropped and repeated, and several processes may copy one key at once.
//!
//! # Limits
//! [`limits`].

mod absent;
mod check;
mod copy;
mod describe;
mod error;
mod follow;
mod hidden;
mod importer;
pub mod limits;
mod plan;
pub mod progress;
mod restore;
mod second_look;
mod settle;
pub mod through;
mod transfer;

pub use absent::Absence;
pub use check::checked;
pub use copy::{Copied, SetAside, Wanted};
pub use describe::{Description, Tags, TranslatedAcl, class_of, is_refused_tag, translate_acl};
pub use error::ImportError;
pub use importer::Importer;
pub use plan::{
    Conflict, Fate, Kept, KeyPlan, KeySides, Placement, RowFate, StandIn, id_of, is_copy_of, listed_as, selected,
};
pub use plan::{Remedy, Side, Turn};
pub use second_look::Sighting;
