//! Changes what two buckets may do with each other. Both an administrator and a failover make such changes.

pub(crate) mod consent;
pub(crate) mod places;
pub(crate) mod rules;
