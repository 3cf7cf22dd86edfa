//! The lines of the access log. `docs/operate/monitoring.md` describes the fields.
//!
//! # Invariants
//! No secret is logged (X5 in `docs/internals/invariants.md`). A line has only the fields of `AccessLine`. The query,
//! the headers and the form fields can contain signatures, tokens and SSE-C keys. So the log never copies a complete
//! query, all headers or all form fields.

use std::fmt::Debug;
use std::net::IpAddr;

use serde::Serialize;

/// Receives one line for each request.
pub trait AccessLog: Debug + Send + Sync + 'static {
    /// `line` is a JSON object and has no line break. The method must return at once, even if it has to drop the line.
    fn write(&self, line: &[u8]);
}

#[derive(Serialize)]
pub(crate) struct AccessLine<'a> {
    pub(crate) time: String,
    pub(crate) request_id: &'a str,
    pub(crate) client: IpAddr,
    pub(crate) account: Option<String>,
    pub(crate) user: Option<&'a str>,
    pub(crate) operation: &'a str,
    pub(crate) namespace: Option<&'a str>,
    pub(crate) bucket: Option<&'a str>,
    pub(crate) key: Option<&'a str>,
    pub(crate) status: Option<u16>,
    pub(crate) error_code: Option<&'a str>,
    pub(crate) received_bytes: u64,
    pub(crate) sent_bytes: u64,
    pub(crate) complete: bool,
    pub(crate) first_byte_us: Option<u128>,
    pub(crate) last_byte_us: u128,
    pub(crate) trace_id: Option<String>,
}
