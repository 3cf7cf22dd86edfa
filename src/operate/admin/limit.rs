//! Sets and shows the rate limits of accounts. Limits belong to one region, so the copy of an account can have its own.

use cairn_catalog::command::SetRateLimit;
use cairn_catalog::format::METERING_FORMAT;
use cairn_catalog::limits::{ENTRIES_PER_QUERY_MAX, RATE_LIMITS_MAX};
use cairn_catalog::query::{GetRateLimits, ListAccounts};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{AccountRow, RateLimits};
use cairn_model::admin::{AccountReference, AdminError, Administrator, Entity, Perform};
use cairn_model::limits::BYTES_PER_SECOND_MIN;
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetLimit {
    pub account: AccountReference,
    /// 0 removes this limit. If absent, it stays as it is.
    pub requests_per_second: Option<u64>,
    /// Uploads and downloads together, at least 262,144. 0 removes this limit. If absent, it stays as it is.
    pub bytes_per_second: Option<u64>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowLimits {
    /// If absent, all accounts that have a limit.
    pub account: Option<AccountReference>,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct LimitList {
    pub limits: Vec<AccountLimit>,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct AccountLimit {
    pub account: String,
    pub account_id: String,
    pub requests_per_second: Option<u64>,
    pub bytes_per_second: Option<u64>,
}

impl Perform for SetLimit {
    type Answer = AccountLimit;

    fn about(&self) -> String {
        Entity::Account(self.account.to_string()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<AccountLimit, AdminError> {
        let Self { account, requests_per_second, bytes_per_second } = self;
        if bytes_per_second.is_some_and(|bytes| (1..BYTES_PER_SECOND_MIN).contains(&bytes)) {
            return Err(AdminError::Refused(format!("the lowest limit is {BYTES_PER_SECOND_MIN} bytes per second")));
        }
        by.require_format(METERING_FORMAT, "rate limits").await?;
        let found = by.account(Some(&account)).await?;
        let set = SetRateLimit { account: found.id, requests_per_second, bytes_per_second, ..SetRateLimit::default() };
        by.submit(set).await.map_err(|error| match error.refusal() {
            Some(Refusal::OutOfBounds) => {
                AdminError::Refused(format!("at most {RATE_LIMITS_MAX} accounts can have a limit"))
            }
            _ => AdminError::of(error, Entity::Account(account.to_string())),
        })?;
        by.model.limiter().refresh().await;
        Ok(AccountLimit::of(&found.row, &by.ask(GetRateLimits::default()).await?))
    }
}

impl Perform for ShowLimits {
    type Answer = LimitList;

    fn about(&self) -> String {
        "rate limits".to_owned()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<LimitList, AdminError> {
        by.require_format(METERING_FORMAT, "rate limits").await?;
        let all = by.ask(GetRateLimits::default()).await?;
        if let Some(account) = &self.account {
            return Ok(LimitList { limits: vec![AccountLimit::of(&by.account(Some(account)).await?.row, &all)] });
        }
        let (mut limits, mut next) = (Vec::new(), Some(String::new()));
        while let Some(after) = next {
            let page =
                by.ask(ListAccounts { after, max: ENTRIES_PER_QUERY_MAX as u32, ..ListAccounts::default() }).await?;
            let limited = page.entries.iter().filter(|found| all.accounts.contains_key(&found.row.account));
            limits.extend(limited.map(|found| AccountLimit::of(&found.row, &all)));
            next = page.entries.last().filter(|_| page.more).map(|found| found.row.name.clone());
        }
        Ok(LimitList { limits })
    }
}

impl AccountLimit {
    fn of(account: &AccountRow, all: &RateLimits) -> Self {
        let limit = all.accounts.get(&account.account);
        Self {
            account: account.name.clone(),
            account_id: account.account.to_string(),
            requests_per_second: limit.map(|limit| limit.requests_per_second).filter(|rate| *rate > 0),
            bytes_per_second: limit.map(|limit| limit.bytes_per_second).filter(|rate| *rate > 0),
        }
    }
}
