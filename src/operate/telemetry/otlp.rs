//! Encodes spans in the OpenTelemetry protocol (OTLP). The messages have only the fields that Cairn sends.
//! `tests/clients/test_traces.py` decodes them with the official definitions.

use std::time::{SystemTime, UNIX_EPOCH};

use cairn_runtime::Instant;
use cairn_runtime::trace::{Attribute, SpanData};
use prost::Message;

const STATUS_ERROR: i32 = 2;

/// Returns the body of an export request. `process` holds the attributes that all spans share.
pub(super) fn encode(process: &[(&'static str, String)], spans: impl Iterator<Item = SpanData>) -> Vec<u8> {
    // Use `SystemTime` instead of `Clock::wall`, which counts only whole milliseconds. Many spans are shorter than a
    // millisecond.
    let (now, wall) = (Instant::now(), SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default());
    let unix_nanos = |then: Instant| wall.saturating_sub(now - then).as_nanos() as u64;
    let spans = spans.map(|span| Span {
        trace_id: span.id.trace.into(),
        span_id: span.id.span.get().to_be_bytes().into(),
        parent_span_id: span.parent.map(|parent| parent.get().to_be_bytes().into()).unwrap_or_default(),
        name: span.name,
        kind: span.kind as i32,
        start_time_unix_nano: unix_nanos(span.began),
        end_time_unix_nano: unix_nanos(span.ended),
        attributes: span.attributes.into_iter().map(|(key, value)| key_value(key, value)).collect(),
        status: span.has_failed.then_some(Status { code: STATUS_ERROR }),
    });
    let attributes = process.iter().map(|(key, text)| key_value(key, Attribute::Text(text.clone()))).collect();
    let scope_spans = vec![ScopeSpans { scope: Scope { name: "cairn".to_owned() }, spans: spans.collect() }];
    let resource_spans = vec![ResourceSpans { resource: Resource { attributes }, scope_spans }];
    ExportTraceServiceRequest { resource_spans }.encode_to_vec()
}

fn key_value(key: &str, value: Attribute) -> KeyValue {
    let value = match value {
        Attribute::Text(text) => AnyValue { string_value: Some(text), int_value: None },
        Attribute::Number(number) => AnyValue { string_value: None, int_value: Some(number as i64) },
    };
    KeyValue { key: key.to_owned(), value }
}

#[derive(Message)]
struct ExportTraceServiceRequest {
    #[prost(message, repeated, tag = "1")]
    resource_spans: Vec<ResourceSpans>,
}

#[derive(Message)]
struct ResourceSpans {
    #[prost(message, required, tag = "1")]
    resource: Resource,
    #[prost(message, repeated, tag = "2")]
    scope_spans: Vec<ScopeSpans>,
}

#[derive(Message)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<KeyValue>,
}

#[derive(Message)]
struct ScopeSpans {
    #[prost(message, required, tag = "1")]
    scope: Scope,
    #[prost(message, repeated, tag = "2")]
    spans: Vec<Span>,
}

#[derive(Message)]
struct Scope {
    #[prost(string, tag = "1")]
    name: String,
}

#[derive(Message)]
struct Span {
    #[prost(bytes, tag = "1")]
    trace_id: Vec<u8>,
    #[prost(bytes, tag = "2")]
    span_id: Vec<u8>,
    #[prost(bytes, tag = "4")]
    parent_span_id: Vec<u8>,
    #[prost(string, tag = "5")]
    name: String,
    #[prost(int32, tag = "6")]
    kind: i32,
    #[prost(fixed64, tag = "7")]
    start_time_unix_nano: u64,
    #[prost(fixed64, tag = "8")]
    end_time_unix_nano: u64,
    #[prost(message, repeated, tag = "9")]
    attributes: Vec<KeyValue>,
    #[prost(message, optional, tag = "15")]
    status: Option<Status>,
}

#[derive(Message)]
struct Status {
    #[prost(int32, tag = "3")]
    code: i32,
}

#[derive(Message)]
struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, required, tag = "2")]
    value: AnyValue,
}

/// The value of an attribute. Exactly one field is set.
#[derive(Message)]
struct AnyValue {
    #[prost(string, optional, tag = "1")]
    string_value: Option<String>,
    #[prost(int64, optional, tag = "3")]
    int_value: Option<i64>,
}
