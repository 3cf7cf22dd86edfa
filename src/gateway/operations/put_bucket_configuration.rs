//! `PUT /bucket?policy`, `PUT /bucket?cors` and the like: sets one configuration of a bucket.

use cairn_catalog::format::EVENTS_FORMAT;
use cairn_model::buckets::Freshness;
use cairn_s3::S3Error;
use cairn_s3::configuration::{
    RequestPayment, abac_xml, accelerate_xml, parse_public_access_block, public_access_block_xml,
};
use cairn_s3::cors::CorsConfiguration;
use cairn_s3::encryption::BucketEncryption;
use cairn_s3::operation::{BucketConfiguration, PutBucketConfiguration, PutBucketConfigurationOutput};
use cairn_s3::tagging::{TagHolder, TagSet};
use cairn_s3::website::Website;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::bucket_configuration::{
    Change, actions, default_class, inventory, lifecycle, logging, notification, object_lock, ownership, policy,
    replication, stored_only, versioning,
};
use crate::steps::format::require_format;

impl Serve for PutBucketConfiguration {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(actions::to_set(self.kind))],
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Current,
        }
    }

    /// Returns once every shard rejects requests that were authorised under the old configuration.
    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let document = body.document();
        self.checksums.verify(document)?;
        if self.kind == BucketConfiguration::Logging {
            let flushed_log = retry_on_change!(bucket, Box::pin(logging::set(exchange, bucket, document)))?;
            return Ok(
                PutBucketConfigurationOutput { kind: self.kind, minimum_size: self.minimum_size, flushed_log }.into()
            );
        }
        retry_on_change!(bucket, async {
            change_of(exchange, bucket, &self, document).await?.apply(exchange, bucket).await
        })?;
        Ok(PutBucketConfigurationOutput { kind: self.kind, minimum_size: self.minimum_size, flushed_log: None }.into())
    }
}

/// Checks the client's document and returns the change that it asks for.
async fn change_of(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Change, S3Error> {
    if put.kind == BucketConfiguration::Website || put.kind.is_stored_only() {
        require_format(exchange, EVENTS_FORMAT, put.kind.put_operation_name().unwrap_or_default()).await?;
    }
    // The simple kinds are only parsed. They are stored as normalised XML instead of the client's text.
    let store = |xml: String| Change::set(put.kind, xml.into());
    Ok(match put.kind {
        BucketConfiguration::Abac => store(abac_xml(document)?),
        BucketConfiguration::Accelerate => store(accelerate_xml(document)?),
        BucketConfiguration::Cors => store(CorsConfiguration::parse(document)?.to_xml()),
        BucketConfiguration::Encryption => store(BucketEncryption::parse(document)?.to_xml()),
        BucketConfiguration::PublicAccessBlock => store(public_access_block_xml(parse_public_access_block(document)?)),
        BucketConfiguration::RequestPayment => store(RequestPayment::parse(document)?.to_xml()),
        BucketConfiguration::Tagging => store(TagSet::parse_document(TagHolder::Bucket, document)?.to_xml()),
        BucketConfiguration::Website => store(Website::checked_xml(document)?),

        BucketConfiguration::Analytics | BucketConfiguration::IntelligentTiering | BucketConfiguration::Metrics => {
            stored_only::change(bucket.configuration(), put, document)?
        }
        BucketConfiguration::DefaultStorageClass => {
            default_class::change(exchange, bucket.configuration(), document).await?
        }
        BucketConfiguration::Inventory => inventory::change(exchange, bucket, put.id.as_deref(), document).await?,
        BucketConfiguration::Lifecycle => lifecycle::change(exchange, document, put.minimum_size).await?,
        BucketConfiguration::ObjectLock => object_lock::change(bucket.configuration(), document)?,
        BucketConfiguration::Notification => {
            notification::change(exchange, bucket.configuration(), put, document).await?
        }
        BucketConfiguration::OwnershipControls => ownership::change(bucket.configuration(), document)?,
        BucketConfiguration::Policy => policy::change(exchange, bucket, put, document).await?,
        BucketConfiguration::Replication => Box::pin(replication::change(exchange, bucket, document)).await?,
        BucketConfiguration::Versioning => versioning::change(bucket.configuration(), document)?,
        // `cairn-s3` refuses the other kinds when it parses the request.
        _ => return Err(S3Error::not_implemented_operation()),
    })
}
