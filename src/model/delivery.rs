//! Writes the objects that a service delivers about one bucket into another bucket, such as inventory reports.
//!
//! # Invariants
//! A delivery meets the same rules as a client's PUT. Each attempt reads the destination's configuration anew, and the
//! shard refuses the version if that configuration has changed since. The destination's owner owns the object under
//! every ownership setting, so the source's owner gains no rights in the destination.
//!
//! # Cancel safety
//! A delivery can be dropped at any time. Its object may still appear.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::rows::{ObjectMeta, Requester};
use cairn_encryption::PartSalt;
use cairn_objects::{ObjectError, PutRequest, ReadRequest, StageTarget};
use cairn_policy::{Acl, ConditionKey, Connection, Fact, Principal, RequestContext, ServiceCaller, Value, Values};
use cairn_runtime::boxed;
use cairn_runtime::pause::doubled;
use cairn_s3::address::Namespace;
use cairn_s3::encryption::RequestedEncryption;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::s3::{CannedAcl, Grant, Permission, Precondition};
use cairn_types::{AccountId, BucketId, BucketName, ObjectKey, UnixMillis};

use crate::Model;
use crate::buckets::{Bucket, QualifiedName, admit_version, require_writable, unreadable_default};
use crate::encryption::{ChosenEncryption, KeyOwners, NewEncryption, choose, seal};
use crate::generic_error::Chain;
use crate::lasting::{Lapse, RuleWrite, Work, review};
use crate::limits::{DELIVERY_ATTEMPTS_MAX, DELIVERY_PAUSE, DELIVERY_WAIT_MAX};
use crate::other_regions::OtherRegions;

/// An object to deliver, except for its bytes.
pub struct DeliveryRequest<'a> {
    /// The service's name in policies, such as `s3.amazonaws.com`.
    pub service: &'static str,
    /// The bucket for which the service acts. KMS keys are used with the rights of its owner.
    pub source: &'a Bucket,
    /// A bucket in the namespace of `source`.
    pub destination: &'a BucketName,
    /// The account that must own the destination.
    pub expected_owner: Option<AccountId>,
    pub key: ObjectKey,
    pub content_type: &'static str,
    pub encryption: RequestedEncryption,
    pub options: DeliveryOptions<'a>,
}

#[derive(Default)]
pub struct DeliveryOptions<'a> {
    /// A prefix for which the service needs the right, in place of the key.
    pub right_for: Option<&'a str>,
    /// Grants on the object, besides the owner's.
    pub grants: &'a [Grant],
    /// Whether an existing object counts as delivered, and stays as it is.
    pub keeps_existing: bool,
    /// Whether a caller has lent its right to write into the destination. Only a `Deny` then stops the service.
    pub has_lent_right: bool,
    /// Whether the object exists only in a stopping process. It is then written for a disabled account too.
    pub cannot_wait: bool,
}

/// Delivers objects. The messages of its errors are meant for operators.
#[derive(Clone)]
pub struct Deliverer {
    model: Model,
    regions: Arc<dyn OtherRegions>,
    needs_right: bool,
}

/// A destination that accepts a delivery.
struct Accepted {
    bucket: Arc<Bucket>,
    encryption: Option<NewEncryption>,
    acl: Option<Bytes>,
}

impl Deliverer {
    pub fn new(model: Model, regions: Arc<dyn OtherRegions>) -> Self {
        Self { model, regions, needs_right: true }
    }

    /// Delivers on an administrator's order, for which the destination's policy is not asked.
    pub fn for_administrator(self) -> Self {
        Self { needs_right: false, ..self }
    }

    /// Checks that the destination would accept the object now. Returns the destination's id.
    #[boxed]
    pub async fn check(&self, request: &DeliveryRequest<'_>) -> Result<BucketId, S3Error> {
        Ok(self.accept(request).await?.bucket.id)
    }

    /// Writes the object, and returns the destination's id. Tries again for a while if the destination is unavailable.
    #[boxed]
    pub async fn deliver(&self, request: &DeliveryRequest<'_>, body: Bytes) -> Result<BucketId, S3Error> {
        let clock = &self.model.context().clock;
        let deadline = clock.now() + DELIVERY_WAIT_MAX;
        let mut attempts = 0;
        loop {
            let outcome = clock.until(deadline, self.write(request, body.clone())).await;
            attempts += 1;
            match outcome.map_err(|error| unavailable(&error))? {
                Err(error) if error.code.status().is_server_error() && attempts < DELIVERY_ATTEMPTS_MAX => {
                    clock.sleep(doubled(DELIVERY_PAUSE, attempts - 1, Duration::MAX)).await;
                }
                outcome => return outcome,
            }
        }
    }

    /// Returns whether the destination has an object with the request's key. Needs no right.
    #[boxed]
    pub async fn is_delivered(&self, request: &DeliveryRequest<'_>) -> Result<bool, S3Error> {
        let Some(bucket) = self.find_bucket(request.source, request.destination).await? else { return Ok(false) };
        let read = ReadRequest { key: request.key.clone(), target: LookupTarget::from(None), body: BodyRange::Nothing };
        match self.model.objects().open(&bucket.view(), read).await {
            Ok(_) => Ok(true),
            Err(ObjectError::NoSuchKey) => Ok(false),
            Err(error) => Err(unavailable(&error)),
        }
    }

    /// Returns the present state of the bucket `name` in the namespace of `source`.
    #[boxed]
    pub async fn find_bucket(&self, source: &Bucket, name: &BucketName) -> Result<Option<Arc<Bucket>>, S3Error> {
        let Ok(namespace) = Namespace::parse(&source.access.namespace) else { return Ok(None) };
        let name = QualifiedName { namespace, name: name.clone() };
        let buckets = self.model.buckets();
        let deadline = self.model.context().clock.now() + DELIVERY_WAIT_MAX;
        buckets.find(&name, buckets.moment(), deadline).await.map_err(|error| unavailable(&error))
    }

    async fn write(&self, request: &DeliveryRequest<'_>, body: Bytes) -> Result<BucketId, S3Error> {
        let Accepted { bucket, encryption, acl } = self.accept(request).await?;
        let objects = self.model.objects();
        let class = bucket.settings.default_class;
        let target = StageTarget {
            account: None,
            bucket: bucket.id,
            key: request.key.clone(),
            class,
            length: Some(body.len() as u64),
            checksum: None,
            seal: encryption.as_ref().map(|new| seal(&new.key, new.row.mode, PartSalt::Whole)),
        };
        let body = futures::stream::iter([Ok::<_, Infallible>(body)]);
        let staged = objects.stage(target, body).await.map_err(|error| unavailable(&error))?;

        let owner = bucket.access.owner.clone();
        let mut meta = ObjectMeta { owner, class, encryption: encryption.map(|new| new.row), ..ObjectMeta::default() };
        meta.acl = acl;
        meta.headers.content_type = Some(request.content_type.into());
        admit_version(&bucket, self.model.metadata().retention_start(), &mut meta)?;
        let mut view = bucket.view();
        let requester = Requester {
            operation: "PutObject".to_owned(),
            principal: request.service.to_owned(),
            ..Requester::default()
        };
        view.requester = Some(Box::new(requester));
        let precondition =
            if request.options.keeps_existing { Precondition::Absent } else { Precondition::Unconditional };
        let put = PutRequest { key: request.key.clone(), precondition, meta, checksum: None };
        match objects.put(&view, put, &staged).await {
            Ok(_) | Err(ObjectError::PreconditionFailed) => Ok(bucket.id),
            Err(error) => Err(not_published(&error)),
        }
    }

    async fn accept(&self, request: &DeliveryRequest<'_>) -> Result<Accepted, S3Error> {
        let bucket = self.find_bucket(request.source, request.destination).await?.ok_or(S3ErrorCode::NoSuchBucket)?;
        let writer = self.owner_of(request.source).await?;
        let owner = self.owner_of(&bucket).await?;
        if let Some(expected) = request.expected_owner.filter(|expected| *expected != owner) {
            return Err(denied(format!("The destination does not belong to the account {expected}.")));
        }
        let default = bucket.encryption.as_ref().map_err(unreadable_default)?;
        let owners = KeyOwners { writer: Some(writer), bucket: Some(owner) };
        let chosen = choose(&request.encryption, default, self.model.settings().encrypt_all, owners)?;
        let values = ConditionValues {
            now: self.model.context().clock.wall(),
            region: &self.model.settings().region,
            requested: chosen.as_ref().filter(|_| request.encryption.method.is_some()),
        };
        if self.needs_right {
            self.require_right(request, writer, &bucket, &values).await?;
        }
        require_writable(&self.model, &*self.regions, &bucket).await?;
        let encryption = match &chosen {
            Some(chosen) => Some(self.model.vault().encrypt(chosen, Some(writer)).await?),
            None => None,
        };
        Ok(Accepted { acl: acl_of(&bucket, request.options.grants)?, bucket, encryption })
    }

    async fn require_right(
        &self,
        request: &DeliveryRequest<'_>,
        source_account: AccountId,
        destination: &Bucket,
        values: &ConditionValues<'_>,
    ) -> Result<(), S3Error> {
        let caller = ServiceCaller {
            name: request.service,
            source_arn: format!("arn:aws:s3:::{}", request.source.access.name.as_str()),
            source_account,
            source_owner: request.source.access.owner.clone(),
        };
        let prefix = request.options.right_for.map(|prefix| ObjectKey::parse(prefix.to_owned()).unwrap_or_default());
        let write = RuleWrite {
            owner: &request.source.access.owner,
            principal: &Principal::Service(Box::new(caller)),
            target: destination,
            key: prefix.as_ref().unwrap_or(&request.key),
            context: values,
            has_lent_right: request.options.has_lent_right,
        };
        let work = if request.options.cannot_wait { Work::LastWrite(&write) } else { Work::Write(&write) };
        review(self.model.identities(), work).await.map(drop).map_err(|lapse| match lapse {
            // Callers keep their object after an outage, and may drop it after a refusal.
            Lapse::Paused => unavailable(&lapse),
            Lapse::TargetDisabled => denied("The destination's account is disabled.".to_owned()),
            Lapse::Denied => {
                denied(format!("The destination's policy must allow s3:PutObject to the service {}.", request.service))
            }
            Lapse::Failed(error) => error,
        })
    }

    #[boxed]
    pub async fn owner_of(&self, bucket: &Bucket) -> Result<AccountId, S3Error> {
        let found = self.model.replication().host.account_number(&bucket.access.owner).await;
        let gone = || denied(format!("The owner of the bucket {} does not exist.", bucket.access.name.as_str()));
        found.map_err(|error| unavailable(&error))?.ok_or_else(gone)
    }
}

/// Returns the stored ACL of an object with these further grants.
fn acl_of(destination: &Bucket, grants: &[Grant]) -> Result<Option<Bytes>, S3Error> {
    if grants.is_empty() {
        return Ok(None);
    }
    let access = &destination.access;
    if !access.ownership.has_acls() {
        return Err(S3ErrorCode::AccessControlListNotSupported.into());
    }
    let all = [&[Grant::to_account(&access.owner, Permission::FullControl)], grants].concat();
    let acl = Acl::new(all).map_err(|error| denied(error.to_string()))?;
    if acl.is_public() && access.public_access_block.block_public_acls {
        return Err(denied("The destination blocks public ACLs.".to_owned()));
    }
    Ok(Some(acl.encode()))
}

/// Checks that the bucket's own mirror rule may store a copy under `key`. The rule writes as the bucket's account.
#[boxed]
pub async fn review_mirrored(model: &Model, bucket: &Bucket, key: &ObjectKey) -> Result<(), Lapse> {
    let owner = &bucket.access.owner;
    let account = model.accounts().find(owner).await.map_err(Lapse::Failed)?.number().ok_or(Lapse::Denied)?;
    let values =
        ConditionValues { now: model.context().clock.wall(), region: &model.settings().region, requested: None };
    let principal = Principal::Account { id: owner.clone(), account };
    let write =
        RuleWrite { owner, principal: &principal, target: bucket, key, context: &values, has_lent_right: false };
    review(model.identities(), Work::Write(&write)).await.map(drop)
}

/// Shows a delivery to policies as a PUT over TLS with the canned ACL `bucket-owner-full-control`.
struct ConditionValues<'a> {
    now: UnixMillis,
    region: &'a str,
    /// As with a client's PUT, conditions see a requested encryption, but never the bucket's default.
    requested: Option<&'a ChosenEncryption>,
}

impl RequestContext for ConditionValues<'_> {
    fn connection(&self) -> Connection {
        Connection::Absent
    }

    fn values(&self, key: &ConditionKey) -> Values<'_> {
        const ENCRYPTION: &str = "x-amz-server-side-encryption";
        Values::One(match (key.fact(), self.requested) {
            (Fact::SecureTransport | Fact::CreatesObject, _) => Value::Bool(true),
            (Fact::CurrentTime, _) => Value::Time(self.now),
            (Fact::EpochTime, _) => Value::Number(self.now.seconds()),
            (Fact::OperationHeader(_, "x-amz-acl"), _) => CannedAcl::BucketOwnerFullControl.as_str().into(),
            (Fact::OperationHeader(_, ENCRYPTION), Some(ChosenEncryption::Managed)) => "AES256".into(),
            (Fact::OperationHeader(_, ENCRYPTION), Some(ChosenEncryption::Kms { layers, .. })) => {
                layers.as_str().into()
            }
            (Fact::KmsKey, Some(ChosenEncryption::Kms { key, .. })) => key.arn(self.region).into(),
            _ => return Values::Absent,
        })
    }
}

fn denied(message: String) -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessDenied, message)
}

fn not_published(error: &ObjectError) -> S3Error {
    if matches!(error, ObjectError::QuotaExceeded(_)) {
        return S3Error::with_message(S3ErrorCode::QuotaExceeded, error.to_string());
    }
    unavailable(error)
}

fn unavailable(error: &dyn std::error::Error) -> S3Error {
    S3Error::with_message(S3ErrorCode::ServiceUnavailable, Chain(error).to_string())
}
