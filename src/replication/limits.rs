//! Limits of replication.
