//! OSS's `?logging` document, which has a subset of S3's elements.

use super::settings::only_in_s3;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::LOG_PREFIX_BYTES_MAX;
use crate::logging::{KeyFormat, LogLayout, LoggingConfiguration, RequestedLogging, checked_key_part, parse_target};
use crate::xml::{Shape, XmlWriter};

const ROOT: &str = "BucketLoggingStatus";
const FIELDS: &[Shape] =
    &[Shape::text("TargetBucket").required(), Shape::text("TargetPrefix"), Shape::text("LoggingRole")];
const DOCUMENT: Shape = Shape::parent(ROOT, &[Shape::parent("LoggingEnabled", FIELDS)]);

/// Returns `None` for a document that switches logging off.
pub(super) fn parse(body: &[u8]) -> Result<Option<RequestedLogging>, S3Error> {
    let root = DOCUMENT.parse(body)?;
    let Some(enabled) = root.child("LoggingEnabled") else { return Ok(None) };
    let field = |name| enabled.text_at(&[name]).unwrap_or_default();
    if !field("LoggingRole").is_empty() {
        let message = "LoggingRole is not implemented: logs are delivered without a role.";
        return Err(S3Error::with_message(S3ErrorCode::NotImplemented, message));
    }
    let configuration = LoggingConfiguration {
        target: parse_target(field("TargetBucket").trim())?,
        prefix: checked_key_part("TargetPrefix", field("TargetPrefix").to_owned(), LOG_PREFIX_BYTES_MAX)?,
        layout: LogLayout::Oss,
        ..LoggingConfiguration::default()
    };
    Ok(Some(RequestedLogging { configuration, grants: Vec::new(), lends_right: true }))
}

pub(super) fn write(logging: &LoggingConfiguration) -> Result<XmlWriter, S3Error> {
    let parts = [
        ("TargetGrants", !logging.grants.is_empty()),
        ("PartitionedPrefix", logging.key_format.unwrap_or_default() != KeyFormat::Simple),
        ("LoggingType, ObjectRollTime and the other extensions of logging", logging.is_extended),
    ];
    if let Some((part, _)) = parts.into_iter().find(|(_, is_used)| *is_used) {
        return Err(only_in_s3(part));
    }
    let mut xml = XmlWriter::without_namespace(ROOT);
    xml.open("LoggingEnabled").text("TargetBucket", logging.target.as_str()).text("TargetPrefix", &logging.prefix);
    Ok(xml)
}
