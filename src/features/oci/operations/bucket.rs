//! Creates, shows, changes and deletes a bucket. OCI has one document for settings that S3 keeps apart.

use std::collections::BTreeMap;

use cairn_dialects::{Answer, Call, Refusal};
use cairn_model::identity::OciUserId;
use cairn_policy::Action;
use cairn_s3::configuration::{Compartment, VersioningStatus};
use cairn_s3::encryption::{BucketEncryption, DefaultEncryption, KmsLayers};
use cairn_s3::operation::{
    CreateBucket, DeleteBucket, DeleteBucketConfiguration, DescribeBucket, DescribeBucketOutput, Metadata,
    MetadataChange, NewCompartment, PublicAccess, PutBucketConfiguration, UpdateBucket,
};
use cairn_s3::tagging::{TagHolder, TagSet};
use cairn_s3::xml::XmlWriter;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::BucketName;
use http::{Method, StatusCode};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use crate::request::Request;
use crate::route::bucket_name;
use crate::spelling::{Tier, compartment_id, json_answer, parse_compartment};

/// The body of both CreateBucket and UpdateBucket.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Details {
    namespace: Option<String>,
    name: Option<String>,
    compartment_id: Option<String>,
    metadata: Option<BTreeMap<String, String>>,
    public_access_type: Option<PublicAccessType>,
    storage_tier: Option<Tier>,
    freeform_tags: Option<BTreeMap<String, String>>,
    kms_key_id: Option<String>,
    versioning: Option<Versioning>,
    defined_tags: Option<BTreeMap<String, IgnoredAny>>,
    object_events_enabled: Option<bool>,
    is_bucket_key_enabled: Option<bool>,
    auto_tiering: Option<String>,
    bucket_scope: Option<String>,
}

#[derive(Clone, Copy, Deserialize)]
enum PublicAccessType {
    NoPublicAccess,
    ObjectRead,
    ObjectReadWithoutList,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
enum Versioning {
    Enabled,
    Suspended,
    Disabled,
}

/// The checked settings of a request. `None` leaves a setting as it is.
struct Settings {
    metadata: MetadataChange,
    public_access: Option<PublicAccess>,
    tags: Option<TagSet>,
    /// An empty id removes the key.
    kms_key: Option<String>,
    versioning: Option<Versioning>,
    compartment: Option<Compartment>,
}

impl Settings {
    fn is_empty(&self) -> bool {
        matches!(
            self,
            Self {
                metadata: MetadataChange::Keep,
                public_access: None,
                tags: None,
                kms_key: None,
                versioning: None,
                compartment: None
            }
        )
    }
}

impl Details {
    fn into_settings(self, request: &Request<'_>) -> Result<Settings, Refusal> {
        let lacking = [
            (self.namespace.is_some_and(|name| name != request.namespace()), "A move to another namespace"),
            (
                self.storage_tier.is_some_and(|tier| tier != Tier::Standard),
                "A storageTier of a bucket other than Standard",
            ),
            (self.defined_tags.is_some_and(|tags| !tags.is_empty()), "definedTags"),
            (self.object_events_enabled == Some(true), "objectEventsEnabled"),
            (self.is_bucket_key_enabled == Some(true), "isBucketKeyEnabled"),
            (self.auto_tiering.is_some_and(|mode| mode != "Disabled"), "autoTiering"),
            (self.bucket_scope.is_some_and(|scope| scope != "NAMESPACE"), "A bucketScope other than NAMESPACE"),
        ];
        if let Some((_, feature)) = lacking.into_iter().find(|(is_asked, _)| *is_asked) {
            return Err(Refusal::not_implemented(feature));
        }
        let metadata = self.metadata.map_or(MetadataChange::Keep, |items| {
            MetadataChange::Replace(items.into_iter().map(|(name, value)| (name, value.into())).collect())
        });
        metadata.apply_to(&Metadata::new())?;
        let tags = self.freeform_tags.map(|tags| TagSet::new(TagHolder::Bucket, tags.into_iter().collect()));
        let compartment = self.compartment_id.map(|id| parse_compartment(&request.session.tenant, &id));
        Ok(Settings {
            metadata,
            public_access: self.public_access_type.map(|sent| match sent {
                PublicAccessType::NoPublicAccess => PublicAccess::Private,
                PublicAccessType::ObjectRead => PublicAccess::ObjectsAndListing,
                PublicAccessType::ObjectReadWithoutList => PublicAccess::Objects,
            }),
            tags: tags.transpose()?,
            kms_key: self.kms_key_id,
            versioning: self.versioning,
            compartment: compartment.transpose()?,
        })
    }
}

pub(super) async fn create(request: &Request<'_>) -> Result<Answer, Refusal> {
    request.takes_nothing()?;
    request.member()?;
    let missing = |field| Refusal::bad_request(format!("The field {field} is missing.")).with_code("MissingParameter");
    let details: Details = request.json().await?;
    let name = bucket_name(details.name.as_deref().ok_or_else(|| missing("name"))?)?;
    let mut settings = details.into_settings(request)?;
    let compartment = settings.compartment.take().ok_or_else(|| missing("compartmentId"))?;
    let call = Call::on_bucket(Method::PUT, &name).with_document(creation_document(settings.tags.take()));
    let amend = |create: &mut CreateBucket| {
        create.compartment = NewCompartment::Named(compartment.clone());
        create.only_if_missing = true;
    };
    request.session.run_with(call, amend).await?;
    // A new bucket has these values already, so the caller needs no right to set them.
    settings.public_access.take_if(|access| *access == PublicAccess::Private);
    settings.versioning.take_if(|versioning| *versioning == Versioning::Disabled);
    settings.kms_key.take_if(|key| key.is_empty());
    if settings.metadata == MetadataChange::Replace(Vec::new()) {
        settings.metadata = MetadataChange::Keep;
    }
    if let Err(mut refusal) = apply(request, &name, settings).await {
        // A retry would get BucketAlreadyExists, and clients would go on with a bucket that lacks its settings.
        if request.session.run::<DeleteBucket>(Call::on_bucket(Method::DELETE, &name)).await.is_err() {
            refusal.error.message = format!("The bucket exists, but lacks settings. {}", refusal.error.message).into();
        }
        return Err(refusal);
    }
    let mut answer = after_change(request, &name).await?;
    answer.set("location", format!("/n/{}/b/{name}", request.namespace()));
    Ok(answer)
}

fn creation_document(tags: Option<TagSet>) -> String {
    let Some(tags) = tags.filter(|tags| !tags.is_empty()) else { return String::new() };
    let mut xml = XmlWriter::new("CreateBucketConfiguration");
    xml.open("Tags");
    for (key, value) in tags.pairs() {
        xml.open("Tag").text("Key", key).text("Value", value).close();
    }
    xml.close();
    xml.finish()
}

pub(super) async fn update(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&[])?;
    request.takes_headers(&["if-match"])?;
    let details: Details = request.json().await?;
    if details.name.as_ref().is_some_and(|new| new != name.as_str()) {
        return Err(Refusal::not_implemented("Renaming a bucket"));
    }
    let mut settings = details.into_settings(request)?;
    check_etag(request, name).await?;
    if settings.versioning.take_if(|versioning| *versioning == Versioning::Disabled).is_some()
        && describe(request, name).await?.versioning != Some(None)
    {
        return Err(Refusal::bad_request("Versioning can be suspended, but not disabled."));
    }
    // No call would check a right, so the request counts as a read.
    if settings.is_empty() {
        return Ok(show(request, name, describe(request, name).await?));
    }
    apply(request, name, settings).await?;
    after_change(request, name).await
}

/// Makes one call for each setting. Access is closed first and opened last, so that a failure leaves nothing open.
async fn apply(request: &Request<'_>, name: &BucketName, mut settings: Settings) -> Result<(), Refusal> {
    let update = |metadata, public_access| UpdateBucket {
        bucket: name.clone(),
        if_version: None,
        metadata,
        public_access,
        referers: None,
        temp_url_keys: [None, None],
    };
    let closing = settings.public_access.take_if(|access| *access == PublicAccess::Private);
    if closing.is_some() || settings.metadata != MetadataChange::Keep {
        request.session.run_unrouted(update(settings.metadata, closing)).await?;
    }
    if let Some(key) = settings.kms_key {
        set_kms_key(request, name, key).await?;
    }
    if let Some(versioning) = settings.versioning {
        let status =
            if versioning == Versioning::Enabled { VersioningStatus::Enabled } else { VersioningStatus::Suspended };
        let mut xml = XmlWriter::new("VersioningConfiguration");
        xml.text("Status", status.as_str());
        configure(request, name, "versioning", Some(xml.finish())).await?;
    }
    if let Some(tags) = settings.tags {
        configure(request, name, "tagging", (!tags.is_empty()).then(|| tags.to_xml())).await?;
    }
    if let Some(compartment) = settings.compartment {
        configure(request, name, "compartment", Some(compartment.to_xml())).await?;
    }
    if settings.public_access.is_some() {
        request.session.run_unrouted(update(MetadataChange::Keep, settings.public_access)).await?;
    }
    Ok(())
}

/// Changes only the key in the bucket's encryption settings. Without a key, new objects stay encrypted, as at OCI.
async fn set_kms_key(request: &Request<'_>, name: &BucketName, key: String) -> Result<(), Refusal> {
    let bucket = request.session.authorise(name, Action::PutEncryptionConfiguration).await?;
    let present = bucket.encryption.clone().unwrap_or_default();
    let default = match (&present.default, key.is_empty()) {
        (Some(DefaultEncryption::Kms { layers, .. }), false) => {
            DefaultEncryption::Kms { layers: *layers, key_id: Some(key) }
        }
        (_, false) => DefaultEncryption::Kms { layers: KmsLayers::One, key_id: Some(key) },
        (Some(DefaultEncryption::Kms { key_id: Some(_), .. }), true) => DefaultEncryption::Managed,
        (_, true) => return Ok(()),
    };
    let wanted = BucketEncryption { default: Some(default), ..present };
    Ok(configure(request, name, "encryption", Some(wanted.to_xml())).await?)
}

/// Sets one of S3's configurations, such as `tagging`. Without a document, removes it.
pub(super) async fn configure(
    request: &Request<'_>,
    name: &BucketName,
    kind: &'static str,
    document: Option<String>,
) -> Result<(), S3Error> {
    let call = |method| Call::on_bucket(method, name).parameter(kind, "");
    match document {
        Some(xml) => {
            request.session.run::<PutBucketConfiguration>(call(Method::PUT).with_document(xml)).await.map(drop)
        }
        None => request.session.run::<DeleteBucketConfiguration>(call(Method::DELETE)).await.map(drop),
    }
}

pub(super) async fn delete(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&[])?;
    request.takes_headers(&["if-match"])?;
    check_etag(request, name).await?;
    request.session.run::<DeleteBucket>(Call::on_bucket(Method::DELETE, name)).await?;
    Ok(Answer::empty(StatusCode::NO_CONTENT))
}

/// Answers with an empty list, because no such policy can be made. `oci os bucket delete --empty` asks for it.
pub(super) async fn replication_policies(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&["limit", "page"])?;
    request.takes_headers(&[])?;
    describe(request, name).await?;
    Ok(json_answer(&json!([])))
}

/// Serves GET and HEAD.
pub(super) async fn get(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&["fields"])?;
    request.takes_fields(&["approximateCount", "approximateSize", "autoTiering"])?;
    request.takes_headers(&["if-match", "if-none-match"])?;
    let bucket = describe(request, name).await?;
    let etag = bucket.version.to_string();
    match request.check_conditions(Some(&etag)) {
        Ok(()) => Ok(show(request, name, bucket)),
        Err(refusal) if refusal == crate::error::condition_failed("If-None-Match") => {
            let mut answer = Answer::empty(StatusCode::NOT_MODIFIED);
            answer.set("etag", etag);
            Ok(answer)
        }
        Err(refusal) => Err(refusal),
    }
}

pub(super) async fn describe(request: &Request<'_>, name: &BucketName) -> Result<DescribeBucketOutput, S3Error> {
    request.session.run_unrouted(DescribeBucket { bucket: name.clone() }).await
}

async fn check_etag(request: &Request<'_>, name: &BucketName) -> Result<(), Refusal> {
    if !request.has_conditions()? {
        return Ok(());
    }
    request.check_conditions(Some(&describe(request, name).await?.version.to_string()))
}

/// Shows the changed bucket. A caller who may change the bucket but may not read it gets only its name.
async fn after_change(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    match describe(request, name).await {
        Ok(bucket) => Ok(show(request, name, bucket)),
        Err(error) if error.code == S3ErrorCode::AccessDenied && request.member().is_ok() => {
            Ok(json_answer(&json!({ "namespace": request.namespace(), "name": name.as_str() })))
        }
        Err(error) => Err(error.into()),
    }
}

/// A setting that the caller may not read is null.
fn show(request: &Request<'_>, name: &BucketName, bucket: DescribeBucketOutput) -> Answer {
    let tenant = &request.session.tenant;
    let etag = bucket.version.to_string();
    let metadata: Option<BTreeMap<_, _>> = bucket
        .metadata
        .as_ref()
        .map(|items| items.iter().map(|(name, value)| (name, String::from_utf8_lossy(value))).collect());
    let public_access = bucket.public_access.map(|access| match access {
        PublicAccess::Private => "NoPublicAccess",
        PublicAccess::Objects => "ObjectReadWithoutList",
        PublicAccess::ObjectsAndListing => "ObjectRead",
    });
    let tier = bucket.default_class.map(|class| Some(Tier::of(class)).filter(|tier| *tier == Tier::Archive));
    let mut answer = json_answer(&json!({
        "namespace": request.namespace(),
        "name": name.as_str(),
        "id": format!("ocid1.bucket.oc1..{}{:016x}", tenant.number, bucket.version.bucket.0),
        "compartmentId": bucket.compartment.map(|compartment| compartment_id(tenant, compartment)),
        "metadata": metadata,
        "createdBy": OciUserId::new(tenant.number, "").to_string(),
        "timeCreated": bucket.created.to_string(),
        "etag": etag,
        "publicAccessType": public_access,
        "storageTier": tier.map(|archive| archive.unwrap_or(Tier::Standard)),
        "versioning": bucket.versioning.map(|status| status.map_or("Disabled", VersioningStatus::as_str)),
        "freeformTags": shown_tags(bucket.tags.as_ref()),
        "definedTags": {},
        "kmsKeyId": bucket.default_kms_key.flatten(),
        "approximateCount": request.asks_for("approximateCount").then_some(bucket.contents.objects),
        "approximateSize": request.asks_for("approximateSize").then_some(bucket.contents.bytes),
        "autoTiering": "Disabled",
        "bucketScope": "NAMESPACE",
        "objectEventsEnabled": false,
        "replicationEnabled": false,
        "isReadOnly": false,
    }));
    answer.set("etag", etag);
    answer
}

pub(super) fn shown_tags(tags: Option<&TagSet>) -> Value {
    json!(tags.map(|tags| tags.pairs().iter().cloned().collect::<BTreeMap<_, _>>()))
}
