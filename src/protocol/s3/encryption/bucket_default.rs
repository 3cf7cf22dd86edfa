//! The `?encryption` document of a bucket.

use super::KmsLayers;
use crate::error::S3Error;
use crate::limits::KEY_ID_BYTES_MAX;
use crate::xml::{Document, XmlWriter, invalid_value, missing, unexpected};

/// How new objects are encrypted if the request specifies no encryption.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DefaultEncryption {
    /// `AES256`: with a key that the cluster manages.
    Managed,
    /// With a key from the key management service (KMS).
    Kms {
        layers: KmsLayers,
        /// The id of the KMS key. `None` for the default key.
        key_id: Option<String>,
    },
}

/// `<BlockedEncryptionTypes>`: encryption that the bucket refuses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BlockedEncryption {
    /// `NONE`: everything is allowed.
    Nothing,
    /// `SSE-C`: customer-provided keys are refused.
    CustomerKeys,
}

/// A bucket's encryption settings: the single `<Rule>` of the `?encryption` document.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct BucketEncryption {
    pub default: Option<DefaultEncryption>,
    /// Whether objects are encrypted under a per-bucket key (an S3 Bucket Key), so that the KMS need not be asked for
    /// each object.
    pub bucket_key: Option<bool>,
    pub blocked: Option<BlockedEncryption>,
}

impl BucketEncryption {
    /// Reads the document, which must have exactly one rule. The rule must not be empty.
    ///
    /// # Errors
    ///
    /// `MalformedXML` for invalid XML or an unknown algorithm; `InvalidArgument` if a key id is given together with
    /// `AES256`; `MissingRequestBodyError`.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, "ServerSideEncryptionConfiguration")?;
        let mut rule = None;
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Rule" if rule.is_none() => rule = Some(parse_rule(&mut document)?),
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        rule.filter(|rule| *rule != Self::default()).ok_or_else(|| missing("Rule"))
    }

    /// Writes the document.
    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new("ServerSideEncryptionConfiguration");
        xml.open("Rule");
        if let Some(default) = &self.default {
            xml.open("ApplyServerSideEncryptionByDefault");
            match default {
                DefaultEncryption::Managed => xml.text("SSEAlgorithm", "AES256"),
                DefaultEncryption::Kms { layers, key_id } => {
                    xml.text("SSEAlgorithm", layers.as_str()).optional("KMSMasterKeyID", key_id.as_deref())
                }
            };
            xml.close();
        }
        if let Some(bucket_key) = self.bucket_key {
            xml.value("BucketKeyEnabled", bucket_key);
        }
        if let Some(blocked) = self.blocked {
            xml.open("BlockedEncryptionTypes").text("EncryptionType", blocked.as_str()).close();
        }
        xml.finish()
    }
}

impl BlockedEncryption {
    fn as_str(self) -> &'static str {
        match self {
            Self::Nothing => "NONE",
            Self::CustomerKeys => "SSE-C",
        }
    }
}

fn parse_rule(document: &mut Document<'_>) -> Result<BucketEncryption, S3Error> {
    let mut rule = BucketEncryption::default();
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "ApplyServerSideEncryptionByDefault" if rule.default.is_none() => {
                rule.default = Some(parse_default(document)?);
            }
            "BucketKeyEnabled" if rule.bucket_key.is_none() => rule.bucket_key = Some(document.boolean()?),
            "BlockedEncryptionTypes" if rule.blocked.is_none() => rule.blocked = Some(parse_blocked(document)?),
            _ => return Err(unexpected(&name)),
        }
    }
    Ok(rule)
}

fn parse_default(document: &mut Document<'_>) -> Result<DefaultEncryption, S3Error> {
    let (mut algorithm, mut key_id) = (None, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "SSEAlgorithm" if algorithm.is_none() => algorithm = Some(document.text()?),
            "KMSMasterKeyID" if key_id.is_none() => key_id = Some(document.text()?.trim().to_owned()),
            _ => return Err(unexpected(&name)),
        }
    }
    let key_id = key_id.filter(|id| !id.is_empty());
    if key_id.as_ref().is_some_and(|id| id.len() > KEY_ID_BYTES_MAX) {
        return Err(invalid_value("KMSMasterKeyID"));
    }
    match (algorithm.as_deref().map(str::trim), key_id) {
        (Some("AES256"), None) => Ok(DefaultEncryption::Managed),
        (Some("AES256"), Some(id)) => {
            let message =
                "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse";
            Err(S3Error::invalid_argument("KMSMasterKeyID", id, message))
        }
        (Some("aws:kms"), key_id) => Ok(DefaultEncryption::Kms { layers: KmsLayers::One, key_id }),
        (Some("aws:kms:dsse"), key_id) => Ok(DefaultEncryption::Kms { layers: KmsLayers::Two, key_id }),
        (Some(_), _) => Err(invalid_value("SSEAlgorithm")),
        (None, _) => Err(missing("SSEAlgorithm")),
    }
}

fn parse_blocked(document: &mut Document<'_>) -> Result<BlockedEncryption, S3Error> {
    let mut blocked = None;
    while let Some(name) = document.next_child()? {
        if name != "EncryptionType" || blocked.is_some() {
            return Err(unexpected(&name));
        }
        let known = [BlockedEncryption::Nothing, BlockedEncryption::CustomerKeys];
        blocked = Some(document.value(|text| known.into_iter().find(|known| known.as_str() == text))?);
    }
    blocked.ok_or_else(|| missing("EncryptionType"))
}
