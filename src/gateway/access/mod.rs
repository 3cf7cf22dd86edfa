//! Decides what a request may do.
//!
//! An operation states the access that it needs as one of the types in `kinds`. The pipeline starts the access check
//! before it calls the operation, and usually finishes it too. For a read of an object, the check ends only when the
//! operation has found the version. `ruling` asks the policy engine about one [`Right`], with the values from
//! `conditions`. `operation_keys` says which of these values an operation has.
//!
//! | Kind of access | The operation gets | Example |
//! |---|---|---|
//! | [`DecidedBeforeServing`] | an [`AuthorisedBucket`], with all rights decided | PutObject |
//! | [`DecidedWhenFound`] | an `AuthorisedBucket<WhenFound>`, whose `find_object` decides | GetObjectAcl |
//! | [`OnDownload`] | the same, after one more check of the request | GetObject |
//! | [`OnArn`] | an `AuthorisedBucket`, if the ARN names a bucket | TagResource |
//! | [`OnBucketList`] | which buckets it may show | ListBuckets |
//! | [`OnAccount`], [`OnNewBucket`] | nothing | GetPublicAccessBlock of an account, CreateBucket |
//!
//! # Invariants
//! An object is shown only after access to its version was decided. The types enforce this: an operation with
//! [`DecidedWhenFound`] access must return an [`AdmittedReply`], and only an [`Admitted`] version can make one.

mod authorised_bucket;
mod conditions;
mod forecast;
mod kinds;
mod minio;
mod missing_object;
mod new_bucket;
mod operation_keys;
mod originals;
mod other_buckets;
mod other_region;
mod own_cluster;
mod referer;
mod right;
mod ruling;
mod settings;

pub(crate) use authorised_bucket::{
    Admitted, AdmittedReply, AuthorisedBucket, CheckedVersion, NamedBy, SegmentFinder, SegmentList, Symlinks,
    WhenFound, look_up, retry_on_change, storage_headers, too_intricate,
};
pub(crate) use cairn_model::buckets::is_private_replica;
pub(crate) use conditions::setting_headers;
pub use forecast::{BucketUse, Forecast, Need, VisibleBucket, VisibleBuckets};
pub(crate) use kinds::{
    Access, DecidedBeforeServing, DecidedWhenFound, OnAccount, OnArn, OnBucketList, OnDownload, OnNewBucket, Shown,
};
pub(crate) use minio::is_visible;
pub(crate) use missing_object::name_missing_key;
pub(crate) use new_bucket::require_compartment_choice;
pub(crate) use operation_keys::{NO_KEYS, condition_keys_of};
pub(crate) use other_buckets::{authorise_copy_source, require_on_all_keys, require_on_new_bucket};
pub(crate) use other_region::require_configurable;
pub(crate) use own_cluster::{mark_answer_to_own_cluster, refuse_misdirected};
pub(crate) use referer::check_referer;
pub(crate) use right::{READ, READ_TAGS, Right, ServedIn, VersionActions};
pub(crate) use ruling::{CommonValues, require_key_use};
pub(crate) use settings::{NewSetting, require_for_policy};
