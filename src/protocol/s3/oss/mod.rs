//! The documents and values that only Alibaba's OSS has. [`crate::dialect`] has its names for the things that S3 has too.

pub mod acl;
pub(crate) mod bucket;
mod bucket_encryption;
pub mod callback;
pub(crate) mod lifecycle;
mod logging;
pub(crate) mod object_headers;
pub mod overwrite;
pub mod replication;
pub(crate) mod request;
pub mod rpc;
pub(crate) mod settings;
pub mod style;
