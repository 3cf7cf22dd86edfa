//! Simulates the crash of a gateway in the middle of a multipart upload.

use cairn_runtime::sim::Random;

use crate::workload::Bodies;

use super::{BUCKET, LARGE, simulate, sleep, status_of};

#[test]
fn a_second_gateway_can_complete_an_upload_after_the_first_one_dies() {
    simulate(131, |fixture| async move {
        let bodies = Bodies::default();
        // All parts but the last have at least 5 MiB.
        let (_, parts) = bodies.draw_parts(&mut Random::new(131), &[5 << 20, LARGE]);
        let created = fixture.s3.create_upload(0, BUCKET, "whole").await.unwrap();
        let upload = created.text("UploadId").expect("an upload has an id");
        let target = (BUCKET, "whole", upload.as_str());
        let mut etags = Vec::new();
        for (place, part) in parts.iter().enumerate() {
            let sent = fixture.s3.upload_part(0, target, place + 1, part.clone()).await.unwrap();
            etags.push(sent.etag().expect("a part has a tag"));
        }
        let sessions = fixture.cluster.sessions().await.len();
        fixture.cluster.gateways[0].crash().await;
        while fixture.cluster.sessions().await.len() >= sessions {
            sleep(1).await;
        }
        sleep(5).await;
        // The dead gateway's session has ended, so the garbage collector may delete its unpublished blobs. The blobs of
        // the uploaded parts must survive.
        fixture.cluster.collect().await;
        assert_eq!(status_of(fixture.s3.complete_upload(1, target, &etags).await), 200);
        assert!(fixture.read("whole").await == Some(parts.concat().into()));
        fixture.cluster.collect().await;
        assert!(fixture.read("whole").await == Some(parts.concat().into()));
    });
}
