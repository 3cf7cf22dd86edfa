//! Writes the entries of a listing in Swift's three formats.

use cairn_s3::large_object::{LargeObject, without_part_count};
use cairn_s3::operation::{BucketEntry, VersionEntry};
use cairn_s3::response::ObjectEntry;
use serde_json::Value;

use crate::container::STORAGE_POLICY;
use crate::format::{Format, XML_DECLARATION, push_element, push_line, push_xml};
use crate::times::listed_time;

/// The type that a download shows for an object without one.
const DEFAULT_TYPE: &str = "binary/octet-stream";
const MARKER_TYPE: &str = "application/x-deleted;swift_versions_deleted=1";
const MD5_OF_NOTHING: &str = "d41d8cd98f00b204e9800998ecf8427e";

pub(super) enum Entry {
    /// A common prefix, which Swift calls `subdir`.
    Prefix(String),
    Container(BucketEntry),
    Object(ObjectEntry),
    Version(VersionEntry),
}

type Fields = Vec<(&'static str, Value)>;

impl Entry {
    pub(super) fn name(&self) -> &str {
        match self {
            Self::Prefix(name) | Self::Version(VersionEntry::DeleteMarker { key: name, .. }) => name,
            Self::Container(bucket) => bucket.name.as_str(),
            Self::Object(object) | Self::Version(VersionEntry::Object { object, .. }) => &object.key,
        }
    }

    /// Returns the entry as a piece of a [`document`].
    pub(super) fn piece(&self, format: Format) -> String {
        let mut piece = String::new();
        match format {
            Format::Plain => push_line(&mut piece, self.name()),
            Format::Json => {
                let fields: Vec<_> = self.fields().iter().map(|(name, value)| format!("\"{name}\": {value}")).collect();
                piece = format!("{{{}}}", fields.join(", "));
            }
            Format::Xml(_) => self.push_xml(&mut piece),
        }
        piece
    }

    fn push_xml(&self, out: &mut String) {
        let element = match self {
            Self::Prefix(name) => {
                out.push_str("<subdir name=\"");
                push_xml(out, name);
                out.push_str("\">");
                push_element(out, "name", name);
                return out.push_str("</subdir>");
            }
            Self::Container(_) => "container",
            Self::Object(_) | Self::Version(_) => "object",
        };
        out.extend(["<", element, ">"]);
        for (name, value) in self.fields() {
            match value {
                Value::String(text) => push_element(out, name, &text),
                other => push_element(out, name, &other.to_string()),
            }
        }
        out.extend(["</", element, ">"]);
    }

    fn fields(&self) -> Fields {
        match self {
            Self::Prefix(name) => vec![("subdir", name.as_str().into())],
            Self::Container(bucket) => {
                let contents = bucket.details.as_ref().map(|details| details.contents).unwrap_or_default();
                vec![
                    ("name", bucket.name.as_str().into()),
                    ("count", contents.objects.into()),
                    ("bytes", contents.bytes.into()),
                    ("last_modified", listed_time(bucket.created).into()),
                    ("storage_policy", STORAGE_POLICY.into()),
                ]
            }
            Self::Object(object) => object_fields(object, Some(DEFAULT_TYPE)),
            Self::Version(version) => version_fields(version),
        }
    }
}

fn object_fields(object: &ObjectEntry, default_type: Option<&str>) -> Fields {
    let hash = object.large.as_ref().map_or(&object.etag, |manifest| &manifest.own_etag);
    let mut fields: Fields = vec![
        ("name", object.key.as_str().into()),
        ("hash", without_part_count(hash).into()),
        ("bytes", object.size.into()),
    ];
    let content_type =
        object.content_type.as_deref().map(String::from_utf8_lossy).or_else(|| default_type.map(Into::into));
    fields.extend(content_type.map(|text| ("content_type", text.into())));
    fields.push(("last_modified", listed_time(object.last_modified).into()));
    if object.large.as_ref().is_some_and(|manifest| manifest.object == LargeObject::Static) {
        fields.push(("slo_etag", format!("\"{}\"", without_part_count(&object.etag)).into()));
    }
    fields
}

fn version_fields(version: &VersionEntry) -> Fields {
    let (mut fields, id, is_latest) = match version {
        VersionEntry::Object { version_id, is_latest, object } => (object_fields(object, None), version_id, is_latest),
        VersionEntry::DeleteMarker { version_id, is_latest, key, last_modified, .. } => {
            let fields = vec![
                ("name", key.as_str().into()),
                ("hash", MD5_OF_NOTHING.into()),
                ("bytes", 0.into()),
                ("content_type", MARKER_TYPE.into()),
                ("last_modified", listed_time(*last_modified).into()),
            ];
            (fields, version_id, is_latest)
        }
    };
    fields.extend([("version_id", id.to_string().into()), ("is_latest", (*is_latest).into())]);
    fields
}

/// Joins pieces. XML wraps them in the element `root`, whose attribute `name` names the account or the container.
pub(super) fn document(format: Format, [root, name]: [&str; 2], pieces: Vec<String>) -> String {
    let mut out = String::with_capacity(pieces.iter().map(|piece| piece.len() + 2).sum::<usize>() + 512);
    match format {
        Format::Plain => out.extend(pieces),
        Format::Json => {
            out.push('[');
            for (index, piece) in pieces.into_iter().enumerate() {
                out.extend([if index == 0 { "" } else { ", " }, &piece]);
            }
            out.push(']');
        }
        Format::Xml(_) => {
            out.extend([XML_DECLARATION, "<", root, " name=\""]);
            push_xml(&mut out, name);
            out.push_str("\">");
            out.extend(pieces);
            out.extend(["</", root, ">"]);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::{Entry, document};
    use crate::format::Format;

    #[test]
    fn a_common_prefix_stays_text_in_each_format() {
        let written = |format| {
            let piece = || Entry::Prefix("<\"\n/".to_owned()).piece(format);
            document(format, ["container", "c"], vec![piece(), piece()])
        };
        assert_eq!(written(Format::Plain), "<\"%0A/\n<\"%0A/\n");
        assert_eq!(written(Format::Json), r#"[{"subdir": "<\"\n/"}, {"subdir": "<\"\n/"}]"#);
        let subdir = r#"<subdir name="&lt;&quot;&#xa;/"><name>&lt;&quot;&#xa;/</name></subdir>"#;
        assert!(written(Format::Xml("")).ends_with(&format!("<container name=\"c\">{subdir}{subdir}</container>")));
    }
}
