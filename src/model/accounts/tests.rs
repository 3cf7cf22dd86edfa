use std::time::Duration;

use cairn_catalog::query::{Answer, NamedAccount, Query};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{AccountRow, AccountState};
use cairn_metadata::ServiceError;
use cairn_runtime::sim;
use cairn_s3::S3ErrorCode;
use cairn_types::CanonicalId;

use super::Accounts;
use crate::fake_root::FakeRoot;

fn has(state: AccountState) -> impl FnMut(&Query) -> Result<Answer, ServiceError> + Send + 'static {
    let row = AccountRow { state, ..AccountRow::default() };
    move |_| Ok(Answer::Account(Box::new(NamedAccount { row: row.clone(), ..NamedAccount::default() })))
}

fn is_silent(_: &Query) -> Result<Answer, ServiceError> {
    Err(ServiceError::Unreachable)
}

fn id() -> CanonicalId {
    CanonicalId { digits: "a".repeat(64) }
}

async fn is_enabled(accounts: &Accounts) -> bool {
    accounts.find(&id()).await.unwrap().is_enabled()
}

#[test]
fn a_change_applies_at_once_here_and_within_five_seconds_elsewhere() {
    sim::run(1, |context| async move {
        let root = FakeRoot::new(has(AccountState::Active));
        let accounts = Accounts::new(context.clone(), root.client(&context));
        assert!(is_enabled(&accounts).await);
        root.answer(has(AccountState::Disabled));
        assert!(is_enabled(&accounts).await);
        assert_eq!(root.asked(), 1);
        accounts.note_change(&id());
        assert!(!is_enabled(&accounts).await);
        root.answer(has(AccountState::Active));
        context.clock.sleep(Duration::from_secs(5)).await;
        assert!(is_enabled(&accounts).await);
        root.answer(|_| Ok(Answer::Refused(Refusal::NoSuchEntity)));
        context.clock.sleep(Duration::from_secs(5)).await;
        assert!(!is_enabled(&accounts).await);
    });
}

#[test]
fn a_silent_root_shard_leaves_the_last_state_in_force_and_delays_only_the_first_request() {
    sim::run(2, |context| async move {
        let root = FakeRoot::new(is_silent);
        let accounts = Accounts::new(context.clone(), root.client(&context));
        assert_eq!(accounts.find(&id()).await.unwrap_err().code, S3ErrorCode::ServiceUnavailable);
        root.answer(has(AccountState::Active));
        assert!(is_enabled(&accounts).await);
        root.answer(is_silent);
        context.clock.sleep(Duration::from_secs(5)).await;
        assert!(is_enabled(&accounts).await);
        let mut waited = Duration::ZERO;
        for _ in 0..1_000 {
            context.clock.sleep(Duration::from_millis(130)).await;
            let began = context.clock.now();
            assert!(is_enabled(&accounts).await);
            waited += context.clock.now() - began;
        }
        assert_eq!(waited, Duration::ZERO);
        root.answer(has(AccountState::Disabled));
        context.clock.sleep(Duration::from_secs(5)).await;
        assert!(!is_enabled(&accounts).await);
    });
}
