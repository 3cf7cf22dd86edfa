//! Tags of objects and buckets.
//!
//! # Invariants
//!
//! Every [`TagSet`] follows the rules of S3: unique keys, limited lengths and characters, and a limited number of tags.

mod document;
mod header;
mod tag_set;

pub(crate) use document::{parse_tag, parse_tags};
pub use tag_set::{TagHolder, TagSet};

#[cfg(test)]
mod tests;
