//! Replication between buckets, in one cluster or in two linked regions.

pub mod limits;
