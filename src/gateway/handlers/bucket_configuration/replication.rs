//! `?replication`: stored as a document. `cairn-replication` stores it, because the bucket's feed needs a reader for
//! each destination first.

use cairn_replication::rules::{self, Rules, Source, Stored};
use cairn_s3::S3Error;
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::replication::ReplicationConfiguration;
use cairn_s3::response::Response;
use http::StatusCode;

use super::{Change, DocumentChange, unreadable_document};
use crate::buckets::Bucket;
use crate::pipeline::{AuthorisedBucket, Exchange};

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
    Ok(replace_with(rules::resolve(replication, source, configuration).await?))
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
