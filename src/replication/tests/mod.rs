//! Tests with two small simulated clusters.

mod admission;
mod replicator;
mod rules;
mod shipping;
mod simulation;
pub(crate) mod support;
