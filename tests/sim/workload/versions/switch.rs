//! Switches versioning on and off while clients write.

use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::sim::{Random, log};

use super::{SWITCHED, VersionHistory, VersionOutcome};
use crate::client::S3Client;

/// Nominal pause between two changes. The actual pause is random, between 25% and 125% of this value.
const PAUSE_MS: u64 = 5_000;

/// Toggles the versioning of [`SWITCHED`] between enabled and suspended. `times` is the number of attempts.
pub(crate) async fn switch(s3: &S3Client, mut random: Random, history: &VersionHistory, times: usize) {
    let mut is_on = true;
    for _ in 0..times {
        let pause = Duration::from_millis(PAUSE_MS / 4 + random.below(PAUSE_MS));
        Context::current().clock.sleep(pause).await;
        let gateway = random.index(s3.gateways());
        if set_versioning(s3, history, gateway, !is_on).await == VersionOutcome::Done {
            is_on = !is_on;
        }
    }
}

/// Enables or suspends the versioning of [`SWITCHED`] and records the result.
pub(crate) async fn set_versioning(
    s3: &S3Client,
    history: &VersionHistory,
    gateway: usize,
    is_on: bool,
) -> VersionOutcome {
    let began = history.now();
    let status = if is_on { "Enabled" } else { "Suspended" };
    let outcome = match s3.put_versioning(gateway, SWITCHED, status).await {
        Ok(answer) if answer.is_success() => VersionOutcome::Done,
        // Another change was under way.
        Ok(answer) if answer.status() == 409 => VersionOutcome::Refused,
        Ok(answer) if !answer.is_unknown() => panic!("versioning: {} {:?}", answer.status(), answer.code()),
        Ok(_) | Err(_) => VersionOutcome::Unknown,
    };
    log(format!("versioning of {SWITCHED} by gateway {gateway}: {status}: {outcome:?}"));
    history.note_switch(is_on, outcome, began);
    outcome
}
