//! The kinds of access that an operation can need, and how each kind is decided.

use cairn_policy::{AccessedResource, Action};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{AccountId, BucketName};

use super::admitted::AdmittedReply;
use super::authorised_bucket::{AuthorisedBucket, BucketRequirements, ObjectCheck};
use super::other_buckets::require_of_new_bucket;
use super::right::{Right, ServedIn};
use super::ruling::require_on_resource;
use crate::buckets::{Freshness, QualifiedName};
use crate::request::{Answer, Exchange, Reply};

/// The access that an operation needs.
pub(crate) trait Access: Clone + Send + Sync {
    /// The value that the operation gets once access is granted.
    type Granted: Send;
    /// The value that the operation must return for an output of type `T`.
    type Reply<T>: Into<Answer>;

    /// Decides whether the caller has this access. `expected_owner` is the header `x-amz-expected-bucket-owner`.
    fn authorise(
        self,
        exchange: &Exchange,
        expected_owner: Option<AccountId>,
    ) -> impl Future<Output = Result<Self::Granted, S3Error>> + Send;

    /// Returns whether the caller pays for the request.
    fn is_charged(granted: &Self::Granted) -> bool;
}

/// Rights on a bucket or on objects in it. All of them are decided before the operation is served.
#[derive(Clone)]
pub(crate) struct DecidedFirst {
    pub(crate) bucket: BucketName,
    /// The rights, in the order in which they are decided. An operation checks a right itself if the right depends on
    /// data that is read later, such as the keys in the body of `DeleteObjects`.
    pub(crate) rights: Vec<Right>,
    pub(crate) served_in: ServedIn,
    /// `Cached` is enough for an operation that always calls a shard, because the shard refuses an outdated
    /// configuration. Any other operation needs `Current`.
    pub(crate) freshness: Freshness,
}

impl Access for DecidedFirst {
    type Granted = AuthorisedBucket;
    type Reply<T> = Reply<T>;

    fn authorise(
        self,
        exchange: &Exchange,
        expected_owner: Option<AccountId>,
    ) -> impl Future<Output = Result<AuthorisedBucket, S3Error>> + Send {
        let Self { bucket, rights, served_in, freshness } = self;
        let (name, object_check) = (qualify(exchange, bucket), ObjectCheck::BEFORE_SERVING);
        let requirements = BucketRequirements { name, rights, served_in, object_check, expected_owner, freshness };
        AuthorisedBucket::find(exchange, requirements)
    }

    fn is_charged(bucket: &AuthorisedBucket) -> bool {
        bucket.is_charged()
    }
}

/// Rights on a version that the operation reads itself. The decision is postponed until
/// [`AuthorisedBucket::find_object`] has found the version, so it is about exactly the version that is served.
#[derive(Clone)]
pub(crate) struct DecidedWhenFound {
    pub(crate) bucket: BucketName,
    pub(crate) rights: Vec<Right>,
    pub(crate) served_in: ServedIn,
}

impl DecidedWhenFound {
    /// The cache is enough, because the shard that holds the version refuses an outdated configuration.
    pub(crate) const FRESHNESS: Freshness = Freshness::Cached;
}

impl Access for DecidedWhenFound {
    type Granted = AuthorisedBucket;
    type Reply<T> = AdmittedReply<T>;

    fn authorise(
        self,
        exchange: &Exchange,
        expected_owner: Option<AccountId>,
    ) -> impl Future<Output = Result<AuthorisedBucket, S3Error>> + Send {
        let requirements = BucketRequirements {
            name: qualify(exchange, self.bucket),
            rights: self.rights,
            served_in: self.served_in,
            object_check: ObjectCheck::WHEN_FOUND,
            expected_owner,
            freshness: Self::FRESHNESS,
        };
        AuthorisedBucket::find(exchange, requirements)
    }

    fn is_charged(bucket: &AuthorisedBucket) -> bool {
        bucket.is_charged()
    }
}

/// A right on the caller's own account, such as the right to list its buckets.
#[derive(Clone)]
pub(crate) struct OnAccount {
    pub(crate) action: Action,
}

impl Access for OnAccount {
    type Granted = ();
    type Reply<T> = Reply<T>;

    async fn authorise(self, exchange: &Exchange, _: Option<AccountId>) -> Result<(), S3Error> {
        require_on_resource(exchange, self.action, AccessedResource::OwnAccount)
    }

    fn is_charged((): &()) -> bool {
        false
    }
}

/// Rights on a bucket that the request creates.
#[derive(Clone)]
pub(crate) struct OnNewBucket {
    pub(crate) bucket: BucketName,
    pub(crate) actions: Vec<Action>,
}

impl Access for OnNewBucket {
    type Granted = ();
    type Reply<T> = Reply<T>;

    async fn authorise(self, exchange: &Exchange, _: Option<AccountId>) -> Result<(), S3Error> {
        self.actions.into_iter().try_for_each(|action| require_of_new_bucket(exchange, action, &self.bucket))
    }

    fn is_charged((): &()) -> bool {
        false
    }
}

/// A right on the resource that an ARN names, in the S3 Control API. If the resource is not a bucket, the right is
/// decided for the caller's own account.
#[derive(Clone)]
pub(crate) struct OnArn {
    /// `None` if the ARN names something other than a bucket.
    pub(crate) bucket: Option<BucketName>,
    pub(crate) action: Action,
}

impl OnArn {
    /// Returns the bucket that the ARN names.
    ///
    /// # Errors
    /// `InvalidRequest` for the ARN of any other resource.
    pub(crate) fn bucket(granted: &mut Option<AuthorisedBucket>) -> Result<&mut AuthorisedBucket, S3Error> {
        let message = "Only buckets can have tags here, and the ARN does not name a bucket";
        granted.as_mut().ok_or_else(|| S3Error::with_message(S3ErrorCode::InvalidRequest, message))
    }
}

impl Access for OnArn {
    type Granted = Option<AuthorisedBucket>;
    type Reply<T> = Reply<T>;

    async fn authorise(self, exchange: &Exchange, expected_owner: Option<AccountId>) -> Result<Self::Granted, S3Error> {
        let Some(bucket) = self.bucket else {
            return require_on_resource(exchange, self.action, AccessedResource::OwnAccount).map(|()| None);
        };
        let rights = vec![Right::on_bucket(self.action)];
        let access = DecidedFirst { bucket, rights, served_in: ServedIn::AnyRegion, freshness: Freshness::Current };
        access.authorise(exchange, expected_owner).await.map(Some)
    }

    fn is_charged(granted: &Option<AuthorisedBucket>) -> bool {
        granted.as_ref().is_some_and(AuthorisedBucket::is_charged)
    }
}

fn qualify(exchange: &Exchange, name: BucketName) -> QualifiedName {
    QualifiedName { namespace: exchange.namespace.clone(), name }
}
