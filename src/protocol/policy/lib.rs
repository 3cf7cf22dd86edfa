//! Decides who may do what. This crate parses and compiles policies, defines ACLs, and has one function that decides:
//! [`decide()`].
//!
//! # Invariants
//! Default deny: a request that no rule allows is refused. An explicit deny outweighs every allow.
//! A policy is refused as a whole if any element of it is unknown or invalid. It is never applied in part.
//!
//! # Limits
//! See [`limits`]. The time of a decision is bounded by the size of the policies, even for hostile patterns.
//!
//! # Not here
//! `cairn-s3` authenticates the caller and reads ACLs and configurations from XML. `cairn-gateway` looks up owners and
//! provides the values of condition keys.

mod acl;
mod action;
mod arn;
mod compartment;
mod condition;
mod condition_key;
mod context;
mod decide;
mod document;
mod exposure;
pub mod limits;
mod oss_acl;
mod ownership;
mod pattern;
mod principal;
mod public_access;
mod setting;
mod unique_id;

pub use acl::{Acl, AclError, AclTarget};
pub use action::{Action, ActionScope, ActionSet, VERSIONS, actions_matching, covers_action_name};
pub use arn::BucketRef;
pub use compartment::CompartmentChoice;
pub use condition_key::{ConditionKey, Fact, KeyGroup};
pub use context::{Connection, NoContext, RequestContext, Value, Values};
pub use decide::{
    AccessedResource, Allowed, BucketAccess, Ceiling, CeilingKind, Decision, Denied, NamedBuckets, ObjectState,
    Question, decide, denies_trusted_source, named_buckets, named_prefixes,
};
pub use document::{
    ArnForm, BucketPolicy, DialectWarning, IdentityPolicy, KeptPolicy, KeptUser, NameToday, NamedHolder,
    NamedPrincipal, PolicyError, TrustPolicy, dialect_warnings, part_of_format_3, part_of_format_3_in_resource_policy,
    policy_characters, require_format_1,
};
pub use ownership::NewAcl;
pub use principal::{Issuer, LOGGING_SERVICE, Principal, ServiceCaller, SessionCaller};
pub use setting::{AclEdit, Author, MissingRight, Reach, RequiredRights, Setting};
pub use unique_id::{STRICT_ID_MARK, is_strict_id};
