//! Decides what a request may do.
//!
//! An operation states the access that it needs as one of the types in `kinds`, such as [`DecidedFirst`]. The pipeline
//! decides about that access and gives the operation an [`AuthorisedBucket`]. `ruling` asks the policy engine about one
//! [`Right`], with the values from `conditions`.
//!
//! # Invariants
//! An object is shown only after access to its version was decided. The types enforce this: an operation with
//! [`DecidedWhenFound`] access must return an [`AdmittedReply`], and only an [`Admitted`] version can make one.

mod admitted;
mod authorised_bucket;
mod conditions;
mod kinds;
mod other_buckets;
mod right;
mod ruling;

pub(crate) use admitted::{Admitted, AdmittedReply, name_missing_key};
pub(crate) use authorised_bucket::{AuthorisedBucket, retry_on_bucket_change};
pub(crate) use kinds::{Access, DecidedFirst, DecidedWhenFound, OnAccount, OnArn, OnNewBucket};
pub(crate) use other_buckets::{authorise_copy_source, require_of_all_keys, require_of_new_bucket};
pub(crate) use right::{DELETE, READ, READ_TAGS, Right, ServedIn, VersionActions};
pub(crate) use ruling::no_version;
