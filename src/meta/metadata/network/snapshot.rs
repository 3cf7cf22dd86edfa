//! Sends a snapshot (a copy of all rows of a shard) to another member, in pieces.

use std::future::Future;
use std::io;
use std::pin::pin;

use cairn_catalog::rows::RangeRow;
use cairn_runtime::select::{Either, select};
use cairn_types::DigestBuilder;
use openraft::errors::{NetworkError, ReplicationClosed, StreamingError};
use openraft::raft::SnapshotResponse;

use super::peer::{Peer, rpc_error};
use crate::limits::{SNAPSHOT_IDLE, SPACE_PAUSE};
use crate::raft::{LogIdRecord, RaftSnapshot, RaftTypes, SnapshotMeta, StoredMembershipRecord, Vote, VoteRecord};
use crate::service::{RowRecord, ServiceError, SnapshotAnswer, SnapshotCall, SnapshotMetaRecord};
use crate::state::{ShardSnapshot, SnapshotReader, rows_digest};

impl Peer {
    pub(super) async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed>,
    ) -> Result<SnapshotResponse<RaftTypes>, StreamingError<RaftTypes>> {
        let ShardSnapshot::View(reader) = snapshot.snapshot else {
            let error = io::Error::other("only a snapshot of this node can be sent");
            return Err(StreamingError::Network(NetworkError::new(&error)));
        };
        let (copies, clock) = (&self.parts.copies, &self.parts.clock);
        if let Some(rows) = snapshot.meta.last_log_id {
            copies.begin(self.target, rows, clock.now());
        }
        let result = match select(pin!(cancel), pin!(self.send_pieces(vote, snapshot.meta, reader))).await {
            Either::Left(closed) => Err(StreamingError::Closed(closed)),
            Either::Right(result) => result,
        };
        match &result {
            Ok(_) => copies.rows_sent(self.target, self.parts.log.last().map_or(0, |id| id.index()), clock.now()),
            Err(_) => copies.end(self.target),
        }
        result
    }

    async fn send_pieces(
        &self,
        vote: Vote,
        meta: SnapshotMeta,
        mut reader: SnapshotReader,
    ) -> Result<SnapshotResponse<RaftTypes>, StreamingError<RaftTypes>> {
        let mut call = self.first_piece(vote, &meta, reader.range.clone());
        let mut digest = DigestBuilder::new(call.transfer);
        loop {
            let rows = reader.next().await.map_err(|error| StreamingError::Network(NetworkError::new(&error)))?;
            rows_digest(&mut digest, rows.iter().map(|(key, value)| (key, value)));
            call.rows = rows.into_iter().map(|(key, value)| RowRecord { key, value }).collect();
            call.last = reader.is_done();
            if call.last {
                call.digest = std::mem::replace(&mut digest, DigestBuilder::new(0)).finish();
            }
            let answer = self.send_piece(&call).await.map_err(|error| StreamingError::from(rpc_error(&error)))?;
            let is_log_kept = self.parts.copies.proceed(self.target, self.parts.clock.now());
            let theirs = answer.vote.to_vote();
            if call.last || theirs > vote {
                return Ok(SnapshotResponse::new(theirs));
            }
            // Stop if the leader no longer keeps the log entries that follow this snapshot: the member could not catch
            // up after this copy, and would need another one. The exception is a snapshot without a last entry, for
            // which no entries were kept in the first place.
            if !is_log_kept && meta.last_log_id.is_some() {
                let error = io::Error::other(
                    "cannot finish sending the snapshot: the log entries that follow it are no longer kept",
                );
                return Err(StreamingError::Network(NetworkError::new(&error)));
            }
            call.piece += 1;
        }
    }

    /// Sends a piece. If the receiver answers `Busy` because it has too little space, repeats the piece for up to
    /// `SNAPSHOT_IDLE`. Returning the error at once would restart the snapshot from its first piece.
    async fn send_piece(&self, piece: &SnapshotCall) -> Result<SnapshotAnswer, ServiceError> {
        let give_up = self.parts.clock.now() + SNAPSHOT_IDLE;
        loop {
            let piece = piece.clone();
            let answer = self.call(SNAPSHOT_IDLE, |peer, until| async move { peer.snapshot(piece, until).await }).await;
            if answer != Err(ServiceError::Busy) || self.parts.clock.now() >= give_up {
                return answer;
            }
            self.parts.clock.sleep(SPACE_PAUSE).await;
        }
    }

    fn first_piece(&self, vote: Vote, meta: &SnapshotMeta, range: RangeRow) -> SnapshotCall {
        let parts = &self.parts;
        SnapshotCall {
            shard: parts.shard,
            from: parts.node,
            generation: parts.generation,
            start: parts.start.clone(),
            cluster: parts.cluster,
            range,
            vote: VoteRecord::of(&vote),
            meta: SnapshotMetaRecord {
                applied: meta.last_log_id.map(LogIdRecord::of),
                membership: StoredMembershipRecord::of(&meta.last_membership),
                ..SnapshotMetaRecord::default()
            },
            transfer: parts.entropy.u64(),
            recipient: self.target,
            ..SnapshotCall::default()
        }
    }
}
