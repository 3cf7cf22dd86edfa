//! Sends a trace to `mc admin trace`, as one endless answer.

use std::sync::Arc;

use bytes::Bytes;
use cairn_activity::minio::{ONLY_S3, TraceOptions, remark};
use cairn_activity::{Activity, ActivityError, TracePage, TraceReader};
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::ResponseBody;
use cairn_model::identity::{AdminRight, AdminValues, Identity};
use cairn_model::lasting::{Work, review};
use cairn_s3::response::ResponseHead;
use cairn_s3::{RequestHead, S3Error};
use futures::{StreamExt, stream};
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, StatusCode};

use crate::gateway::Gateway;
use crate::request::Answer;

pub(super) const TRACE_RIGHTS: [AdminRight<'static>; 2] =
    [AdminRight::to_administer("trace/start"), AdminRight::to_administer("trace/read")];

/// Answers a caller who has [`TRACE_RIGHTS`]. For this call, `mc` discards the body of an error. So a trace that cannot
/// start gets the status 200 too, and one line with the reason.
pub(super) async fn answer_trace(
    gateway: &Gateway,
    caller: Arc<Identity>,
    client: Client,
    head: &RequestHead<'_>,
) -> Answer {
    let body = start(gateway, caller, client, head).await.unwrap_or_else(|error| {
        let text = format!("The trace cannot start: {error}");
        ResponseBody::Whole(remark(&text, gateway.context().clock.wall()).into())
    });
    let mut head = ResponseHead::new(StatusCode::OK);
    head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    head.headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    // Asks nginx to pass each line on at once.
    head.headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    Answer { head, body }
}

async fn start(
    gateway: &Gateway,
    caller: Arc<Identity>,
    client: Client,
    head: &RequestHead<'_>,
) -> Result<ResponseBody, ActivityError> {
    let options = TraceOptions::parse(head.query.unwrap_or_default())?;
    let Some(activity) = gateway.activity().filter(|_| options.wants_s3).cloned() else {
        return Err(ActivityError::Invalid(ONLY_S3.to_owned()));
    };
    let page = activity.start_trace(options.filter.clone()).await?;
    tracing::info!(operation = "trace", credential = caller.access_key(), "administrative operation of MinIO done");

    let now = gateway.context().clock.wall();
    let warning = if options.wants_other_kinds { remark(ONLY_S3, now) } else { String::new() };
    let gateway = gateway.clone();
    let headers = head.headers.clone();
    let reader = TraceReader::default();
    let mut trace = Trace { gateway: gateway.clone(), activity, caller, client, headers, options, reader };
    let first = Bytes::from(warning + &trace.text_of(&page));
    let rest = stream::unfold(Some(trace), |trace| async {
        let mut trace = trace?;
        Some(match trace.next_text().await {
            Ok(text) => (Bytes::from(text), Some(trace)),
            Err(reason) => {
                (Bytes::from(remark(&format!("The trace ends: {reason}"), trace.gateway.context().clock.wall())), None)
            }
        })
    });
    let pieces = stream::iter([first]).chain(rest).map(Ok).take_until(async move { gateway.until_stopping().await });
    Ok(ResponseBody::Unbounded(Box::pin(pieces)))
}

struct Trace {
    gateway: Gateway,
    activity: Arc<Activity>,
    caller: Arc<Identity>,
    client: Client,
    headers: HeaderMap,
    options: TraceOptions,
    reader: TraceReader,
}

impl Trace {
    /// Returns the next lines, or the reason why the trace ends.
    async fn next_text(&mut self) -> Result<String, String> {
        let page = match &self.reader.place {
            Some((trace, from)) => self.activity.read_trace(trace, *from).await,
            None => self.activity.start_trace(self.options.filter.clone()).await,
        };
        self.check_right().await.map_err(|error| error.message)?;
        Ok(self.text_of(&page.map_err(|error| error.to_string())?))
    }

    /// Decides the right again before each page is sent, because the call can outlast its credentials and its right.
    async fn check_right(&mut self) -> Result<(), S3Error> {
        let now = self.gateway.context().clock.wall();
        let work = Work::Request { caller: Some(&self.caller), owner: None, valid_at: now };
        if let Some(present) = review(self.gateway.identities(), work).await? {
            self.caller = present;
        }
        let values = AdminValues { caller: &self.caller, client: self.client, headers: &self.headers, now };
        Ok(TRACE_RIGHTS.iter().try_for_each(|right| self.caller.require_admin_right(*right, &values))?)
    }

    /// The text ends with a space, so that even an empty page keeps the connection open.
    fn text_of(&mut self, page: &TracePage) -> String {
        let now = self.gateway.context().clock.wall();
        let remarks = self.reader.advance(page).into_iter().map(|text| remark(&text, now));
        let lines = page.lines.iter().filter_map(|line| self.options.encode(line));
        lines.chain(remarks).collect::<String>() + " "
    }
}
