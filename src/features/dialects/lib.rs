//! The seam between the gateway and the dialects that have ports of their own: Swift and OCI.
//!
//! A dialect implements [`Api`]. It finds out who sent a request, and then makes one or more [`Call`]s in a
//! [`Session`]. The gateway implements [`Operations`], and serves each call like a request of S3. Neither crate depends
//! on the other, so they compile side by side. `docs/internals/design/dialects.md` has the reasons.
//!
//! # Invariants
//! A call has only the headers that its dialect has put there. The operation and the policy's conditions read the same
//! call, so they cannot disagree.
//!
//! A session uses only buckets of the account in its URL.

mod answer;
mod call;
pub mod limits;
mod operations;
mod session;
mod tenant;

use cairn_types::{BucketName, ObjectKey};
use futures::future::BoxFuture;
use http::request::Parts;

pub use answer::{Answer, Refusal};
pub use call::{Call, CallBody};
pub use operations::{Operations, Sender, Served, TypedOperation};
pub use session::{Reach, Session, Visit};
pub use tenant::{Tenant, TenantName, Tenants};

/// A dialect with a port of its own.
pub trait Api: Send + Sync {
    /// Names the request for logs, metrics and bills, before the request is authenticated.
    fn subject(&self, head: &Parts) -> Subject;

    fn serve<'a>(&'a self, visit: Visit<'a>) -> BoxFuture<'a, Result<Answer, Refusal>>;

    /// Writes an error in the dialect's format.
    fn refuse(&self, head: &Parts, refusal: &Refusal) -> Answer;

    /// Returns the headers of an answer that carry the request's id, in lower case.
    fn request_id_headers(&self) -> &'static [&'static str];
}

/// The request as logs, metrics and bills show it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Subject {
    /// The name of the nearest operation of S3. Its first word decides how the request is counted: `List`, `Delete`,
    /// `Get` or `Head` for a read, and any other word for a write.
    pub operation: &'static str,
    pub bucket: Option<BucketName>,
    pub key: Option<ObjectKey>,
}

impl Subject {
    /// Stands for a request that cannot be parsed.
    pub const UNKNOWN: Self = Self::of_service("Unknown");

    pub const fn of_service(operation: &'static str) -> Self {
        Self { operation, bucket: None, key: None }
    }
}
