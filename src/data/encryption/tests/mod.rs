//! Tests of the crate as its callers use it.

mod bodies;
mod golden;
mod keys;
mod lengths;
mod support;
