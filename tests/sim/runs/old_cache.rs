//! Changes a bucket's configuration while gateways still have the old one in their caches. Every later request must
//! follow the new configuration (invariant E5).

use bytes::Bytes;
use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::reply::{Refusal, Reply};
use cairn_catalog::rows::{BucketSettings, VersioningMode};
use cairn_metadata::{SessionOwner, WriterSession, set_bucket_document};
use cairn_types::NodeId;
use http::Method;

use crate::checks::bucket_id;
use crate::client::{Answer, NoAnswer, S3Request};
use crate::cluster::{Moment, deadline};

use super::{BUCKET, Fixture, LARGE, body, simulate, status_of};

/// Changes the bucket's configuration; returns once every shard has recorded it.
async fn change(fixture: &Fixture, change: SetBucketDocument) {
    let owner = SessionOwner::new(NodeId(1), "test");
    let session = WriterSession::open(fixture.cluster.catalog.clone(), owner, deadline()).await;
    let session = session.expect("the cluster takes its writers");
    let change = SetBucketDocument { bucket: bucket_id(&fixture.cluster, BUCKET).await, ..change };
    set_bucket_document(&session, change, deadline()).await.expect("a healthy cluster takes a configuration");
}

async fn set_versioning(fixture: &Fixture, versioning: VersioningMode) {
    let settings = Some(BucketSettings { versioning, ..BucketSettings::default() });
    change(fixture, SetBucketDocument { settings, ..SetBucketDocument::default() }).await;
}

/// Returns the version id of an answer. Without versioning there is none.
fn version_id(answer: Result<Answer, NoAnswer>) -> Option<String> {
    let answer = answer.expect("there is an answer");
    assert_eq!(answer.status(), 200, "{:?}", answer.code());
    answer.header("x-amz-version-id").map(str::to_owned)
}

#[test]
fn a_write_based_on_a_stale_configuration_is_refused_and_retried() {
    simulate(151, |fixture| async move {
        let breakpoint = fixture.cluster.hold_next(Moment::BeforeProposal, "governed");
        let put = fixture.begin_put(0, "governed", body(2, LARGE));
        breakpoint.reached().await;
        let tagging = SetBucketDocument {
            sub_resource: "tagging".to_owned(),
            document: Some(Bytes::from_static(b"<Tagging/>")),
            ..SetBucketDocument::default()
        };
        change(&fixture, tagging).await;
        breakpoint.release();
        let replies = breakpoint.replies(1).await;
        assert!(matches!(replies[0], Reply::Refused(Refusal::StaleConfiguration(_))), "{replies:?}");
        assert_eq!(status_of(put.await.unwrap()), 200, "the gateway reads the new configuration and tries again");
        assert_eq!(fixture.read("governed").await, Some(body(2, LARGE)));
    });
}

#[test]
fn a_gateway_whose_cache_is_old_serves_under_the_new_configuration() {
    simulate(152, |fixture| async move {
        let s3 = &fixture.s3;
        for gateway in 0..2 {
            assert_eq!(version_id(s3.get(gateway, BUCKET, "warm").await), None);
        }
        set_versioning(&fixture, VersioningMode::Enabled).await;
        assert_eq!(version_id(s3.get(0, BUCKET, "warm").await).as_deref(), Some("null"), "a read");
        let kept = version_id(s3.put(1, BUCKET, "warm", body(2, LARGE)).await).expect("a write");
        assert_ne!(kept, "null");
        set_versioning(&fixture, VersioningMode::Suspended).await;
        assert_eq!(version_id(s3.get(1, BUCKET, "warm").await), Some(kept.clone()));
        assert_eq!(
            version_id(s3.put(0, BUCKET, "warm", body(3, LARGE)).await),
            None,
            "a write while versioning is suspended"
        );
        assert_eq!(version_id(s3.get(1, BUCKET, "warm").await).as_deref(), Some("null"));
        let old = S3Request::key(Method::GET, BUCKET, "warm").query(format!("versionId={kept}"));
        assert!(s3.send(0, old).await.unwrap().body == body(2, LARGE), "the older version is still there");
    });
}

/// Sets a policy through one gateway and removes it through the other. Both gateways must obey each change at once.
pub(crate) fn a_policy_governs_where_a_cache_is_old() {
    simulate(154, |fixture| async move {
        let s3 = &fixture.s3;
        for gateway in 0..2 {
            assert_eq!(status_of(s3.get(gateway, BUCKET, "warm").await), 200);
        }
        let statement = format!(
            r#"{{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::{BUCKET}/*"}}"#
        );
        let policy = format!(r#"{{"Version":"2012-10-17","Statement":[{statement}]}}"#);
        let request = |method| S3Request::bucket(method, BUCKET).query("policy=");
        assert_eq!(status_of(s3.send(1, request(Method::PUT).body(Bytes::from(policy))).await), 204);
        for gateway in 0..2 {
            assert_eq!(status_of(s3.get(gateway, BUCKET, "warm").await), 403, "gateway {gateway} obeys the new policy");
        }
        assert_eq!(status_of(s3.send(0, request(Method::DELETE)).await), 204);
        for gateway in 0..2 {
            assert_eq!(
                status_of(s3.get(gateway, BUCKET, "warm").await),
                200,
                "gateway {gateway} knows that the policy was removed"
            );
        }
    });
}

#[test]
fn a_gateway_with_a_stale_cache_enforces_the_new_policy() {
    a_policy_governs_where_a_cache_is_old();
}

#[test]
fn a_gateway_with_a_stale_cache_serves_a_recreated_bucket() {
    simulate(153, |fixture| async move {
        assert_eq!(status_of(fixture.s3.delete(1, BUCKET, "warm").await), 204);
        assert_eq!(status_of(fixture.s3.delete_bucket(1, BUCKET).await), 204);
        assert_eq!(status_of(fixture.s3.create_bucket(1, BUCKET).await), 200);
        // Gateway 0 might still have the deleted bucket in its cache. It then labels the fragments with that bucket's
        // id. These fragments cannot be published in the new bucket, so the client gets 503 and must retry.
        let first = status_of(fixture.s3.put(0, BUCKET, "new", body(2, LARGE)).await);
        assert!(matches!(first, 200 | 503), "{first}");
        assert_eq!(status_of(fixture.s3.put(0, BUCKET, "new", body(3, LARGE)).await), 200);
        assert_eq!(fixture.read("new").await, Some(body(3, LARGE)));
        assert_eq!(fixture.read("warm").await, None);
    });
}
