//! `GET /bucket/key`: returns an object or a range of its bytes.

use cairn_catalog::query::BodyRange;
use cairn_model::identity::Identity;
use cairn_s3::notification::Event;
use cairn_s3::operation::{GetObject, ObjectRead, RequestedBytes};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETag;

use super::Serve;
use crate::access::{AdmittedReply, AuthorisedBucket, OnDownload, WhenFound};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::byte_ranges::download_ranges;
use crate::steps::download::{bytes_of, describe, start_of};
use crate::steps::encryption::unlocked;
use crate::steps::image::download_image;
use crate::steps::read_event::report_read;

impl Serve for GetObject {
    type Access = OnDownload;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> OnDownload {
        OnDownload::of(&self.read)
    }

    async fn serve(
        mut self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket<WhenFound>,
        _: Body<'_>,
    ) -> Result<AdmittedReply<Self::Output>, S3Error> {
        let start = download_start(&self.read);
        let found = bucket.find_download(&mut self.read, start).await?;
        let read = &self.read;
        refuse_replaced(exchange, &found.version().facts.etag)?;
        let mut found = unlocked(exchange, found, read.customer_key.as_ref()).await?;
        if read.keeps_manifest {
            found = bucket.with_present_names(found).await?;
        }
        let (output, bytes) = if let Some(process) = &read.process {
            download_image(exchange, bucket, read, process, &found).await?
        } else if !read.ranges.is_empty() {
            download_ranges(bucket, read, &found).await?
        } else {
            let output = describe(bucket, read, &found).await?;
            let bytes = bytes_of(&found, output.bytes).await?;
            (output, bytes)
        };
        report_read(
            exchange,
            bucket.configuration(),
            Event::Get,
            &read.key,
            found.named().version(),
            Some(output.bytes.len),
        );
        Ok(found.reply(Reply::from(output).with_body(bytes)))
    }
}

/// Keeps a share link from showing later content. A version id is not enough: the version `null` can be replaced.
fn refuse_replaced(exchange: &Exchange, etag: &ETag) -> Result<(), S3Error> {
    match exchange.caller.identity().and_then(Identity::token) {
        Some(token) if !token.shared_etag.is_empty() && token.shared_etag != etag.to_string().trim_matches('"') => {
            Err(S3Error::with_message(S3ErrorCode::NoSuchVersion, "The shared file was replaced."))
        }
        _ => Ok(()),
    }
}

/// Returns the position of the first byte to send, like [`start_of`], for any kind of selection.
pub(super) fn download_start(read: &ObjectRead) -> BodyRange {
    match &read.selection {
        _ if read.process.is_some() => BodyRange::From(0),
        _ if let Some(first) = read.ranges.first() => start_of(*first),
        RequestedBytes::Whole => BodyRange::From(0),
        RequestedBytes::Range(range) => start_of(*range),
        RequestedBytes::Part(number) => BodyRange::FromPart(u32::from(number.get()) - 1),
    }
}
