//! Links, which OCI calls pre-authenticated requests: `/p/SECRET/n/NAMESPACE/b/BUCKET/o/NAME`.
//!
//! A link is an identity document of the bucket's account. It names its creator's key, and each request through the
//! link runs with the rights that this key has by then.
//!
//! # Invariants
//! Each use reads the document from the root shard, so a revocation holds from the next request on.
//!
//! A link names its bucket by id. It does not open a later bucket of the same name. Ids differ between regions, so the
//! copy of a carried account has links of its own.

mod link;
mod manage;
mod serve;
mod store;

pub(crate) use manage::{create, get, list, revoke};
pub(crate) use serve::{hide_namespace, serve};
