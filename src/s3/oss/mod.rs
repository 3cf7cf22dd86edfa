//! The documents and values that only Alibaba's OSS has. [`crate::dialect`] has its names for the things that S3 has too.

pub mod acl;
pub(crate) mod bucket;
pub(crate) mod object_headers;
pub mod overwrite;
pub(crate) mod request;
