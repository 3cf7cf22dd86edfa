//! Operations on the origin of a bucket: a web server from which the gateways read missing keys.
//! The mirror rules of a website count as an origin too.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::format::MIGRATION_FORMAT;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::MigrationId;
use cairn_metadata::{MetadataError, set_bucket_document};
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_model::buckets::{Bucket, ORIGIN_DOCUMENT, Origin, QualifiedName};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_runtime::boxed;
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::website::{Mirror, MirrorRequest, OssWebsite};
use cairn_sources::{Mirrors, ObjectName, SourceAddress, SourceError};
use cairn_types::ObjectKey;
use cairn_types::record::Record;
use http::HeaderMap;
use serde::{Deserialize, Serialize};

/// The key with which an origin is tried. A server that works answers 404.
const PROBE_KEY: &str = "cairn-origin-check";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetOrigin {
    /// `NAME` or `NAMESPACE:NAME`.
    pub bucket: String,
    pub url: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowOrigin {
    pub bucket: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnsetOrigin {
    pub bucket: String,
}

#[derive(Serialize, Deserialize)]
pub struct OriginInfo {
    pub bucket: String,
    /// `None` if the bucket has no origin.
    pub url: Option<String>,
    /// Why a test request to the origin has failed just now.
    pub problem: Option<String>,
}

impl Perform for SetOrigin {
    type Answer = OriginInfo;

    fn about(&self) -> String {
        entity(&self.bucket).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<OriginInfo, AdminError> {
        by.require_format(MIGRATION_FORMAT, "origins").await?;
        let source = SourceAddress::web(&self.url).map_err(AdminError::Invalid)?;
        let bucket = find(by, &self.bucket).await?;
        if bucket.migration().is_some() {
            return Err(AdminError::InUse { entity: entity(&self.bucket), rest: "a migration: finish or cancel it" });
        }
        if bucket.has_mirror_rules() {
            return Err(AdminError::InUse { entity: entity(&self.bucket), rest: "mirror rules: unset its origin" });
        }
        let new = || Origin { id: MigrationId { number: by.model.context().entropy.u64() }, ..Origin::default() };
        let origin = Origin { source, ..bucket.origin().cloned().unwrap_or_else(new) };
        store(by, &self.bucket, &bucket, ORIGIN_DOCUMENT, Some(origin.encode())).await?;
        Ok(describe(by, self.bucket, Some(&origin)).await)
    }
}

impl Perform for ShowOrigin {
    type Answer = OriginInfo;

    fn about(&self) -> String {
        entity(&self.bucket).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<OriginInfo, AdminError> {
        let bucket = find(by, &self.bucket).await?;
        Ok(match first_mirror(&bucket) {
            Some(mirror) => describe_mirror(by, self.bucket, mirror).await,
            None => describe(by, self.bucket, bucket.origin()).await,
        })
    }
}

impl Perform for UnsetOrigin {
    type Answer = OriginInfo;

    fn about(&self) -> String {
        entity(&self.bucket).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<OriginInfo, AdminError> {
        let bucket = find(by, &self.bucket).await?;
        let website = BucketConfiguration::Website.parameter();
        match first_mirror(&bucket).and_then(|_| bucket.document(website)) {
            Some(document) => {
                let rest = OssWebsite::without_mirrors(document).expect("the document has just been read");
                store(by, &self.bucket, &bucket, website, rest.map(Bytes::from)).await?;
            }
            None => store(by, &self.bucket, &bucket, ORIGIN_DOCUMENT, None).await?,
        }
        Ok(describe(by, self.bucket, None).await)
    }
}

async fn find(by: &Administrator, text: &str) -> Result<Arc<Bucket>, AdminError> {
    let missing = || AdminError::NotFound(entity(text));
    let (buckets, deadline) = (by.model.buckets(), by.model.context().clock.now() + CATALOG_WAIT_MAX);
    buckets
        .find(&QualifiedName::parse(text).ok_or_else(missing)?, buckets.moment(), deadline)
        .await?
        .ok_or_else(missing)
}

async fn store(
    by: &Administrator,
    name: &str,
    bucket: &Bucket,
    sub_resource: &str,
    document: Option<Bytes>,
) -> Result<(), AdminError> {
    let command = SetBucketDocument {
        bucket: bucket.id,
        expected: bucket.config_version,
        sub_resource: sub_resource.to_owned(),
        document,
        ..SetBucketDocument::default()
    };
    let deadline = by.model.context().clock.now() + CATALOG_WAIT_MAX;
    match set_bucket_document(by.model.objects().session(), command, deadline).await {
        Ok(_) => Ok(()),
        Err(MetadataError::Refused(
            Refusal::ConfigurationChanged(_) | Refusal::BucketBusy | Refusal::BucketSealed(_) | Refusal::NoSuchBucket,
        )) => Err(AdminError::Changed(entity(name))),
        Err(error) => Err(error.into()),
    }
}

async fn describe(by: &Administrator, bucket: String, origin: Option<&Origin>) -> OriginInfo {
    let Some(Origin { source, .. }) = origin else { return OriginInfo { bucket, url: None, problem: None } };
    let probe = async { by.model.sources().open(source)?.for_clients().head(ObjectName::latest(PROBE_KEY)).await };
    let problem = probe.await.err().filter(|error| *error != SourceError::Missing).map(|error| error.to_string());
    OriginInfo { bucket, url: Some(source.to_string()), problem }
}

/// An operator's origin outranks mirror rules, which can arrive from another region.
fn first_mirror(bucket: &Bucket) -> Option<&Mirror> {
    bucket.oss_website().filter(|_| bucket.origin().is_none())?.mirrors().next()
}

async fn describe_mirror(by: &Administrator, bucket: String, mirror: &Mirror) -> OriginInfo {
    let key = ObjectKey::parse(Bytes::from(PROBE_KEY)).expect("the probe is a valid key");
    let request = MirrorRequest { key: PROBE_KEY.to_owned(), ..mirror.request(&key, None, &HeaderMap::new()) };
    let source = Mirrors::new(by.model.sources()).open(request).source.for_clients();
    let problem = source.head(ObjectName::latest(PROBE_KEY)).await.err().filter(|error| *error != SourceError::Missing);
    let url = SourceAddress::Web(mirror.url.clone()).to_string();
    OriginInfo { bucket, url: Some(url), problem: problem.map(|error| error.to_string()) }
}

fn entity(bucket: &str) -> Entity {
    Entity::Bucket(bucket.escape_debug().to_string())
}
