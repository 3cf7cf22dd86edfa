//! `GET /bucket/key`: returns an object or a range of its bytes.

use cairn_catalog::query::BodyRange;
use cairn_s3::S3Error;
use cairn_s3::operation::{GetObject, RequestedBytes};

use super::Serve;
use crate::access::{AdmittedReply, AuthorisedBucket};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::download::{OnDownload, bytes_of, describe, lookup_range};
use crate::steps::encryption::unlocked;

impl Serve for GetObject {
    type Access = OnDownload;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> OnDownload {
        OnDownload::of(&self.read)
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<AdmittedReply<Self::Output>, S3Error> {
        let read = &self.read;
        let found = bucket.find_object(&read.key, read.version_id, range_to_locate(&read.selection)).await?;
        let found = unlocked(exchange, found, read.customer_key.as_ref()).await?;
        let output = describe(bucket, read, &found).await?;
        let bytes = bytes_of(&found, output.bytes).await?;
        Ok(found.show(Reply::from(output).with_body(bytes)))
    }
}

/// Returns where in the body the read begins, so that the lookup of the version can also locate these bytes.
fn range_to_locate(selection: &RequestedBytes) -> BodyRange {
    match selection {
        RequestedBytes::Whole => BodyRange::From(0),
        RequestedBytes::Range(range) => lookup_range(*range),
        RequestedBytes::Part(number) => BodyRange::FromPart(u32::from(number.get()) - 1),
    }
}
