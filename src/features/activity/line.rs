//! One request in a trace, and the filter that chooses requests.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::limits::TEXT_BYTES_MAX;

/// Returns whether an operation is a health check or a scrape of metrics. The overview and traces leave these out.
pub fn is_probe(operation: &str) -> bool {
    matches!(operation, "MinioHealth" | "MinioMetrics")
}

/// A request that has ended. `REDACTED` or `XXXX` stands for each value that might be a secret.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct TraceLine {
    /// The arrival of the request, by the clock of its gateway.
    pub time: String,
    pub end_time: String,
    pub gateway: String,
    pub request_id: String,
    /// The client's IP address.
    pub client: String,
    /// The caller's account. `None` if the request is anonymous, or has failed before its signature was verified.
    pub account: Option<String>,
    /// The user's name. For a session it is the end of the ARN, such as `assumed-role/ROLE/SESSION`.
    pub user: Option<String>,
    /// The access key that the request names. One that Cairn has not found is cut to four characters and `…`.
    pub access_key: Option<String>,
    /// For temporary credentials, such as a sign-in to the console: the access key that has asked for them, if known.
    pub source_key: Option<String>,
    pub operation: String,
    /// `None` for the shared namespace.
    pub namespace: Option<String>,
    pub bucket: Option<String>,
    pub key: Option<String>,
    pub method: String,
    /// The path as it was sent.
    pub path: String,
    pub query: String,
    pub protocol: String,
    pub request_headers: BTreeMap<String, String>,
    /// 499 if the client has left before the answer.
    pub status: u16,
    pub error_code: Option<String>,
    pub response_headers: BTreeMap<String, String>,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    /// Whether the whole answer was sent.
    pub complete: bool,
    pub first_byte_us: Option<u64>,
    pub last_byte_us: u64,
}

impl TraceLine {
    /// Estimates the size of the line, in memory and as JSON.
    pub(crate) fn bytes(&self) -> usize {
        let headers = self.request_headers.iter().chain(&self.response_headers);
        let optional = [&self.key, &self.user, &self.access_key, &self.source_key];
        let texts = optional.into_iter().flatten().chain([&self.path, &self.query]);
        512 + headers.map(|(name, value)| name.len() + value.len() + 8).sum::<usize>()
            + texts.map(String::len).sum::<usize>()
    }

    /// Returns the caller in a few words.
    pub fn caller(&self) -> String {
        match (&self.account, &self.user, &self.access_key) {
            (Some(account), Some(user), _) => format!("{account}/{user}"),
            (Some(account), None, _) => account.clone(),
            (None, _, Some(key)) => format!("{key} (not authenticated)"),
            (None, _, None) => ANONYMOUS.to_owned(),
        }
    }
}

const ANONYMOUS: &str = "anonymous";

/// A request must match every field that is set.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TraceFilter {
    /// `NAME`, in any namespace, or `NAMESPACE:NAME`.
    pub bucket: Option<String>,
    /// The beginning of the key.
    pub key: Option<String>,
    /// The name of a user, a session or an account; `ACCOUNT/USER`; an access key; or `anonymous`.
    pub user: Option<String>,
    /// A status such as `403`, a class such as `5xx`, or `errors`.
    pub status: Option<String>,
    /// The shortest time to the last byte.
    pub slower_than_us: Option<u64>,
}

impl TraceFilter {
    /// Returns a message for the user if the filter is not valid.
    pub(crate) fn check(&self) -> Result<(), String> {
        let texts = [&self.bucket, &self.key, &self.user, &self.status];
        if texts.into_iter().flatten().any(|text| text.len() > TEXT_BYTES_MAX) {
            return Err(format!("a text of the filter has more than {TEXT_BYTES_MAX} bytes"));
        }
        match &self.status {
            Some(status) if status != ERRORS && statuses(status).is_none() => {
                Err(format!("{status:?} is not a status: write a number such as 403, a class such as 5xx, or {ERRORS}"))
            }
            _ => Ok(()),
        }
    }

    /// `claimed_key` is the whole access key that the request names, which the line may lack.
    pub(crate) fn matches(&self, line: &TraceLine, claimed_key: Option<&str>) -> bool {
        let is_bucket = |wanted: &str| match wanted.split_once(':') {
            Some((namespace, name)) => {
                line.namespace.as_deref().unwrap_or_default() == namespace && line.bucket.as_deref() == Some(name)
            }
            None => line.bucket.as_deref() == Some(wanted),
        };
        let is_user = |wanted: &str| {
            let session = line.user.as_deref().and_then(|user| user.rsplit('/').next());
            [line.user.as_deref(), session, line.account.as_deref()].contains(&Some(wanted))
                || [line.access_key.as_deref(), line.source_key.as_deref(), claimed_key].contains(&Some(wanted))
                || line.caller() == wanted
        };
        let is_status = |wanted: &str| match statuses(wanted) {
            Some(range) => range.contains(&line.status),
            // A slow operation can fail after it has sent the status 200.
            None => line.status >= 400 || line.status == 200 && line.error_code.is_some(),
        };
        self.bucket.as_deref().is_none_or(is_bucket)
            && self.key.as_deref().is_none_or(|start| line.key.as_ref().is_some_and(|key| key.starts_with(start)))
            && self.status.as_deref().is_none_or(is_status)
            && self.slower_than_us.is_none_or(|least| line.last_byte_us >= least)
            && self.user.as_deref().is_none_or(is_user)
    }
}

pub(crate) const ERRORS: &str = "errors";

fn statuses(text: &str) -> Option<RangeInclusive<u16>> {
    let digit = text.strip_suffix("xx").or_else(|| text.strip_suffix("XX"));
    let first: u16 = match digit {
        Some(digit) => digit.parse::<u16>().ok()?.checked_mul(100)?,
        None => text.parse().ok()?,
    };
    (100..600).contains(&first).then(|| first..=if digit.is_some() { first + 99 } else { first })
}

#[cfg(test)]
mod tests {
    use super::{TraceFilter, TraceLine};

    fn filter(field: &str, value: &str) -> TraceFilter {
        serde_json::from_value(serde_json::json!({ field: value })).unwrap()
    }

    #[test]
    fn each_field_of_a_filter_chooses_requests() {
        let line = TraceLine {
            account: Some("shop".into()),
            user: Some("ann".into()),
            access_key: Some("AK1".into()),
            namespace: Some("east".into()),
            bucket: Some("photos".into()),
            key: Some("2026/a.jpg".into()),
            status: 404,
            ..TraceLine::default()
        };
        let cases: [(&str, &[&str], &[&str]); 4] = [
            ("bucket", &["photos", "east:photos"], &["photo", ":photos", "west:photos"]),
            ("key", &["2026/", "2026/a.jpg"], &["a.jpg"]),
            ("user", &["ann", "shop", "shop/ann", "AK1"], &["an", "anonymous", "root/ann"]),
            ("status", &["404", "4xx", "errors"], &["403", "5xx"]),
        ];
        for (field, matching, others) in cases {
            assert!(matching.iter().all(|value| filter(field, value).matches(&line, None)), "{field}");
            assert!(!others.iter().any(|value| filter(field, value).matches(&line, None)), "{field}");
        }
    }

    #[test]
    fn a_caller_without_a_proof_is_found_by_the_claimed_key() {
        let refused = TraceLine { access_key: Some("GONE…".into()), ..TraceLine::default() };
        assert!(filter("user", "GONEKEY").matches(&refused, Some("GONEKEY")));
        assert!(!filter("user", "anonymous").matches(&refused, Some("GONEKEY")));
        assert!(filter("user", "anonymous").matches(&TraceLine::default(), None));
    }

    #[test]
    fn an_error_after_the_status_200_counts_as_an_error() {
        let line = |status, code: &str| TraceLine { status, error_code: Some(code.into()), ..TraceLine::default() };
        assert!(filter("status", "errors").matches(&line(200, "InternalError"), None));
        assert!(!filter("status", "errors").matches(&line(304, "NotModified"), None));
    }

    #[test]
    fn a_status_that_no_answer_has_is_refused() {
        for status in ["", "40", "600", "6xx", "255xx", "xx", "failed"] {
            assert!(filter("status", status).check().is_err(), "{status}");
        }
        assert!(filter("key", &"k".repeat(1_025)).check().is_err());
    }
}
