//! Tests the cache with a root shard that forgets keys or stops answering.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::query::{AccessKeyFound, Answer, NamedAccount, Query};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState, AccountRow, AccountState, IdentityDocumentRow};
use cairn_metadata::ServiceError;
use cairn_runtime::{Context, sim};
use cairn_s3::S3ErrorCode;
use cairn_s3::auth::SecretKey;
use cairn_types::{AccountId, CanonicalId, ClusterId, UnixMillis};

use super::super::token::{KeySource, Source, Token};
use super::super::{Delegation, OciUserId, PublicKey, PublicKeyId};
use super::Identities;
use crate::cluster_key::{ClusterKey, SecretOwner};
use crate::fake_root::{FakeRoot, no_directory};

const KEY: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";

fn key(context: &Context) -> Arc<ClusterKey> {
    Arc::new(ClusterKey::parse(KEY, context.entropy.clone()).unwrap())
}

fn new_cache(context: &Context, root: &FakeRoot) -> Identities {
    Identities::new(
        context.clone(),
        root.client(context),
        key(context),
        ClusterId::default(),
        no_directory,
        crate::MinioRules::Off,
    )
}

fn wrapped(context: &Context) -> Bytes {
    key(context).wrap(SecretOwner::of_row("AK", &AccessKeyRow::default()), &SecretKey::new("secret".to_owned()))
}

/// Returns the query handler for a fake root shard with one access key, `AK`.
fn knows(row: AccessKeyRow) -> impl FnMut(&Query) -> Result<Answer, ServiceError> + Send + 'static {
    move |query| match query {
        Query::FindAccessKey(find) if find.id == "AK" => {
            Ok(Answer::AccessKey(Box::new(AccessKeyFound { key: row.clone(), ..AccessKeyFound::default() })))
        }
        _ => Ok(Answer::Refused(Refusal::NoSuchEntity)),
    }
}

fn knows_nobody(_: &Query) -> Result<Answer, ServiceError> {
    Ok(Answer::Refused(Refusal::NoSuchEntity))
}

fn silent(_: &Query) -> Result<Answer, ServiceError> {
    Err(ServiceError::Unreachable)
}

async fn code(identities: &Identities) -> Option<S3ErrorCode> {
    identities.find("AK").await.err().map(|error| error.code)
}

/// Returns a cache that already holds one key, and its root shard.
async fn in_use(context: &Context) -> (Identities, FakeRoot) {
    let root = FakeRoot::new(knows(AccessKeyRow { wrapped_secret: wrapped(context), ..AccessKeyRow::default() }));
    let identities = new_cache(context, &root);
    assert_eq!(code(&identities).await, None);
    (identities, root)
}

/// Returns the query handler for a fake root shard whose access key has `policy` attached.
fn knows_with(row: AccessKeyRow, policy: &'static str) -> impl FnMut(&Query) -> Result<Answer, ServiceError> {
    move |_| {
        let policies = vec![Bytes::from_static(policy.as_bytes())];
        Ok(Answer::AccessKey(Box::new(AccessKeyFound { key: row.clone(), policies, ..AccessKeyFound::default() })))
    }
}

#[test]
fn a_key_with_an_unreadable_policy_cannot_be_used() {
    sim::run(1, |context| async move {
        let row = AccessKeyRow { wrapped_secret: wrapped(&context), ..AccessKeyRow::default() };
        let readable = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}"#;
        for (policy, wanted) in [(readable, None), ("", Some(S3ErrorCode::InternalError))] {
            let root = FakeRoot::new(knows_with(row.clone(), policy));
            let identities = new_cache(&context, &root);
            let found = identities.find("AK").await;
            assert_eq!(found.as_ref().err().map(|error| error.code), wanted, "{policy}");
            assert!(found.is_err() || found.is_ok_and(|identity| identity.permissions().policies.len() == 1));
        }
    });
}

#[test]
fn a_swift_token_lasts_a_day_and_is_no_session_token() {
    sim::run(1, |context| async move {
        let (identities, _root) = in_use(&context).await;
        let wrong = identities.find_by_secret("AK", "secreT").await;
        assert_eq!(wrong.err().map(|error| error.code), Some(S3ErrorCode::SignatureDoesNotMatch));
        let caller = identities.find_by_secret("AK", "secret").await.unwrap();
        let (token, expires) = identities.issue_swift_token(&caller).unwrap();
        assert_eq!(expires.since(context.clock.wall()), Duration::from_hours(24));
        assert!(identities.find_usable("AK", Some(&token)).await.is_err());

        let source = Source::Key(caller.key().unwrap().clone());
        let issued = identities.issue(&Token { source, expires, ..Token::default() }).unwrap();
        let session = identities.find_usable(&issued.pair.access_key, Some(&issued.token)).await.unwrap();
        assert!(identities.find_by_swift_token(&issued.token).await.is_err());
        assert!(identities.issue_swift_token(&session).is_err() && Delegation::of(&session).is_none());
    });
}

#[test]
fn a_swift_token_expires_with_its_key() {
    sim::run(1, |context| async move {
        let end = UnixMillis(context.clock.wall().0 + 900_000);
        let row = AccessKeyRow { wrapped_secret: wrapped(&context), valid_until: Some(end), ..AccessKeyRow::default() };
        let root = FakeRoot::new(knows(row));
        let identities = new_cache(&context, &root);
        let (token, expires) = identities.issue_swift_token(&identities.find("AK").await.unwrap()).unwrap();
        assert_eq!(expires, end);
        for (seconds, expected) in [(0, None), (890, None), (10, Some(S3ErrorCode::ExpiredToken))] {
            context.clock.sleep(Duration::from_secs(seconds)).await;
            assert_eq!(identities.find_by_swift_token(&token).await.err().map(|error| error.code), expected);
        }
    });
}

#[test]
fn a_swift_token_and_a_delegation_end_with_their_key() {
    sim::run(1, |context| async move {
        let row = AccessKeyRow { wrapped_secret: wrapped(&context), ..AccessKeyRow::default() };
        let (identities, root) = in_use(&context).await;
        let caller = identities.find("AK").await.unwrap();
        let delegation = Delegation::of(&caller).unwrap();
        let (token, _) = identities.issue_swift_token(&caller).unwrap();
        for (present, works) in [
            (Some(AccessKeyRow { state: AccessKeyState::Inactive, ..row.clone() }), false),
            (Some(row.clone()), true),
            (Some(AccessKeyRow { valid_until: Some(UnixMillis(1)), ..row.clone() }), false),
            (Some(AccessKeyRow { created: UnixMillis(7), ..row.clone() }), false),
            (None, false),
        ] {
            match present {
                Some(row) => root.answer(knows(row)),
                None => root.answer(knows_nobody),
            }
            context.clock.sleep(Duration::from_secs(5)).await;
            let expected = (!works).then_some(S3ErrorCode::InvalidAccessKeyId);
            assert_eq!(identities.find_delegate(&delegation).await.err().map(|error| error.code), expected);
            assert_eq!(identities.find_by_swift_token(&token).await.err().map(|error| error.code), expected);
        }
    });
}

#[test]
fn a_public_key_and_a_key_pair_never_pass_for_each_other() {
    sim::run(1, |context| async move {
        let public_key = PublicKey::from_pem(include_str!("../../golden/public_key.pem")).unwrap();
        let id = PublicKeyId { user: OciUserId::new(AccountId::default(), ""), fingerprint: public_key.fingerprint() };
        let key_id = format!("{}/{}/{}", id.tenancy(), id.user, id.fingerprint);
        let access_key = id.access_key();
        let secret = SecretKey::new("secret".to_owned());
        let wrapped_secret = key(&context).wrap(SecretOwner::of_row(&access_key, &AccessKeyRow::default()), &secret);
        for is_public in [true, false] {
            let public_key = is_public.then(|| public_key.to_stored());
            let row = AccessKeyRow { wrapped_secret: wrapped_secret.clone(), public_key, ..AccessKeyRow::default() };
            let root = FakeRoot::new(move |_: &Query| {
                Ok(Answer::AccessKey(Box::new(AccessKeyFound { key: row.clone(), ..AccessKeyFound::default() })))
            });
            let identities = new_cache(&context, &root);
            let found = identities.find_by_public_key(&key_id).await;
            assert_eq!(found.is_ok(), is_public);
            assert_eq!(identities.find_usable(&access_key, None).await.is_ok(), !is_public);
            assert_eq!(identities.find_by_secret(&access_key, "secret").await.is_ok(), !is_public);
            if let Ok(caller) = found {
                assert!(identities.issue_swift_token(&caller).is_err());
                assert!(identities.find_delegate(&Delegation::of(&caller).unwrap()).await.is_ok());
            }
        }
    });
}

#[test]
fn a_token_in_use_expires_on_time() {
    sim::run(1, |context| async move {
        let (identities, _root) = in_use(&context).await;
        let token = Token {
            source: Source::Key(KeySource { id: "AK".to_owned(), ..KeySource::default() }),
            expires: UnixMillis(context.clock.wall().0 + 900_000),
            ..Token::default()
        };
        let issued = identities.issue(&token).unwrap();
        for (seconds, expected) in [(0, None), (899, None), (1, Some(S3ErrorCode::ExpiredToken))] {
            context.clock.sleep(Duration::from_secs(seconds)).await;
            let found = identities.find_usable(&issued.pair.access_key, Some(&issued.token)).await;
            assert_eq!(found.err().map(|error| error.code), expected);
        }
    });
}

#[test]
fn a_revoked_key_is_refused_within_five_seconds() {
    for idle in [0, 100, 1_900, 2_100, 3_900, 10_000] {
        sim::run(1, move |context| async move {
            let (identities, root) = in_use(&context).await;
            context.clock.sleep(Duration::from_millis(idle)).await;
            assert_eq!(code(&identities).await, None);
            root.answer(knows_nobody);
            let revoked = context.clock.now();
            while code(&identities).await.is_none() {
                assert!(context.clock.now() - revoked < Duration::from_secs(5), "the revoked key still works");
                context.clock.sleep(Duration::from_millis(50)).await;
            }
            assert_eq!(code(&identities).await, Some(S3ErrorCode::InvalidAccessKeyId));
        });
    }
}

#[test]
fn a_change_by_this_process_applies_at_once() {
    sim::run(1, |context| async move {
        let (identities, root) = in_use(&context).await;
        root.answer(knows_nobody);
        identities.note_change(&CanonicalId { digits: "another".to_owned() });
        assert_eq!(code(&identities).await, None);
        identities.note_change(&CanonicalId::default());
        assert_eq!(code(&identities).await, Some(S3ErrorCode::InvalidAccessKeyId));
    });
}

#[test]
fn a_key_in_use_is_refreshed_in_the_background() {
    sim::run(2, |context| async move {
        let (identities, root) = in_use(&context).await;
        let began = context.clock.now();
        for _ in 0..1_000 {
            let before = context.clock.now();
            assert_eq!(code(&identities).await, None);
            assert_eq!(context.clock.now(), before, "nobody waits");
            context.clock.sleep(Duration::from_millis(20)).await;
        }
        let seconds = (context.clock.now() - began).as_secs() as usize;
        assert!((seconds / 4..=seconds).contains(&root.asked()), "{} lookups in {seconds} s", root.asked());
    });
}

#[test]
fn cached_identities_work_for_a_minute_without_the_root_shard() {
    sim::run(3, |context| async move {
        let (identities, root) = in_use(&context).await;
        let began = context.clock.now();
        root.answer(silent);
        let refused = loop {
            match code(&identities).await {
                None => context.clock.sleep(Duration::from_secs(1)).await,
                Some(code) => break code,
            }
        };
        let lasted = (context.clock.now() - began).as_secs();
        assert_eq!(refused, S3ErrorCode::ServiceUnavailable);
        assert!((55..=61).contains(&lasted), "{lasted} s");
        let row = AccessKeyRow { wrapped_secret: wrapped(&context), ..AccessKeyRow::default() };
        root.answer(knows(row));
        assert_eq!(code(&identities).await, None, "the key works again once the root shard answers");
    });
}

const MANY_KEYS: usize = 40;

/// The rows of an account with [`MANY_KEYS`] access keys, whose ids are numbers.
#[derive(Clone, Default)]
struct BusyAccount {
    row: AccountRow,
    revision: u64,
    has_lost_keys: bool,
}

impl BusyAccount {
    fn answers(self, context: &Context) -> impl FnMut(&Query) -> Result<Answer, ServiceError> + Send + use<> {
        let key = key(context);
        move |query| {
            Ok(match query {
                Query::FindAccessKey(find) if !self.has_lost_keys => {
                    let mut row = AccessKeyRow::default();
                    row.wrapped_secret = key.wrap(SecretOwner::of_row(&find.id, &row), &SecretKey::new("s".to_owned()));
                    let account = self.row.clone();
                    Answer::AccessKey(Box::new(AccessKeyFound { key: row, account, ..AccessKeyFound::default() }))
                }
                Query::FindAccount(_) => {
                    Answer::Account(Box::new(NamedAccount { row: self.row.clone(), ..NamedAccount::default() }))
                }
                Query::FindIdentityDocument(_) => {
                    let row = IdentityDocumentRow { version: self.revision, ..IdentityDocumentRow::default() };
                    Answer::IdentityDocument(Box::new(row))
                }
                _ => Answer::Refused(Refusal::NoSuchEntity),
            })
        }
    }
}

/// Uses each of the [`MANY_KEYS`] once in each second. Returns how many worked in the last second.
async fn use_many(context: &Context, identities: &Identities, seconds: usize) -> usize {
    let mut working = 0;
    for _ in 0..seconds {
        working = 0;
        for id in 0..MANY_KEYS {
            context.clock.sleep(Duration::from_secs(1) / MANY_KEYS as u32).await;
            working += usize::from(identities.find_usable(&id.to_string(), None).await.is_ok());
        }
    }
    working
}

#[test]
fn the_many_keys_of_an_unchanged_account_share_their_refreshes_and_outlast_a_silence() {
    sim::run(7, |context| async move {
        let root = FakeRoot::new(BusyAccount::default().answers(&context));
        let identities = new_cache(&context, &root);
        use_many(&context, &identities, 10).await;
        let before = root.asked();
        assert_eq!(use_many(&context, &identities, 45).await, MANY_KEYS);
        // Lookups of single keys would be at least 600 queries.
        assert!(root.asked() - before <= 150, "{} queries", root.asked() - before);
        root.answer(silent);
        for (seconds, expected) in [(50, None), (10, Some(S3ErrorCode::ServiceUnavailable))] {
            context.clock.sleep(Duration::from_secs(seconds)).await;
            assert_eq!(identities.find("0").await.err().map(|error| error.code), expected);
        }
    });
}

#[test]
fn a_change_of_an_account_with_many_keys_applies_within_five_seconds() {
    let disabled = AccountRow { state: AccountState::Disabled, version: 1, ..AccountRow::default() };
    let deleted_keys = BusyAccount { revision: 1, has_lost_keys: true, ..BusyAccount::default() };
    for changed in [deleted_keys, BusyAccount { row: disabled, ..BusyAccount::default() }] {
        for seconds_before in 1..=12 {
            let changed = changed.clone();
            sim::run(8, move |context| async move {
                let root = FakeRoot::new(BusyAccount::default().answers(&context));
                let identities = new_cache(&context, &root);
                assert_eq!(use_many(&context, &identities, seconds_before).await, MANY_KEYS);
                root.answer(changed.answers(&context));
                assert_eq!(use_many(&context, &identities, 5).await, 0, "after {seconds_before} s");
            });
        }
    }
}

#[test]
fn an_unknown_key_is_looked_up_once_in_five_seconds() {
    sim::run(4, |context| async move {
        let root = FakeRoot::new(knows_nobody);
        let identities = new_cache(&context, &root);
        for _ in 0..1_000 {
            assert_eq!(code(&identities).await, Some(S3ErrorCode::InvalidAccessKeyId));
        }
        assert_eq!(root.asked(), 1);
        root.answer(knows(AccessKeyRow { wrapped_secret: wrapped(&context), ..AccessKeyRow::default() }));
        context.clock.sleep(Duration::from_secs(5)).await;
        assert_eq!(code(&identities).await, None, "the key is found once the cached miss expires");
        let long = identities.find(&"A".repeat(1_000)).await.err().map(|error| error.code);
        assert_eq!((long, root.asked()), (Some(S3ErrorCode::InvalidAccessKeyId), 2), "an overlong id is not looked up");
    });
}

#[test]
fn a_secret_wrapped_with_another_cluster_key_is_an_internal_error() {
    sim::run(5, |context| async move {
        let other = ClusterKey::parse(&ClusterKey::generate(&context.entropy), context.entropy.clone()).unwrap();
        let wrapped_secret =
            other.wrap(SecretOwner::of_row("AK", &AccessKeyRow::default()), &SecretKey::new("secret".to_owned()));
        let root = FakeRoot::new(knows(AccessKeyRow { wrapped_secret, ..AccessKeyRow::default() }));
        let identities = new_cache(&context, &root);
        assert_eq!(code(&identities).await, Some(S3ErrorCode::InternalError));
    });
}

#[test]
fn inactive_keys_and_bad_session_tokens_are_refused() {
    sim::run(6, |context| async move {
        let plain = AccessKeyRow { wrapped_secret: wrapped(&context), ..AccessKeyRow::default() };
        let inactive = AccessKeyRow { state: AccessKeyState::Inactive, ..plain.clone() };
        let temporary = AccessKeyRow { expires: Some(UnixMillis(1_000)), ..plain.clone() };
        for (row, token, now, expected) in [
            (&plain, None, 0, None),
            (&plain, Some("t"), 0, Some(S3ErrorCode::InvalidToken)),
            (&inactive, None, 0, Some(S3ErrorCode::InvalidAccessKeyId)),
            (&temporary, None, 0, Some(S3ErrorCode::InvalidAccessKeyId)),
            (&temporary, Some("t"), 999, Some(S3ErrorCode::InvalidToken)),
            (&temporary, Some("t"), 1_000, Some(S3ErrorCode::ExpiredToken)),
        ] {
            let root = FakeRoot::new(knows(row.clone()));
            let identities = new_cache(&context, &root);
            let identity = identities.find("AK").await.unwrap();
            let admitted = identity.check_usable(token, UnixMillis(now));
            assert_eq!(admitted.err().map(|error| error.code), expected, "{token:?} at {now}");
        }
    });
}

#[test]
fn a_key_that_was_unused_for_minutes_waits_for_a_slow_root_shard() {
    sim::run(3, |context| async move {
        let (identities, root) = in_use(&context).await;
        context.clock.sleep(Duration::from_secs(120)).await;
        root.answer(silent);
        let asked = context.clock.now();
        assert_eq!(code(&identities).await, Some(S3ErrorCode::ServiceUnavailable));
        assert!(context.clock.now() - asked > Duration::from_secs(2));
    });
}
