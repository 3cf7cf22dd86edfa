//! `ListObjectVersions`: `GET /b?versions`

use cairn_types::{BucketName, ObjectKey, UnixMillis, VersionId};

use super::arguments::{KeyEncoding, ListScope, PageStart, RequestParameters, invalid_version_id};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::response::list_entries::{ENTRY_BYTES, write_common_prefix, write_object, write_scope};
use crate::response::{InBothDialects, ObjectEntry, Owner, Response};
use crate::xml::XmlWriter;

/// Lists versions and delete markers, ordered by key, then newest first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjectVersions {
    pub bucket: BucketName,
    pub scope: ListScope,
    /// Last key or common prefix that the client has seen. It can be any string and is echoed in the response, even if
    /// empty.
    pub key_marker: String,
    /// Last version that the client has seen for the key `key_marker`. `None`: the page begins after all versions of
    /// that key.
    pub version_id_marker: Option<VersionId>,
    /// Maximum number of entries per page, counting versions, delete markers and common prefixes.
    pub max_keys: u32,
    /// Whether the response shows the metadata and tags of each object (MinIO's extension).
    pub with_metadata: bool,
}

impl S3Operation for ListObjectVersions {
    const NAME: OperationName<Self> = OperationName::Api("ListObjectVersions");
    const ROUTE: S3Route = S3Route::GET.sub_resource("versions");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = ListObjectVersionsOutput;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        let key_marker = request.query.get("key-marker").unwrap_or("").to_owned();
        let version_id_marker = request.query.nonempty("version-id-marker");
        if let (Some(version), true) = (version_id_marker, key_marker.is_empty()) {
            let message = "A version-id marker cannot be specified without a key marker.";
            return Err(S3Error::invalid_argument("version-id-marker", version, message));
        }
        // An imported version has the id that another store has given to it.
        let parse = |text| VersionId::parse_any(text).ok_or_else(|| invalid_version_id("version-id-marker", text));
        Ok(Self {
            bucket,
            scope: ListScope::parse(request)?,
            key_marker,
            version_id_marker: version_id_marker.map(parse).transpose()?,
            max_keys: request.max_keys()?,
            with_metadata: request.is_true("metadata"),
        })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        None
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

impl ListObjectVersions {
    /// Returns where the page begins. `None` means that it begins with the first key. If there is a version marker, the
    /// page starts with the remaining, older versions of `key_marker`.
    pub fn position(&self) -> Option<PageStart> {
        PageStart::from_marker(&self.key_marker, &self.scope)
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjectVersionsOutput {
    pub request: ListObjectVersions,
    /// Ordered by key, then newest first.
    pub entries: Vec<VersionListEntry>,
    pub is_truncated: bool,
    /// Takes the place of the last entry's id in `NextVersionIdMarker`.
    pub next_id: Option<VersionId>,
    /// The last name that the listing has passed over. Gives `NextKeyMarker` to a truncated page without entries.
    pub passed: Option<PageStart>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(clippy::large_enum_variant, reason = "most entries are versions, and a box would cost each an allocation")]
pub enum VersionListEntry {
    Version(VersionEntry),
    /// Stands for all keys that begin with this text.
    CommonPrefix(String),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum VersionEntry {
    Object {
        version_id: VersionId,
        is_latest: bool,
        object: ObjectEntry,
    },
    DeleteMarker {
        version_id: VersionId,
        is_latest: bool,
        key: String,
        last_modified: UnixMillis,
        owner: Option<Owner>,
    },
}

impl InBothDialects for ListObjectVersionsOutput {
    fn write(self, dialect: Dialect) -> Response {
        let request = &self.request;
        let (scope, encoding) = (&request.scope, request.scope.encoding);
        let mut xml = XmlWriter::in_dialect("ListVersionsResult", dialect);
        xml.text("Name", request.bucket.as_str()).key("Prefix", &scope.prefix, encoding);
        xml.key("KeyMarker", &request.key_marker, encoding);
        match &request.version_id_marker {
            Some(id) => xml.value("VersionIdMarker", id),
            None => xml.text("VersionIdMarker", ""),
        };
        if self.is_truncated {
            self.write_next(&mut xml, encoding);
        }
        xml.value("MaxKeys", request.max_keys);
        write_scope(&mut xml, scope);
        xml.value("IsTruncated", self.is_truncated);
        xml.reserve(self.entries.len() * ENTRY_BYTES);
        for entry in &self.entries {
            if let VersionListEntry::Version(version) = entry {
                version.write(&mut xml, encoding);
            }
        }
        for entry in &self.entries {
            if let VersionListEntry::CommonPrefix(prefix) = entry {
                write_common_prefix(&mut xml, prefix, encoding);
            }
        }
        Response::document(xml)
    }
}

impl ListObjectVersionsOutput {
    fn write_next(&self, xml: &mut XmlWriter, encoding: KeyEncoding) {
        match self.entries.last() {
            Some(VersionListEntry::Version(version)) => {
                let (key, id) = version.key_and_id();
                xml.key("NextKeyMarker", key, encoding)
                    .value("NextVersionIdMarker", self.next_id.clone().unwrap_or(id));
            }
            Some(VersionListEntry::CommonPrefix(prefix)) => {
                xml.key("NextKeyMarker", prefix, encoding).empty_in_oss("NextVersionIdMarker");
            }
            None => {
                if let Some(passed) = &self.passed {
                    xml.key("NextKeyMarker", passed.as_str(), encoding).empty_in_oss("NextVersionIdMarker");
                }
            }
        }
    }
}

impl VersionEntry {
    fn key_and_id(&self) -> (&str, VersionId) {
        match self {
            Self::Object { version_id, object, .. } => (&object.key, version_id.clone()),
            Self::DeleteMarker { version_id, key, .. } => (key, version_id.clone()),
        }
    }

    fn write(&self, xml: &mut XmlWriter, encoding: KeyEncoding) {
        match self {
            Self::Object { version_id, is_latest, object } => {
                xml.open("Version").key("Key", &object.key, encoding);
                xml.value("VersionId", version_id).value("IsLatest", is_latest);
                write_object(xml, object);
            }
            Self::DeleteMarker { version_id, is_latest, key, last_modified, owner } => {
                xml.open("DeleteMarker").key("Key", key, encoding);
                xml.value("VersionId", version_id).value("IsLatest", is_latest).time("LastModified", *last_modified);
                if let Some(owner) = owner {
                    owner.write(xml, "Owner");
                }
            }
        }
        xml.close();
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::{UnixMillis, VersionId};
    use http::Method;

    use super::{ListObjectVersionsOutput, PageStart, VersionEntry, VersionListEntry};
    use crate::operation::Operation;
    use crate::operation::testing::{ENTRY, OWNER, request};
    use crate::response::list_entries::example;
    use crate::response::{IntoResponse, Owner};

    #[test]
    fn versions_and_markers_are_interleaved() {
        let target = "/bkt?versions&delimiter=/&key-marker=a&version-id-marker=null";
        let Operation::ListObjectVersions(request) = request(&Method::GET, target, &[]) else { panic!("{target}") };
        let marker = VersionEntry::DeleteMarker {
            version_id: VersionId::Null,
            is_latest: true,
            key: "k".into(),
            last_modified: UnixMillis(0),
            owner: Some(Owner::example()),
        };
        let version = VersionEntry::Object { version_id: VersionId::Null, is_latest: false, object: example("k") };
        let entries = vec![VersionListEntry::Version(marker), VersionListEntry::Version(version)];
        let output = ListObjectVersionsOutput {
            request: request.clone(),
            entries,
            is_truncated: true,
            next_id: None,
            passed: None,
        };
        assert_eq!(
            output.into_response().bare(),
            format!(
                "<ListVersionsResult><Name>bkt</Name><Prefix></Prefix><KeyMarker>a</KeyMarker>\
                 <VersionIdMarker>null</VersionIdMarker>\
                 <NextKeyMarker>k</NextKeyMarker><NextVersionIdMarker>null</NextVersionIdMarker><MaxKeys>1000</MaxKeys>\
                 <Delimiter>/</Delimiter><IsTruncated>true</IsTruncated><DeleteMarker><Key>k</Key>\
                 <VersionId>null</VersionId>\
                 <IsLatest>true</IsLatest><LastModified>1970-01-01T00:00:00.000Z</LastModified>{OWNER}</DeleteMarker>\
                 <Version><Key>k</Key><VersionId>null</VersionId><IsLatest>false</IsLatest>{ENTRY}</Version>\
                 </ListVersionsResult>"
            )
        );
        let prefixes = vec![VersionListEntry::CommonPrefix("p/".into())];
        let passed = Some(PageStart::AfterKey("z".into()));
        let output = ListObjectVersionsOutput { request, entries: prefixes, is_truncated: true, next_id: None, passed };
        let empty = ListObjectVersionsOutput { entries: Vec::new(), ..output.clone() }.into_response().bare();
        assert!(empty.contains("<NextKeyMarker>z</NextKeyMarker><MaxKeys>"));
        let page = output.into_response().bare();
        assert!(page.contains("<NextKeyMarker>p/</NextKeyMarker><MaxKeys>"));
        assert!(page.ends_with("<CommonPrefixes><Prefix>p/</Prefix></CommonPrefixes></ListVersionsResult>"));
    }
}
