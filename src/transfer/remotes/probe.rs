//! Checks the keys of an S3 remote, and finds its address style, region and listing. It only reads.

use std::net::IpAddr;

use cairn_runtime::{Context, boxed};
use cairn_s3::address::form_decode;
use cairn_s3::auth::SecretKey;
use cairn_types::ClusterId;
use http::{HeaderMap, Uri};

use crate::bucket::{RemoteBucket, unexpected};
use crate::call::Call;
use crate::error::{CallError, Fault};
use crate::head::header_text;
use crate::limits::PROBED_BUCKETS_MAX;
use crate::operation::Reading;
use crate::remote::RemoteRow;
use crate::server::ListingStyle;
use crate::xml::Element;

pub struct Probe<'a> {
    pub context: &'a Context,
    /// The cluster that sends the requests.
    pub cluster: ClusterId,
    pub row: &'a RemoteRow,
    pub secret: &'a SecretKey,
    /// Whether to try the other address style if that of `row` fails.
    pub tries_both_styles: bool,
}

pub struct Probed {
    /// The row with the settings that were found.
    pub row: RemoteRow,
    /// Set if the keys work, but no bucket could be listed.
    pub doubt: Option<String>,
    pub clock_offset_millis: i64,
}

impl Probe<'_> {
    /// Errors are sentences for the operator.
    #[boxed]
    pub async fn run(&self) -> Result<Probed, String> {
        if !self.row.check_bucket.is_empty() {
            return self.try_bucket(&self.row.check_bucket).await;
        }
        let server = self.row.server(self.context, self.secret, self.cluster)?;
        let buckets = server.list_buckets().await.map_err(|error| match error.fault() {
            Fault::Refused if advice(&error).is_none() => {
                format!("cannot list the buckets: {error} If the key may not do that, add --bucket BUCKET")
            }
            _ => format!("cannot list the buckets: {}", with_advice(&error)),
        })?;
        let mut doubt = "the key sees no bucket".to_owned();
        for bucket in buckets.iter().take(PROBED_BUCKETS_MAX) {
            match self.try_bucket(bucket).await {
                Ok(probed) => return Ok(probed),
                Err(reason) => doubt = reason,
            }
        }
        let (service, mut row) = (server.service(), self.row.clone());
        if service.open(&Call::read(Reading::ListBuckets, "")).await.is_ok_and(|answer| is_seaweedfs(answer.headers()))
        {
            row.listing = ListingStyle::Folders;
        }
        Ok(Probed { row, doubt: Some(doubt), clock_offset_millis: service.clock_offset_millis() })
    }

    async fn try_bucket(&self, place: &str) -> Result<Probed, String> {
        let reason = match self.try_style(self.row.clone(), place).await {
            Ok(probed) => return Ok(probed),
            Err(reason) => format!("cannot list '{place}': {reason}"),
        };
        let other = RemoteRow { virtual_hosted: !self.row.virtual_hosted, ..self.row.clone() };
        if !self.tries_both_styles || other.virtual_hosted && names_an_address(&other.endpoint) {
            return Err(reason);
        }
        let part = if other.virtual_hosted { "host name" } else { "path" };
        self.try_style(other, place)
            .await
            .map_err(|second| format!("{reason} (with the bucket in the {part}: {second})"))
    }

    async fn try_style(&self, row: RemoteRow, place: &str) -> Result<Probed, String> {
        let (name, prefix) = place.split_once('/').unwrap_or((place, ""));
        let bucket = row.server(self.context, self.secret, self.cluster)?.bucket(name)?;
        let listing = listing_style(&bucket, prefix).await.map_err(|error| with_advice(&error))?;
        let row = RemoteRow { listing, region: bucket.region(), ..row };
        Ok(Probed { row, doubt: None, clock_offset_millis: bucket.clock_offset_millis() })
    }
}

async fn listing_style(bucket: &RemoteBucket, prefix: &str) -> Result<ListingStyle, CallError> {
    let first = || {
        Call::read(Reading::ListObjects, "")
            .query("encoding-type", "url")
            .query("max-keys", "1")
            .query("prefix", prefix)
    };
    let answer = match bucket.send(&first().query("list-type", "2")).await {
        Err(error) if error.has_status(400) || error.has_status(501) => bucket.send(&first()).await?,
        answer => answer?,
    };
    let page = Element::parse(answer.body()).filter(|page| page.name == "ListBucketResult");
    let page = page.ok_or_else(|| unexpected("listing", answer.body()))?;
    if is_seaweedfs(answer.headers()) {
        return Ok(ListingStyle::Folders);
    }
    // A proxy replaces the header `Server`, but not the headers that SeaweedFS gives each object.
    if !matches!(header_text(answer.headers(), "server"), Some("MinIO" | "AmazonS3"))
        && let Some(key) = page.child("Contents").and_then(|object| form_decode(object.exact("Key")).ok())
        && let Ok(head) = bucket.open(&Call::read(Reading::HeadObject, &String::from_utf8_lossy(&key))).await
        && is_seaweedfs(head.headers())
    {
        return Ok(ListingStyle::Folders);
    }
    // A server that ignores `list-type` answers in the first version.
    let is_v2 = page.child("KeyCount").or_else(|| page.child("NextContinuationToken")).is_some();
    Ok(if is_v2 { ListingStyle::V2 } else { ListingStyle::V1 })
}

fn with_advice(error: &CallError) -> String {
    advice(error).map_or_else(|| error.to_string(), |advice| format!("{advice} ({error})"))
}

/// Names the usual mistakes in an endpoint or a key pair.
fn advice(error: &CallError) -> Option<&'static str> {
    let text = error.to_string();
    Some(match error {
        CallError::Http(_) if text.contains("UnknownIssuer") => {
            "the server's certificate is not trusted: give the PEM file of its authority with --authority"
        }
        CallError::Http(_) if text.contains("Connection refused") => {
            "nothing listens there: check the host and the port, as Cairn's servers see them"
        }
        CallError::Refused(refusal) if refusal.message.contains("must be made to API port") => {
            "this is the port of MinIO's console: give its S3 port, usually 9000"
        }
        _ if error.has_code("SignatureDoesNotMatch") => "the secret key is wrong, or a proxy changes the requests",
        _ if error.has_code("InvalidAccessKeyId") => "this server does not know the access key: check key and address",
        CallError::Http(_) if text.contains("InvalidContentType") => "this port has no TLS: try http://",
        CallError::Http(error) if error.is_not_http() => "this port may need https://",
        CallError::Other(_) => "this may be a web page or a console: give the S3 port",
        CallError::Refused(refusal) if refusal.code.is_empty() && (400..=405).contains(&refusal.status) => {
            "this is no answer of an S3 server: give the S3 port, with https:// if it has TLS"
        }
        _ => return None,
    })
}

fn is_seaweedfs(headers: &HeaderMap) -> bool {
    header_text(headers, "server").is_some_and(|server| server.starts_with("SeaweedFS"))
        || headers.keys().any(|name| name.as_str().starts_with("seaweed-"))
}

fn names_an_address(url: &str) -> bool {
    url.parse::<Uri>()
        .is_ok_and(|url| url.host().unwrap_or_default().trim_matches(['[', ']']).parse::<IpAddr>().is_ok())
}
