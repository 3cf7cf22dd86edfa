//! Rate limits and usage on two gateways, with lost replies, crashes and jumping clocks.

use std::time::Duration;

use cairn_admin::limit::SetLimit;
use cairn_admin::metering::{HourlyUsage, ListUsage};
use cairn_admin_listener::RunJob;
use cairn_catalog::command::{AddUsage, CommandBody, CountList};
use cairn_catalog::query::GetUsagePeriods;
use cairn_catalog::rows::{UsageCount, UsageSubject};
use cairn_metadata::Route;
use cairn_model::admin::AccountReference;
use cairn_runtime::Context;
use cairn_types::SessionId;
use cairn_types::planted::Bug;
use futures::future::join;

use super::{BUCKET, Fixture, LARGE, SMALL, body, simulate, sleep, status_of};
use crate::cluster::{CommandFilter, Link, Moment, deadline};

impl Fixture {
    async fn usage(&self) -> Vec<HourlyUsage> {
        let (mut list, mut lines) = (ListUsage { from: Some("2020-01-01".into()), ..ListUsage::default() }, Vec::new());
        loop {
            let page = self.cluster.admin(&list).await.expect("the usage can be listed");
            lines.extend(page.usage);
            list.after = page.next;
            if list.after.is_none() {
                return lines;
            }
        }
    }

    async fn counted_reads(&self) -> u64 {
        self.usage().await.iter().map(|line| line.reads).sum()
    }

    /// Lets time pass on all machines, and lets the job `usage` make a pass.
    async fn skip_hours(&self, hours: u64) {
        let time = Duration::from_hours(hours);
        self.cluster.hosts().for_each(|host| host.skip_time(time));
        self.cluster.world.node("test").expect("the test has a node").skip_time(time);
        self.cluster.admin(&RunJob { name: "usage".into() }).await.expect("the job exists");
        sleep(12).await;
    }

    /// Returns the number of GETs that succeed in `time`.
    async fn flood(&self, gateway: usize, per_second: u32, time: Duration) -> u64 {
        let (clock, mut admitted) = (Context::current().clock, 0);
        let began = clock.now();
        for number in 0.. {
            clock.sleep_until(began + Duration::from_secs(number) / per_second).await;
            if clock.now() >= began + time {
                break;
            }
            let answer = self.s3.get(gateway, BUCKET, "warm").await.expect("a gateway that runs answers");
            assert!(matches!(answer.status(), 200 | 503));
            admitted += u64::from(answer.status() == 200);
        }
        admitted
    }
}

fn root_limit() -> SetLimit {
    SetLimit {
        account: AccountReference::parse("root").expect("the name is valid"),
        requests_per_second: None,
        bytes_per_second: None,
    }
}

#[test]
fn usage_counts_once_after_a_lost_reply_a_fenced_session_and_a_kill() {
    simulate(2701, |fixture| async move {
        sleep(10).await;
        let batches = CommandFilter::from(BUCKET).only(|body| matches!(body, CommandBody::AddUsage(_)));
        let breakpoint = fixture.cluster.hold_next(Moment::BeforeReply, batches);
        let (mut reads, sessions) =
            (fixture.flood(1, 5, Duration::from_secs(1)).await, fixture.cluster.sessions().await);
        breakpoint.reached().await;
        fixture.cluster.set_gateway_link(1, Link::Cut);
        while fixture.cluster.sessions().await == sessions {
            sleep(1).await;
        }
        fixture.cluster.set_gateway_link(1, Link::Whole);
        sleep(10).await;
        reads += fixture.flood(1, 5, Duration::from_secs(1)).await;
        sleep(10).await;
        fixture.cluster.gateways[1].kill().await;
        let counted = fixture.counted_reads().await;
        assert!(counted <= reads, "usage counts twice: {counted} for {reads} reads");
        assert_eq!((counted, reads), (10, 10), "counts that are older than 10 s are lost");
    });
}

#[test]
fn detects_usage_that_counts_twice_after_a_retry() {
    Bug::UsageCountedTwice
        .assert_found_by(usage_counts_once_after_a_lost_reply_a_fenced_session_and_a_kill, "usage counts twice");
}

#[test]
fn closed_hours_leave_the_root_shard_and_are_kept_for_400_days() {
    simulate(2702, |fixture| async move {
        // Enough lines for several pages and objects.
        for batch in 1..=3 {
            let counts = CountList { counts: vec![(UsageCount::Reads, 1)], ..CountList::default() };
            let subject = |number| UsageSubject { bucket: format!("b-{batch}-{number}"), ..UsageSubject::default() };
            let lines = (0..400).map(|number| (subject(number), counts.clone())).collect();
            let add = AddUsage { sender: SessionId(u64::MAX), batch, lines, ..AddUsage::default() };
            fixture.cluster.catalog.submit(Route::ROOT, add, deadline()).await.unwrap();
        }
        sleep(10).await;
        assert_eq!(fixture.counted_reads().await, 1_200);

        // The first pass stops between its objects and the drop, so the lines are in both places.
        let drops = CommandFilter::from("\n").only(|body| matches!(body, CommandBody::DropUsage(_)));
        let breakpoint = fixture.cluster.hold_every(Moment::BeforeProposal, drops);
        fixture.skip_hours(1).await;
        assert!(breakpoint.held() > 0);
        let first = fixture.usage().await;
        assert!(first.len() == 1_201 && first.iter().all(|line| line.closed));
        let own = first.iter().find(|line| line.bucket == BUCKET).unwrap();
        assert_eq!((own.account.as_str(), own.writes, own.received_bytes), ("root", 3, 2 * SMALL as u64));
        assert_eq!(own.storage.as_ref().unwrap().bytes["STANDARD"], SMALL as u64);
        breakpoint.release();

        fixture.skip_hours(1).await;
        let periods = fixture.cluster.catalog.query(Route::ROOT, GetUsagePeriods, deadline()).await.unwrap();
        assert_eq!(periods.pending.iter().map(|pending| pending.lines).collect::<Vec<_>>(), [0]);
        let mut both = fixture.usage().await;
        let idle = both.pop().unwrap();
        assert_eq!((idle.writes, &idle.storage, &both), (0, &own.storage, &first));
        let by_day = fixture.cluster.admin(&ListUsage { by_day: true, ..ListUsage::default() }).await.unwrap();
        assert_eq!((by_day.usage.len(), by_day.next), (1_201, None));
        assert_eq!(by_day.usage.last(), Some(&HourlyUsage { hour: idle.hour.clone(), ..own.clone() }));

        fixture.skip_hours(400 * 24 - 2).await;
        fixture.skip_hours(1).await;
        assert_eq!(fixture.counted_reads().await, 1_200);
        fixture.skip_hours(1).await;
        assert_eq!(fixture.usage().await[0], idle);
    });
}

#[test]
fn a_limit_of_requests_follows_the_demand_and_outlives_a_gateway() {
    simulate(2703, |fixture| async move {
        fixture.cluster.admin(&SetLimit { requests_per_second: Some(10), ..root_limit() }).await.unwrap();
        sleep(5).await;
        let time = Duration::from_secs(30);
        let (modest, greedy) = join(fixture.flood(0, 2, time), fixture.flood(1, 25, time)).await;
        assert!(modest >= 54 && (270..=330).contains(&(modest + greedy)), "{modest} + {greedy}");
        fixture.cluster.gateways[1].kill().await;
        let alone = fixture.flood(0, 20, time).await;
        assert!((270..=330).contains(&alone), "{alone}");
    });
}

#[test]
fn an_upload_and_a_download_on_two_gateways_share_a_limit_of_bytes() {
    simulate(2704, |fixture| async move {
        assert_eq!(status_of(fixture.s3.put(0, BUCKET, "down", body(1, LARGE)).await), 200);
        fixture.cluster.admin(&SetLimit { bytes_per_second: Some(LARGE as u64), ..root_limit() }).await.unwrap();
        sleep(5).await;
        let clock = Context::current().clock;
        let began = clock.now();
        let uploads = async {
            for _ in 0..10 {
                assert_eq!(status_of(fixture.s3.put(0, BUCKET, "up", body(2, LARGE)).await), 200);
            }
        };
        let downloads = async {
            for _ in 0..10 {
                assert_eq!(fixture.s3.get(1, BUCKET, "down").await.unwrap().body, body(1, LARGE));
            }
        };
        join(uploads, downloads).await;
        assert!((18..22).contains(&(clock.now() - began).as_secs()), "{:?}", clock.now() - began);
    });
}
