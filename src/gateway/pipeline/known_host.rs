//! Looks up the bucket of a request's host, and notes it in the request.

use cairn_model::buckets::QualifiedName;
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_s3::RequestHead;
use cairn_s3::address::{KnownHost, host_name};
use http::request::Parts;

use crate::gateway::Gateway;

/// Notes the bucket of a request to the S3 port, if the host is an added domain.
pub(super) async fn note_s3_host(gateway: &Gateway, parts: &mut Parts) {
    // A domain that was added by mistake must not capture the endpoint of all clients, or another bucket's host.
    if parts.extensions.get::<KnownHost>().is_none()
        && let Ok(host) = host_name(&RequestHead::of(parts))
        && !gateway.settings().addressing.covers(&host)
        && let Some(known) = added_domain(gateway, &host).await
    {
        parts.extensions.insert(known);
    }
}

/// Notes the bucket of a request to the website port. An added domain comes first, because any account can create a
/// bucket with the name of a host.
pub(super) async fn note_website_host(gateway: &Gateway, parts: &mut Parts) {
    let host = host_name(&RequestHead::of(parts)).unwrap_or_default();
    let added = added_domain(gateway, &host).await;
    parts.extensions.insert(added.unwrap_or_else(|| gateway.settings().website_addressing.website_of(&host)));
}

/// Returns a vacant host if another account is known to have taken the bucket's name. That keeps the domain's visitors
/// away from that account's CORS rules and logs. For objects, the access check compares the owner at every lookup.
async fn added_domain(gateway: &Gateway, host: &str) -> Option<KnownHost> {
    let known = gateway.model().domains().find(host)?;
    let Ok(hosted) = known.bucket() else { return Some(known) };
    let (buckets, name) =
        (gateway.buckets(), QualifiedName { namespace: hosted.namespace.clone(), name: hosted.name.clone() });
    if buckets.cached(&name).is_some_and(|bucket| hosted.accepts(&bucket.access.owner)) {
        return Some(known);
    }
    let deadline = gateway.context().clock.now() + CATALOG_WAIT_MAX;
    match Box::pin(buckets.find(&name, buckets.moment(), deadline)).await {
        Ok(Some(bucket)) if !hosted.accepts(&bucket.access.owner) => Some(KnownHost::Vacant),
        Ok(_) | Err(_) => Some(known),
    }
}
