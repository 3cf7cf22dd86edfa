//! Background tasks of a session: they renew the session, open a new one if it was fenced, and tell the shards which
//! blobs are no longer in use.

use std::sync::Arc;

use cairn_catalog::command::{Command, CommandBody};
use cairn_catalog::reply::Refusal;
use cairn_runtime::Instant;
use cairn_runtime::select::{Either3, select3};
use cairn_types::ShardId;

use super::{Incarnation, State, register};
use crate::error::MetadataError;
use crate::limits::{BACKGROUND_TIMEOUT, RENEW_INTERVAL, RESOLVE_INTERVAL};

/// Renews the session until shutdown, or until the owner closes the session.
pub(super) async fn renew(state: Arc<State>) {
    let context = state.client.context().clone();
    loop {
        let woken = select3(
            context.tasks.shutdown_requested(),
            state.fenced.notified(),
            context.clock.sleep_about(RENEW_INTERVAL),
        )
        .await;
        let incarnation = state.incarnation();
        let deadline = context.clock.now() + BACKGROUND_TIMEOUT;
        match woken {
            Either3::First(()) => return,
            _ if incarnation.is_ended() => {
                // Keep running until shutdown: if the task ended here, this would be reported as an error.
            }
            // The wake-up was about an earlier session. The current session is not fenced, so there is nothing to do.
            Either3::Second(()) if !incarnation.is_fenced() => {}
            Either3::Second(()) => reopen(&state, &incarnation, deadline).await,
            Either3::Third(()) => renew_once(&state, &incarnation, deadline).await,
        }
    }
}

async fn renew_once(state: &State, incarnation: &Incarnation, deadline: Instant) {
    match state.renew(incarnation.session, None, deadline).await.map(|answer| answer.is_open) {
        Ok(true) => {}
        // The owner closed the session during the call.
        Ok(false) if incarnation.is_ended() => {}
        Ok(false) => reopen(state, incarnation, deadline).await,
        Err(error) => tracing::warn!(
            %error, session = %incarnation.session,
            "the session could not be renewed; retrying"
        ),
    }
}

/// Opens a new session in place of `fenced`.
async fn reopen(state: &State, fenced: &Incarnation, deadline: Instant) {
    match register(&state.client, &state.owner, deadline).await {
        // The owner closed the session meanwhile. Nobody renews the new one, so it ends by itself.
        Ok(_) if fenced.is_ended() => {}
        Ok(session) => {
            tracing::warn!(
                fenced = %fenced.session, %session,
                "the metadata session of this process was ended (fenced); a new session is open"
            );
            *state.current.write() = Arc::new(Incarnation::new(session));
        }
        Err(error) => {
            tracing::warn!(%error, "cannot open a new metadata session after the old one was ended (fenced); retrying");
            // Wake `renew`, so that it retries after the pause.
            state.note_fenced(fenced);
            state.client.context().clock.sleep(crate::limits::RETRY_PAUSE_MAX).await;
        }
    }
}

/// Tells the shards at intervals which blobs are no longer in use, until shutdown.
pub(super) async fn raise_floors(state: Arc<State>) {
    let context = state.client.context().clone();
    loop {
        let pause = cairn_runtime::select::select(
            context.tasks.shutdown_requested(),
            context.clock.sleep_about(RESOLVE_INTERVAL),
        );
        if let cairn_runtime::select::Either::Left(()) = pause.await {
            return;
        }
        let deadline = context.clock.now() + BACKGROUND_TIMEOUT;
        if let Err(error) = raise_floors_once(&state, deadline).await {
            tracing::debug!(%error, "cannot tell the shards which blobs this session has finished with; retrying");
        }
    }
}

/// Sends the current blob floor to every shard. Tries all shards before it returns the first error.
pub(super) async fn raise_floors_once(state: &State, deadline: Instant) -> Result<(), MetadataError> {
    let incarnation = state.incarnation();
    if incarnation.is_ended() {
        return Ok(());
    }
    let map = state.client.shard_map(deadline).await?;
    // All at once, so that a shard with slow disks does not use up the time of the others.
    let updates = map.shards.iter().map(|shard| send_update(state, &incarnation, shard.id, deadline));
    futures::future::join_all(updates).await.into_iter().collect()
}

async fn send_update(
    state: &State,
    incarnation: &Incarnation,
    shard: ShardId,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let Some(update) = incarnation.blobs.update(shard) else { return Ok(()) };
    let number = incarnation.numbers.take(shard);
    let command = Command {
        session: incarnation.session,
        number: number.number(),
        request_floor: number.floor(),
        body: CommandBody::ResolveBlobs(update.clone()),
        ..Command::default()
    };
    match state.client.submit_to(shard, Arc::new(command), deadline).await {
        Ok(_) => {
            incarnation.blobs.sent(shard, update);
            Ok(())
        }
        Err(MetadataError::Refused(Refusal::Fenced)) => {
            state.note_fenced(incarnation);
            Err(MetadataError::SessionLost { session: incarnation.session })
        }
        Err(error) => Err(error),
    }
}
