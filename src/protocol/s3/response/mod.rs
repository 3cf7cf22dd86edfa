//! HTTP responses, and the parts of them that several operations share.
//!
//! The output type of each operation is in that operation's file, under [`crate::operation`]. The gateway fills in the
//! output, and [`IntoResponse`] writes status, headers and XML.
//!
//! # Invariants
//!
//! XML elements have the same order as in AWS. Entity tags are quoted. Times are ISO 8601 in documents and RFC 1123 in
//! headers. With `encoding-type=url`, every key, prefix, delimiter and marker is encoded.

mod access_control;
mod body;
mod byte_ranges;
pub(crate) mod checksum_fields;
mod error_response;
pub(crate) mod list_entries;
mod listed_metadata;
mod object_facts;
mod owner;

pub use access_control::{AccessControlOutput, ShownGrant, ShownGrantee};
pub(crate) use body::InBothDialects;
pub use body::{EmptyOk, IntoResponse, NoContent, Response, ResponseBody, ResponseHead};
pub use byte_ranges::ByteRanges;
pub use list_entries::{ListEntry, ObjectEntry};
pub use listed_metadata::ListedMetadata;
pub use object_facts::{ObjectFacts, ObjectType, PartFacts, ShownSettings};
pub use owner::Owner;
