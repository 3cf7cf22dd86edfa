//! `?bulk-delete`, and the report that it shares with the delete of a large object.

use std::collections::VecDeque;

use cairn_dialects::{Answer, Refusal, Sender, Session};
use cairn_s3::address::encode_key;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BUCKET_NAME_BYTES_MAX, KEY_BYTES_MAX};
use futures::{StreamExt, stream};
use http::{Method, StatusCode};
use percent_encoding::percent_decode;
use serde_json::{Map, Value, json};

use crate::errors::{malformed, status_line, status_of};
use crate::format::{self, Format, XML_DECLARATION, push_element};
use crate::limits::{BULK_BODY_BYTES_MAX, BULK_DELETES_MAX, BULK_FAILURES_MAX, DELETES_AT_ONCE};
use crate::request::{Query, Request, decode};
use crate::route::{ObjectPath, Resource};
use crate::{container, object};

pub(crate) fn is_requested(method: &Method, query: &Query) -> bool {
    query.has("bulk-delete") && matches!(*method, Method::POST | Method::DELETE)
}

/// Deletes the objects and then the containers that the lines of the body name.
pub(crate) async fn delete(request: &Request<'_>) -> Result<Answer, Refusal> {
    let session = &request.session;
    // One request would otherwise let a stranger cause thousands of access checks.
    if matches!(session.sender, Sender::Anonymous) {
        return Err(S3ErrorCode::AccessDenied.into());
    }
    let format = Format::of(request)?;
    let body = session.read_document(BULK_BODY_BYTES_MAX).await?;
    let lines: Vec<&[u8]> = body
        .split(|byte| *byte == b'\n')
        .map(<[u8]>::trim_ascii)
        .filter(|line| !line.is_empty())
        .take(BULK_DELETES_MAX + 1)
        .collect();
    let mut report = Report::default();
    if lines.is_empty() {
        report.give_up(StatusCode::BAD_REQUEST, "Invalid bulk delete.".to_owned());
    } else if lines.len() > BULK_DELETES_MAX {
        let message = format!("Maximum Bulk Deletes: {BULK_DELETES_MAX} per request");
        report.give_up(StatusCode::PAYLOAD_TOO_LARGE, message);
    } else {
        delete_lines(session, &lines, &mut report).await;
    }
    Ok(report.answer(format))
}

async fn delete_lines(session: &Session<'_>, lines: &[&[u8]], report: &mut Report) {
    let mut objects = Vec::new();
    let mut containers = Vec::new();
    for line in lines {
        match resource_of(line) {
            Ok(Resource::Object(path)) => objects.push((shown(line), path)),
            Ok(Resource::Container(name)) => containers.push((shown(line), name)),
            Ok(Resource::Account) => {}
            Err(refusal) => report.note(shown(line), Err(refusal)),
        }
    }
    report.delete_all(objects.iter().map(|(line, path)| (line.clone(), delete_object(session, path))).collect()).await;
    for (line, name) in containers {
        if report.failure.is_none() {
            report.note(line, container::delete(session, &name).await.map_err(Refusal::from));
        }
    }
}

async fn delete_object(session: &Session<'_>, path: &ObjectPath) -> Result<(), S3Error> {
    Box::pin(object::delete(session, path, None)).await.map(drop)
}

fn resource_of(line: &[u8]) -> Result<Resource, Refusal> {
    let path = str::from_utf8(line).ok().and_then(decode).ok_or_else(|| malformed("Invalid UTF8 or contains NULL"))?;
    Resource::parse(path.trim_start_matches('/'))
}

/// Returns a line as the report repeats it: percent-encoded once, and no longer than a valid path.
fn shown(line: &[u8]) -> String {
    let decoded: Vec<u8> = percent_decode(line).take(BUCKET_NAME_BYTES_MAX + KEY_BYTES_MAX + 2).collect();
    encode_key(&String::from_utf8_lossy(&decoded)).into_owned()
}

/// The outcome of many deletes. As in Swift, its answer has status 200, and only the body tells of failures.
#[derive(Default)]
pub(crate) struct Report {
    deleted: usize,
    not_found: usize,
    /// Percent-encoded names, each with its status.
    errors: Vec<(String, StatusCode)>,
    /// The reason for which the request as a whole has failed.
    failure: Option<(StatusCode, String)>,
}

impl Report {
    /// Runs deletes, each of which comes with its name for the report.
    pub(crate) async fn delete_all(&mut self, deletes: Vec<(String, impl Future<Output = Result<(), S3Error>>)>) {
        let (mut names, mut deletes): (VecDeque<_>, Vec<_>) = deletes.into_iter().unzip();
        while !deletes.is_empty() && self.failure.is_none() {
            let batch: Vec<_> = deletes.drain(..deletes.len().min(BULK_FAILURES_MAX)).collect();
            let outcomes: Vec<_> = stream::iter(batch).buffered(DELETES_AT_ONCE).collect().await;
            for (name, outcome) in names.drain(..outcomes.len()).zip(outcomes) {
                self.note(name, outcome.map_err(Refusal::from));
            }
        }
    }

    pub(crate) fn give_up(&mut self, status: StatusCode, reason: String) {
        self.failure = Some((status, reason));
    }

    pub(crate) fn note(&mut self, name: String, outcome: Result<(), Refusal>) {
        match outcome.map_err(|refusal| status_of(&refusal)) {
            Ok(()) => self.deleted += 1,
            Err(StatusCode::NOT_FOUND) => self.not_found += 1,
            Err(_) if self.errors.len() == BULK_FAILURES_MAX => {
                self.give_up(StatusCode::BAD_REQUEST, "Max delete failures exceeded".to_owned());
            }
            Err(status) => self.errors.push((name, status)),
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        !self.errors.is_empty() || self.failure.is_some()
    }

    pub(crate) fn answer(&self, format: Format) -> Answer {
        let (status, message) = match &self.failure {
            Some((status, message)) => (*status, message.as_str()),
            None if self.errors.iter().any(|(_, status)| status.is_server_error()) => (StatusCode::BAD_GATEWAY, ""),
            None if self.has_failed() => (StatusCode::BAD_REQUEST, ""),
            None => (StatusCode::OK, ""),
        };
        let fields = [
            ("Number Deleted", self.deleted.into()),
            ("Number Not Found", self.not_found.into()),
            ("Response Body", message.into()),
            ("Response Status", status_line(status).into()),
        ];
        let errors: Vec<_> = self.errors.iter().map(|(name, status)| [name.clone(), status_line(*status)]).collect();
        format::document(StatusCode::OK, format.content_type(), document(format, "delete", &fields, &errors))
    }
}

/// Writes a report with `fields`, and with `errors` as pairs of a name and a status. XML wraps it in `root`.
pub(crate) fn document(format: Format, root: &str, fields: &[(&str, Value)], errors: &[[String; 2]]) -> String {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match format {
        Format::Json => {
            let mut all: Map<_, _> = fields.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
            all.insert("Errors".to_owned(), json!(errors));
            Value::Object(all).to_string()
        }
        Format::Plain => {
            let fields = fields.iter().map(|(name, value)| format!("{name}: {}\n", text(value)));
            let errors = errors.iter().map(|[name, status]| format!("{name}, {status}\n"));
            fields.chain(["Errors:\n".to_owned()]).chain(errors).collect()
        }
        Format::Xml(_) => {
            let mut out = format!("{XML_DECLARATION}<{root}>");
            for (name, value) in fields {
                push_element(&mut out, &name.to_ascii_lowercase().replace(' ', "_"), &text(value));
            }
            out.push_str("<errors>");
            for [name, status] in errors {
                out.push_str("<object>");
                push_element(&mut out, "name", name);
                push_element(&mut out, "status", status);
                out.push_str("</object>");
            }
            out + &format!("</errors></{root}>\n")
        }
    }
}
