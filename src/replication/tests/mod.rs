//! Tests with two small simulated clusters.

mod admission;
mod replicator;
mod rules;
mod second_copies;
mod shipping;
mod simulation;
pub(crate) mod support;
