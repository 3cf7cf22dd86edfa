//! A request whose sender is known: its parameters, its headers and its JSON body.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cairn_dialects::{Refusal, Sender, Session, Tenant};
use cairn_model::buckets::{Bucket, QualifiedName};
use cairn_model::identity::{Identity, url_namespace};
use cairn_model::{Model, log_and_convert};
use cairn_runtime::Instant;
use cairn_s3::S3Error;
use cairn_s3::address::form_decode;
use cairn_types::{BucketName, UnixMillis};
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};

use crate::error::{condition_failed, not_authenticated};
use crate::limits::{DOCUMENT_BYTES_MAX, MESSAGE_CHARS_MAX, PAGE_ENTRIES_MAX, PARAMETERS_MAX};
use crate::signature::BODY_DIGEST;

/// OCI's own headers that ask for nothing.
const HARMLESS_HEADERS: [&str; 5] =
    ["opc-client-info", "opc-client-request-id", "opc-client-retries", "opc-request-id", "opc-retry-token"];

/// Headers outside `opc-` that are unsafe to ignore.
const GUARDED_HEADERS: [&str; 7] = [
    "if-match",
    "if-none-match",
    "if-modified-since",
    "if-unmodified-since",
    "if-range",
    "content-range",
    "storage-tier",
];

pub(crate) struct Request<'a> {
    pub(crate) session: Session<'a>,
    pub(crate) model: &'a Model,
    /// Decoded, and without those whose value is empty.
    parameters: Vec<(String, String)>,
}

impl<'a> Request<'a> {
    pub(crate) fn new(session: Session<'a>, model: &'a Model) -> Result<Self, Refusal> {
        let parameters = parse_query(session.head.uri.query().unwrap_or_default())?;
        // A script with an unset variable would otherwise write or delete without its condition.
        let is_empty = |name: &&str| session.head.headers.get_all(*name).iter().any(|value| is_blank(value.as_bytes()));
        if !session.head.method.is_safe()
            && let Some(name) = ["if-match", "if-none-match"].into_iter().find(is_empty)
        {
            return Err(Refusal::bad_request(format!("The header {name} is empty.")));
        }
        Ok(Self { session, model, parameters })
    }

    pub(crate) fn now(&self) -> UnixMillis {
        self.model.context().clock.wall()
    }

    pub(crate) fn namespace(&self) -> String {
        url_namespace(self.session.tenant.number, &self.session.tenant.namespace.to_string())
    }

    /// Returns the signer of the request, who must belong to the account in the URL.
    pub(crate) fn member(&self) -> Result<&Arc<Identity>, Refusal> {
        match &self.session.sender {
            Sender::Caller(caller) if caller.account_id() == self.session.tenant.number => Ok(caller),
            Sender::Caller(_) => Err(crate::error::no_such_namespace()),
            Sender::Anonymous | Sender::Link { .. } => Err(not_authenticated("This request needs a signature.")),
        }
    }

    /// Refuses each parameter outside `names`.
    pub(crate) fn takes_parameters(&self, names: &[&str]) -> Result<(), Refusal> {
        match self.parameters.iter().find(|(name, _)| !names.contains(&name.as_str())) {
            Some((name, _)) => Err(Refusal::not_implemented(&format!("The parameter {name} of this operation"))),
            None => Ok(()),
        }
    }

    /// Refuses each name in the parameter `fields` that is outside `names`.
    pub(crate) fn takes_fields(&self, names: &[&str]) -> Result<(), Refusal> {
        if self.fields().all(|field| names.iter().any(|name| field.eq_ignore_ascii_case(name))) {
            return Ok(());
        }
        Err(Refusal::bad_request(format!("The parameter fields takes only these names: {}.", names.join(", "))))
    }

    /// Refuses each header outside `names` that asks for something. A name that ends in `-` is a prefix.
    pub(crate) fn takes_headers(&self, names: &[&str]) -> Result<(), Refusal> {
        self.takes_header_groups(&[names])
    }

    /// Works like [`Self::takes_headers`], with several lists of names.
    pub(crate) fn takes_header_groups(&self, groups: &[&[&str]]) -> Result<(), Refusal> {
        // Go's SDK sends some headers with an empty value.
        for (name, _) in self.session.head.headers.iter().filter(|(_, value)| !value.is_empty()) {
            let name = name.as_str();
            let asks =
                (name.starts_with("opc-") && !HARMLESS_HEADERS.contains(&name)) || GUARDED_HEADERS.contains(&name);
            let fits = |known: &&str| name == *known || (known.ends_with('-') && name.starts_with(known));
            if asks && !groups.iter().copied().flatten().any(fits) {
                return Err(Refusal::not_implemented(&format!("The header {name} of this operation")));
            }
        }
        Ok(())
    }

    /// Refuses all parameters, and all headers that ask for something.
    pub(crate) fn takes_nothing(&self) -> Result<(), Refusal> {
        self.takes_parameters(&[])?;
        self.takes_headers(&[])
    }

    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn required_parameter(&self, name: &str) -> Result<&str, Refusal> {
        let missing =
            || Refusal::bad_request(format!("The parameter {name} is missing.")).with_code("MissingParameter");
        self.parameter(name).ok_or_else(missing)
    }

    /// Returns the size of the page.
    pub(crate) fn limit(&self) -> Result<u32, Refusal> {
        let limit = self.parameter("limit").map_or(Some(PAGE_ENTRIES_MAX), |text| text.parse().ok());
        let limit = limit.filter(|limit| (1..=PAGE_ENTRIES_MAX).contains(limit));
        limit.ok_or_else(|| Refusal::bad_request(format!("The limit must be from 1 to {PAGE_ENTRIES_MAX}.")))
    }

    /// Returns the two values that [`page_token`] has put into the parameter `page`.
    pub(crate) fn page(&self) -> Result<Option<(String, String)>, Refusal> {
        let decode = |token| {
            let text = String::from_utf8(URL_SAFE_NO_PAD.decode(token).ok()?).ok()?;
            text.split_once('\0').map(|(name, id)| (name.to_owned(), id.to_owned()))
        };
        let wrong = || Refusal::bad_request("The page must be a value of opc-next-page.");
        self.parameter("page").map(|token| decode(token).ok_or_else(wrong)).transpose()
    }

    /// Returns whether the parameter `fields` lists `name`.
    pub(crate) fn asks_for(&self, name: &str) -> bool {
        self.fields().any(|field| field.eq_ignore_ascii_case(name))
    }

    fn fields(&self) -> impl Iterator<Item = &str> {
        self.parameter("fields").unwrap_or_default().split(',').map(str::trim).filter(|field| !field.is_empty())
    }

    /// Returns `None` for an empty header too.
    pub(crate) fn header(&self, name: &str) -> Result<Option<&'a str>, Refusal> {
        let mut values = self.session.head.headers.get_all(name).iter().filter(|value| !value.is_empty());
        let Some(value) = values.next() else { return Ok(None) };
        let text = value.to_str().ok().filter(|_| values.next().is_none());
        text.map(Some).ok_or_else(|| Refusal::bad_request(format!("The header {name} is repeated, or is not ASCII.")))
    }

    /// Checks the request's conditions against an ETag. `None` stands for something that does not exist.
    pub(crate) fn check_conditions(&self, etag: Option<&str>) -> Result<(), Refusal> {
        let fits = |sent: &str| etag.is_some_and(|etag| sent == "*" || sent.trim_matches('"') == etag);
        if self.header("if-match")?.is_some_and(|sent| !fits(sent)) {
            return Err(condition_failed("If-Match"));
        }
        if self.header("if-none-match")?.is_some_and(fits) {
            return Err(condition_failed("If-None-Match"));
        }
        Ok(())
    }

    pub(crate) fn has_conditions(&self) -> Result<bool, Refusal> {
        Ok(self.header("if-match")?.is_some() || self.header("if-none-match")?.is_some())
    }

    pub(crate) async fn json<T: DeserializeOwned>(&self) -> Result<T, Refusal> {
        self.json_up_to(DOCUMENT_BYTES_MAX).await
    }

    /// Reads the body, and compares it with the digest that the sender has signed.
    pub(crate) async fn json_up_to<T: DeserializeOwned>(&self, bytes_max: usize) -> Result<T, Refusal> {
        // Most bodies name the object, so the rights can be checked only after the parsing.
        if !matches!(self.session.sender, Sender::Caller(_)) {
            return Err(not_authenticated("A request with a JSON body needs a signature."));
        }
        let body = self.session.read_document(bytes_max).await?;
        if self.header(BODY_DIGEST)? != Some(STANDARD.encode(Sha256::digest(&body)).as_str()) {
            return Err(not_authenticated("The body does not match x-content-sha256."));
        }
        serde_json::from_slice(&body).map_err(|error| unreadable(&error.to_string()))
    }
}

/// Returns the account's present bucket with this name. Checks no rights.
pub(crate) async fn find_bucket(
    model: &Model,
    tenant: &Tenant,
    name: &BucketName,
    deadline: Instant,
) -> Result<Option<Arc<Bucket>>, S3Error> {
    let name = QualifiedName { namespace: tenant.namespace.clone(), name: name.clone() };
    let buckets = model.buckets();
    let found = buckets.find(&name, buckets.moment(), deadline).await.map_err(|error| log_and_convert(&error))?;
    Ok(found.filter(|bucket| bucket.access.owner == tenant.id))
}

/// Returns whether an ETag or an id has nothing but quotes and spaces.
pub(crate) fn is_blank(value: &[u8]) -> bool {
    value.iter().all(|byte| *byte == b'"' || byte.is_ascii_whitespace())
}

/// Returns the token for the page after the entry with this name and id. No name has NUL.
pub(crate) fn page_token(name: &str, id: Option<&str>) -> String {
    URL_SAFE_NO_PAD.encode([name, "\0", id.unwrap_or_default()].concat())
}

fn unreadable(reason: &str) -> Refusal {
    match reason.strip_prefix("unknown field `").and_then(|rest| rest.split_once('`')) {
        Some((field, _)) => Refusal::not_implemented(&format!("The field {field:.MESSAGE_CHARS_MAX$}")),
        None => Refusal::bad_request(format!("The body cannot be read: {reason:.MESSAGE_CHARS_MAX$}."))
            .with_code("CannotParseRequest"),
    }
}

fn parse_query(query: &str) -> Result<Vec<(String, String)>, Refusal> {
    let decode = |text| {
        let text = form_decode(text).ok().and_then(|bytes| String::from_utf8(bytes.into_owned()).ok());
        text.filter(|text| !text.contains('\0'))
            .ok_or_else(|| Refusal::bad_request("The query must be percent-encoded UTF-8 without NUL."))
    };
    let mut parameters: Vec<(String, String)> = Vec::new();
    for (index, pair) in query.split('&').enumerate() {
        if index == PARAMETERS_MAX {
            return Err(Refusal::bad_request("The query has too many parameters."));
        }
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        if value.is_empty() {
            // Without the parameter, a delete would hit the current version.
            if decode(name).is_ok_and(|name| name == "versionId") {
                return Err(Refusal::bad_request("The parameter versionId is empty."));
            }
            continue;
        }
        let name = decode(name)?;
        match parameters.iter_mut().find(|(known, _)| *known == name) {
            Some((_, list)) if name == "fields" => *list = format!("{list},{}", decode(value)?),
            Some(_) => return Err(Refusal::bad_request(format!("The parameter {name} is repeated."))),
            None => parameters.push((name, decode(value)?)),
        }
    }
    Ok(parameters)
}

#[cfg(test)]
mod tests {
    use super::parse_query;

    #[test]
    fn only_fields_may_be_repeated() {
        let parsed = parse_query("fields=a&prefix=&start=x+%2B&fields=b").expect("a query");
        assert_eq!(parsed, [("fields".to_owned(), "a,b".to_owned()), ("start".to_owned(), "x +".to_owned())]);
        for query in ["prefix=a&prefix=b", "prefix=%00", "prefix=%zz", "versionId=", "versionId", &"&".repeat(40)] {
            assert!(parse_query(query).is_err(), "{query}");
        }
    }
}
