//! Tests with two small simulated clusters.

mod admission;
mod defaults;
mod fakes;
mod remote;
mod replicator;
mod rules;
mod second_copies;
mod shipping;
mod simulation;
pub(crate) mod support;
