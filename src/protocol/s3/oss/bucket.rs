//! How OSS describes a bucket, and the document with which it creates one.

use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::operation::{BucketEntry, CreateBucketConfiguration};
use crate::xml::{Document, XmlWriter, unexpected};

/// OSS's name for redundancy inside one zone. Cairn cannot promise more, because the operator decides where disks are.
pub(crate) const LOCAL_REDUNDANCY: &str = "LRS";

/// Returns OSS's name for the location of a region: `oss-cn-hangzhou` for `cn-hangzhou`.
pub(crate) fn location_of(region: &str) -> String {
    format!("oss-{}", region.strip_prefix("oss-").unwrap_or(region))
}

/// Writes the elements that ListBuckets and GetBucketInfo share.
pub(crate) fn write_bucket(xml: &mut XmlWriter, bucket: &BucketEntry, endpoint: &str) {
    xml.text("Name", bucket.name.as_str()).time("CreationDate", bucket.created);
    xml.text("Location", &location_of(&bucket.region)).text("Region", &bucket.region);
    xml.text("ExtranetEndpoint", endpoint).text("IntranetEndpoint", endpoint).storage_class(bucket.default_class);
}

/// Reads the body of PutBucket.
pub(crate) fn parse_configuration(body: &[u8]) -> Result<CreateBucketConfiguration, S3Error> {
    let mut configuration = CreateBucketConfiguration::default();
    if body.trim_ascii().is_empty() {
        return Ok(configuration);
    }
    let mut document = Document::open(body, "CreateBucketConfiguration")?;
    while let Some(name) = document.next_child()? {
        match (name.as_str(), document.text()?.trim()) {
            ("StorageClass" | "LocationConstraint" | "DataRedundancyType", "")
            | ("DataRedundancyType", LOCAL_REDUNDANCY) => {}
            ("StorageClass", text) => {
                let message = "StorageClass must be Standard, IA, Archive or ColdArchive";
                let invalid = || S3Error::invalid_argument("StorageClass", text, message);
                configuration.default_class = Dialect::Oss.parse_class(text).ok_or_else(invalid)?;
            }
            ("LocationConstraint", text) => {
                configuration.location = Some(text.strip_prefix("oss-").unwrap_or(text).to_owned())
            }
            ("DataRedundancyType", text) => {
                let message = "DataRedundancyType must be LRS. The operator decides how data spreads over zones.";
                return Err(S3Error::invalid_argument("DataRedundancyType", text, message));
            }
            _ => return Err(unexpected(&name)),
        }
    }
    document.finish()?;
    Ok(configuration)
}
