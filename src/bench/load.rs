//! The description of a load: which operations, how fast, for how long.

use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use serde::Serialize;

use crate::keys::KeySet;
use crate::pace::Pace;
use crate::payload::Payload;
use crate::policy::BucketPolicy;

/// The kind of operations that a load consists of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub enum Workload {
    /// PutObject with new keys.
    Put,
    /// GetObject with existing keys, in random order.
    Get,
    /// HeadObject with existing keys, in random order.
    Head,
    /// DeleteObject with existing keys, each once.
    Delete,
    /// DeleteObjects with 1,000 keys per request.
    DeleteObjects,
    /// ListObjectsV2 over all keys, 1,000 per page.
    List,
    /// ListObjectsV2 with a delimiter, which returns the prefixes of all keys.
    ListDelimiter,
    /// 45 % GET, 30 % HEAD, 15 % PUT, 10 % DELETE.
    Mixed,
}

/// When a load ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// After this time, or earlier if no key is left to delete.
    After(Duration),
    /// After this many operations.
    Operations(u64),
    /// After this time or this many operations, whichever comes first.
    Either { time: Duration, operations: u64 },
}

#[derive(Debug, Clone)]
pub struct Load {
    /// Name in the report.
    pub name: String,
    pub workload: Workload,
    /// The keys that the load creates, reads or deletes.
    pub keys: Arc<KeySet>,
    /// The body that PUT sends and GET must return.
    pub payload: Payload,
    /// Number of connections. Each has at most one request in flight.
    pub connections: usize,
    /// Number of client threads, which share the connections.
    pub threads: usize,
    /// Whether operations start as fast as possible (closed loop) or at a fixed rate (open loop).
    pub pace: Pace,
    pub stop: Stop,
    /// The policy of the bucket.
    pub policy: BucketPolicy,
}
