//! Checks invariants D1 and D7: every listed object can be read through every gateway, and has the bytes that some
//! client sent.

use std::time::Duration;

use cairn_runtime::Context;

use crate::client::{Answer, NoAnswer, S3Client};
use crate::workload::Bodies;

/// A healthy cluster must answer within this time (invariant L1 in `docs/internals/invariants.md`).
const ANSWERED_WITHIN: Duration = Duration::from_secs(30);

/// Reads all objects of a bucket while nobody writes. Returns the number of objects.
pub(crate) async fn every_object_reads(s3: &S3Client, bodies: &Bodies, bucket: &str) -> Result<usize, String> {
    let mut count = 0;
    for gateway in 0..s3.gateways() {
        let listed = answered(async || s3.list(gateway, bucket, 1_000, "").await).await?;
        let keys = listed.texts("Key");
        for key in &keys {
            let read = answered(async || s3.get(gateway, bucket, key).await).await;
            let read = read.map_err(|error| format!("{key:?} cannot be read through gateway {gateway}: {error}"))?;
            let sent = read.etag().and_then(|etag| bodies.get(&etag));
            if read.status() != 200 || sent.is_none_or(|sent| sent != read.body) {
                return Err(format!(
                    "{key:?} through gateway {gateway}: {} and not the bytes that were sent",
                    read.status()
                ));
            }
        }
        count = keys.len();
    }
    Ok(count)
}

/// Retries a request until it gets a status below 500, for at most `ANSWERED_WITHIN`.
async fn answered(send: impl AsyncFn() -> Result<Answer, NoAnswer>) -> Result<Answer, String> {
    let clock = Context::current().clock;
    let end = clock.now() + ANSWERED_WITHIN;
    loop {
        let unclear = match send().await {
            Ok(answer) if !answer.is_unknown() => return Ok(answer),
            Ok(answer) => format!("{} {:?}", answer.status(), answer.code()),
            Err(NoAnswer(reason)) => reason,
        };
        if clock.now() >= end {
            return Err(unclear);
        }
        clock.sleep(Duration::from_millis(200)).await;
    }
}
