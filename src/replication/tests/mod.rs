//! Tests with two small simulated clusters.

mod admission;
mod replicator;
mod rules;
mod shipping;
pub(crate) mod support;
