//! Lists the kinds of configuration that a bucket can have. For each kind, it gives S3's response for the case that the
//! configuration was never set.
//!
//! Terraform and SDKs read all of them after creating a bucket. They fail if the response for an unset configuration
//! differs from AWS's. AWS returns an error for some configurations and an empty document for others.

use cairn_types::BucketName;

use super::parameters::RequestParameters;
use crate::error::{S3Error, S3ErrorCode};
use crate::xml::XmlWriter;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetBucketConfiguration {
    pub bucket: BucketName,
    pub kind: BucketConfiguration,
    /// Selects one configuration if a bucket can have several of this kind, as with inventories. `None` lists them all.
    pub id: Option<String>,
}

/// S3's response for a configuration that was never set.
#[derive(Clone, PartialEq, Debug)]
pub enum UnsetAnswer {
    /// 200 with this document.
    Document(String),
    Error(S3Error),
}

impl GetBucketConfiguration {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, kind: BucketConfiguration) -> Self {
        Self { bucket, kind, id: request.query.nonempty("id").map(str::to_owned) }
    }

    /// Returns the response that S3 gives if this configuration was never set.
    pub fn answer_when_unset(&self) -> UnsetAnswer {
        let error = match self.kind.when_unset() {
            WhenUnset::Error(code) => S3Error::new(code).element("BucketName", self.bucket.as_str()),
            WhenUnset::EmptyDocument(root) => return UnsetAnswer::Document(XmlWriter::new(root).finish()),
            WhenUnset::BucketOwnerPays => {
                let mut xml = XmlWriter::new("RequestPaymentConfiguration");
                xml.text("Payer", "BucketOwner");
                return UnsetAnswer::Document(xml.finish());
            }
            WhenUnset::EmptyList(_) if self.id.is_some() => S3ErrorCode::NoSuchConfiguration.into(),
            WhenUnset::EmptyList(root) => {
                let mut xml = XmlWriter::new(root);
                xml.text("IsTruncated", "false");
                return UnsetAnswer::Document(xml.finish());
            }
        };
        UnsetAnswer::Error(error)
    }
}

/// How S3 answers if a configuration was never set.
enum WhenUnset {
    Error(S3ErrorCode),
    /// 200 with an empty document. The string is the name of its root element.
    EmptyDocument(&'static str),
    /// 200 with the default of `?requestPayment`: the bucket's owner pays.
    BucketOwnerPays,
    /// Used if a bucket can have several configurations of this kind, each with an id. 200 with an empty list, or an
    /// error if the request names an id. The string is the name of the list's root element.
    EmptyList(&'static str),
}

macro_rules! bucket_configurations {
    ($($name:ident $parameter:literal $operation:literal $write_operation_names:tt $when_unset:expr;)+) => {
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum BucketConfiguration {
            $(#[doc = concat!("`?", $parameter, "`")] $name,)+
        }

        impl BucketConfiguration {
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// Returns the query parameter that selects this configuration.
            pub fn parameter(self) -> &'static str {
                match self {
                    $(Self::$name => $parameter,)+
                }
            }

            /// Returns the name of the operation that reads this configuration.
            pub fn operation_name(self) -> &'static str {
                match self {
                    $(Self::$name => $operation,)+
                }
            }

            /// Returns the names of the operations that set and remove this configuration. `None`: S3 has no such
            /// operation.
            fn write_operation_names(self) -> (Option<&'static str>, Option<&'static str>) {
                match self {
                    $(Self::$name => $write_operation_names,)+
                }
            }

            fn when_unset(self) -> WhenUnset {
                match self {
                    $(Self::$name => $when_unset,)+
                }
            }
        }
    };
}

bucket_configurations! {
    Abac "abac" "GetBucketAbac" (Some("PutBucketAbac"), None) WhenUnset::EmptyDocument("AbacStatus");
    Accelerate "accelerate" "GetBucketAccelerateConfiguration" (Some("PutBucketAccelerateConfiguration"), None) WhenUnset::EmptyDocument("AccelerateConfiguration");
    Analytics "analytics" "GetBucketAnalyticsConfiguration" (Some("PutBucketAnalyticsConfiguration"), Some("DeleteBucketAnalyticsConfiguration")) WhenUnset::EmptyList("ListBucketAnalyticsConfigurationResult");
    Cors "cors" "GetBucketCors" (Some("PutBucketCors"), Some("DeleteBucketCors")) WhenUnset::Error(S3ErrorCode::NoSuchCORSConfiguration);
    Encryption "encryption" "GetBucketEncryption" (Some("PutBucketEncryption"), Some("DeleteBucketEncryption")) WhenUnset::Error(S3ErrorCode::ServerSideEncryptionConfigurationNotFoundError);
    IntelligentTiering "intelligent-tiering" "GetBucketIntelligentTieringConfiguration" (Some("PutBucketIntelligentTieringConfiguration"), Some("DeleteBucketIntelligentTieringConfiguration")) WhenUnset::EmptyList("ListBucketIntelligentTieringConfigurationsOutput");
    Inventory "inventory" "GetBucketInventoryConfiguration" (Some("PutBucketInventoryConfiguration"), Some("DeleteBucketInventoryConfiguration")) WhenUnset::EmptyList("ListInventoryConfigurationsResult");
    Lifecycle "lifecycle" "GetBucketLifecycleConfiguration" (Some("PutBucketLifecycleConfiguration"), Some("DeleteBucketLifecycle")) WhenUnset::Error(S3ErrorCode::NoSuchLifecycleConfiguration);
    Logging "logging" "GetBucketLogging" (Some("PutBucketLogging"), None) WhenUnset::EmptyDocument("BucketLoggingStatus");
    Metadata "metadataConfiguration" "GetBucketMetadataConfiguration" (None, Some("DeleteBucketMetadataConfiguration")) WhenUnset::Error(S3ErrorCode::MetadataConfigurationNotFound);
    MetadataTable "metadataTable" "GetBucketMetadataTableConfiguration" (None, Some("DeleteBucketMetadataTableConfiguration")) WhenUnset::Error(S3ErrorCode::MetadataConfigurationNotFound);
    Metrics "metrics" "GetBucketMetricsConfiguration" (Some("PutBucketMetricsConfiguration"), Some("DeleteBucketMetricsConfiguration")) WhenUnset::EmptyList("ListMetricsConfigurationsResult");
    Notification "notification" "GetBucketNotificationConfiguration" (Some("PutBucketNotificationConfiguration"), None) WhenUnset::EmptyDocument("NotificationConfiguration");
    ObjectLock "object-lock" "GetObjectLockConfiguration" (Some("PutObjectLockConfiguration"), None) WhenUnset::Error(S3ErrorCode::ObjectLockConfigurationNotFoundError);
    OwnershipControls "ownershipControls" "GetBucketOwnershipControls" (Some("PutBucketOwnershipControls"), Some("DeleteBucketOwnershipControls")) WhenUnset::Error(S3ErrorCode::OwnershipControlsNotFoundError);
    Policy "policy" "GetBucketPolicy" (Some("PutBucketPolicy"), Some("DeleteBucketPolicy")) WhenUnset::Error(S3ErrorCode::NoSuchBucketPolicy);
    PolicyStatus "policyStatus" "GetBucketPolicyStatus" (None, None) WhenUnset::Error(S3ErrorCode::NoSuchBucketPolicy);
    PublicAccessBlock "publicAccessBlock" "GetPublicAccessBlock" (Some("PutPublicAccessBlock"), Some("DeletePublicAccessBlock")) WhenUnset::Error(S3ErrorCode::NoSuchPublicAccessBlockConfiguration);
    Replication "replication" "GetBucketReplication" (Some("PutBucketReplication"), Some("DeleteBucketReplication")) WhenUnset::Error(S3ErrorCode::ReplicationConfigurationNotFoundError);
    RequestPayment "requestPayment" "GetBucketRequestPayment" (Some("PutBucketRequestPayment"), None) WhenUnset::BucketOwnerPays;
    Tagging "tagging" "GetBucketTagging" (Some("PutBucketTagging"), Some("DeleteBucketTagging")) WhenUnset::Error(S3ErrorCode::NoSuchTagSet);
    Versioning "versioning" "GetBucketVersioning" (Some("PutBucketVersioning"), None) WhenUnset::EmptyDocument("VersioningConfiguration");
    Website "website" "GetBucketWebsite" (Some("PutBucketWebsite"), Some("DeleteBucketWebsite")) WhenUnset::Error(S3ErrorCode::NoSuchWebsiteConfiguration);
}

impl BucketConfiguration {
    pub(super) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|known| known.parameter() == name)
    }

    pub fn put_operation_name(self) -> Option<&'static str> {
        self.write_operation_names().0
    }

    pub fn delete_operation_name(self) -> Option<&'static str> {
        self.write_operation_names().1
    }

    /// Returns whether a bucket may have several of these configurations, told apart by ids.
    pub(super) fn has_ids(self) -> bool {
        matches!(self.when_unset(), WhenUnset::EmptyList(_))
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::BucketName;

    use super::{BucketConfiguration, GetBucketConfiguration, UnsetAnswer};

    fn answer_when_unset(parameter: &str, id: Option<&str>) -> String {
        let kind = BucketConfiguration::from_name(parameter).expect(parameter);
        let bucket = BucketName::parse("bkt").expect("name");
        match (GetBucketConfiguration { bucket, kind, id: id.map(str::to_owned) }).answer_when_unset() {
            UnsetAnswer::Error(error) => format!("{} {}", error.code.status().as_u16(), error.code.as_str()),
            UnsetAnswer::Document(xml) => {
                let (_, root) = xml.split_once('\n').expect("a declaration");
                format!("200 {}", root.replace(" xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"", ""))
            }
        }
    }

    #[test]
    fn each_unset_configuration_has_its_own_answer() {
        for (parameter, answer) in [
            ("policy", "404 NoSuchBucketPolicy"),
            ("policyStatus", "404 NoSuchBucketPolicy"),
            ("cors", "404 NoSuchCORSConfiguration"),
            ("website", "404 NoSuchWebsiteConfiguration"),
            ("lifecycle", "404 NoSuchLifecycleConfiguration"),
            ("versioning", "200 <VersioningConfiguration></VersioningConfiguration>"),
            ("replication", "404 ReplicationConfigurationNotFoundError"),
            ("notification", "200 <NotificationConfiguration></NotificationConfiguration>"),
            ("logging", "200 <BucketLoggingStatus></BucketLoggingStatus>"),
            ("tagging", "404 NoSuchTagSet"),
            ("encryption", "404 ServerSideEncryptionConfigurationNotFoundError"),
            ("object-lock", "404 ObjectLockConfigurationNotFoundError"),
            ("ownershipControls", "404 OwnershipControlsNotFoundError"),
            ("publicAccessBlock", "404 NoSuchPublicAccessBlockConfiguration"),
            (
                "requestPayment",
                "200 <RequestPaymentConfiguration><Payer>BucketOwner</Payer></RequestPaymentConfiguration>",
            ),
            ("accelerate", "200 <AccelerateConfiguration></AccelerateConfiguration>"),
            (
                "inventory",
                "200 <ListInventoryConfigurationsResult><IsTruncated>false</IsTruncated></ListInventoryConfigurationsResult>",
            ),
        ] {
            assert_eq!(answer_when_unset(parameter, None), answer, "{parameter}");
        }
        for parameter in ["inventory", "metrics", "analytics", "intelligent-tiering"] {
            assert_eq!(answer_when_unset(parameter, Some("x")), "404 NoSuchConfiguration");
        }
        assert!(BucketConfiguration::ALL.iter().all(|kind| !answer_when_unset(kind.parameter(), None).is_empty()));
    }
}
