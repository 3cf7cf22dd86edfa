//! `HeadBucket` and `GetBucketLocation`. Both need only the bucket's row, which was looked up for the access check.

use cairn_s3::response::{GetBucketLocationOutput, HeadBucketOutput};

use crate::pipeline::{Answer, AuthorisedBucket};

/// `HEAD /b`
pub(crate) fn head_bucket(bucket: &AuthorisedBucket) -> Answer {
    let region = bucket.bucket().region.clone();
    HeadBucketOutput { bucket: bucket.name().clone(), region }.into_response().into()
}

/// `GET /b?location`
pub(crate) fn get_bucket_location(bucket: &AuthorisedBucket) -> Answer {
    GetBucketLocationOutput { region: bucket.bucket().region.clone() }.into_response().into()
}
