//! Asks a server for its own count of a bucket's objects, and for the bucket's quota. S3 has no call for either, so
//! each vendor has its own way.

use cairn_runtime::boxed;
use cairn_s3::header::parse_iso_date;
use cairn_types::UnixMillis;
use http::HeaderMap;
use serde_json::Value;

use crate::bucket::{RemoteBucket, unexpected};
use crate::call::Call;
use crate::error::{CallError, Fault};
use crate::head::header_text;
use crate::operation::Reading;

pub const CEPH_COUNTER: &str = "Ceph's bucket index";

/// The result of [`RemoteBucket::own_count`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OwnCount {
    Told(BucketCount),
    /// The server may have a count, but has not told it. The text is the reason.
    Unreadable(String),
    NotOffered,
}

/// The counters of a whole bucket. At least one of `keys` and `versions` is known.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BucketCount {
    /// The name of the counter for people, such as "Ceph's bucket index".
    pub by: &'static str,
    /// The keys whose latest version is no delete marker.
    pub keys: Option<u64>,
    /// The versions of all keys, without delete markers. An object without versioning counts as one.
    pub versions: Option<u64>,
    pub accuracy: Accuracy,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Accuracy {
    /// Each write has changed the counters before it was answered.
    Exact,
    /// The counters are fresh, but may include the parts of open uploads.
    AtMost,
    /// A background job counts, minutes or hours late. It may also count keys whose latest version is a delete marker.
    Late { counted: Option<UnixMillis> },
}

/// The result of [`RemoteBucket::quota`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RemoteQuota {
    Unlimited,
    /// At least one bound is set. Ceph also tells a bound that is set but not enabled.
    Limited {
        bytes: Option<u64>,
        objects: Option<u64>,
    },
    /// The server may have a quota, but has not told it. The text is the reason.
    Unreadable(String),
    NotOffered,
}

/// The way to ask a server.
enum Counter {
    Cairn(HeaderMap),
    Ceph(HeaderMap),
    Oss,
    Minio,
    None,
}

impl RemoteBucket {
    /// Returns the server's own count, which does not depend on its listings. Fails only during an outage.
    #[boxed]
    pub async fn own_count(&self) -> Result<OwnCount, CallError> {
        self.read_count().await.or_else(|error| reason_unless_outage(error).map(OwnCount::Unreadable))
    }

    /// Returns the quota of the bucket. Fails only during an outage.
    #[boxed]
    pub async fn quota(&self) -> Result<RemoteQuota, CallError> {
        self.read_quota().await.or_else(|error| reason_unless_outage(error).map(RemoteQuota::Unreadable))
    }

    /// Returns whether the server is Cairn, and the bucket has settings that only Swift and OCI show. Fails only during
    /// an outage.
    #[boxed]
    pub async fn has_swift_settings(&self) -> Result<bool, CallError> {
        match self.counter().await {
            Ok(Counter::Cairn(headers)) => Ok(headers.contains_key("x-cairn-swift-settings")),
            Ok(_) => Ok(false),
            Err(error) => reason_unless_outage(error).map(|_| false),
        }
    }

    /// Returns whether the server shows an open multipart upload below `prefix`. Fails only during an outage.
    #[boxed]
    pub async fn shows_open_upload(&self, prefix: &str) -> Result<bool, CallError> {
        let call = Call::read(Reading::ListUploads, "").query("max-uploads", "1");
        let call = if prefix.is_empty() { call } else { call.query("prefix", prefix) };
        match self.element(&call).await {
            Ok(uploads) => Ok(uploads.child("Upload").is_some()),
            Err(error) => reason_unless_outage(error).map(|_| false),
        }
    }

    async fn read_count(&self) -> Result<OwnCount, CallError> {
        match self.counter().await? {
            Counter::Cairn(headers) => Ok(OwnCount::Told(BucketCount {
                by: "Cairn's counters",
                keys: Some(required(&headers, "x-cairn-objects")?),
                versions: Some(required(&headers, "x-cairn-versions")?),
                accuracy: Accuracy::Exact,
            })),
            Counter::Ceph(_) => self.count_of_ceph().await.map(OwnCount::Told),
            Counter::Oss => self.count_of_oss().await,
            Counter::Minio => {
                let usage = self.json(&Call::read(Reading::MinioUsage, "").query("capacity", "false")).await?;
                Ok(count_of_minio(&usage, self.name()))
            }
            Counter::None => Ok(OwnCount::NotOffered),
        }
    }

    async fn read_quota(&self) -> Result<RemoteQuota, CallError> {
        match self.counter().await? {
            Counter::Ceph(headers) => Ok(quota_of_ceph(&headers)),
            Counter::Minio => self.quota_by_admin_api().await,
            // That API has no place for Cairn's bound on objects, so "no bound on bytes" does not mean "no quota".
            Counter::Cairn(_) => match self.quota_by_admin_api().await? {
                RemoteQuota::Unlimited => Ok(RemoteQuota::NotOffered),
                quota => Ok(quota),
            },
            Counter::Oss | Counter::None => Ok(RemoteQuota::NotOffered),
        }
    }

    #[boxed]
    async fn counter(&self) -> Result<Counter, CallError> {
        let headers = match self.open(&Call::read(Reading::HeadBucket, "").header("cairn-usage", "true")).await {
            // The key may have rights in the admin API, and only on a prefix of the bucket.
            Err(error) if error.has_status(403) && self.is_minio().await? => return Ok(Counter::Minio),
            answer => answer?.into_parts().0.headers,
        };
        let server = header_text(&headers, "server").unwrap_or_default();
        Ok(if headers.contains_key("x-cairn-objects") {
            Counter::Cairn(headers)
        } else if server.starts_with("Ceph") || headers.keys().any(|name| name.as_str().starts_with("x-rgw-")) {
            Counter::Ceph(headers)
        } else if server == "AliyunOSS" || headers.contains_key("x-oss-request-id") {
            Counter::Oss
        } else if !self.vendor().is_google() && self.is_minio().await? {
            Counter::Minio
        } else {
            Counter::None
        })
    }

    async fn count_of_ceph(&self) -> Result<BucketCount, CallError> {
        // Ceph 20 counts only on request.
        let answer = self.open(&Call::read(Reading::HeadBucket, "").query("read-stats", "true")).await?;
        let versions = required(answer.headers(), "x-rgw-object-count")?;
        let has_no_upload = match self.element(&Call::read(Reading::ListUploads, "").query("max-uploads", "1")).await {
            Ok(uploads) => uploads.child("Upload").is_none() && uploads.value("IsTruncated") != Some("true"),
            Err(error) => reason_unless_outage(error).map(|_| false)?,
        };
        let accuracy = if has_no_upload { Accuracy::Exact } else { Accuracy::AtMost };
        Ok(BucketCount { by: CEPH_COUNTER, keys: None, versions: Some(versions), accuracy })
    }

    async fn count_of_oss(&self) -> Result<OwnCount, CallError> {
        let stat = match self.element(&Call::read(Reading::OssStat, "")).await {
            Err(error) if error.is_not_implemented() => return Ok(OwnCount::NotOffered),
            stat => stat?,
        };
        let number = |name| stat.value(name)?.parse::<u64>().ok();
        let versions = number("ObjectCount").ok_or_else(|| unexpected("count", stat.exact("ObjectCount")))?;
        let counted = number("LastModifiedTime").map(|seconds| UnixMillis(seconds.saturating_mul(1_000)));
        let accuracy = Accuracy::Late { counted };
        Ok(OwnCount::Told(BucketCount {
            by: "OSS's bucket statistics",
            keys: None,
            versions: Some(versions),
            accuracy,
        }))
    }

    async fn quota_by_admin_api(&self) -> Result<RemoteQuota, CallError> {
        match self.json(&Call::read(Reading::MinioQuota, "").query("bucket", self.name())).await {
            Err(error) if error.is_unset() => Ok(RemoteQuota::Unlimited),
            answer => Ok(quota_of_minio(&answer?)),
        }
    }

    async fn json(&self, call: &Call<'_>) -> Result<Value, CallError> {
        let text = self.send(call).await?.into_body();
        serde_json::from_str(&text).map_err(|_| unexpected("JSON", &text))
    }
}

/// A proxy may keep an admin API from us with any answer. That must not pass for an outage, which callers wait out.
fn reason_unless_outage(error: CallError) -> Result<String, CallError> {
    let is_outage = matches!(error, CallError::Http(_)) || error.fault() == Fault::Throttled;
    if is_outage { Err(error) } else { Ok(error.to_string()) }
}

fn required(headers: &HeaderMap, name: &str) -> Result<u64, CallError> {
    let number = header_text(headers, name).and_then(|text| text.parse().ok());
    number.ok_or_else(|| CallError::Other(format!("the server's answer has no {name}")))
}

fn count_of_minio(usage: &Value, bucket: &str) -> OwnCount {
    let counters = &usage["bucketsUsageInfo"][bucket];
    let Some(keys) = counters["objectsCount"].as_u64() else {
        return OwnCount::Unreadable("MinIO's scanner has not counted the bucket yet".to_owned());
    };
    let markers = counters["deleteMarkersCount"].as_u64().unwrap_or(0);
    OwnCount::Told(BucketCount {
        by: "MinIO's scanner",
        keys: Some(keys),
        // This counter leaves out null versions, so it says nothing about a bucket without versioning.
        versions: counters["versionsCount"].as_u64().filter(|all| *all > 0).map(|all| all.saturating_sub(markers)),
        accuracy: Accuracy::Late { counted: usage["lastUpdate"].as_str().and_then(parse_iso_date) },
    })
}

/// `quota` is the older name of `size`. Both are 0 for "no bound".
fn quota_of_minio(answer: &Value) -> RemoteQuota {
    match ["size", "quota"].iter().filter_map(|name| answer[name].as_u64()).max() {
        None => RemoteQuota::Unreadable("the server's answer names no quota".to_owned()),
        Some(0) => RemoteQuota::Unlimited,
        bytes => RemoteQuota::Limited { bytes, objects: None },
    }
}

/// Ceph writes -1 for "no bound". A bound on all buckets of the owner also bounds this one.
fn quota_of_ceph(headers: &HeaderMap) -> RemoteQuota {
    if !headers.keys().any(|name| name.as_str().starts_with("x-rgw-quota-")) {
        return RemoteQuota::Unreadable("Ceph tells the quota only to the bucket's owner".to_owned());
    }
    let bound = |unit: &str| {
        let of = |scope: &str| header_text(headers, &format!("x-rgw-quota-{scope}-{unit}"))?.parse::<u64>().ok();
        ["bucket", "user"].into_iter().filter_map(of).min()
    };
    match (bound("size"), bound("objects")) {
        (None, None) => RemoteQuota::Unlimited,
        (bytes, objects) => RemoteQuota::Limited { bytes, objects },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Accuracy, OwnCount, RemoteQuota, count_of_minio, quota_of_ceph, quota_of_minio};

    #[test]
    fn a_bucket_that_minios_scanner_has_not_seen_has_no_count() {
        let counters = json!({"objectsCount": 3, "versionsCount": 0});
        let usage = json!({"lastUpdate": "2026-01-01T00:00:00.123456789Z", "bucketsUsageInfo": {"seen": counters}});
        let OwnCount::Told(count) = count_of_minio(&usage, "seen") else { panic!("the bucket has a count") };
        assert_eq!((count.keys, count.versions), (Some(3), None));
        assert!(matches!(count.accuracy, Accuracy::Late { counted: Some(_) }));
        assert!(matches!(count_of_minio(&usage, "new"), OwnCount::Unreadable(_)));
    }

    #[test]
    fn minios_delete_markers_are_no_versions() {
        let counters = json!({"objectsCount": 21, "versionsCount": 23, "deleteMarkersCount": 1});
        let count = count_of_minio(&json!({"bucketsUsageInfo": {"seen": counters}}), "seen");
        assert!(matches!(count, OwnCount::Told(count) if count.versions == Some(22)));
    }

    #[test]
    fn only_a_stated_absence_of_bounds_is_no_quota() {
        let limited = |bytes, objects| RemoteQuota::Limited { bytes, objects };
        assert_eq!(quota_of_minio(&json!({"quota": 0, "size": 0})), RemoteQuota::Unlimited);
        assert_eq!(quota_of_minio(&json!({"quota": 7, "size": 0})), limited(Some(7), None));
        assert!(matches!(quota_of_minio(&json!({"status": "ok"})), RemoteQuota::Unreadable(_)));
        let ceph = |headers: &[(&str, &str)]| {
            let pair =
                |(name, value): &(&str, &str)| (format!("x-rgw-{name}").parse().unwrap(), value.parse().unwrap());
            quota_of_ceph(&headers.iter().map(pair).collect())
        };
        assert_eq!(ceph(&[("quota-bucket-size", "-1"), ("quota-max-buckets", "1000")]), RemoteQuota::Unlimited);
        assert_eq!(ceph(&[("quota-bucket-objects", "9"), ("quota-user-objects", "5")]), limited(None, Some(5)));
        assert!(matches!(ceph(&[("object-count", "1")]), RemoteQuota::Unreadable(_)));
    }
}
