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

use bytes::Bytes;
use cairn_catalog::rows::{ObjectMeta, Requester};
use cairn_encryption::PartSalt;
use cairn_objects::{ObjectError, PutRequest, StageTarget};
use cairn_policy::{
    AccessedResource, Action, ConditionKey, Fact, ObjectState, Principal, Question, RequestContext, ServiceCaller,
    Value, Values, decide,
};
use cairn_runtime::boxed;
use cairn_s3::address::Namespace;
use cairn_s3::encryption::RequestedEncryption;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::{CannedAcl, Precondition};
use cairn_types::{AccountId, BucketId, BucketName, ObjectKey, UnixMillis};

use crate::Model;
use crate::buckets::{Bucket, QualifiedName, admit_version, require_writable, unreadable_default};
use crate::encryption::{ChosenEncryption, KeyOwners, NewEncryption, choose, seal};
use crate::generic_error::Chain;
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
}

/// Delivers objects. The messages of its errors are meant for operators.
#[derive(Clone)]
pub struct Deliverer {
    model: Model,
    regions: Arc<dyn OtherRegions>,
}

/// A destination that accepts a delivery.
struct Accepted {
    bucket: Arc<Bucket>,
    encryption: Option<NewEncryption>,
}

impl Deliverer {
    pub fn new(model: Model, regions: Arc<dyn OtherRegions>) -> Self {
        Self { model, regions }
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
                    clock.sleep(DELIVERY_PAUSE * (1 << (attempts - 1))).await;
                }
                outcome => return outcome,
            }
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
        let Accepted { bucket, encryption } = self.accept(request).await?;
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
        meta.headers.content_type = Some(request.content_type.into());
        admit_version(&bucket, self.model.context().clock.wall(), &mut meta)?;
        let mut view = bucket.view();
        let requester = Requester {
            operation: "PutObject".to_owned(),
            principal: request.service.to_owned(),
            ..Requester::default()
        };
        view.requester = Some(Box::new(requester));
        let put =
            PutRequest { key: request.key.clone(), precondition: Precondition::Unconditional, meta, checksum: None };
        objects.put(&view, put, &staged).await.map_err(|error| not_published(&error))?;
        Ok(bucket.id)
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
        require_right(request, writer, &bucket, &values)?;
        require_writable(&self.model, &*self.regions, &bucket).await?;
        let encryption = match &chosen {
            Some(chosen) => Some(self.model.vault().encrypt(chosen, Some(writer)).await?),
            None => None,
        };
        Ok(Accepted { bucket, encryption })
    }

    async fn owner_of(&self, bucket: &Bucket) -> Result<AccountId, S3Error> {
        let found = self.model.replication().host.account_number(&bucket.access.owner).await;
        let gone = || denied(format!("The owner of the bucket {} does not exist.", bucket.access.name.as_str()));
        found.map_err(|error| unavailable(&error))?.ok_or_else(gone)
    }
}

fn require_right(
    request: &DeliveryRequest<'_>,
    source_account: AccountId,
    destination: &Bucket,
    values: &ConditionValues<'_>,
) -> Result<(), S3Error> {
    if let Some(fault) = &destination.fault {
        return Err(unreadable_default(fault));
    }
    let caller = ServiceCaller {
        name: request.service,
        source_arn: format!("arn:aws:s3:::{}", request.source.access.name.as_str()),
        source_account,
        source_owner: request.source.access.owner.clone(),
    };
    let question = Question {
        principal: &Principal::Service(Box::new(caller)),
        identity_policies: &[],
        ceilings: &[],
        action: Action::PutObject,
        resource: AccessedResource::Object {
            bucket: &destination.access,
            key: &request.key,
            state: ObjectState::Absent,
        },
        context: values,
    };
    if decide(&question).is_allowed() {
        return Ok(());
    }
    Err(denied(format!("The destination's policy must allow s3:PutObject to the service {}.", request.service)))
}

/// Shows a delivery to policies as a PUT over TLS with the canned ACL `bucket-owner-full-control`.
struct ConditionValues<'a> {
    now: UnixMillis,
    region: &'a str,
    /// As with a client's PUT, conditions see a requested encryption, but never the bucket's default.
    requested: Option<&'a ChosenEncryption>,
}

impl RequestContext for ConditionValues<'_> {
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
