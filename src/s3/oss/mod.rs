//! The documents and values that only Alibaba's OSS has. [`crate::dialect`] has its names for the things that S3 has too.

pub mod acl;
pub(crate) mod object_headers;
