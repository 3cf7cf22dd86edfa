//! Operations on the doubt about a clock that has jumped.

use cairn_metadata::ClockDoubt;
use cairn_model::admin::{AdminError, Administrator, Perform};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowClock {}

/// Declares that the clock of the process that takes this request is right.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptClock {}

#[derive(Serialize, Deserialize)]
pub struct ClockState {
    /// The clock of the process that answers.
    pub time: String,
    pub jump: Option<ClockJump>,
}

/// The largest jump that the leader of a shard doubts.
#[derive(Serialize, Deserialize)]
pub struct ClockJump {
    /// The clock of that leader.
    pub time: String,
    /// The time by which deletions and retentions go. If the clock has gone back: the date of new versions.
    pub trusted_time: String,
    /// 0 if the clock has gone back.
    pub skipped_seconds: u64,
    /// For how much longer the leader must run before the doubt can end by itself.
    pub wait_seconds: u64,
    /// Whether the doubt ends by itself only if the kernel calls the clock synchronised.
    pub needs_time_server: bool,
    /// All shards whose leaders doubt their clocks.
    pub shards: Vec<u32>,
}

impl Perform for ShowClock {
    type Answer = ClockState;

    fn about(&self) -> String {
        String::new()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ClockState, AdminError> {
        let deadline = by.model.context().clock.now() + CATALOG_WAIT_MAX;
        Ok(ClockState::of(by, by.model.metadata().clock_doubt(deadline).await?))
    }
}

impl Perform for AcceptClock {
    type Answer = ClockState;

    fn about(&self) -> String {
        String::new()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ClockState, AdminError> {
        let deadline = by.model.context().clock.now() + CATALOG_WAIT_MAX;
        let Some(left) = by.model.metadata().accept_clock(deadline).await? else { return Ok(ClockState::of(by, None)) };
        Err(AdminError::Refused(format!(
            "the clock of this process shows {}, but that of a metadata node shows {}: set the clock that is wrong",
            by.model.context().clock.wall(),
            left.wall
        )))
    }
}

impl ClockState {
    fn of(by: &Administrator, doubt: Option<ClockDoubt>) -> Self {
        let jump = doubt.map(|doubt| ClockJump {
            time: doubt.wall.to_string(),
            trusted_time: doubt.trusted.to_string(),
            skipped_seconds: doubt.wall.since(doubt.trusted).as_secs(),
            wait_seconds: doubt.wait.as_secs(),
            needs_time_server: doubt.needs_time_server,
            shards: doubt.shards.iter().map(|shard| shard.0).collect(),
        });
        Self { time: by.model.context().clock.wall().to_string(), jump }
    }
}
