//! `HEAD /bucket/key`: returns an object's headers without its bytes.

use cairn_catalog::query::BodyRange;
use cairn_model::encryption::check_customer_key;
use cairn_s3::S3Error;
use cairn_s3::notification::Event;
use cairn_s3::operation::{ChecksumMode, HeadObject, HeadObjectOutput};

use super::Serve;
use crate::access::{AdmittedReply, AuthorisedBucket, OnDownload, WhenFound};
use crate::request::{Body, ConditionSource, Exchange};
use crate::steps::download::describe;
use crate::steps::edit::describe_for_console;
use crate::steps::encryption::{unlocked, unlocked_if_possible};
use crate::steps::image::download_image;
use crate::steps::read_event::report_read;

impl Serve for HeadObject {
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
        let body = if self.read.process.is_some() { BodyRange::From(0) } else { BodyRange::Nothing };
        if self.read.accepts_missing_segments {
            bucket.accept_missing_segments();
        }
        let mut found = bucket.find_download(&mut self.read, body).await?;
        let read = &self.read;
        if let Some(process) = &read.process {
            let found = unlocked(exchange, found, read.customer_key.as_ref()).await?;
            let (output, _) = download_image(exchange, bucket, read, process, &found).await?;
            report_read(
                exchange,
                bucket.configuration(),
                Event::Head,
                &read.key,
                found.named().version(),
                Some(output.bytes.len),
            );
            return Ok(found.reply(HeadObjectOutput::from(output)));
        }
        // The answer has no body, so the data key is needed only to decrypt the checksum.
        match read.checksum_mode {
            ChecksumMode::Enabled => found = unlocked(exchange, found, read.customer_key.as_ref()).await?,
            ChecksumMode::Off => {
                check_customer_key(found.version().meta.encryption.as_ref(), read.customer_key.as_ref())?;
                if read.shows_crc64() {
                    found = unlocked_if_possible(exchange, found).await?;
                }
            }
        }
        let mut output = describe(bucket, read, &found).await?;
        let versioning = || bucket.view().versioning_of(&[&read.key]);
        describe_for_console(exchange, bucket.access(), &found, versioning, &mut output.head.headers);
        report_read(
            exchange,
            bucket.configuration(),
            Event::Head,
            &read.key,
            found.named().version(),
            Some(output.bytes.len),
        );
        Ok(found.reply(HeadObjectOutput::from(output)))
    }
}
