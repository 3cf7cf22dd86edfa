//! The checks of a new bucket's name and compartment.

use std::sync::Arc;

use cairn_model::buckets::QualifiedName;
use cairn_model::identity::Identity;
use cairn_policy::{AccessedResource, Action, BucketAccess, BucketRef, CompartmentChoice};
use cairn_s3::address::{Namespace, invalid_bucket_name};
use cairn_s3::operation::NewCompartment;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::BucketName;

use super::other_buckets::require_on_new_bucket;
use super::ruling::values_of_request;
use crate::request::Exchange;

impl Exchange {
    /// Returns whether the request could create a bucket of this name. In the shared namespace, S3 and OSS keep the
    /// rules of AWS, because their clients may put the name into a host.
    pub(crate) fn accepts_new_name(&self, namespace: &Namespace, name: &BucketName) -> bool {
        name.is_narrow() || *namespace != Namespace::shared() || self.facts.head().is_of_other_api()
    }

    /// Returns the error for a bucket that does not exist.
    pub(super) fn missing_bucket(&self, QualifiedName { namespace, name }: &QualifiedName) -> S3Error {
        if self.accepts_new_name(namespace, name) {
            S3Error::new(S3ErrorCode::NoSuchBucket).element("BucketName", name.as_str())
        } else {
            invalid_bucket_name(name.as_str())
        }
    }

    /// Returns the request as policies see it when it creates a bucket in `compartment`.
    pub(crate) fn creating_in(&self, compartment: &NewCompartment) -> Self {
        let for_swift = self.caller.identity().and_then(Identity::swift_compartment);
        let path = match compartment {
            NewCompartment::DefaultForS3 => None,
            NewCompartment::DefaultForSwift => Some(for_swift.unwrap_or(BucketAccess::ROOT_COMPARTMENT)),
            NewCompartment::Named(compartment) => Some(compartment.path()),
        };
        let mut exchange = self.clone();
        Arc::make_mut(&mut exchange.facts).overrides.new_compartment = path.map(Box::from);
        exchange
    }

    /// Returns the value of `cairn:Compartment` for a new bucket.
    pub(crate) fn new_compartment(&self) -> Option<&str> {
        let chosen = self.facts.overrides.new_compartment.as_deref();
        chosen.or_else(|| self.caller.identity().map(Identity::default_compartment))
    }
}

/// Refuses a compartment in which the bucket would escape a `Deny` that holds in the account's default. A user cannot
/// move a bucket for the same reason. The choice is free if the user's policies allow no new bucket in the default,
/// because they have then picked the chosen compartment themselves.
///
/// # Errors
/// `AccessDenied`
pub(crate) fn require_compartment_choice(exchange: &Exchange, name: &BucketName) -> Result<(), S3Error> {
    let Some((identity, chosen)) = exchange.caller.identity().zip(exchange.new_compartment()) else { return Ok(()) };
    let default = identity.default_compartment();
    if chosen == default || Some(chosen) == identity.swift_compartment() {
        return Ok(());
    }
    let namespace = exchange.namespace.as_str();
    let values = values_of_request(exchange, Action::CreateBucket, namespace);
    let resource = AccessedResource::NewBucket(BucketRef { namespace, name });
    let question = identity.permissions().question(Action::CreateBucket, resource, &values);
    let in_default = exchange.creating_in(&NewCompartment::DefaultForS3);
    let may_use_default = require_on_new_bucket(&in_default, Action::CreateBucket, name).is_ok();
    if may_use_default && (CompartmentChoice { default, chosen }).avoids_deny(&question) {
        let message = format!(
            "In the compartment {chosen}, the bucket would escape a Deny of your policies. Create it in {default}, or \
             ask for another default compartment."
        );
        return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
    }
    Ok(())
}
