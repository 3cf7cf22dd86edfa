//! Decides what a request may do.
//!
//! An operation states the access that it needs as one of the types in `kinds`, such as [`OnBucket`]. The pipeline
//! decides about that access and gives the operation an [`AuthorisedBucket`]. `ruling` asks the policy engine about one
//! [`Right`], with the values from `conditions`.
//!
//! # Invariants
//! An object is shown only after access to its version was decided. The types enforce this: an operation with
//! [`OnVersion`] access must return a [`Shown`] reply, and only an [`Admitted`] version can make one.

mod admitted;
mod authorised_bucket;
mod conditions;
mod kinds;
mod right;
mod ruling;

pub(crate) use admitted::{Admitted, Shown, name_missing_key};
pub(crate) use authorised_bucket::{AuthorisedBucket, retry_on_bucket_change};
pub(crate) use kinds::{Access, OnAccount, OnArn, OnBucket, OnNewBucket, OnVersion};
pub(crate) use right::{DELETE, Effect, READ, READ_TAGS, Right, VersionActions};
