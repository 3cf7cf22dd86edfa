//! The entries of a listing (objects and common prefixes) and their XML. Several listing operations share this code.

use bytes::Bytes;
use cairn_types::UnixMillis;
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType, ETag, StorageClass};

use super::{ListedMetadata, ObjectType, Owner};
use crate::dialect::Dialect;
use crate::large_object::ListedManifest;
use crate::operation::{KeyEncoding, ListScope, PageStart};
use crate::restore::RestoreStatus;
use crate::xml::XmlWriter;

/// Approximate size of one entry's XML, used to allocate the buffer for a page up front.
pub(crate) const ENTRY_BYTES: usize = 320;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ListEntry {
    Object(ObjectEntry),
    /// Stands for all keys that begin with this text.
    CommonPrefix(String),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ObjectEntry {
    pub key: String,
    /// In bytes.
    pub size: u64,
    pub etag: ETag,
    pub object_type: ObjectType,
    pub last_modified: UnixMillis,
    /// `None` if the client did not ask for owners.
    pub owner: Option<Owner>,
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
    pub storage_class: StorageClass,
    /// The name that S3 shows in place of the class.
    pub tier: Option<String>,
    /// `None` unless the client has asked for it, and the object is restored or being restored.
    pub restore: Option<RestoreStatus>,
    /// `None` unless the client has asked for metadata, and may read the object.
    pub metadata: Option<Box<ListedMetadata>>,
    /// `None` unless [`ListScope::with_content_type`] is set and the type is known.
    pub content_type: Option<Bytes>,
    /// Set for the manifest of a large object.
    pub large: Option<Box<ListedManifest>>,
}

impl ListEntry {
    /// Returns the position after this entry, where the next page begins.
    pub fn position(&self) -> PageStart {
        match self {
            Self::Object(object) => PageStart::AfterKey(object.key.clone()),
            Self::CommonPrefix(prefix) => PageStart::AfterPrefix(prefix.clone()),
        }
    }
}

/// Writes all `<Contents>`, then all `<CommonPrefixes>`, as S3 does.
pub(crate) fn write_entries(xml: &mut XmlWriter, entries: &[ListEntry], encoding: KeyEncoding) {
    xml.reserve(entries.len() * ENTRY_BYTES);
    for entry in entries {
        if let ListEntry::Object(object) = entry {
            xml.open("Contents").key("Key", &object.key, encoding);
            write_object(xml, object);
            xml.close();
        }
    }
    for entry in entries {
        if let ListEntry::CommonPrefix(prefix) = entry {
            write_common_prefix(xml, prefix, encoding);
        }
    }
}

/// Writes the elements of an object that come after its key and version.
pub(crate) fn write_object(xml: &mut XmlWriter, object: &ObjectEntry) {
    xml.time("LastModified", object.last_modified).etag(&object.etag);
    if xml.dialect() == Dialect::Oss {
        xml.text("Type", object.object_type.as_str());
    } else if let Some((algorithm, kind)) = object.checksum {
        xml.text("ChecksumAlgorithm", algorithm.as_str()).text("ChecksumType", kind.as_str());
    }
    xml.value("Size", object.size);
    if let Some(owner) = &object.owner {
        owner.write(xml, "Owner");
    }
    match &object.tier {
        Some(tier) if xml.dialect() == Dialect::S3 => xml.text("StorageClass", tier),
        _ => xml.storage_class(object.storage_class),
    };
    if let Some(restore) = object.restore {
        if xml.dialect() == Dialect::Oss {
            xml.text("RestoreInfo", &restore.header());
        } else {
            restore.write(xml);
        }
    }
    if let Some(metadata) = &object.metadata {
        metadata.write(xml);
    }
}

pub(crate) fn write_common_prefix(xml: &mut XmlWriter, prefix: &str, encoding: KeyEncoding) {
    xml.open("CommonPrefixes").key("Prefix", prefix, encoding).close();
}

/// Writes `<Delimiter>` and `<EncodingType>` if the request has them.
pub(crate) fn write_scope(xml: &mut XmlWriter, scope: &ListScope) {
    match &scope.delimiter {
        Some(delimiter) => xml.key("Delimiter", delimiter, scope.encoding),
        None => xml.empty_in_oss("Delimiter"),
    };
    xml.encoding_type(scope.encoding);
}

#[cfg(test)]
pub(crate) fn example(key: &str) -> ObjectEntry {
    ObjectEntry {
        key: key.to_owned(),
        size: 7,
        etag: ETag::new("e"),
        object_type: ObjectType::Normal,
        last_modified: UnixMillis(0),
        owner: None,
        checksum: None,
        storage_class: StorageClass::Standard,
        tier: None,
        restore: None,
        metadata: None,
        content_type: None,
        large: None,
    }
}
