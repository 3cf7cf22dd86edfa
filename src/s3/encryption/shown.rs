//! An object's encryption as responses show it.

use crate::encryption::KmsLayers;
use crate::response::ResponseHead;

/// How an object is encrypted, as the responses to `PUT`, `GET` and `HEAD` show it. Unencrypted objects have no such
/// headers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ShownEncryption {
    /// With a key that the cluster manages.
    Managed,
    Kms {
        layers: KmsLayers,
        key_id: String,
        /// Whether a per-bucket key (an S3 Bucket Key) is used.
        bucket_key: bool,
    },
    /// With the customer's key.
    Customer {
        /// The MD5 of the key, in base64.
        key_md5: String,
    },
}

impl ShownEncryption {
    /// Adds the headers to a response.
    pub(crate) fn write(&self, head: &mut ResponseHead) {
        match self {
            Self::Managed => {
                head.text("x-amz-server-side-encryption", "AES256");
            }
            Self::Kms { layers, key_id, bucket_key } => {
                head.text("x-amz-server-side-encryption", layers.as_str());
                head.text("x-amz-server-side-encryption-aws-kms-key-id", key_id);
                if *bucket_key {
                    head.text("x-amz-server-side-encryption-bucket-key-enabled", "true");
                }
            }
            Self::Customer { key_md5 } => {
                head.text("x-amz-server-side-encryption-customer-algorithm", "AES256");
                head.text("x-amz-server-side-encryption-customer-key-md5", key_md5);
            }
        }
    }
}
