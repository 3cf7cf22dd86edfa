//! Tries whether the source of a migration takes writes, and tells how far the write-back has come.

use cairn_metadata::{MetadataError, NoPermit, Partner};
use cairn_model::Model;
use cairn_model::admin::AdminError;
use cairn_model::buckets::Migration;
use cairn_remotes::WriteRight;
use cairn_replication::remote::held_advice;
use cairn_replication::status::{RouteState, RouteStatus, stored_route_status};
use cairn_runtime::boxed;

use crate::buckets::deadline;
use crate::phases::{Attached, rules_of};

/// Begins the key that [`try_right`] names at the source.
const TRIAL_KEY: &str = ".cairn-write-check-";

/// Refuses if the source denies writes under the migration's prefix. Returns a note if the trial leaves a doubt.
#[boxed]
pub(crate) async fn try_right(model: &Model, migration: &Migration) -> Result<Option<String>, AdminError> {
    let Some(address) = migration.source.as_s3().filter(|_| migration.write_back) else { return Ok(None) };
    let bucket = model.remotes().bucket(&address.remote, &address.bucket).await;
    let bucket = bucket.map_err(|error| AdminError::Refused(error.to_string()))?;
    let key = format!("{}{TRIAL_KEY}{:016x}", migration.source_prefix, model.context().entropy.u64());
    let source = &migration.source;
    let permit = match model.metadata().permit_outside(&Partner::Source, deadline(model)).await {
        Ok(permit) => permit,
        Err(NoPermit::Doubt(doubt)) => {
            return Ok(Some(format!("nothing is written back to {source}, because {doubt}")));
        }
        Err(NoPermit::Unknown(error)) => return Err(error.into()),
    };
    match bucket.try_write(&permit, &key).await {
        WriteRight::Granted => Ok(None),
        WriteRight::Denied(error) => Err(AdminError::Refused(format!(
            "--write-back needs the right to write to {source}, but {error}. Give the key of the remote '{}' the \
             rights s3:PutObject and s3:DeleteObject there, or leave --write-back out",
            address.remote
        ))),
        WriteRight::Unknown(error) => Ok(Some(format!(
            "the right to write to {source} could not be tried ({error}): watch `cairn migrate status`"
        ))),
        WriteRight::LeftObject(error) => {
            Ok(Some(format!("{source} has stored the test object {key:?}, and keeps it ({error}): delete it there")))
        }
    }
}

/// Returns the state of the rule that writes back; `None` if no such rule is enabled. Does not call the source.
#[boxed]
pub(crate) async fn status(attached: &Attached) -> Result<Option<RouteStatus>, MetadataError> {
    let mut routes = rules_of(&attached.bucket).routes();
    routes.retain(|route| route.write_back.as_ref().is_some_and(|back| back.migration == attached.migration.id));
    let Some(route) = routes.first() else { return Ok(None) };
    stored_route_status(attached.model.replication(), attached.bucket.id, route).await.map(Some)
}

/// Says why the changes in `bucket` do not reach the source.
pub(crate) fn trouble(status: &RouteStatus, bucket: &str) -> Option<String> {
    if status.is_held && status.state == RouteState::Failing {
        let reason = status.reason.as_deref().unwrap_or_default();
        return Some(format!("the write-back is held: {reason}. {}", held_advice(bucket)));
    }
    let verb = match status.state {
        RouteState::NoReplicator | RouteState::Unreachable | RouteState::Failing => "fails",
        RouteState::Paused if status.lag_versions > 0 => "is paused",
        RouteState::Differs => "has left differences",
        RouteState::Paused
        | RouteState::Backfill
        | RouteState::Comparing
        | RouteState::CatchingUp
        | RouteState::InStep => return None,
    };
    let reason = status.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    Some(format!("the write-back {verb}{reason}. See `cairn admin replication status {bucket}`"))
}
