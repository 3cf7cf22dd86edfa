//! Answers queries about rate limits and usage, in the root shard.

use super::entry::{page, rest_of};
use crate::apply::Halt;
use crate::keys::{rate_limits_key, usage_line_key, usage_periods_key};
use crate::limits::USAGE_LINES_PER_PAGE;
use crate::query::{GetRateLimits, ListUsageLines, UsageLinePage};
use crate::rows::{RateLimits, UsagePeriods};
use crate::state::{CatalogRead, read_row};

pub(super) fn limits(state: &dyn CatalogRead, query: GetRateLimits) -> Result<RateLimits, Halt> {
    let mut limits: RateLimits = read_row(state, &rate_limits_key())?.unwrap_or_default();
    if limits.version == query.known {
        limits.accounts.clear();
    }
    Ok(limits)
}

pub(super) fn periods(state: &dyn CatalogRead) -> Result<UsagePeriods, Halt> {
    Ok(read_row(state, &usage_periods_key())?.unwrap_or_default())
}

pub(super) fn lines(state: &dyn CatalogRead, query: &ListUsageLines) -> Result<UsageLinePage, Halt> {
    let range = rest_of(usage_line_key("")..usage_line_key(&query.before), &usage_line_key(&query.after));
    let (rows, more) = page(state, &range, USAGE_LINES_PER_PAGE)?;
    Ok(UsageLinePage { lines: rows.into_iter().map(|(_, line)| line).collect(), more, ..UsageLinePage::default() })
}
