use cairn_catalog::query::{Answer, BucketFound, Query};
use cairn_catalog::reply::Refusal;
use cairn_metadata::ServiceError;
use cairn_runtime::{Context, sim};
use cairn_s3::address::Namespace;
use cairn_types::{BucketId, BucketName};

use super::{Buckets, Moment, QualifiedName};
use crate::Accounts;
use crate::fake_root::FakeRoot;

fn has(id: u64) -> impl FnMut(&Query) -> Result<Answer, ServiceError> + Send + 'static {
    move |_| Ok(Answer::Bucket(Box::new(BucketFound { bucket: BucketId(id), ..BucketFound::default() })))
}

fn has_none(_: &Query) -> Result<Answer, ServiceError> {
    Ok(Answer::Refused(Refusal::NoSuchBucket))
}

/// The accounts come from another shard, so that `root` counts only the lookups of buckets.
fn buckets_of(root: &FakeRoot, context: &Context) -> Buckets {
    let without_accounts = FakeRoot::new(|_| Ok(Answer::Refused(Refusal::NoSuchEntity)));
    Buckets::new(root.client(context), Accounts::new(context.clone(), without_accounts.client(context)))
}

async fn find(buckets: &Buckets, context: &Context, since: Moment) -> Option<u64> {
    let deadline = context.clock.now() + std::time::Duration::from_secs(1);
    let name = QualifiedName { namespace: Namespace::shared(), name: BucketName::parse("bucket").unwrap() };
    let found = buckets.find(&name, since, deadline).await.unwrap();
    found.map(|bucket| bucket.id.0)
}

#[test]
fn buckets_are_cached_but_missing_ones_are_not() {
    sim::run(1, |context| async move {
        let root = FakeRoot::new(has_none);
        let buckets = buckets_of(&root, &context);
        assert_eq!(find(&buckets, &context, Moment::ANY_CACHED).await, None);
        root.answer(has(7));
        assert_eq!(find(&buckets, &context, Moment::ANY_CACHED).await, Some(7), "another gateway just created it");
        assert_eq!(find(&buckets, &context, Moment::ANY_CACHED).await, Some(7));
        assert_eq!(root.asked(), 2);
    });
}

#[test]
fn current_lookups_ask_the_root_shard_and_deleted_buckets_are_forgotten() {
    sim::run(2, |context| async move {
        let root = FakeRoot::new(has(7));
        let buckets = buckets_of(&root, &context);
        assert_eq!(find(&buckets, &context, buckets.moment()).await, Some(7));
        root.answer(has(8));
        assert_eq!(find(&buckets, &context, Moment::ANY_CACHED).await, Some(7));
        assert_eq!(find(&buckets, &context, buckets.moment()).await, Some(8));
        assert_eq!(find(&buckets, &context, Moment::ANY_CACHED).await, Some(8));
        root.answer(has_none);
        assert_eq!(find(&buckets, &context, buckets.moment()).await, None);
        assert_eq!(find(&buckets, &context, Moment::ANY_CACHED).await, None);
    });
}

#[test]
fn a_recent_lookup_is_not_repeated() {
    sim::run(3, |context| async move {
        let root = FakeRoot::new(has(7));
        let buckets = buckets_of(&root, &context);
        let began = buckets.moment();
        for _ in 0..1_000 {
            assert_eq!(find(&buckets, &context, began).await, Some(7));
        }
        assert_eq!(root.asked(), 1);
        assert_eq!(find(&buckets, &context, buckets.moment()).await, Some(7));
        assert_eq!(root.asked(), 2, "a later request needs a newer lookup");
    });
}
