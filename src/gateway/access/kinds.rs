//! The kinds of access that an operation can need, and how each kind is decided.

use cairn_model::buckets::{Freshness, QualifiedName};
use cairn_policy::{AccessedResource, Action};
use cairn_s3::operation::{NewCompartment, ObjectRead, ResponseOverrides};
use cairn_s3::oss::process_settings::StyleInKey;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{AccountId, BucketName};

use super::authorised_bucket::{AdmittedReply, AuthorisedBucket, BucketRequirements, KeyMeaning, WhenFound, look_up};
use super::other_buckets::require_on_new_bucket;
use super::right::{READ, Right, ServedIn};
use super::ruling::require_on_resource;
use crate::request::{Caller, Exchange, Reply};

/// The access that an operation needs.
pub(crate) trait Access: Clone + Send + Sync {
    /// The value that the operation gets once access is granted.
    type Granted: Send;
    /// The value that the operation must return for an output of type `T`.
    type Reply<T>: Into<Reply<T>>;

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
pub(crate) struct DecidedBeforeServing {
    pub(crate) bucket: BucketName,
    /// The rights that are known from the request's URL and headers, in the order in which they are checked. An
    /// operation can check more rights later. For example, `DeleteObjects` checks one for each key in its body.
    pub(crate) rights: Vec<Right>,
    pub(crate) served_in: ServedIn,
    /// `Cached` is enough for an operation that always calls a shard, because the shard refuses an outdated
    /// configuration. Any other operation needs `Current`.
    pub(crate) freshness: Freshness,
}

impl Access for DecidedBeforeServing {
    type Granted = AuthorisedBucket;
    type Reply<T> = Reply<T>;

    fn authorise(
        self,
        exchange: &Exchange,
        expected_owner: Option<AccountId>,
    ) -> impl Future<Output = Result<AuthorisedBucket, S3Error>> + Send {
        let Self { bucket, rights, served_in, freshness } = self;
        let name = qualify(exchange, bucket);
        AuthorisedBucket::find(exchange, BucketRequirements { name, rights, served_in, expected_owner, freshness })
    }

    fn is_charged(bucket: &AuthorisedBucket) -> bool {
        bucket.is_charged()
    }
}

/// Rights on a version that the operation itself looks up. They are decided only when
/// [`AuthorisedBucket::find_object`] has found the version. So the decision covers exactly the version that is served.
#[derive(Clone)]
pub(crate) struct DecidedWhenFound {
    pub(crate) bucket: BucketName,
    pub(crate) rights: Vec<Right>,
    pub(crate) served_in: ServedIn,
}

impl DecidedWhenFound {
    /// The cache is enough, because the shard that holds the version refuses an outdated configuration.
    pub(crate) const FRESHNESS: Freshness = Freshness::Cached;

    fn requirements(self, exchange: &Exchange, expected_owner: Option<AccountId>) -> BucketRequirements {
        BucketRequirements {
            name: qualify(exchange, self.bucket),
            rights: self.rights,
            served_in: self.served_in,
            expected_owner,
            freshness: Self::FRESHNESS,
        }
    }
}

impl Access for DecidedWhenFound {
    type Granted = AuthorisedBucket<WhenFound>;
    type Reply<T> = AdmittedReply<T>;

    fn authorise(
        self,
        exchange: &Exchange,
        expected_owner: Option<AccountId>,
    ) -> impl Future<Output = Result<AuthorisedBucket<WhenFound>, S3Error>> + Send {
        AuthorisedBucket::find(exchange, self.requirements(exchange, expected_owner))
    }

    fn is_charged(bucket: &AuthorisedBucket<WhenFound>) -> bool {
        bucket.is_charged()
    }
}

/// The right to read a version. A request that overrides headers of its answer, for example with
/// `response-content-type`, must also be signed. The operation finds the version with
/// [`AuthorisedBucket::find_download`], because the key can name a style.
#[derive(Clone)]
pub(crate) struct OnDownload {
    pub(crate) version: DecidedWhenFound,
    has_overrides: bool,
    style_in_key: StyleInKey,
}

impl OnDownload {
    pub(crate) fn of(read: &ObjectRead) -> Self {
        let rights =
            vec![Right::on_version(READ, &read.key, read.version_id.clone()).for_process(read.process.as_deref())];
        let version = DecidedWhenFound { bucket: read.bucket.clone(), rights, served_in: ServedIn::AnyRegion };
        Self { version, has_overrides: !read.overrides.is_empty(), style_in_key: read.style_in_key() }
    }
}

impl Access for OnDownload {
    type Granted = AuthorisedBucket<WhenFound>;
    type Reply<T> = AdmittedReply<T>;

    async fn authorise(
        self,
        exchange: &Exchange,
        expected_owner: Option<AccountId>,
    ) -> Result<AuthorisedBucket<WhenFound>, S3Error> {
        if self.has_overrides && matches!(exchange.caller, Caller::Anonymous) {
            return Err(ResponseOverrides::anonymous_refusal());
        }
        let is_link = || matches!(exchange.caller, Caller::Anonymous) || exchange.is_presigned();
        let meaning = match self.style_in_key {
            StyleInKey::Always => KeyMeaning::ObjectOrStyle,
            StyleInKey::InLinks if is_link() => KeyMeaning::ObjectOrStyle,
            StyleInKey::InLinks | StyleInKey::Never => KeyMeaning::Object,
        };
        AuthorisedBucket::for_download(exchange, self.version.requirements(exchange, expected_owner), meaning).await
    }

    fn is_charged(bucket: &AuthorisedBucket<WhenFound>) -> bool {
        bucket.is_charged()
    }
}

/// A right on the caller's own account, such as the right to read its public access block.
#[derive(Clone)]
pub(crate) struct OnAccount {
    pub(crate) action: Action,
}

impl Access for OnAccount {
    type Granted = ();
    type Reply<T> = Reply<T>;

    async fn authorise(self, exchange: &Exchange, expected_owner: Option<AccountId>) -> Result<(), S3Error> {
        require_addressed_account(exchange, expected_owner)?;
        require_on_resource(exchange, self.action, AccessedResource::OwnAccount)
    }

    fn is_charged((): &()) -> bool {
        false
    }
}

/// The right to list the buckets of the caller's account.
#[derive(Clone)]
pub(crate) struct OnBucketList {
    pub(crate) action: Action,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shown {
    All,
    /// A caller from MinIO who lacks the right still sees the buckets that it can use.
    Usable,
}

impl Access for OnBucketList {
    type Granted = Shown;
    type Reply<T> = Reply<T>;

    async fn authorise(self, exchange: &Exchange, expected_owner: Option<AccountId>) -> Result<Shown, S3Error> {
        require_addressed_account(exchange, expected_owner)?;
        match require_on_resource(exchange, self.action, AccessedResource::OwnAccount) {
            Err(_) if exchange.is_from_minio() => exchange.require_account().map(|_| Shown::Usable),
            decided => decided.map(|()| Shown::All),
        }
    }

    fn is_charged(_: &Shown) -> bool {
        false
    }
}

/// Rights on a bucket that the request creates.
#[derive(Clone)]
pub(crate) struct OnNewBucket {
    pub(crate) bucket: BucketName,
    pub(crate) actions: Vec<Action>,
    pub(crate) compartment: NewCompartment,
}

impl Access for OnNewBucket {
    type Granted = ();
    type Reply<T> = Reply<T>;

    async fn authorise(self, exchange: &Exchange, expected_owner: Option<AccountId>) -> Result<(), S3Error> {
        require_addressed_account(exchange, expected_owner)?;
        if !exchange.accepts_new_name(&exchange.namespace, &self.bucket) {
            // Such a name is invalid unless the bucket exists. Tools such as rclone create a bucket before each upload.
            look_up(exchange, &qualify(exchange, self.bucket.clone()), exchange.began).await?;
        }
        let exchange = &exchange.creating_in(&self.compartment);
        // MinIO ignores `x-amz-object-ownership`, and has no name for its action.
        let is_free = |action: &Action| *action == Action::PutBucketOwnershipControls && exchange.is_from_minio();
        let mut needed = self.actions.into_iter().filter(|action| !is_free(action));
        needed.try_for_each(|action| require_on_new_bucket(exchange, action, &self.bucket))
    }

    fn is_charged((): &()) -> bool {
        false
    }
}

/// A right in the S3 Control API, where an ARN names the resource. Only buckets are supported. For any other ARN, the
/// right is checked on the caller's own account. If that check passes, [`OnArn::bucket`] returns `InvalidRequest`.
#[derive(Clone)]
pub(crate) struct OnArn {
    /// `None` if the ARN names something other than a bucket.
    pub(crate) bucket: Option<BucketName>,
    pub(crate) action: Action,
}

impl OnArn {
    /// Returns the bucket of the ARN.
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
            require_on_resource(exchange, self.action, AccessedResource::OwnAccount)?;
            return Ok(None);
        };
        let rights = vec![Right::on_bucket(self.action)];
        let access =
            DecidedBeforeServing { bucket, rights, served_in: ServedIn::AnyRegion, freshness: Freshness::Current };
        access.authorise(exchange, expected_owner).await.map(Some)
    }

    fn is_charged(granted: &Option<AuthorisedBucket>) -> bool {
        granted.as_ref().is_some_and(AuthorisedBucket::is_charged)
    }
}

/// Refuses a request of Swift or OCI whose URL names another account than the caller's. S3 ignores the expected owner
/// in a request that uses no existing bucket.
fn require_addressed_account(exchange: &Exchange, expected_owner: Option<AccountId>) -> Result<(), S3Error> {
    if exchange.facts.head().is_of_other_api() {
        exchange.require_own_account(expected_owner)?;
    }
    Ok(())
}

fn qualify(exchange: &Exchange, name: BucketName) -> QualifiedName {
    QualifiedName { namespace: exchange.namespace.clone(), name }
}
