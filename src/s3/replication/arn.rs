//! The ARN that names the destination of a rule.

use std::fmt;

use cairn_types::BucketName;

use crate::error::S3Error;

/// `arn:aws:s3:::bucket`, or `arn:aws:s3:REGION::bucket` for a bucket in a named region.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct BucketArn {
    /// `aws`, or another partition such as `aws-cn`. It is only kept to show the ARN again.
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
