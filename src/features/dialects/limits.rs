//! The limits of the lookup of accounts by their names in URLs.

use std::time::Duration;

/// How long the result of a lookup is used. A deleted account's namespace can go to a new account.
pub const TENANT_KEPT_MAX: Duration = Duration::from_secs(5);

/// Results of lookups that one port keeps. Strangers choose the names, so the map needs a bound.
pub const TENANTS_KEPT_MAX: usize = 10_000;
