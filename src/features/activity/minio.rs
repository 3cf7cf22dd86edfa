//! A trace in the form that `mc admin trace` asks for and reads. `mc` prints every text as it comes, so each is made
//! printable here.

use std::collections::BTreeMap;

use cairn_s3::address::percent_decode;
use cairn_text::output::printable;
use cairn_types::UnixMillis;
use serde_json::{Value, json};

use crate::activity::ActivityError;
use crate::line::{ERRORS, TraceFilter, TraceLine};

/// MinIO's numbers for the kinds of lines. Only for the last kind does `mc` print a message.
const S3_KIND: u64 = 1 << 2;
const INTERNAL_KIND: u64 = 1 << 3;
const BOOTSTRAP_KIND: u64 = 1 << 12;

/// The operations that have another name in MinIO's traces.
const FUNCTIONS: [(&str, &str); 15] = [
    ("CreateBucket", "s3.PutBucket"),
    ("CreateMultipartUpload", "s3.NewMultipartUpload"),
    ("DeleteObjects", "s3.DeleteMultipleObjects"),
    ("GetBucketLifecycleConfiguration", "s3.GetBucketLifecycle"),
    ("GetBucketNotificationConfiguration", "s3.GetBucketNotification"),
    ("GetObjectLockConfiguration", "s3.GetBucketObjectLockConfig"),
    ("ListObjects", "s3.ListObjectsV1"),
    ("ListParts", "s3.ListObjectParts"),
    ("MinioAdmin", "admin.MinioAdmin"),
    ("PostObject", "s3.PostPolicyBucket"),
    ("PutBucketLifecycleConfiguration", "s3.PutBucketLifecycle"),
    ("PutBucketNotificationConfiguration", "s3.PutBucketNotification"),
    ("PutObjectLockConfiguration", "s3.PutBucketObjectLockConfig"),
    ("UploadPart", "s3.PutObjectPart"),
    ("UploadPartCopy", "s3.CopyObjectPart"),
];

pub const ONLY_S3: &str = "Cairn traces only the calls of clients (--call s3). For background work use `cairn admin \
    job list`, and for the calls between nodes use the traces of docs/operate/monitoring.md";

/// The query of a call. `mc` applies its other filters itself.
pub struct TraceOptions {
    pub filter: TraceFilter,
    pub wants_s3: bool,
    pub wants_other_kinds: bool,
    wants_internal: bool,
}

impl TraceOptions {
    pub fn parse(query: &str) -> Result<Self, ActivityError> {
        let pairs: BTreeMap<_, _> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
        let is_set = |name: &str| pairs.get(name) == Some(&"true");
        let invalid = || ActivityError::Invalid("the threshold is not a duration such as 5ms".to_owned());
        let threshold = pairs.get("threshold").map(|text| microseconds(&decoded(text)).ok_or_else(invalid));
        Ok(Self {
            filter: TraceFilter {
                status: is_set("err").then(|| ERRORS.to_owned()),
                slower_than_us: threshold.transpose()?,
                ..TraceFilter::default()
            },
            wants_s3: is_set("s3") || is_set("all"),
            wants_other_kinds: pairs.keys().any(|name| is_set(name) && !["s3", "err"].contains(name)),
            wants_internal: is_set("internal") || is_set("all"),
        })
    }

    /// Returns a line of JSON, or `None` for a call of `mc admin` that the client has not asked for.
    pub fn encode(&self, line: &TraceLine) -> Option<String> {
        let renamed = FUNCTIONS.iter().find(|(operation, _)| *operation == line.operation);
        let function = renamed.map_or_else(|| format!("s3.{}", line.operation), |(_, name)| (*name).to_owned());
        let kind = if function.starts_with("s3.") { S3_KIND } else { INTERNAL_KIND };
        if kind == INTERNAL_KIND && !self.wants_internal {
            return None;
        }
        let path = printable(&decoded(&line.path));
        let nanoseconds = line.last_byte_us.saturating_mul(1_000);
        let mut custom = json!({ "caller": printable(&line.caller()) });
        if let Some(code) = &line.error_code {
            custom["error"] = json!(code);
        }
        let document = json!({
            "type": kind, "nodename": printable(&line.gateway), "funcname": function, "time": line.time,
            "path": path, "dur": nanoseconds, "bytes": line.received_bytes.saturating_add(line.sent_bytes),
            "custom": custom,
            "http": {
                "request": {
                    "time": line.time, "proto": line.protocol, "method": line.method, "path": path,
                    "rawquery": printable(&line.query), "headers": headers(&line.request_headers), "client": line.client,
                },
                "response": {
                    "time": line.end_time,
                    "headers": headers(&line.response_headers), "statuscode": line.status,
                },
                "stats": {
                    "inputbytes": line.received_bytes, "outputbytes": line.sent_bytes, "latency": nanoseconds,
                    "timetofirstbyte": line.first_byte_us.unwrap_or_default().saturating_mul(1_000),
                },
            },
        });
        Some(format!("{document}\n"))
    }
}

/// Returns a line of JSON that `mc` prints as a message.
pub fn remark(text: &str, now: UnixMillis) -> String {
    let document = json!({
        "type": BOOTSTRAP_KIND, "nodename": "", "funcname": "cairn.Remark", "time": now.to_string(), "msg": printable(text),
    });
    format!("{document}\n")
}

fn decoded(text: &str) -> String {
    percent_decode(text).map_or_else(|_| text.to_owned(), |bytes| String::from_utf8_lossy(&bytes).into_owned())
}

/// Spells the names as Go does, such as `Content-Type`, because `--request-header` compares them exactly.
fn headers(all: &BTreeMap<String, String>) -> Value {
    let capitalise = |word: &str| {
        let mut letters = word.chars();
        letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect::<String>()
    };
    let spell = |name: &str| name.split_inclusive('-').map(capitalise).collect::<String>();
    all.iter().map(|(name, value)| (spell(name), json!([printable(value)]))).collect()
}

/// Parses a duration of Go, such as `1m30.5s`.
fn microseconds(mut text: &str) -> Option<u64> {
    let is_number = |letter: char| letter.is_ascii_digit() || letter == '.';
    let mut sum = 0.0;
    while !text.is_empty() {
        let (number, rest) = text.split_at(text.find(|letter| !is_number(letter))?);
        let (unit, rest) = rest.split_at(rest.len() - rest.trim_start_matches(|letter| !is_number(letter)).len());
        let units = [("ns", 1e-3), ("µs", 1.0), ("us", 1.0), ("ms", 1e3), ("s", 1e6), ("m", 6e7), ("h", 3.6e9)];
        sum += number.parse::<f64>().ok()? * units.iter().find(|(name, _)| *name == unit)?.1;
        text = rest;
    }
    Some(sum.round() as u64)
}

#[cfg(test)]
mod tests {
    use super::{TraceLine, TraceOptions, Value, microseconds};

    #[test]
    fn the_durations_of_go_are_read() {
        let texts = ["0s", "500µs", "1.5ms", "1m30.5s", "5", "-1s", "1d"];
        assert_eq!(texts.map(microseconds), [Some(0), Some(500), Some(1_500), Some(90_500_000), None, None, None]);
    }

    #[test]
    fn a_path_is_decoded_but_cannot_control_the_terminal() {
        let options = TraceOptions::parse("s3=true&os=false&err=true&threshold=5%C2%B5s").unwrap();
        assert_eq!((options.filter.slower_than_us, options.wants_other_kinds), (Some(5), false));
        let line =
            TraceLine { path: "/b/%C3%BC%20%1B[2J%0A".into(), operation: "UploadPart".into(), ..TraceLine::default() };
        let sent: Value = serde_json::from_str(&options.encode(&line).unwrap()).unwrap();
        assert_eq!([&sent["path"], &sent["funcname"]], [r"/b/ü \u{1b}[2J\n", "s3.PutObjectPart"]);
        assert_eq!(options.encode(&TraceLine { operation: "MinioAdmin".into(), ..line }), None);
    }
}
