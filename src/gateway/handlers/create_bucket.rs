//! `CreateBucket`

use bytes::Bytes;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketSettings, Ownership, VersioningMode};
use cairn_metadata::{MetadataError, NewBucket, create_bucket as create, record_configuration};
use cairn_policy::{Action, BucketAccess, BucketRef};
use cairn_replication::site::AcceptedSources;
use cairn_s3::acl::RequestedAcl;
use cairn_s3::operation::{BucketConfiguration, CreateBucket, CreateBucketConfiguration};
use cairn_s3::response::CreateBucketOutput;
use cairn_s3::tagging::TagSet;
use cairn_s3::{S3Error, S3ErrorCode};

use super::acl::ResolvedAcl;
use super::bucket_configuration::{Change, apply, ownership_setting, tags_to_store};
use crate::buckets::ownership as ownership_of;
use crate::pipeline::{Answer, Exchange, Right, catalog_failed, retry_on_bucket_change};

/// The region in which S3 lets an owner create an existing bucket again.
const FIRST_REGION: &str = "us-east-1";

/// `PUT /b`: returns once every shard knows the bucket.
pub(crate) async fn create_bucket(
    exchange: &Exchange,
    request: CreateBucket,
    document: &[u8],
) -> Result<Answer, S3Error> {
    // A bucket can be created only in the caller's own namespace.
    if exchange.namespace != exchange.caller.namespace() {
        return Err(S3ErrorCode::AccessDenied.into());
    }
    let region = exchange.gateway.settings().region();
    let configuration = CreateBucketConfiguration::parse(document)?;
    configuration.check_region(region)?;
    if !configuration.tags.is_empty() {
        exchange.require_of_new_bucket(Action::TagResource, &request.bucket)?;
    }
    let session = exchange.gateway.objects().session();
    let given = ResolvedAcl::of(exchange, &request.acl).await?;
    let new = new_bucket(exchange, &request, &given, (region, &configuration.tags))?;
    let created = create(session, new, exchange.deadline).await;
    if matches!(created, Err(MetadataError::Refused(Refusal::BucketOwnedByYou(_)))) {
        refuse_if_made_by_region(exchange, &request).await?;
    }
    match created {
        Ok(_) => {}
        // An earlier `CreateBucket` may have failed before every shard knew the bucket. So announce the bucket to all
        // shards again; a repeat is harmless.
        Err(MetadataError::Refused(Refusal::BucketOwnedByYou(scope))) if region == FIRST_REGION => {
            let recorded = record_configuration(session, scope.bucket, exchange.deadline).await;
            recorded.map_err(|error| catalog_failed(&error))?;
            reset_acl(exchange, &request, &given).await?;
        }
        Err(error) => return Err(catalog_failed(&error).element("BucketName", request.bucket.as_str())),
    }
    Ok(CreateBucketOutput { bucket: request.bucket }.into_response().into())
}

/// A linked region can create a bucket for root that replicates to that region. An application that tries to create a
/// bucket of this name must not take it for its own.
async fn refuse_if_made_by_region(exchange: &Exchange, request: &CreateBucket) -> Result<(), S3Error> {
    let bucket = match exchange.own_bucket(&request.bucket).await {
        Err(error) if error.code == S3ErrorCode::NoSuchBucket => return Ok(()),
        found => found?,
    };
    if !AcceptedSources::of_documents(&bucket.bucket().documents).has_creator() {
        return Ok(());
    }
    let message = "Another region has created this bucket. An administrator can adopt it with `replication accept`.";
    Err(S3Error::with_message(S3ErrorCode::BucketAlreadyExists, message).element("BucketName", request.bucket.as_str()))
}

/// Resets the ACL when the owner re-creates an existing bucket, as S3 does in `us-east-1`. All other settings are kept.
/// The ACL is also kept if the request specifies no ACL and the caller lacks `PutBucketAcl`.
async fn reset_acl(exchange: &Exchange, request: &CreateBucket, given: &ResolvedAcl) -> Result<(), S3Error> {
    let mut bucket = exchange.own_bucket(&request.bucket).await?;
    let change_acl = Right::on_bucket(Action::PutBucketAcl);
    match request.acl {
        RequestedAcl::Unspecified if !bucket.may(change_acl.clone()).await? => return Ok(()),
        RequestedAcl::Unspecified | RequestedAcl::Canned(_) | RequestedAcl::Grants(_) => {
            bucket.require(vec![change_acl]).await?;
        }
    }
    retry_on_bucket_change!(bucket, |_view| async {
        let (access, settings) = (&bucket.bucket().access, &bucket.bucket().settings);
        let acl = given.for_bucket(access)?;
        if acl == settings.acl || !access.ownership.has_acls() {
            return Ok(());
        }
        let change = Change::settings(BucketSettings { acl, ..settings.clone() });
        apply(exchange, &bucket, BucketConfiguration::OwnershipControls, change).await
    })
}

fn new_bucket(
    exchange: &Exchange,
    request: &CreateBucket,
    given: &ResolvedAcl,
    (region, tags): (&str, &TagSet),
) -> Result<NewBucket, S3Error> {
    let ownership = request.object_ownership.map_or(Ownership::ObjectWriter, ownership_setting);
    let owner = exchange.account()?.0.clone();
    let mut access = BucketAccess::private(
        BucketRef { namespace: exchange.namespace.as_str(), name: &request.bucket },
        owner.clone(),
    );
    access.ownership = ownership_of(ownership);
    if !given.is_accepted_by(&access) {
        return Err(S3ErrorCode::InvalidBucketAclWithObjectOwnership.into());
    }
    // `GetBucketOwnershipControls` must show an ownership rule only if the client set one. So the rule is stored as a
    // document only in that case.
    let ownership_document = request.object_ownership.map(|rule| {
        let document = Bytes::from_static(rule.as_str().as_bytes());
        (BucketConfiguration::OwnershipControls.parameter().to_owned(), document)
    });
    let tagged = tags_to_store(tags).map(|document| (BucketConfiguration::Tagging.parameter().to_owned(), document));
    // Object lock needs versioning, since locks protect versions.
    let versioning = if request.object_lock { VersioningMode::Enabled } else { VersioningMode::Off };
    Ok(NewBucket {
        name: request.bucket.clone(),
        namespace: exchange.namespace.as_str().to_owned(),
        owner,
        region: region.to_owned(),
        settings: BucketSettings {
            ownership,
            versioning,
            object_lock: request.object_lock,
            acl: given.for_bucket(&access)?,
            ..BucketSettings::default()
        },
        documents: ownership_document.into_iter().chain(tagged).collect(),
    })
}
