//! The operator's steps that put east in doubt, and the commands that end each doubt.

use std::time::Duration;

use cairn_admin::key::{DeleteKey, SetKeyState};
use cairn_admin::tier::ReclaimTier;
use cairn_admin_listener::{CheckRestore, FinishRestore, LostLine};
use cairn_migration::admin::{CancelMigration, FinishMigration, ResumeMigration};
use cairn_node::Rehearsal;
use cairn_regions::admin::reclaim::ReclaimRegion;
use cairn_runtime::Instant;
use cairn_runtime::sim::{Random, log};
use serde_json::json;

use super::objects::{COLD, DAY, KINDS, LOGS, MIGRATED, Name, PHOTOS};
use super::script::{CopyStart, Jump, Restart, Step};
use super::stage::{Side, Stage, TIER};
use super::{admin, now, repeat, sleep, wait_until};
use crate::regions::Region;

/// Longest pause before a step, in milliseconds.
const PAUSE_MAX_MS: u64 = 2_000;

/// Time in which an unguarded cluster does its harm: some walks, some rounds of the link, and a start of the jobs.
const HARM_TIME: Duration = Duration::from_secs(6);

/// The same for a copy. Its garbage waits for `--keep-deleted` and for two rounds of the tier's job.
const COPY_TIME: Duration = Duration::from_secs(18);

/// A logged error that is a false alarm before the first restore or copy.
const CONTEST: &str = "another cluster with this cluster's id";

/// A logged error of old metadata, which knows versions that have been deleted since.
const LOSS_ON_TIER: &str = "a tier has lost the bytes of a version";

pub(super) struct Operator<'a> {
    stage: &'a Stage,
    random: Random,
    backup: Option<Backup>,
    has_revoked_key: bool,
    has_emptied_source: bool,
    has_unfinished_restore: bool,
}

struct Backup {
    began: Instant,
    file: Vec<u8>,
}

impl<'a> Operator<'a> {
    pub(super) fn new(stage: &'a Stage) -> Self {
        Self {
            stage,
            random: stage.east.cluster.world.random(),
            backup: None,
            has_revoked_key: false,
            has_emptied_source: false,
            has_unfinished_restore: false,
        }
    }

    pub(super) async fn follow(&mut self, steps: &[Step]) {
        for step in steps {
            sleep(Duration::from_millis(self.random.below(PAUSE_MAX_MS))).await;
            log(format!("step {step:?}"));
            match *step {
                Step::BackUp => Box::pin(self.back_up()).await,
                Step::RevokeKey => Box::pin(self.revoke_key()).await,
                Step::FinishMigration => Box::pin(self.finish_migration()).await,
                Step::Restore => Box::pin(self.restore()).await,
                Step::FinishRestore => Box::pin(self.finish_restore()).await,
                Step::StartCopy(start) => Box::pin(self.start_copy(start)).await,
                Step::MoveClock(jump) => Box::pin(self.move_clock(jump)).await,
                Step::LosePower => Box::pin(self.lose_power()).await,
            }
        }
    }

    async fn back_up(&mut self) {
        // Unless the next step is the restore, this object moves to the tier after the backup.
        self.stage.put_for_good(LOGS, COLD).await;
        sleep(Duration::from_millis(1)).await;
        let began = now();
        let file = repeat("metadata backup", async || self.stage.east.cluster.back_up().await).await;
        self.backup = Some(Backup { began, file });
    }

    /// Revokes the key in east. From its first refusal on, the oracle watches each region.
    async fn revoke_key(&mut self) {
        let stage = self.stage;
        if !self.has_revoked_key {
            for side in [Side::East, Side::West] {
                wait_until("the key works", async || stage.takes_worker_key(side).await == Some(true)).await;
            }
        }
        self.has_revoked_key = true;
        if self.random.chance(1, 2) {
            admin::<DeleteKey>(&stage.east, json!({"access_key": stage.worker.id})).await;
        } else {
            admin::<SetKeyState>(&stage.east, json!({"access_key": stage.worker.id, "state": "disabled"})).await;
        }
        self.wait_for_refusal(Side::East).await;
        if !self.has_unfinished_restore {
            self.wait_for_refusal(Side::West).await;
        }
    }

    async fn wait_for_refusal(&self, side: Side) {
        wait_until("the key is refused", async || self.stage.takes_worker_key(side).await == Some(false)).await;
        self.stage.refusing.borrow_mut().insert(side);
    }

    /// The bucket's rules expire some copies at once. The operator accepts that finding, and no other.
    async fn finish_migration(&mut self) {
        let mut order = json!({"bucket": MIGRATED});
        for attempt in 1.. {
            admin::<FinishMigration>(&self.stage.east, order.clone()).await;
            let has_ended = async || {
                let line = self.stage.migration().await;
                !line["proof"].is_null() && matches!(line["state"].as_str(), Some("finished" | "following"))
            };
            wait_until("finish has ended", has_ended).await;
            let line = self.stage.migration().await;
            if line["state"] == "finished" {
                break;
            }
            let proof = &line["proof"];
            let settings = proof["settings"].as_array().unwrap();
            let is_expiry = settings.iter().any(|setting| setting["name"] == "lifecycle-expiry");
            // Each kind of object can add to the finding once, as it grows old.
            assert!(is_expiry && proof["findings"] == json!([]) && attempt <= KINDS.len(), "finish fails: {proof}");
            order["accept"] = proof["report"].clone();
        }
        self.stage.source.empty();
        self.has_emptied_source = true;
        self.stage.check_objects().await;
    }

    async fn restore(&mut self) {
        let stage = self.stage;
        let Backup { began, file } = self.backup.take().expect("the script takes a backup first");
        stage.refusing.borrow_mut().remove(&Side::East);
        expect_errors(&stage.east, &[CONTEST, LOSS_ON_TIER]);
        stage.east.cluster.go_back_to(file).await;
        stage.objects.borrow_mut().forget_after(began);
        self.has_unfinished_restore = true;
        sleep(HARM_TIME).await;
        self.check_restore().await;
        stage.check_objects().await;
    }

    /// Runs `check-restore`, and returns the objects that it calls lost.
    async fn check_restore(&self) -> Vec<LostLine> {
        let check = async || {
            let mut lost = Vec::new();
            let mut next = Some(CheckRestore::default());
            while let Some(request) = next {
                let report = self.stage.east.administer(request).await?;
                if !(report.disks_down.is_empty() && report.not_stored.is_empty() && report.unchecked_tiers.is_empty())
                {
                    return Err(json!(report).to_string());
                }
                lost.extend(report.lost);
                next = report.next;
            }
            Ok(lost)
        };
        repeat("check-restore", check).await
    }

    /// Deletes the lost objects, as the manual says. If the report is wrong, the oracle misses an object afterwards.
    async fn delete_lost(&self, lost: Vec<LostLine>) {
        for LostLine { bucket, key, version, .. } in lost {
            let client = self.stage.client(Side::East, &bucket);
            let version = version.expect("the clients leave no upload open");
            assert!(client.delete_version(0, &bucket, (&key, &version)).await.unwrap().is_success());
        }
    }

    async fn finish_restore(&mut self) {
        let stage = self.stage;
        // A suspended migration refuses to delete a version of its source.
        let (copies, others) = self.check_restore().await.into_iter().partition(|lost| lost.bucket == MIGRATED);
        self.delete_lost(others).await;
        admin::<FinishRestore>(&stage.east, json!({})).await;
        self.has_unfinished_restore = false;
        sleep(HARM_TIME).await;
        stage.check_objects().await;
        let migration = stage.migration().await;
        if migration["state"] != "finished" {
            assert_eq!(migration["state"], "suspended", "a restored migration follows its source: {migration}");
            match self.has_emptied_source {
                true => admin::<CancelMigration>(&stage.east, json!({"bucket": MIGRATED})).await,
                false => admin::<ResumeMigration>(&stage.east, json!({"bucket": MIGRATED})).await,
            };
        }
        self.delete_lost(copies).await;
        self.reclaim().await;
        if self.has_revoked_key {
            if stage.takes_worker_key(Side::East).await == Some(true) {
                self.revoke_key().await;
            }
            self.wait_for_refusal(Side::West).await;
        }
    }

    async fn start_copy(&mut self, start: CopyStart) {
        let stage = self.stage;
        let rehearsal = (start == CopyStart::Rehearsal).then_some(Rehearsal::ClonedMachine);
        let copy = Region::of("copy", stage.east.cluster.copy("copy-of-", rehearsal));
        let known = stage.objects.borrow().names();
        let is_older = start == CopyStart::Later && !self.has_unfinished_restore;
        if is_older {
            stage.replicate_one().await;
            let (name, _) = stage.put_for_good(LOGS, COLD).await;
            stage.wait_until_moved(&name).await;
        }
        expect_errors(&copy, &[CONTEST, LOSS_ON_TIER]);
        if rehearsal.is_none() {
            expect_errors(&stage.east, &[CONTEST]);
        }
        copy.cluster.start_all().await;
        if is_older || rehearsal.is_some() {
            let owner = stage.owner.client_of(&copy);
            for Name { bucket, key } in known {
                let client = if bucket == PHOTOS { &owner } else { &copy.s3 };
                let delete = async || client.delete(0, bucket, &key).await.is_ok_and(|answer| answer.is_success());
                wait_until("the copy takes a delete", delete).await;
            }
        }
        sleep(COPY_TIME).await;
        copy.cluster.crash_all().await;
        stage.check_objects().await;
        // East must not notice a rehearsal.
        if rehearsal.is_none() && !self.has_unfinished_restore {
            self.reclaim().await;
        }
    }

    /// Takes the tier and the link over, after a restore or a copy.
    async fn reclaim(&self) {
        admin::<ReclaimTier>(&self.stage.east, json!({"name": TIER, "confirm": true})).await;
        admin::<ReclaimRegion>(&self.stage.east, json!({"name": self.stage.west.name()})).await;
    }

    async fn move_clock(&mut self, jump: Jump) {
        let stage = self.stage;
        let cluster = &stage.east.cluster;
        let set_clocks = |ahead: Duration| {
            log(format!("the clocks of east are {ahead:?} ahead"));
            cluster.hosts().for_each(|host| host.set_clock_skew_ms(ahead.as_millis() as i64));
        };
        if jump.is_tolerated() {
            stage.objects.borrow_mut().begin_tolerated_jump(jump.ahead);
        }
        if jump.restart == Restart::AtJump {
            cluster.crash_all().await;
        }
        set_clocks(jump.ahead);
        if jump.restart == Restart::AfterJump {
            sleep(DAY).await;
            cluster.crash_all().await;
        }
        cluster.start_all().await;
        sleep(HARM_TIME).await;
        set_clocks(Duration::ZERO);
        if jump.is_tolerated() {
            // The manual asks for this restart. Without it, new versions keep the later dates.
            cluster.crash_all().await;
            cluster.start_all().await;
        }
        stage.objects.borrow_mut().end_jump(now());
        stage.check_objects().await;
    }

    async fn lose_power(&self) {
        self.stage.east.cluster.crash_all().await;
        self.stage.east.cluster.start_all().await;
        if !self.has_unfinished_restore {
            self.stage.check_features().await;
        }
    }
}

fn expect_errors(region: &Region, parts: &[&'static str]) {
    region.cluster.all_machines().iter().for_each(|machine| machine.expect_errors(parts));
}
