//! The kinds of setting, and a form in which those of two stores can be compared.

use bytes::Bytes;
use cairn_catalog::rows::VersioningMode;
use cairn_model::buckets::Bucket;
use cairn_policy::KeptPolicy;
use cairn_remotes::xml::Element;
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::xml::XmlWriter;
use cairn_types::Digest128;
use cairn_types::record::Record;
use serde_json::Value;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Acl,
    Document(BucketConfiguration),
}

/// A hash of a setting's meaning. `None` stands for a setting that is not set.
pub(super) type Fingerprint = Option<Digest128>;

impl Kind {
    pub(super) const BLOCK: Self = Self::Document(BucketConfiguration::PublicAccessBlock);
    pub(super) const ENCRYPTION: Self = Self::Document(BucketConfiguration::Encryption);
    pub(super) const LIFECYCLE: Self = Self::Document(BucketConfiguration::Lifecycle);
    pub(super) const LOCK: Self = Self::Document(BucketConfiguration::ObjectLock);
    pub(super) const POLICY: Self = Self::Document(BucketConfiguration::Policy);
    pub(super) const VERSIONING: Self = Self::Document(BucketConfiguration::Versioning);

    /// In the order of copying: object lock needs versioning, and the block limits the policy and the ACL.
    pub(super) const ALL: [Self; 13] = [
        Self::VERSIONING,
        Self::LOCK,
        Self::ENCRYPTION,
        Self::BLOCK,
        Self::POLICY,
        Self::Acl,
        Self::Document(BucketConfiguration::Cors),
        Self::Document(BucketConfiguration::Tagging),
        Self::Document(BucketConfiguration::Website),
        Self::LIFECYCLE,
        Self::Document(BucketConfiguration::Notification),
        Self::Document(BucketConfiguration::Replication),
        Self::Document(BucketConfiguration::Logging),
    ];

    /// Returns the name of S3's sub-resource.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Acl => "acl",
            Self::Document(kind) => kind.parameter(),
        }
    }

    pub(super) fn decides_access(self) -> bool {
        matches!(self, Self::POLICY | Self::BLOCK | Self::Acl)
    }

    pub(super) fn fingerprint_in(self, bucket: &Bucket) -> Fingerprint {
        let stored = bucket.document(self.name()).cloned();
        let shown = match self {
            Self::Acl => {
                let acl = bucket.access.acl.as_ref().filter(|acl| acl.grants_others(&bucket.access.owner))?;
                let mut grants: Vec<Bytes> = acl.grants.iter().map(Record::encode).collect();
                grants.sort();
                return Some(Digest128::of(0, &grants.concat()));
            }
            Self::VERSIONING => (bucket.settings.versioning != VersioningMode::Off).then(|| bucket.versioning_xml()),
            Self::LOCK => bucket.object_lock_xml(),
            Self::POLICY => stored.map(|kept| KeptPolicy::decode(kept).unwrap_or_default().text.into()),
            Self::Document(_) => stored,
        };
        self.fingerprint_of(&String::from_utf8_lossy(&shown?))
    }

    /// Ignores the order of tags and of a policy's lists, which MinIO shuffles for each answer.
    pub(super) fn fingerprint_of(self, document: &str) -> Fingerprint {
        let sorted = match self {
            Self::POLICY => serde_json::from_str(document).ok().as_ref().map(sorted_json),
            Self::Document(BucketConfiguration::Tagging) => {
                Element::parse(document).map(|root| sorted_list(root.items("TagSet").iter().map(xml_of)))
            }
            _ => None,
        };
        Some(Digest128::of(0, sorted.as_deref().unwrap_or(document).as_bytes()))
    }
}

fn sorted_json(value: &Value) -> String {
    match value {
        Value::Array(items) if items.len() == 1 => sorted_json(&items[0]),
        Value::Array(items) => sorted_list(items.iter().map(sorted_json)),
        Value::Object(fields) => {
            sorted_list(fields.iter().map(|(name, value)| format!("{name}:{}", sorted_json(value))))
        }
        scalar => scalar.to_string(),
    }
}

fn sorted_list(items: impl Iterator<Item = String>) -> String {
    let mut items: Vec<_> = items.collect();
    items.sort();
    format!("[{}]", items.join(","))
}

pub(super) fn xml_of(element: &Element) -> String {
    let Element { name, text, children } = element;
    if children.is_empty() {
        let mut xml = XmlWriter::fragment();
        xml.text(name, text);
        return xml.finish();
    }
    format!("<{name}>{}</{name}>", children.iter().map(xml_of).collect::<String>())
}
