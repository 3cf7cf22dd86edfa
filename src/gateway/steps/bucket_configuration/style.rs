//! `?style`: named recipes for `x-oss-process=style/NAME`.

use cairn_catalog::format::STYLES_FORMAT;
use cairn_images::Recipe;
use cairn_model::buckets::Bucket;
use cairn_s3::S3Error;
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::oss::style::{Style, Styles, style_name};
use cairn_s3::response::Response;
use cairn_types::record::Record;
use http::StatusCode;

use super::{Change, unreadable_document};
use crate::images::image_refusal;
use crate::request::Exchange;
use crate::steps::format::require_format;

const KIND: BucketConfiguration = BucketConfiguration::Style;

/// Shows one style, or all if `name` is `None`.
pub(crate) fn response(bucket: &Bucket, name: Option<&str>) -> Result<Response, S3Error> {
    let xml = match name {
        Some(name) => stored(bucket)?.remove(name)?.to_xml(name),
        None => stored(bucket)?.to_xml(),
    };
    Ok(Response::xml(StatusCode::OK, xml))
}

pub(crate) async fn change(
    exchange: &Exchange,
    bucket: &Bucket,
    name: Option<&str>,
    document: &[u8],
) -> Result<Change, S3Error> {
    require_format(exchange, STYLES_FORMAT, "PutStyle").await?;
    let content = Style::parse_content(document)?;
    Recipe::parse(&content).map_err(image_refusal)?;
    // A PUT is the only way to replace a document that cannot be read.
    let mut styles = stored(bucket).unwrap_or_default();
    styles.set(style_name(name)?, content, exchange.gateway.context().clock.wall())?;
    Ok(Change::set(KIND, styles.encode()))
}

/// Succeeds also if the style is missing, so that a client can repeat its request.
pub(crate) fn removal(bucket: &Bucket, name: Option<&str>) -> Result<Change, S3Error> {
    let mut styles = stored(bucket)?;
    styles.by_name.remove(style_name(name)?);
    Ok(if styles.by_name.is_empty() { Change::remove(KIND) } else { Change::set(KIND, styles.encode()) })
}

pub(crate) fn stored(bucket: &Bucket) -> Result<Styles, S3Error> {
    Styles::decode(bucket.document(KIND.parameter()).cloned().unwrap_or_default())
        .map_err(|_| unreadable_document(KIND))
}
