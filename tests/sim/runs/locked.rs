//! Tries every way to delete or replace a version that is under legal hold.

use cairn_types::KIB;
use http::Method;

use crate::client::S3Request;

use super::{BUCKET, Fixture, body, simulate, status_of};

/// Body length: too large to be stored with the metadata, so the bodies are stored as fragments.
const BODY: usize = 20 * KIB as usize;

/// A key with two versions under legal hold: one with the id `null`, written before versioning was enabled, and one
/// with an id of its own.
const KEY: &str = "kept";

/// Writes the two versions of [`KEY`] and puts them under legal hold; returns the id of the second.
async fn hold(fixture: &Fixture) -> String {
    assert_eq!(status_of(fixture.s3.put(0, BUCKET, KEY, body(1, BODY)).await), 200);
    assert_eq!(status_of(fixture.s3.put_versioning(0, BUCKET, "Enabled").await), 200);
    let put = fixture.s3.put(1, BUCKET, KEY, body(2, BODY)).await.expect("there is an answer");
    let id = put.header("x-amz-version-id").expect("versioning is on").to_owned();
    assert_eq!(status_of(fixture.s3.enable_locks(0, BUCKET).await), 200);
    for (gateway, name) in ["null", &id].into_iter().enumerate() {
        assert_eq!(
            status_of(fixture.s3.hold(gateway, BUCKET, (KEY, name), true).await),
            200,
            "through gateway {gateway}"
        );
    }
    id
}

/// Checks that both versions can be read through either gateway.
async fn both_stay(fixture: &Fixture, id: &str) {
    for gateway in 0..2 {
        for (name, mark) in [("null", 1), (id, 2)] {
            let read = fixture.s3.get_version(gateway, BUCKET, (KEY, name)).await.expect("there is an answer");
            assert_eq!(read.status(), 200, "{name}: {:?}", read.code());
            assert!(read.body == body(mark, BODY), "{name} has its bytes");
        }
    }
}

#[test]
fn no_kind_of_delete_removes_a_locked_version() {
    simulate(161, |fixture| async move {
        let id = hold(&fixture).await;
        for name in ["null", &id] {
            assert_eq!(status_of(fixture.s3.delete_version(0, BUCKET, (KEY, name)).await), 403);
        }
        let both = [(KEY, Some("null")), (KEY, Some(id.as_str()))];
        let many = fixture.s3.delete_objects(1, BUCKET, &both).await.expect("there is an answer");
        assert_eq!(many.texts("Code"), ["AccessDenied", "AccessDenied"]);
        let marked = fixture.s3.delete(0, BUCKET, KEY).await.expect("there is an answer");
        assert_eq!((marked.status(), marked.header("x-amz-delete-marker")), (204, Some("true")));
        assert_eq!(status_of(fixture.s3.delete_bucket(0, BUCKET).await), 409);
        both_stay(&fixture, &id).await;
    });
}

#[test]
fn a_version_under_legal_hold_cannot_be_replaced_or_renamed() {
    simulate(162, |fixture| async move {
        let id = hold(&fixture).await;
        // Suspending versioning is refused: later writes would replace the null version.
        assert_eq!(status_of(fixture.s3.put_versioning(0, BUCKET, "Suspended").await), 409);
        let away = fixture.s3.rename(1, BUCKET, (KEY, "elsewhere")).await.expect("there is an answer");
        assert_eq!(
            (away.status(), away.code().as_deref()),
            (403, Some("AccessDenied")),
            "a rename of the held version"
        );
        assert_eq!(status_of(fixture.s3.put(1, BUCKET, KEY, body(3, BODY)).await), 200, "a PUT");
        let created = fixture.s3.create_upload(0, BUCKET, KEY).await.expect("there is an answer");
        let upload = created.text("UploadId").expect("an upload has an id");
        let part =
            fixture.s3.upload_part(1, (BUCKET, KEY, &upload), 1, body(4, BODY)).await.expect("there is an answer");
        let etags = [part.etag().expect("a part has a tag")];
        assert_eq!(status_of(fixture.s3.complete_upload(0, (BUCKET, KEY, &upload), &etags).await), 200, "a Complete");
        assert_eq!(status_of(fixture.s3.put(0, BUCKET, "source", body(5, BODY)).await), 200);
        let copied = S3Request::key(Method::PUT, BUCKET, KEY).header("x-amz-copy-source", format!("/{BUCKET}/source"));
        assert_eq!(status_of(fixture.s3.send(1, copied).await), 200, "a copy");
        assert_eq!(status_of(fixture.s3.rename(0, BUCKET, ("source", KEY)).await), 200, "a rename onto the key");
        both_stay(&fixture, &id).await;
        assert_eq!(fixture.read(KEY).await, Some(body(5, BODY)));
        assert_eq!(fixture.read("source").await, None);
        assert_eq!(fixture.read("elsewhere").await, None);
    });
}
