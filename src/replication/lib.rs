//! Placeholder for replication to another region, which is not implemented yet.
