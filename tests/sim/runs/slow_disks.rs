//! Simulates a cluster in which every sync takes up to 15 seconds. No request may fail, and reads must stay quick.

use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::limits::SLOW_SYNC_MAX;
use futures::future::{join, join_all};

use super::{BUCKET, LARGE, SMALL, body, simulate, sleep, status_of};

#[test]
fn no_request_fails_while_every_sync_is_slow() {
    simulate(131, |fixture| async move {
        let (fixture, clock) = (&fixture, Context::current().clock);
        assert_eq!(status_of(fixture.s3.put(0, BUCKET, "old", body(2, LARGE)).await), 200);
        let sessions = fixture.cluster.sessions().await;
        let cluster = &fixture.cluster;
        let logs = (0..cluster.metadata.len()).map(|index| cluster.metadata_machine(index).bays()[0].drive.log());
        let disks = cluster.machines().into_iter().map(|machine| machine.bays()[0].drive.fragments());
        // The delays differ a little, so that the disks do not stay in step.
        for (number, device) in (0..).zip(logs.chain(disks)) {
            device.delay_syncs(SLOW_SYNC_MAX - SLOW_SYNC_MAX * number / 40);
        }
        let writers = (0..8_u8).map(|writer| async move {
            let (gateway, key) = (usize::from(writer % 2), format!("new-{writer}"));
            let bytes = body(writer, if writer < 2 { SMALL } else { LARGE });
            sleep(4 * u64::from(writer)).await;
            assert_eq!(status_of(fixture.s3.put(gateway, BUCKET, &key, bytes.clone()).await), 200, "{key}");
            assert_eq!(fixture.read(&key).await, Some(bytes));
        });
        let reader = async {
            for _ in 0..15 {
                sleep(4).await;
                let began = clock.now();
                assert_eq!(fixture.read("old").await, Some(body(2, LARGE)));
                assert!(clock.now() - began < Duration::from_secs(1), "a read took {:?}", clock.now() - began);
            }
        };
        join(join_all(writers), reader).await;
        assert_eq!(fixture.cluster.sessions().await, sessions, "no session was fenced");
    });
}
