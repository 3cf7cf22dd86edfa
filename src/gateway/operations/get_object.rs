//! `GetObject`: `GET /b/k`

use cairn_catalog::query::BodyRange;
use cairn_s3::S3Error;
use cairn_s3::operation::{GetObject, RequestedBytes};

use super::Serve;
use crate::access::{AuthorisedBucket, Shown};
use crate::request::{Body, ConditionValues, Exchange, Reply};
use crate::steps::download::{OnDownload, bytes_of, describe, start_of};
use crate::steps::encryption::unlocked;

impl Serve for GetObject {
    type Access = OnDownload;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnDownload {
        OnDownload::of(&self.read)
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Shown<Self::Output>, S3Error> {
        let read = &self.read;
        let found = bucket.find_object(&read.key, read.version_id, body_to_open(&read.selection)).await?;
        let found = unlocked(exchange, found, read.customer_key.as_ref()).await?;
        let answer = describe(bucket, read, &found).await?;
        let bytes = bytes_of(&found, answer.bytes).await?;
        Ok(found.show(Reply::from(answer).with_body(bytes)))
    }
}

/// Returns where in the body the read begins, so that the lookup of the version can also locate these bytes.
fn body_to_open(selection: &RequestedBytes) -> BodyRange {
    match selection {
        RequestedBytes::Whole => BodyRange::From(0),
        RequestedBytes::Range(range) => start_of(*range),
        RequestedBytes::Part(number) => BodyRange::FromPart(u32::from(number.get()) - 1),
    }
}
