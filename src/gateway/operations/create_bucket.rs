//! `PUT /bucket`: creates a bucket.

use bytes::Bytes;
use cairn_catalog::format::{CHOSEN_COMPARTMENT_FORMAT, WIDE_NAMES_FORMAT};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketSettings, VersioningMode};
use cairn_metadata::{MetadataError, NewBucket, record_configuration};
use cairn_model::buckets::Freshness;
use cairn_model::identity::Identity;
use cairn_policy::{Acl, Action, BucketAccess, BucketRef};
use cairn_replication::site::AcceptedSources;
use cairn_s3::acl::RequestedAcl;
use cairn_s3::encryption::BucketEncryption;
use cairn_s3::operation::{BucketConfiguration, CreateBucket, CreateBucketConfiguration, CreateBucketOutput};
use cairn_s3::tagging::TagSet;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::s3::{ObjectOwnership, StorageClass};
use cairn_types::{BucketId, BucketName};

use super::Serve;
use crate::access::{
    Access, AuthorisedBucket, DecidedBeforeServing, OnNewBucket, Right, ServedIn, require_compartment_choice,
    require_on_new_bucket, retry_on_change,
};
use crate::request::{Body, ConditionSource, Exchange, Reply, catalog_failed};
use crate::steps::acl::ResolvedAcl;
use crate::steps::bucket_configuration::{Change, actions, ownership, tagging};
use crate::steps::format::{require_format, require_lifecycle_format};

impl Serve for CreateBucket {
    type Access = OnNewBucket;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> OnNewBucket {
        let wanted = [
            (true, Action::CreateBucket),
            (self.object_ownership.is_some(), Action::PutBucketOwnershipControls),
            (self.object_lock, Action::PutBucketObjectLockConfiguration),
            (self.object_lock, Action::PutBucketVersioning),
            (self.encryption.is_some(), Action::PutEncryptionConfiguration),
        ];
        let actions = wanted.into_iter().filter(|(is_wanted, _)| *is_wanted).map(|(_, action)| action).collect();
        OnNewBucket { bucket: self.bucket.clone(), actions, compartment: self.compartment.clone() }
    }

    async fn serve(self, exchange: &Exchange, (): &mut (), body: Body<'_>) -> Result<Reply<Self::Output>, S3Error> {
        create_bucket(exchange, self, body.document()).await.map(Reply::from)
    }
}

/// Creates the bucket. Returns once every shard knows it.
pub(crate) async fn create_bucket(
    exchange: &Exchange,
    request: CreateBucket,
    document: &[u8],
) -> Result<CreateBucketOutput, S3Error> {
    // A bucket can be created only in the caller's own namespace.
    if exchange.namespace != exchange.caller.namespace() {
        return Err(S3ErrorCode::AccessDenied.into());
    }
    let exchange = &exchange.creating_in(&request.compartment);
    if request.only_if_missing {
        refuse_if_present(exchange, &request).await?;
    }
    let configuration = request.configuration(document)?;
    if !exchange.gateway.settings().accepts_any_region() {
        configuration.check_region(exchange.gateway.settings().region())?;
    }
    if !configuration.tags.is_empty() {
        require_on_new_bucket(exchange, Action::TagResource, &request.bucket)?;
        tagging::require_readable(exchange, exchange.require_account()?.0, &configuration.tags).await?;
    }
    let class = configuration.default_class;
    if class != StorageClass::Standard {
        require_on_new_bucket(exchange, actions::to_set(BucketConfiguration::DefaultStorageClass), &request.bucket)?;
        require_lifecycle_format(exchange, "A bucket's storage class").await?;
    }
    let acl = ResolvedAcl::of(exchange, &request.acl).await?;
    acl.require_format_of_copy(exchange, &exchange.writer()).await?;
    if !exchange.accepts_new_name(&exchange.namespace, &request.bucket) {
        let existing = own_bucket(exchange, &request.bucket).await?.id();
        create_again(exchange, &request, existing, &acl, class).await?;
        return Ok(CreateBucketOutput { bucket: request.bucket });
    }
    if !request.bucket.is_narrow() {
        require_format(exchange, WIDE_NAMES_FORMAT, "A bucket name outside the rules of S3").await?;
    }
    let new = new_bucket(exchange, &request, &acl, &configuration).await?;
    let session = exchange.gateway.objects().session();
    match cairn_metadata::create_bucket(session, new, exchange.deadline).await {
        Ok(_) => {}
        Err(MetadataError::Refused(Refusal::BucketOwnedByYou(existing))) => {
            create_again(exchange, &request, existing.bucket, &acl, class).await?;
        }
        Err(error) => return Err(catalog_failed(&error).element("BucketName", request.bucket.as_str())),
    }
    Ok(CreateBucketOutput { bucket: request.bucket })
}

/// Refuses an existing bucket without a write, because Swift's clients create their container before each upload. If
/// some shard does not know the bucket yet, the first request to that shard tells it.
async fn refuse_if_present(exchange: &Exchange, request: &CreateBucket) -> Result<(), S3Error> {
    match own_bucket(exchange, &request.bucket).await {
        Ok(bucket) if !bucket.configuration().is_closing => {
            refuse_if_made_by_other_region(&bucket)?;
            Err(already_owned(&request.bucket))
        }
        Err(error) if error.code != S3ErrorCode::NoSuchBucket => Err(error),
        _ => Ok(()),
    }
}

fn already_owned(name: &BucketName) -> S3Error {
    S3Error::new(S3ErrorCode::BucketAlreadyOwnedByYou).element("BucketName", name.as_str())
}

/// Handles a request for a bucket that the caller already owns.
async fn create_again(
    exchange: &Exchange,
    request: &CreateBucket,
    existing: BucketId,
    acl: &ResolvedAcl,
    class: StorageClass,
) -> Result<(), S3Error> {
    match own_bucket(exchange, &request.bucket).await {
        Err(error) if error.code == S3ErrorCode::NoSuchBucket => {}
        found => refuse_if_made_by_other_region(&found?)?,
    }
    if !request.is_repeatable_in(exchange.gateway.settings().region()) {
        return Err(already_owned(&request.bucket));
    }
    refuse_missing_guards(exchange, request, class).await?;
    // The earlier `CreateBucket` may have failed before every shard knew the bucket. Telling them again is harmless.
    let announced = record_configuration(exchange.gateway.objects().session(), existing, exchange.deadline).await;
    announced.map_err(|error| catalog_failed(&error))?;
    if request.resets_acl() { reset_acl(exchange, request, acl).await } else { Ok(()) }
}

async fn new_bucket(
    exchange: &Exchange,
    request: &CreateBucket,
    acl: &ResolvedAcl,
    configuration: &CreateBucketConfiguration,
) -> Result<NewBucket, S3Error> {
    let ownership = request.object_ownership.unwrap_or(ObjectOwnership::ObjectWriter);
    let (owner, _) = exchange.require_account()?;
    let names = BucketRef { namespace: exchange.namespace.as_str(), name: &request.bucket };
    let public_access_block = exchange.gateway.model().accounts().find(owner).await?.public_access_block();
    let access = BucketAccess { ownership, public_access_block, ..BucketAccess::private(names, owner.clone()) };
    if !acl.is_accepted_by(&access) {
        return Err(S3ErrorCode::InvalidBucketAclWithObjectOwnership.into());
    }
    let compartment = exchange.new_compartment().map(str::to_owned);
    let acl = acl.for_bucket(exchange, &BucketAccess { compartment, ..access })?;
    if acl.as_ref().is_some_and(|acl| acl.grants_others(owner)) {
        require_on_new_bucket(exchange, Action::PutBucketAcl, &request.bucket)?;
    }
    let settings = BucketSettings {
        ownership,
        // Object lock needs versioning, because locks protect versions.
        versioning: if request.object_lock { VersioningMode::Enabled } else { VersioningMode::Off },
        object_lock: request.object_lock,
        default_class: configuration.default_class,
        acl: acl.as_ref().map(Acl::encode),
        compartment: chosen_compartment(exchange, &request.bucket).await?,
        ..BucketSettings::default()
    };
    Ok(NewBucket {
        name: request.bucket.clone(),
        namespace: exchange.namespace.as_str().to_owned(),
        owner: owner.clone(),
        region: exchange.gateway.settings().region().to_owned(),
        settings,
        documents: first_documents(request, &configuration.tags),
    })
}

/// Returns the compartment that the request has chosen. With `None`, the root shard takes the account's default.
async fn chosen_compartment(exchange: &Exchange, name: &BucketName) -> Result<Option<String>, S3Error> {
    let chosen = exchange.facts.overrides.new_compartment.as_deref();
    if exchange.new_compartment() != exchange.caller.identity().map(Identity::default_compartment) {
        require_compartment_choice(exchange, name)?;
        require_format(exchange, CHOSEN_COMPARTMENT_FORMAT, "Choosing the compartment of a new bucket").await?;
    }
    Ok(chosen.map(str::to_owned))
}

/// Returns the configuration documents of a new bucket. The ownership rule gets a document only if the client set a
/// rule, because `GetBucketOwnershipControls` must not show the default.
fn first_documents(request: &CreateBucket, tags: &TagSet) -> Vec<(String, Bytes)> {
    let mut documents = Vec::new();
    if let Some(rule) = request.object_ownership {
        let name = BucketConfiguration::OwnershipControls.parameter();
        documents.push((name.to_owned(), ownership::document_to_store(rule)));
    }
    if let Some(rule) = &request.encryption {
        documents.push((BucketConfiguration::Encryption.parameter().to_owned(), rule.to_xml().into()));
    }
    if let Some(document) = tagging::document_to_store(tags) {
        documents.push((BucketConfiguration::Tagging.parameter().to_owned(), document));
    }
    documents
}

/// Refuses the request if another region created the existing bucket for replication.
///
/// Such a bucket belongs to the account `root`. If the request succeeded, an application with the root key pair would
/// believe that it had created the bucket. It would not know that its objects are replicated.
fn refuse_if_made_by_other_region(bucket: &AuthorisedBucket) -> Result<(), S3Error> {
    if !AcceptedSources::of_documents(&bucket.configuration().documents).has_creator() {
        return Ok(());
    }
    let message = "Another region has created this bucket. An administrator can adopt it with `replication accept`.";
    Err(S3Error::with_message(S3ErrorCode::BucketAlreadyExists, message).element("BucketName", bucket.name().as_str()))
}

/// Refuses the request if it asks for object lock, an ownership rule or an encryption that the existing bucket lacks.
/// After a success, the client would rely on that protection. Turning object lock on here would be worse: it cannot be
/// undone.
async fn refuse_missing_guards(
    exchange: &Exchange,
    request: &CreateBucket,
    class: StorageClass,
) -> Result<(), S3Error> {
    let bucket = own_bucket(exchange, &request.bucket).await?;
    let settings = &bucket.configuration().settings;
    let stored = bucket.configuration().document(BucketConfiguration::Encryption.parameter());
    let encryption = stored.and_then(|document| BucketEncryption::parse(document).ok()?.default);
    let message = if request.object_lock && !settings.object_lock {
        "You own this bucket already, and it has no object lock. Use PutObjectLockConfiguration to turn that on."
    } else if request.object_ownership.is_some_and(|wanted| wanted != settings.ownership) {
        "You own this bucket already, and it has another object ownership. Use PutBucketOwnershipControls to change it."
    } else if request.encryption.as_ref().is_some_and(|wanted| wanted.default != encryption) {
        "You own this bucket already, and it has another default encryption. Use PutBucketEncryption to change it."
    } else if class != StorageClass::Standard && class != settings.default_class {
        "You own this bucket already, and it has another storage class."
    } else {
        return Ok(());
    };
    let error = S3Error::with_message(S3ErrorCode::BucketAlreadyOwnedByYou, message);
    Err(error.element("BucketName", request.bucket.as_str()))
}

/// Gives an existing bucket the ACL of the request. A request without an ACL makes the bucket private if the caller has
/// `s3:PutBucketAcl`, and otherwise changes nothing.
async fn reset_acl(exchange: &Exchange, request: &CreateBucket, new_acl: &ResolvedAcl) -> Result<(), S3Error> {
    let mut bucket = own_bucket(exchange, &request.bucket).await?;
    let change_acl = Right::on_bucket(Action::PutBucketAcl);
    if !bucket.may(change_acl.clone()).await? {
        let access = bucket.access();
        let shares = |acl: Option<&Acl>| acl.is_some_and(|acl| acl.grants_others(&access.owner));
        let stays_private = !shares(access.acl.as_ref()) && !shares(new_acl.for_bucket(exchange, access)?.as_ref());
        if request.acl == RequestedAcl::Unspecified || stays_private {
            return Ok(());
        }
    }
    bucket.require(vec![change_acl]).await?;
    retry_on_change!(bucket, async {
        let access = bucket.access();
        let settings = &bucket.configuration().settings;
        let acl = new_acl.for_existing_bucket(&bucket)?;
        if acl == settings.acl || !access.ownership.has_acls() {
            return Ok(());
        }
        Change::acl(bucket.configuration(), acl).apply(exchange, &bucket).await
    })
}

/// Looks up the current state of a bucket that the caller owns. Checks no rights, because the request was
/// authorised before.
///
/// # Errors
/// `NoSuchBucket`; `BucketAlreadyExists` if the bucket belongs to another account by now.
async fn own_bucket(exchange: &Exchange, name: &BucketName) -> Result<AuthorisedBucket, S3Error> {
    let access = DecidedBeforeServing {
        bucket: name.clone(),
        rights: Vec::new(),
        served_in: ServedIn::AnyRegion,
        freshness: Freshness::Current,
    };
    let bucket = access.authorise(exchange, None).await?;
    if bucket.is_own() { Ok(bucket) } else { Err(S3ErrorCode::BucketAlreadyExists.into()) }
}
