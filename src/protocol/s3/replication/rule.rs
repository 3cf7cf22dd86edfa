//! The values of a replication configuration. `None` always means that the XML element is absent.

use std::fmt;

use cairn_types::BucketName;
use cairn_types::s3::StorageClass;

use super::RuleScope;
use crate::error::S3Error;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicationConfiguration {
    /// The IAM role under which AWS would run the replication. Cairn stores it and does not use it.
    pub role: String,
    pub rules: Vec<ReplicationRule>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicationRule {
    pub id: String,
    /// If several rules with the same destination apply to an object, the rule with the highest number decides.
    pub priority: Option<u32>,
    pub status: Switch,
    pub scope: RuleScope,
    pub source_selection: Option<SourceSelection>,
    /// `ExistingObjectReplication`: whether versions that are older than the rule are replicated too.
    pub existing_objects: Option<Switch>,
    pub delete_markers: Option<Switch>,
    pub destination: Destination,
}

/// The value of a `<Status>` element.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Switch {
    Enabled,
    Disabled,
}

/// `SourceSelectionCriteria`.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct SourceSelection {
    /// Whether objects that are encrypted with a KMS key are replicated.
    pub kms_objects: Option<Switch>,
    /// Whether changes to the tags, ACL and locks of a replica are sent back to its source.
    pub replica_modifications: Option<Switch>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Destination {
    pub bucket: BucketArn,
    /// The account that owns the destination bucket.
    pub account: Option<String>,
    /// The storage class of the replicas. By default a replica has the class of its original.
    pub class: Option<StorageClass>,
    /// `AccessControlTranslation`: whether replicas belong to the owner of the destination bucket.
    pub translates_owner: bool,
    /// `ReplicaKmsKeyID`: the KMS key for the replicas of objects that are encrypted with a KMS key.
    pub kms_key: Option<String>,
    pub replication_time: Option<TimedSwitch>,
    pub metrics: Option<TimedSwitch>,
}

/// `ReplicationTime` or `Metrics`. Cairn stores these elements, but they have no effect: replication speed and
/// metrics do not depend on them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimedSwitch {
    pub status: Switch,
    /// Whether the element gives a time. S3 allows only one value, 15 minutes.
    pub has_minutes: bool,
}

impl Switch {
    pub fn of(is_enabled: bool) -> Self {
        if is_enabled { Self::Enabled } else { Self::Disabled }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Enabled => "Enabled",
            Self::Disabled => "Disabled",
        }
    }
}

impl Destination {
    /// Returns a destination with default settings: it does not override the storage class, owner or KMS key of
    /// replicas.
    pub fn plain(bucket: BucketArn) -> Self {
        Self {
            bucket,
            account: None,
            class: None,
            translates_owner: false,
            kms_key: None,
            replication_time: None,
            metrics: None,
        }
    }
}

impl ReplicationRule {
    pub fn is_enabled(&self) -> bool {
        self.status == Switch::Enabled
    }

    /// Returns whether delete markers are replicated. A rule of the first schema (one without `Filter`) always
    /// replicates them.
    pub fn selects_markers(&self) -> bool {
        self.scope.is_first_schema() || self.delete_markers == Some(Switch::Enabled)
    }

    pub fn selects_existing(&self) -> bool {
        self.existing_objects == Some(Switch::Enabled)
    }

    pub fn selects_kms_objects(&self) -> bool {
        self.source_selection.is_some_and(|selection| selection.kms_objects == Some(Switch::Enabled))
    }

    pub fn selects_replica_modifications(&self) -> bool {
        self.source_selection.is_some_and(|selection| selection.replica_modifications == Some(Switch::Enabled))
    }
}

/// `arn:aws:s3:::bucket`, or `arn:aws:s3:REGION::bucket` for a bucket in a named region.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct BucketArn {
    /// `aws`, or another partition such as `aws-cn`. It is stored only so that the client gets the same ARN back.
    partition: String,
    pub region: Option<String>,
    pub bucket: BucketName,
}

impl BucketArn {
    pub fn new(region: Option<String>, bucket: BucketName) -> Self {
        Self { partition: "aws".to_owned(), region, bucket }
    }

    /// Parses an ARN.
    ///
    /// # Errors
    ///
    /// `InvalidArgument`
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        let invalid = || S3Error::invalid_argument("Bucket", text, "Invalid bucket ARN");
        let fields: Vec<&str> = text.splitn(6, ':').collect();
        let ["arn", partition, "s3", region, "", bucket] = fields[..] else { return Err(invalid()) };
        let is_name = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        if !partition.starts_with("aws") || !is_name(partition) || !is_name(region) {
            return Err(invalid());
        }
        Ok(Self {
            partition: partition.to_owned(),
            region: (!region.is_empty()).then(|| region.to_owned()),
            bucket: BucketName::parse(bucket).map_err(|_| invalid())?,
        })
    }
}

impl fmt::Display for BucketArn {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let region = self.region.as_deref().unwrap_or_default();
        write!(out, "arn:{}:s3:{region}::{}", self.partition, self.bucket.as_str())
    }
}
