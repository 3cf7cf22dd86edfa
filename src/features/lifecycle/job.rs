//! The job `walk`. One pass lasts while any bucket is at work, and takes up other buckets as they become due.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use cairn_bucket_logs::BucketLogs;
use cairn_inventory::Inventory;
use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn, any_bucket_has_rules};
use cairn_model::Model;
use cairn_model::other_regions::OtherRegions;
use cairn_runtime::{boxed, gauges};
use cairn_types::BucketId;
use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};
use parking_lot::{Mutex, Once};

use crate::buckets::{BucketList, buckets_to_walk, classes_of_tiers};
use crate::limits::{BUSY_PERCENT, OVERDUE_AFTER};
use crate::schedule::{MoveOrder, MoveReport, Schedule, WalkOrder, WalkReport};
use crate::timing::Timing;
use crate::turn::Turns;
use crate::{moves, walk};

/// The name under which `job list` shows that a shard has not named its buckets.
const UNLISTED_BUCKETS: &str = "buckets with objects for tiers";

/// Applies the lifecycle rules of all buckets, and writes their inventories.
pub struct WalkJob {
    model: Model,
    inventory: Inventory,
    logs: BucketLogs,
    timing: Timing,
    schedule: Arc<Mutex<Schedule>>,
    /// Registers the gauge at the first pass, because gateways also create this job and never run it.
    gauge: Once,
}

enum Event {
    Looked { buckets: Result<Option<BucketList>, JobError>, request: Option<u64> },
    Walked(WalkOrder, WalkReport),
    Moved(MoveOrder, MoveReport),
}

type Running<'a> = FuturesUnordered<BoxFuture<'a, Event>>;

impl WalkJob {
    pub fn new(model: Model, regions: Arc<dyn OtherRegions>, logs: BucketLogs) -> Self {
        let day = model.settings().lifecycle_day;
        Self {
            inventory: Inventory::new(model.clone(), regions, day),
            logs,
            timing: Timing { day },
            schedule: Arc::default(),
            gauge: Once::new(),
            model,
        }
    }

    fn show_in_metrics(&self) {
        let clock = self.model.context().clock.clone();
        gauges::register(&self.schedule, move |schedule, samples| {
            let age = schedule.lock().oldest_action().map_or(0, |date| clock.wall().since(date).as_secs());
            samples.add("cairn_lifecycle_oldest_due_seconds", &[], age);
        });
    }

    /// Applies an event to the schedule, and starts the turns that may run then. Returns whether the pass is over.
    fn handle<'a>(&self, event: Event, turns: &'a Turns<'a>, running: &Running<'a>) -> Result<bool, JobError> {
        let (pass, now, mut schedule) = (turns.pass, turns.clock().wall(), self.schedule.lock());
        let is_look = matches!(event, Event::Looked { .. });
        match event {
            Event::Looked { buckets: Ok(None), .. } => return Ok(true),
            Event::Looked { buckets: Ok(Some(BucketList { mut buckets, failure })), request } => {
                buckets.retain(|bucket, _| pass.owns(*bucket));
                // Other buckets may keep the pass going for days, and an operator must not have to wait for its end.
                if request.is_some_and(|request| schedule.has_served(request)) {
                    pass.settle(request);
                }
                schedule.look(&buckets, request, now).iter().for_each(|name| pass.clear_bucket(name));
                buckets.keys().for_each(|bucket| show_standing(pass, &schedule, *bucket));
                match failure {
                    Some(failure) => pass.fail_bucket(UNLISTED_BUCKETS, &failure),
                    None => pass.clear_bucket(UNLISTED_BUCKETS),
                }
            }
            Event::Looked { buckets: Err(error), .. } if running.is_empty() => return Err(error),
            // An election in the root shard must not cancel the move of a large version.
            Event::Looked { buckets: Err(error), .. } => tracing::debug!(%error, "could not list the buckets to walk"),
            Event::Walked(order, report) => {
                // A bucket is listed under its id until its name is known.
                pass.clear_bucket(&order.bucket.to_string());
                if report.problems.is_empty() && report.state.as_ref().is_some_and(|state| state.is_done) {
                    pass.note_success();
                }
                schedule.walked(order, report, now);
                show_standing(pass, &schedule, order.bucket);
            }
            Event::Moved(order, report) => {
                schedule.moved(&order, report, self.timing.retry_after(now));
                show_standing(pass, &schedule, order.bucket);
            }
        }
        if is_look {
            running.push(Box::pin(look(turns, self.timing.look_pause())));
        }
        start_turns(&mut schedule, turns, running);
        // The next look is always among the running futures.
        let is_idle = running.len() == 1;
        Ok(is_idle && pass.request().is_none_or(|request| schedule.has_served(request)))
    }
}

impl ProblemSource for WalkJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for WalkJob {
    fn plan(&self) -> Plan {
        Plan {
            name: "walk",
            runs_on: RunsOn::EachReplicator,
            first_pause: Duration::ZERO,
            pause: self.timing.look_pause(),
            retry_pause: self.timing.look_pause(),
            overdue_after: OVERDUE_AFTER,
            busy_percent: BUSY_PERCENT,
            in_doubt: InDoubt::Waits,
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        let has_work =
            any_bucket_has_rules(self.model.metadata()).await? || !classes_of_tiers(&self.model).await?.is_empty();
        if !has_work {
            // No further pass may come that would take the last bucket out of the gauge.
            self.schedule.lock().forget_dates();
        }
        Ok(has_work)
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(Vec::new())
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        self.gauge.call_once(|| self.show_in_metrics());
        self.schedule.lock().begin_pass();
        let turns = Turns {
            model: &self.model,
            inventory: &self.inventory,
            logs: &self.logs,
            pass,
            schedule: &self.schedule,
            timing: self.timing,
            walking: AtomicU32::new(0),
        };
        let mut running = Running::new();
        running.push(Box::pin(look(&turns, Duration::ZERO)));
        while let Some(event) = running.next().await {
            if self.handle(event, &turns, &running)? {
                break;
            }
        }
        Ok(())
    }
}

async fn look(turns: &Turns<'_>, pause: Duration) -> Event {
    turns.clock().sleep(pause).await;
    // The request comes first, so that the list has every rule that was set before the request.
    let request = turns.pass.take_new_request().or_else(|| turns.pass.request());
    Event::Looked { buckets: buckets_to_walk(turns.model).await, request }
}

fn start_turns<'a>(schedule: &mut Schedule, turns: &'a Turns<'a>, running: &Running<'a>) {
    while let Some(order) = schedule.next_walk() {
        running.push(Box::pin(async move { Event::Walked(order, walk::take_turn(turns, order).await) }));
    }
    while let Some(order) = schedule.next_moves() {
        running.push(Box::pin(async move {
            let report = moves::take_turn(turns, &order).await;
            Event::Moved(order, report)
        }));
    }
    turns.walking.store(schedule.running_walks() as u32, Ordering::Relaxed);
}

fn show_standing(pass: &Pass, schedule: &Schedule, bucket: BucketId) {
    match schedule.standing(bucket) {
        Some((name, Some(problem))) => pass.fail_bucket(&name, &problem),
        Some((name, None)) => pass.clear_bucket(&name),
        None => {}
    }
}
