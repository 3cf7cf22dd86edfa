//! An idle `cairn server` with one disk lets the disk sleep, and loses none of its care by that.

use std::time::Duration;

use cairn_admin::metering::ListUsage;
use cairn_admin_listener::{DiskLine, ShowStatus, StatusPage};
use cairn_runtime::sim::{SimDisk, SimWorld};
use http::Method;

use super::{BUCKET, LARGE, SMALL, body, sleep, status_of};
use crate::client::{S3Client, S3Request, with_digest};
use crate::cluster::{Shape, SimCluster, deadline};
use crate::log_watch::LogWatch;

const RULE: &str = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter></Filter>\
    <NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays></NoncurrentVersionExpiration>\
    </Rule></LifecycleConfiguration>";

/// A server that has finished its work. Its versioned bucket has a lifecycle rule, and two versions of the key `a`.
struct IdleServer {
    cluster: SimCluster,
    s3: S3Client,
}

fn simulate<F: Future<Output = ()>>(seed: u64, play: impl FnOnce(IdleServer) -> F) {
    let watch = LogWatch::install();
    SimWorld::run(seed, |world| async move {
        world.set_time_limit(Duration::from_hours(4));
        let cluster = SimCluster::start(&world, Shape::SERVER).await;
        let s3 = S3Client::new(cluster.endpoints()).with_clock(cluster.clock());
        let server = IdleServer { cluster, s3 };
        server.suspend(Duration::from_mins(65 - server.minute()));
        server.fill().await;
        play(server).await;
    });
    watch.no_unexpected_errors(seed);
}

impl IdleServer {
    async fn fill(&self) {
        assert_eq!(status_of(self.s3.create_bucket(0, BUCKET).await), 200);
        assert_eq!(status_of(self.s3.put_versioning(0, BUCKET, "Enabled").await), 200);
        let rule = with_digest(S3Request::bucket(Method::PUT, BUCKET).query("lifecycle="), RULE.to_owned());
        assert_eq!(status_of(self.s3.send(0, rule).await), 200);
        for mark in [1, 2] {
            assert_eq!(status_of(self.s3.put(0, BUCKET, "a", body(mark, LARGE)).await), 200);
        }
        sleep(60).await;
    }

    fn suspend(&self, time: Duration) {
        self.cluster.machine(0).host.skip_time(time);
    }

    fn minute(&self) -> u64 {
        self.cluster.clock().wall().0 / 60_000 % 60
    }

    /// Returns the folders of the segments and of the Raft log. The rows change only after one of these.
    fn folders(&self) -> [SimDisk; 2] {
        let drive = self.cluster.machine(0).bays().remove(0).drive;
        [drive.fragments(), drive.log()]
    }

    async fn status(&self) -> StatusPage {
        self.cluster.admin(&ShowStatus).await.expect("the server answers")
    }

    async fn disk(&self) -> DiskLine {
        self.status().await.disks.remove(0)
    }

    /// Waits for the first passes of the jobs, and then polls the server as a health check does. Returns each minute
    /// of an hour in which the disk was written.
    async fn busy_minutes(&self, minutes: u64) -> Vec<u64> {
        let steps = || self.folders().map(|folder| folder.steps());
        // Each job reports its first pass, the last one ten minutes after the start.
        sleep(660).await;
        let mut busy = Vec::new();
        for _ in 0..minutes {
            let before = steps();
            sleep(60).await;
            self.cluster.machine(0).check_health("/health/ready").await.expect("the server is ready");
            if steps() != before {
                busy.push(self.minute());
            }
        }
        busy
    }

    async fn versions(&self) -> usize {
        let request = S3Request::bucket(Method::GET, BUCKET).query("versions=");
        let listing = self.s3.send(0, request).await.expect("the server answers");
        String::from_utf8_lossy(&listing.body).matches("<Version>").count()
    }
}

#[test]
fn an_idle_server_leaves_its_disk_alone_and_waits_for_it_to_spin_up() {
    simulate(8401, |server| async move {
        assert_eq!(server.busy_minutes(22).await, [0_u64; 0]);
        let status = server.status().await;
        assert!(status.problems.is_empty(), "{:?}", status.problems);
        // That signed request has recorded the use of its key, which starts the probe for half a minute.
        sleep(300).await;
        assert!(server.disk().await.unchecked_seconds >= 240, "the disk was probed");

        let spin_up = Duration::from_secs(10);
        server.folders().iter().for_each(|folder| folder.set_latency(spin_up..spin_up));
        let watch = async {
            for _ in 0..9 {
                sleep(1).await;
                assert_eq!(server.disk().await.state, "active");
            }
            server.folders().iter().for_each(|folder| folder.set_latency(Duration::ZERO..Duration::ZERO));
        };
        let (put, got, ()) =
            futures::join!(server.s3.put(0, BUCKET, "b", body(3, LARGE)), server.s3.get(0, BUCKET, "a"), watch);
        assert_eq!(status_of(put), 200);
        assert_eq!(got.unwrap().body, body(2, LARGE));
    });
}

#[test]
fn a_disk_that_has_died_in_its_sleep_is_found_at_the_next_write_of_metadata() {
    simulate(8402, |server| async move {
        while server.disk().await.unchecked_seconds == 0 {
            sleep(1).await;
        }
        let [fragments, _] = server.folders();
        fragments.fail_reads(u32::MAX);
        assert_eq!(status_of(server.s3.put(0, BUCKET, "inline", body(3, SMALL)).await), 200);
        sleep(10).await;
        let disk = server.disk().await;
        assert_eq!((disk.state.as_str(), disk.unchecked_seconds), ("failed", 0));
    });
}

#[test]
fn an_idle_server_expires_versions_after_a_suspend_but_not_after_a_jump_of_its_clock() {
    simulate(8403, |server| async move {
        let machine = server.cluster.machine(0);
        machine.host.set_clock_skew_ms(4 * 86_400_000);
        sleep(10).await;
        machine.crash().await;
        machine.start().await;
        sleep(30).await;
        assert!(server.cluster.catalog.clock_doubt(deadline()).await.unwrap().is_some());
        assert_eq!(server.versions().await, 2);

        machine.host.set_clock_skew_ms(0);
        sleep(30).await;
        server.suspend(Duration::from_hours(4 * 24));
        assert_eq!(status_of(server.s3.put(0, BUCKET, "b", body(3, LARGE)).await), 200);
        sleep(30).await;
        assert_eq!(server.versions().await, 2, "the old version of `a` is gone, and `b` is new");
    });
}

#[test]
fn for_hours_an_idle_server_uses_its_disk_only_to_close_each_hour_of_usage() {
    simulate(8404, |server| async move {
        let busy = server.busy_minutes(120).await;
        assert!(!busy.is_empty() && busy.iter().all(|minute| *minute <= 4), "{busy:?}");
        let list = ListUsage { from: Some("2020-01-01".into()), ..ListUsage::default() };
        let lines = server.cluster.admin(&list).await.unwrap().usage;
        let billed = lines.iter().filter(|line| line.closed && line.bucket == BUCKET && line.storage.is_some());
        assert_eq!(billed.count(), 2);
    });
}
