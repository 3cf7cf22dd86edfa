//! Configurations that are checked, stored and returned, but have no effect. Tools such as Terraform set them.

use super::ConfigurationsById;
use crate::error::{S3Error, S3ErrorCode};
use crate::inventory::is_id;
use crate::limits::STORED_ONLY_BYTES_MAX;
use crate::operation::{BucketConfiguration, WhenUnset};
use crate::replication::BucketArn;
use crate::tagging::{TagHolder, TagSet};
use crate::xml::{Element, Shape, invalid_value, malformed};

const ID: Shape = Shape::text("Id").required();
const STATUS: Shape = Shape::one_of("Status", &["Enabled", "Disabled"]).required();
const PREFIX: Shape = Shape::text("Prefix");
const TAG: Shape = Shape::parent("Tag", &[Shape::text("Key").required(), Shape::text("Value").required()]);
const FILTER: Shape = Shape::parent("Filter", &[PREFIX, TAG, Shape::parent("And", &[PREFIX, TAG.repeated()])]);

const ABAC: Shape = Shape::parent("AbacStatus", &[STATUS]);
const ACCELERATE: Shape =
    Shape::parent("AccelerateConfiguration", &[Shape::one_of("Status", &["Enabled", "Suspended"])]);

const ACCESS_POINT: Shape = Shape::text("AccessPointArn");
const METRICS_AND: Shape = Shape::parent("And", &[PREFIX, TAG.repeated(), ACCESS_POINT]);
const METRICS: Shape =
    Shape::parent("MetricsConfiguration", &[ID, Shape::parent("Filter", &[PREFIX, TAG, ACCESS_POINT, METRICS_AND])]);

const EXPORT_BUCKET: Shape = Shape::parent(
    "S3BucketDestination",
    &[
        Shape::one_of("Format", &["CSV"]).required(),
        Shape::text("BucketAccountId"),
        Shape::text("Bucket").required(),
        PREFIX,
    ],
);
const EXPORT: Shape = Shape::parent(
    "DataExport",
    &[
        Shape::one_of("OutputSchemaVersion", &["V_1"]).required(),
        Shape::parent("Destination", &[EXPORT_BUCKET.required()]).required(),
    ],
);
const ANALYTICS: Shape =
    Shape::parent("AnalyticsConfiguration", &[ID, FILTER, Shape::parent("StorageClassAnalysis", &[EXPORT]).required()]);

const ARCHIVE: &str = "ARCHIVE_ACCESS";
const TIERING: Shape = Shape::parent(
    "Tiering",
    &[Shape::text("Days").required(), Shape::one_of("AccessTier", &[ARCHIVE, "DEEP_ARCHIVE_ACCESS"]).required()],
);
const INTELLIGENT_TIERING: Shape =
    Shape::parent("IntelligentTieringConfiguration", &[ID, FILTER, STATUS, TIERING.required().repeated()]);

/// Checks the document of `?accelerate`, and returns the XML to store.
pub fn accelerate_xml(body: &[u8]) -> Result<String, S3Error> {
    Ok(ACCELERATE.parse(body)?.to_xml())
}

/// Checks the document of `?abac`, and returns the XML to store.
///
/// # Errors
///
/// `NotImplemented` for `Enabled`: policies do not see the tags of a bucket, so the stored promise would be false.
pub fn abac_xml(body: &[u8]) -> Result<String, S3Error> {
    let root = ABAC.parse(body)?;
    if root.text_at(&["Status"]) == Some("Enabled") {
        let message = "PutBucketAbac cannot enable ABAC: access control by the tags of a bucket is not implemented";
        return Err(S3Error::with_message(S3ErrorCode::NotImplemented, message));
    }
    Ok(root.to_xml())
}

impl ConfigurationsById {
    /// Checks a document of `?metrics`, `?analytics` or `?intelligent-tiering`, and stores it under `id`.
    ///
    /// # Errors
    ///
    /// `MalformedXML`, `MissingRequestBodyError`, `InvalidArgument`, `InvalidTag`, `TooManyConfigurations`.
    pub fn with_stored_only(self, kind: BucketConfiguration, id: &str, body: &[u8]) -> Result<Self, S3Error> {
        let root = shape_of(kind)?.parse(body)?;
        if root.text_at(&["Id"]) != Some(id) {
            return Err(S3Error::invalid_argument("id", id, "The id in the URL differs from the Id in the document."));
        }
        if !is_id(id) {
            return Err(S3Error::invalid_argument("Id", id, "An Id has 1 to 64 letters, digits, '-', '_' and '.'."));
        }
        root.all("Filter").try_for_each(check_filter)?;
        check_tierings(&root)?;
        let destination = ["StorageClassAnalysis", "DataExport", "Destination", "S3BucketDestination", "Bucket"];
        root.text_at(&destination).map(BucketArn::parse).transpose()?;
        self.with(id, root.to_xml().into(), STORED_ONLY_BYTES_MAX)
    }

    /// Writes one page of the list of such configurations.
    pub fn stored_only_page_xml(&self, kind: BucketConfiguration, token: Option<&str>) -> Result<String, S3Error> {
        let shape = shape_of(kind)?;
        let WhenUnset::EmptyList(root) = kind.when_unset() else { unreachable!("each of these kinds has a list") };
        self.page_xml(root, token, |stored, xml| shape.parse(stored).map(|element| element.write(xml)))
    }
}

fn shape_of(kind: BucketConfiguration) -> Result<Shape, S3Error> {
    match kind {
        BucketConfiguration::Analytics => Ok(ANALYTICS),
        BucketConfiguration::IntelligentTiering => Ok(INTELLIGENT_TIERING),
        BucketConfiguration::Metrics => Ok(METRICS),
        _ => Err(S3Error::not_implemented_operation()),
    }
}

fn check_filter(filter: &Element) -> Result<(), S3Error> {
    if filter.children.len() > 1 {
        return Err(malformed("Filter", "has several conditions: put them into <And>"));
    }
    let text = |tag: &Element, name| tag.text_at(&[name]).unwrap_or_default().to_owned();
    let tags = filter.child("And").unwrap_or(filter).all("Tag").map(|tag| (text(tag, "Key"), text(tag, "Value")));
    TagSet::new(TagHolder::Bucket, tags.collect()).map(drop)
}

/// Checks that each tier appears once, with a number of days that AWS accepts.
fn check_tierings(root: &Element) -> Result<(), S3Error> {
    let mut seen = Vec::new();
    for tiering in root.all("Tiering") {
        let tier = tiering.text_at(&["AccessTier"]).unwrap_or_default();
        let days = tiering.text_at(&["Days"]).and_then(|text| text.trim().parse::<i32>().ok());
        let days = days.ok_or_else(|| invalid_value("Days"))?;
        let least = if tier == ARCHIVE { 90 } else { 180 };
        if !(least..=730).contains(&days) {
            return Err(S3Error::invalid_argument(
                "Days",
                days.to_string(),
                format!("{tier} takes {least} to 730 Days."),
            ));
        }
        if seen.contains(&tier) {
            return Err(S3Error::invalid_argument("AccessTier", tier, "Each AccessTier may appear only once."));
        }
        seen.push(tier);
    }
    Ok(())
}
