//! Describes a load: a stream of S3 requests that the benchmark sends. It says which operations, how fast and how long.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use cairn_s3::limits::POLICY_BYTES_MAX;
use clap::ValueEnum;
use serde::Serialize;

use crate::keys::KeySet;
use crate::payload::LoadPayload;

/// The kind of operations that a load consists of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub(crate) enum Workload {
    /// PutObject with new keys.
    Put,
    /// GetObject with existing keys, in random order.
    Get,
    /// GetObject with existing keys, each once.
    GetOnce,
    /// GetObject of 64 KiB from a random place in an existing object.
    Range,
    /// CopyObject from existing keys to new keys.
    Copy,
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

/// Decides when operations start.
///
/// In a closed loop, each connection starts its next operation when the previous one has ended. In an open loop,
/// operations are due at a fixed rate, however slow the server is. The latency of an operation is then measured from
/// the time at which it was due.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Pace {
    /// Closed loop: as fast as the connections allow.
    Closed,
    /// Open loop: a fixed rate, however slow the server is.
    Open { per_second: f64 },
}

/// When a load ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stop {
    /// After this time, or earlier if no key is left to delete.
    After(Duration),
    /// After this many operations.
    Operations(u64),
    /// After this time or this many operations, whichever comes first.
    Either { time: Duration, operations: u64 },
}

#[derive(Debug, Clone)]
pub(crate) struct Load {
    /// Name in the report.
    pub(crate) name: String,
    pub(crate) workload: Workload,
    /// The keys that the load creates, reads or deletes.
    pub(crate) keys: Arc<KeySet>,
    /// The body that each PUT sends. Each GET must return a body of the same length.
    pub(crate) payload: LoadPayload,
    /// Number of connections. Each has at most one request in flight.
    pub(crate) connections: usize,
    /// Number of client threads, which share the connections.
    pub(crate) threads: usize,
    /// Whether operations start as fast as possible (closed loop) or at a fixed rate (open loop).
    pub(crate) pace: Pace,
    pub(crate) stop: Stop,
    /// The policy of the bucket.
    pub(crate) policy: PolicyChoice,
}

/// The policy of a load's bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PolicyChoice {
    /// No policy.
    None,
    /// The largest policy that S3 accepts.
    Largest,
}

/// Returns the largest bucket policy that S3 accepts. No statement of the policy matches the keys of the benchmark, so
/// the server must check all statements for every read.
pub(crate) fn largest_policy(bucket: &str) -> String {
    let mut document = String::from(r#"{"Version":"2012-10-17","Statement":["#);
    for number in 0.. {
        let mut statement = if number == 0 { String::new() } else { String::from(",") };
        let written = write!(
            statement,
            r#"{{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::{bucket}/private-{number:03}/*"}}"#
        );
        written.expect("writing to a string does not fail");
        if document.len() + statement.len() + 2 > POLICY_BYTES_MAX {
            break;
        }
        document.push_str(&statement);
    }
    document.push_str("]}");
    document
}

#[cfg(test)]
mod tests {
    use cairn_s3::limits::POLICY_BYTES_MAX;

    use super::largest_policy;

    #[test]
    fn the_largest_policy_is_as_large_as_s3_allows() {
        let document = largest_policy("bench");
        assert!((POLICY_BYTES_MAX - 200..=POLICY_BYTES_MAX).contains(&document.len()), "{}", document.len());
        let json: serde_json::Value = serde_json::from_str(&document).unwrap();
        assert!(json["Statement"].as_array().unwrap().len() > 100);
    }
}
