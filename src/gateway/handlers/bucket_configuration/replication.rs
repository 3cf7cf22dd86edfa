//! `?replication`: stored as a document. `cairn-replication` stores it, because the bucket's feed needs a reader for
//! each destination first.

use cairn_policy::{Action, BucketAccess, BucketRef, Principal};
use cairn_replication::rules::{self, Rules, Source, Stored};
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::replication::{ReplicationConfiguration, Switch};
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use http::StatusCode;

use super::{Change, DocumentChange, unreadable_document};
use crate::buckets::{Bucket, QualifiedName};
use crate::pipeline::{AuthorisedBucket, Exchange, catalog_failed};

/// Returns the configuration, or `None` if the bucket has no rules.
pub(super) fn shown(bucket: &Bucket) -> Result<Option<Response>, S3Error> {
    let rules =
        Rules::of_documents(&bucket.documents).map_err(|_| unreadable_document(BucketConfiguration::Replication))?;
    Ok((!rules.is_empty()).then(|| Response::xml(StatusCode::OK, rules.configuration().to_xml())))
}

pub(super) async fn change(exchange: &Exchange, bucket: &AuthorisedBucket, document: &[u8]) -> Result<Change, S3Error> {
    let configuration = ReplicationConfiguration::parse(document)?;
    rules::check_source(&bucket.bucket().settings)?;
    let replication = exchange.gateway.replication();
    let source = Source {
        address: &replication.address(bucket.qualified_name().namespace.as_str(), bucket.name()),
        region: exchange.gateway.settings().region(),
        rules: &Rules::of_documents(&bucket.bucket().documents).unwrap_or_default(),
    };
    let rules = rules::resolve(replication, source, configuration).await?;
    require_rights_at_destinations(exchange, bucket, &rules).await?;
    Ok(replace_with(rules))
}

/// Rules write with the rights of the source's owner. So any other caller must have the right to replicate into each
/// destination. Of a bucket in another region only the name is known, so there the caller's own policies decide.
async fn require_rights_at_destinations(
    exchange: &Exchange,
    source: &AuthorisedBucket,
    rules: &Rules,
) -> Result<(), S3Error> {
    let owner = &source.bucket().access.owner;
    if matches!(exchange.caller.principal(), Principal::Account { id, .. } if id == owner) {
        return Ok(());
    }
    for rule in &rules.rules {
        let (namespace, name) = (&source.qualified_name().namespace, rule.s3.destination.bucket.bucket.clone());
        let access = if rule.destination.cluster == exchange.gateway.replication().cluster {
            let name = QualifiedName { namespace: namespace.clone(), name };
            let found = exchange.gateway.buckets().find(&name, exchange.began, exchange.deadline).await;
            let found = found.map_err(|error| catalog_failed(&error))?.filter(|found| found.fault.is_none());
            found.ok_or(S3ErrorCode::AccessDenied)?.access.clone()
        } else {
            BucketAccess::private(BucketRef { namespace: namespace.as_str(), name: &name }, owner.clone())
        };
        exchange.require_of_all_keys(Action::ReplicateObject, &access)?;
        // A rule of S3's first schema says nothing about delete markers, and replicates them.
        if rule.s3.delete_markers != Some(Switch::Disabled) || rule.options.removals {
            exchange.require_of_all_keys(Action::ReplicateDelete, &access)?;
        }
    }
    Ok(())
}

pub(super) fn removal() -> Change {
    replace_with(Rules::default())
}

fn replace_with(rules: Rules) -> Change {
    Change { document: DocumentChange::Rules(rules), settings: None }
}

pub(super) fn stored(bucket: &Bucket) -> Stored<'_> {
    Stored { id: bucket.id, config_version: bucket.config_version, documents: &bucket.documents }
}
