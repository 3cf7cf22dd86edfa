//! Shows a bucket's size, and each setting that the caller may read. Every listing of Swift begins with this.

use cairn_catalog::rows::VersioningMode;
use cairn_model::buckets::{Bucket, Freshness};
use cairn_model::temp_url::{self, KeySlots};
use cairn_model::user_metadata;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::configuration::{Compartment, VersioningStatus};
use cairn_s3::encryption::{BucketEncryption, DefaultEncryption};
use cairn_s3::operation::{BucketConfiguration as Kind, BucketVersion, DescribeBucket, DescribeBucketOutput};
use cairn_s3::referer::RefererRules;
use cairn_s3::tagging::TagSet;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::bucket_configuration::{actions, public_access, tagging};
use crate::steps::contents::contents_of;

impl Serve for DescribeBucket {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::ListBucket)],
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Current,
        }
    }

    /// Leaves out a setting that cannot be read, so that the bucket can still be listed.
    async fn serve(
        self,
        exchange: &Exchange,
        authorised: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let bucket = authorised.configuration();
        let if_readable = |kind| authorised.allows(actions::to_read(kind)).then_some(&**bucket);
        let if_tags_are_readable = if_readable(Kind::Tagging);
        let key_reader = exchange.caller.identity().filter(|_| bucket.document(temp_url::DOCUMENT).is_some());
        let model = exchange.gateway.model();
        let temp_url_keys = match key_reader {
            Some(caller) => KeySlots::of_bucket(model, bucket).shown_to(caller, model.identities()).await,
            None => [None, None],
        };
        let output = DescribeBucketOutput {
            created: bucket.created,
            version: BucketVersion { bucket: bucket.id, configuration: bucket.config_version },
            contents: contents_of(exchange, bucket.id).await?,
            owner: bucket.account().number(),
            region: bucket.region.clone(),
            metadata: if_tags_are_readable
                .and_then(|bucket| user_metadata::read(bucket.document(user_metadata::DOCUMENT)).ok()),
            public_access: authorised.allows(Action::GetBucketAcl).then(|| public_access::in_effect(&bucket.access)),
            referers: if_readable(Kind::Referer)
                .and_then(|bucket| bucket.referer_rules().ok())
                .map(|rules| rules.map(RefererRules::hosts).unwrap_or_default()),
            versioning: if_readable(Kind::Versioning).map(versioning_of),
            compartment: if_readable(Kind::Compartment)
                .map(|bucket| Compartment::from_stored(bucket.settings.compartment.clone())),
            tags: if_tags_are_readable.and_then(|bucket| tagging::pairs(bucket).ok()).map(TagSet::from_stored),
            default_class: if_readable(Kind::DefaultStorageClass).map(|bucket| bucket.settings.default_class),
            default_kms_key: if_readable(Kind::Encryption)
                .and_then(|bucket| bucket.encryption.as_ref().ok())
                .map(kms_key_of),
            temp_url_keys,
        };
        Ok(output.into())
    }
}

fn versioning_of(bucket: &Bucket) -> Option<VersioningStatus> {
    match bucket.settings.versioning {
        VersioningMode::Off => None,
        VersioningMode::Enabled | VersioningMode::Excluded => Some(VersioningStatus::Enabled),
        VersioningMode::Suspended => Some(VersioningStatus::Suspended),
    }
}

fn kms_key_of(encryption: &BucketEncryption) -> Option<String> {
    match encryption.default.as_ref()? {
        DefaultEncryption::Managed => None,
        DefaultEncryption::Kms { key_id, .. } => key_id.clone(),
    }
}
