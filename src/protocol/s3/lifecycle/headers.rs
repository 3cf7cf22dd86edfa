//! The headers that tell clients about lifecycle rules.

use cairn_types::UnixMillis;
use http::StatusCode;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::{Lifecycle, LifecycleConfiguration, MinimumSize, Subject, Terms};
use crate::address::encode_key;
use crate::error::S3Error;
use crate::header::{RequestHeaders, format_http_date};
use crate::response::{IntoResponse, Response, ResponseHead};

pub const MINIMUM_SIZE_HEADER: &str = "x-amz-transition-default-minimum-object-size";

/// S3 sends `x-amz-abort-rule-id` as plain text. So only `%` and the characters outside printable ASCII are encoded.
const ESCAPED_IN_ABORT_RULE: &AsciiSet = &CONTROLS.add(b'%');

/// Says when a version will expire or an upload will be aborted, and by which rule.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemovalNotice {
    pub date: UnixMillis,
    pub rule_id: String,
}

impl Lifecycle {
    /// Returns the removal to tell a client about. The date counts real days, even if a test has shortened the day.
    pub fn notice(&self, subject: &Subject<'_>) -> Option<RemovalNotice> {
        let step = self.plan(subject, &Terms::default()).removal()?;
        Some(RemovalNotice { date: step.at, rule_id: self.rule_ids()[step.rule].clone() })
    }
}

impl ResponseHead {
    pub(crate) fn show_expiration(&mut self, notice: Option<&RemovalNotice>) {
        let Some(RemovalNotice { date, rule_id }) = notice else { return };
        let value = ["expiry-date=\"", &format_http_date(*date), "\", rule-id=\"", &encode_key(rule_id), "\""].concat();
        self.text("x-amz-expiration", &value);
    }

    pub(crate) fn show_abort(&mut self, notice: Option<&RemovalNotice>) {
        let Some(RemovalNotice { date, rule_id }) = notice else { return };
        self.text("x-amz-abort-date", &format_http_date(*date));
        self.text("x-amz-abort-rule-id", &utf8_percent_encode(rule_id, ESCAPED_IN_ABORT_RULE).to_string());
    }
}

impl MinimumSize {
    pub(crate) fn read(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        let Some(name) = headers.nonempty(MINIMUM_SIZE_HEADER)? else { return Ok(Self::default()) };
        let message = "The minimum object size must be all_storage_classes_128K or varies_by_storage_class";
        Self::from_name(name).ok_or_else(|| S3Error::invalid_argument(MINIMUM_SIZE_HEADER, name, message))
    }
}

impl IntoResponse for LifecycleConfiguration {
    fn into_response(self) -> Response {
        let mut response = Response::xml(StatusCode::OK, self.to_xml());
        if self.minimum_size != MinimumSize::None {
            response.head.text(MINIMUM_SIZE_HEADER, self.minimum_size.as_str());
        }
        response
    }
}
