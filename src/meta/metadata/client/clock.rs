//! Asks the leaders of the shards whether they trust their clocks, and lets an operator end a doubt.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::AcceptClock;
use cairn_catalog::query::{GetFormat, TypedQuery};
use cairn_catalog::rows::ClockRow;
use cairn_runtime::{Instant, boxed};
use cairn_types::{ShardId, UnixMillis};
use futures::future::join_all;

use super::{MetadataClient, Route, unpack_answer};
use crate::error::MetadataError;
use crate::limits::{CLOCK_DOUBT_WAIT, CLOCK_JUMP_LARGE};

/// The shards whose leaders doubt their clocks. The other fields describe the largest jump among them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClockDoubt {
    pub shards: Vec<ShardId>,
    pub wall: UnixMillis,
    /// The time that the clock would show without its jump. It lies after `wall` if the clock has gone back.
    pub trusted: UnixMillis,
    /// The rest of the day that the leader must run before the doubt can end by itself.
    pub wait: Duration,
    /// Whether the jump is so large that the kernel must also call the clock synchronised.
    pub needs_time_server: bool,
}

impl MetadataClient {
    /// Sends a query that the leader answers together with its clock (see `Answered::clock`).
    pub(crate) async fn query_with_clock<Q: TypedQuery>(
        &self,
        shard: ShardId,
        query: Q,
        deadline: Instant,
    ) -> Result<(Q::Answer, Option<ClockRow>), MetadataError> {
        let answered = self.ask(shard, &Arc::new(query.into_query()), deadline).await?;
        Ok((unpack_answer::<Q>(shard, answered.answer)?, answered.clock))
    }

    /// Asks all shards. A silent shard is an error only if no other shard has a doubt.
    #[boxed]
    pub async fn clock_doubt(&self, deadline: Instant) -> Result<Option<ClockDoubt>, MetadataError> {
        let map = self.shard_map(deadline).await?;
        let shards: Vec<_> = [ShardId::ROOT].into_iter().chain(map.shards.iter().map(|shard| shard.id)).collect();
        let answers = join_all(shards.iter().map(|shard| self.query_with_clock(*shard, GetFormat, deadline))).await;
        let mut doubted = Vec::new();
        let mut failure = None;
        for (shard, answer) in shards.into_iter().zip(answers) {
            match answer {
                Ok((_, row)) => doubted.extend(row.filter(|row| row.jump().is_some()).map(|row| (shard, row))),
                Err(error) => failure = Some(error),
            }
        }
        let Some((_, largest)) = doubted.iter().max_by_key(|(_, row)| row.jump()) else {
            return failure.map_or(Ok(None), Err);
        };
        Ok(Some(ClockDoubt {
            shards: doubted.iter().map(|(shard, _)| *shard).collect(),
            wall: largest.wall,
            trusted: largest.expected,
            wait: CLOCK_DOUBT_WAIT.saturating_sub(Duration::from_millis(largest.waited_millis)),
            needs_time_server: largest.jump() >= Some(CLOCK_JUMP_LARGE),
        }))
    }

    /// Tells the shards in doubt that the clock of this process is right. Returns the doubt that remains: that of
    /// leaders whose clocks disagree with this one.
    #[boxed]
    pub async fn accept_clock(&self, deadline: Instant) -> Result<Option<ClockDoubt>, MetadataError> {
        let Some(doubt) = self.clock_doubt(deadline).await? else { return Ok(None) };
        let accept = AcceptClock { time: self.context().clock.wall(), ..AcceptClock::default() };
        let sent = doubt.shards.iter().map(|shard| self.submit(Route::Shard(*shard), accept.clone(), deadline));
        join_all(sent).await.into_iter().collect::<Result<(), _>>()?;
        self.clock_doubt(deadline).await
    }
}

impl Display for ClockDoubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { wall, trusted, .. } = self;
        if wall < trusted {
            write!(f, "a clock has gone back to {wall}, so new versions get the date {trusted}")?;
        } else {
            write!(f, "a clock has jumped ahead to {wall}, ")?;
            write!(f, "so deletion by date and the end of retentions go by {trusted}")?;
        }
        f.write_str(": set the clock, or run `cairn admin clock accept` if it is right")
    }
}
