//! The oracle knows the truth, because it reads the simulated drives directly. It checks each claim that Cairn makes
//! against the acknowledged objects. `README.md` lists the claims, and how long each may lag.

mod claims;
mod drives;
mod failures;
mod picture;
mod voters;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use cairn_admin_listener::MayFail;
use cairn_metadata::Health;
use cairn_runtime::select::select;
use cairn_runtime::{Clock, Context};
use cairn_types::{DiskId, UnixMillis};

use self::claims::Truth;
pub(crate) use self::claims::{says_drained, says_healed};
use self::failures::{Site, Sites};
use self::picture::Camera;
use self::voters::Voters;
use crate::checks::{assert_kept, bucket_id};
use crate::cluster::{Machine, SimCluster, deadline};
use crate::workload::{BUCKET, Ledger};

/// A summary must show each defect that is this old when the summary is made. A node counts as missing after 5 s of
/// silence. The healer reads the rows of nodes and disks up to 5 s before it publishes a summary.
pub(crate) const CLAIM_LAG: Duration = Duration::from_secs(10);

/// A health check answers from memory. The process renews that answer after a second, which takes some time too.
const HEALTH_LAG: Duration = Duration::from_secs(2);

/// Pause between two pictures of the drives, and between two looks at the voters.
const PICTURE_INTERVAL: Duration = Duration::from_secs(1);
const VOTERS_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) struct Oracle<'a> {
    cluster: &'a SimCluster,
    ledger: Ledger,
    clock: Clock,
    camera: tokio::sync::Mutex<Camera>,
    truth: RefCell<Truth>,
    voters: RefCell<Voters>,
    /// The last summary that the oracle has accepted.
    summary: RefCell<Health>,
    is_paused: Cell<bool>,
}

impl<'a> Oracle<'a> {
    /// Makes an oracle for the objects in `ledger`. Their bucket must exist.
    pub(crate) async fn new(cluster: &'a SimCluster, ledger: Ledger) -> Self {
        let bucket = bucket_id(cluster, BUCKET).await;
        let shards = cluster.catalog.shards_of_bucket(bucket, deadline()).await.expect("the root shard answers");
        Self {
            cluster,
            ledger,
            clock: Context::current().clock,
            camera: Camera::new(bucket, shards[0]).into(),
            truth: RefCell::default(),
            voters: RefCell::default(),
            summary: RefCell::default(),
            is_paused: Cell::new(false),
        }
    }

    /// Checks the healer's summaries and the voters until the future is dropped.
    pub(crate) async fn watch(&self) {
        select(self.watch_summaries(), self.watch_voters()).await;
    }

    /// Returns the last summary. The operator reads no other, so each claim that it trusts has been checked.
    pub(crate) fn summary(&self) -> Health {
        self.summary.borrow().clone()
    }

    /// Suspends all checks while `work` runs. Between the loss of the metadata and `check-restore`, rows and drives
    /// are allowed to disagree.
    pub(crate) async fn pause_during(&self, work: impl Future<Output = ()>) {
        self.is_paused.set(true);
        work.await;
        self.camera.lock().await.forget_rows();
        self.truth.take();
        self.voters.take();
        self.is_paused.set(false);
    }

    /// Checks the answer "disk … is removed and can be pulled".
    pub(crate) async fn check_removal(&self, disk: DiskId) {
        self.look().await;
        assert_kept("\"can be pulled\"", self.truth.borrow().is_spare(disk));
    }

    /// Asks a storage node whether it is ready, and checks a yes. `started` is the time of the first picture after the
    /// node's start. The defects of that picture count without a lag.
    pub(crate) async fn ask_ready(&self, machine: usize, started: UnixMillis) -> Result<(), String> {
        let known_by = before(self.look().await, HEALTH_LAG).max(started);
        self.cluster.machine(machine).check_health("/health/ready").await?;
        self.look().await;
        assert_kept("\"ready\"", self.truth.borrow().has_caught_up(machine, known_by));
        Ok(())
    }

    /// Asks a storage node whether it may stop, and checks a yes.
    pub(crate) async fn ask_may_stop(&self, machine: usize) -> Result<(), String> {
        let known_by = before(self.look().await, HEALTH_LAG);
        self.cluster.machine(machine).check_health("/health/cluster?maintenance=true").await?;
        self.look().await;
        assert_kept("\"may stop\"", self.truth.borrow().may_stop(machine, known_by));
        Ok(())
    }

    /// Checks the last summary without any lag. The cluster must be idle.
    pub(crate) async fn check_at_rest(&self) {
        let summary = Health { made: self.look().await, ..self.summary() };
        assert_kept("status", self.truth.borrow().counts_hold(&summary, Duration::ZERO));
    }

    /// Checks how many disks, nodes and zones may fail. The cluster must be idle.
    pub(crate) async fn check_may_fail(&self, claim: &MayFail) {
        let picture = self.camera.lock().await.take(self.cluster, &self.ledger.lengths()).await;
        let site = |machine: &Machine, directory: &str| -> Site {
            let name = machine.host.name();
            [format!("{name}:{directory}"), name.to_owned(), format!("zone {}", self.cluster.zone_of(machine))]
        };
        let mut disks = BTreeMap::new();
        for machine in self.cluster.machines() {
            let served = machine.bays().into_iter().filter(|bay| bay.is_served);
            disks.extend(served.filter_map(|bay| Some((bay.drive.disk?, site(&machine, &bay.directory)))));
        }
        let members = self.cluster.member_directories().into_iter();
        let sites = Sites {
            picture: &picture,
            statuses: &self.cluster.metadata_statuses(),
            members: members.map(|(node, machine, directory)| (node, site(machine, &directory))).collect(),
            disks,
            gateways: self.cluster.gateways.iter().map(|host| host.name().to_owned()).collect(),
        };
        assert_kept("L5", sites.check(claim));
    }

    /// Checks that no zone holds the majority of a shard. `zones` are those of the metadata nodes, by index. The
    /// members must have come to rest.
    pub(crate) fn check_zones(&self, zones: &[&str]) {
        let nodes = (0..zones.len()).map(|index| self.cluster.metadata_machine(index).node());
        assert_kept("zones", self.voters.borrow().survive_each_zone(&nodes.zip(zones.iter().copied()).collect()));
    }

    async fn watch_summaries(&self) {
        loop {
            self.clock.sleep(PICTURE_INTERVAL).await;
            let health = self.cluster.catalog.health(self.clock.now() + PICTURE_INTERVAL).await;
            if self.is_paused.get() {
                continue;
            }
            self.look().await;
            let Ok(health) = health else { continue };
            let truth = self.truth.borrow();
            assert_kept("status", truth.counts_hold(&health, CLAIM_LAG));
            assert_kept("status", self.voters.borrow().count_holds(&health));
            for disk in health.disks.iter().filter(|disk| says_drained(disk)) {
                assert_kept("\"drained\"", truth.is_spare(disk.disk));
            }
            self.summary.replace(health);
        }
    }

    async fn watch_voters(&self) {
        loop {
            self.clock.sleep(VOTERS_INTERVAL).await;
            if !self.is_paused.get() {
                let running = self.cluster.metadata_statuses();
                assert_kept("voters", self.voters.borrow_mut().update(&running, self.clock.wall()));
            }
        }
    }

    /// Takes a picture, checks that no acknowledged object is lost and that bare mount points are empty, and returns
    /// the time of the picture.
    pub(crate) async fn look(&self) -> UnixMillis {
        let mut camera = self.camera.lock().await;
        let now = self.clock.wall();
        let picture = camera.take(self.cluster, &self.ledger.lengths()).await;
        let mut truth = self.truth.borrow_mut();
        truth.update(picture, now);
        assert_kept("D1", truth.nothing_is_lost());
        let stray = self.cluster.machines().iter().find_map(Machine::file_in_bare_mount_point);
        assert_kept("mount points", stray.map_or(Ok(()), |file| Err(format!("{file} is on no drive"))));
        now
    }
}

/// A set that remembers since when each of its items has been in it without a break.
struct Since<T>(BTreeMap<T, UnixMillis>);

impl<T> Default for Since<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: Ord> Since<T> {
    /// Replaces the items.
    fn update(&mut self, items: impl IntoIterator<Item = T>, now: UnixMillis) {
        let dated = items.into_iter().map(|item| (self.of(&item).unwrap_or(now), item));
        self.0 = dated.map(|(since, item)| (item, since)).collect();
    }

    fn of(&self, item: &T) -> Option<UnixMillis> {
        self.0.get(item).copied()
    }

    /// Returns the items that have been in the set from `time` until now.
    fn already_at(&self, time: UnixMillis) -> impl Iterator<Item = &T> {
        self.0.iter().filter(move |(_, since)| **since <= time).map(|(item, _)| item)
    }
}

fn before(time: UnixMillis, duration: Duration) -> UnixMillis {
    UnixMillis(time.0.saturating_sub(duration.as_millis() as u64))
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim::SimWorld;

    use super::drives::FrozenDrive;
    use super::*;
    use crate::cluster::Shape;
    use crate::workload::Writers;

    #[test]
    #[should_panic(expected = "D1 is broken: too few fragments are left")]
    fn a_flipped_bit_on_the_only_drive_is_seen() {
        SimWorld::run(1, |world| async move {
            let shape = Shape { metadata: 1, data_shards: 1, storage: 1, gateways: 1, ..Shape::WHOLE };
            let cluster = SimCluster::start(&world, shape).await;
            let writers = Writers::new(&cluster).await;
            assert!(writers.put_one().await);
            let oracle = Oracle::new(&cluster, writers.ledger()).await;
            let picture = oracle.camera.lock().await.take(&cluster, &oracle.ledger.lengths()).await;
            assert_eq!(picture.defects(&picture.blobs[0]), []);
            let drive = cluster.machine(0).bays().remove(0).drive;
            let (_, row) = FrozenDrive::of(&drive).rows(&[picture.blobs[0].place.blob].into()).remove(0);
            drive.fragments().flip_bit(&row.place.file_name(), row.place.payload_offset + 7, 0).unwrap();
            oracle.look().await;
        });
    }
}
