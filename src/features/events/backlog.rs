//! `cairn admin target status` and `skip`: show and drop the events that wait for targets.

use std::cmp::Reverse;

use cairn_catalog::command::{AdvanceReader, CursorMove};
use cairn_catalog::format::EVENTS_FORMAT;
use cairn_catalog::limits::LANES;
use cairn_catalog::query::ListedReader;
use cairn_catalog::rows::{Hold, ReaderKind, lane_of};
use cairn_model::admin::{AdminError, Administrator, Perform};
use cairn_runtime::boxed;
use cairn_types::ShardId;
use serde::{Deserialize, Serialize};

use crate::deadline;
use crate::limits::STATUS_LINES_MAX;
use crate::source::Source;
use crate::target::{self, DIRECT, Targets, shown_name};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowBacklogs {
    /// If absent, all targets. `NS:` stands for the webhooks that rules name by URL.
    pub name: Option<String>,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct EventBacklogs {
    pub backlogs: Vec<EventBacklog>,
    /// Number of further backlogs, beyond the 1,000 most urgent ones.
    pub left_out: u64,
}

/// The state of one bucket and one target, in one shard.
#[derive(Serialize, Deserialize, Debug)]
pub struct EventBacklog {
    pub target: String,
    pub bucket: String,
    pub bucket_deleted: bool,
    /// Whether the target is removed, or closed to the bucket's account.
    pub drops_events: bool,
    /// Whether the events wait because the bucket's account is disabled.
    #[serde(default)]
    pub paused: bool,
    /// Also counts the changes that no rule selects.
    pub waiting_changes: u64,
    pub oldest_change: Option<String>,
    pub held: Vec<HeldEvent>,
    pub lost: Option<LostEvents>,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct HeldEvent {
    /// Names the event for `skip`.
    pub id: String,
    pub key: String,
    pub time: String,
    pub attempts: u32,
    pub next_attempt: String,
    pub reason: String,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct LostEvents {
    /// Also counts the changes that no rule selects.
    pub changes: u64,
    pub from: String,
    pub to: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SkipEvent {
    pub name: String,
    /// The id of a held event.
    pub event: String,
    /// Also drops all other events of the same backlog.
    #[serde(default)]
    pub whole_backlog: bool,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct SkippedEvents {
    pub changes: u64,
}

impl Perform for ShowBacklogs {
    type Answer = EventBacklogs;

    fn about(&self) -> String {
        "waiting events".to_owned()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<EventBacklogs, AdminError> {
        let mut readers = readers_of(by, self.name.as_deref()).await?;
        readers.sort_by_key(|(_, reader)| {
            Reverse((reader.row.loss.is_some(), !reader.row.holds.is_empty(), reader.lag.changes))
        });
        let mut backlogs = Vec::new();
        for (shard, reader) in readers.iter().take(STATUS_LINES_MAX) {
            let (source, row) = (Source::of_reader(&by.model, reader).await?, &reader.row);
            backlogs.push(EventBacklog {
                target: shown_name(&row.name).to_owned(),
                bucket_deleted: source.is_deleted(),
                drops_events: target::find(&by.model, &row.name, &source.owner).await?.is_none(),
                paused: by.model.is_paused(&source.owner).await,
                bucket: source.full_name(),
                waiting_changes: reader.lag.changes,
                oldest_change: reader.lag.oldest.map(|time| time.to_string()),
                held: row.holds.iter().map(|hold| HeldEvent::of(*shard, reader, hold)).collect(),
                lost: row.loss.map(|loss| LostEvents {
                    changes: loss.changes,
                    from: loss.first.time.to_string(),
                    to: loss.last.time.to_string(),
                }),
            });
        }
        Ok(EventBacklogs { left_out: (readers.len() - backlogs.len()) as u64, backlogs })
    }
}

impl Perform for SkipEvent {
    type Answer = SkippedEvents;

    fn about(&self) -> String {
        format!("event {:?} of the target {:?}", self.event, self.name)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<SkippedEvents, AdminError> {
        for (shard, reader) in readers_of(by, Some(&self.name)).await? {
            let Some(hold) = reader.row.holds.iter().find(|hold| id_of(shard, &reader, hold) == self.event) else {
                continue;
            };
            let (cursors, changes) = if self.whole_backlog {
                ((0..LANES).map(|lane| CursorMove { lane, to: reader.head }).collect(), reader.lag.changes)
            } else {
                (vec![CursorMove { lane: lane_of(&hold.key), to: hold.position }], 1)
            };
            let skip = AdvanceReader { bucket: reader.bucket, reader: reader.id, cursors, ..AdvanceReader::default() };
            by.model.metadata().advance_reader(shard, skip, deadline(&by.model)).await?;
            return Ok(SkippedEvents { changes });
        }
        Err(AdminError::Refused(format!(
            "the {} is not held: `cairn admin target status` lists the held events",
            self.about()
        )))
    }
}

impl HeldEvent {
    fn of(shard: ShardId, reader: &ListedReader, hold: &Hold) -> Self {
        Self {
            id: id_of(shard, reader, hold),
            key: hold.key.as_str().to_owned(),
            time: hold.position.time.to_string(),
            attempts: hold.attempts,
            next_attempt: hold.next_try.to_string(),
            reason: hold.reason.clone(),
        }
    }
}

fn id_of(shard: ShardId, reader: &ListedReader, hold: &Hold) -> String {
    format!("{:016x}.{shard}.{}", reader.id.0 ^ reader.bucket.0, hold.position.sequence)
}

/// Returns the readers of one target, or of all.
async fn readers_of(by: &Administrator, name: Option<&str>) -> Result<Vec<(ShardId, ListedReader)>, AdminError> {
    by.require_format(EVENTS_FORMAT, "events").await?;
    let mut readers = by.model.metadata().readers_of_kind(ReaderKind::Notification, None, deadline(&by.model)).await?;
    let Some(name) = name else { return Ok(readers) };
    readers.retain(|(_, reader)| shown_name(&reader.row.name) == name);
    if readers.is_empty()
        && name != DIRECT
        && Targets::of(&by.model).all().await?.iter().all(|target| target.name != name)
    {
        return Err(AdminError::Refused(format!(
            "there is no target {name:?}: `cairn admin target list` shows the targets"
        )));
    }
    Ok(readers)
}
