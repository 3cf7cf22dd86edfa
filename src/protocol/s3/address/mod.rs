//! Finds bucket and key from the host and the raw path of a request.
//!
//! # Invariants
//!
//! A key is decoded exactly once, and the same decoded key is authorised and stored. For example, `%252F` names the key
//! `%2F`. Keys are not normalised: `+`, `//`, `.` and leading or trailing slashes are all kept as they are.

mod addressing;
mod copy_source;
mod host;
mod known_host;
mod namespace;
mod percent;
mod resource;

pub use addressing::{AddressStyles, Addressing, AddressingError};
pub use copy_source::CopySource;
pub use host::{host_name, request_host, request_url};
pub use known_host::{HostedBucket, KnownHost};
pub use namespace::{Namespace, NamespaceError};
pub use percent::{PercentError, encode_key, percent_decode};
pub use resource::{RequestAddress, Resource};

pub(crate) use host::without_port;
pub use percent::form_decode;
pub(crate) use percent::{ESCAPED, check_escapes};
pub use resource::invalid_bucket_name;
pub(crate) use resource::{key_too_long, parse_bucket, parse_key};
