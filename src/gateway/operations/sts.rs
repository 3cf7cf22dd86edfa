//! Hands a call to STS or IAM to `cairn-iam`, which checks its rights.

use cairn_iam::{Parameters, QueryCall};
use cairn_s3::S3Error;
use cairn_s3::operation::QueryApi;
use cairn_s3::response::IntoResponse;

use crate::access::CommonValues;
use crate::request::{Answer, Exchange};

/// Answers `POST /`. The URL-encoded `form` or the query names the action.
pub(crate) async fn serve_sts(exchange: &Exchange, form: &[u8], is_form_signed: bool) -> Result<Answer, S3Error> {
    let head = exchange.facts.head();
    let call = QueryCall {
        parameters: &Parameters::parse(head.query, form)?,
        caller: exchange.caller.identity(),
        is_form_signed,
        context: &CommonValues(exchange),
        request_id: exchange.request_id.as_str(),
    };
    Ok(exchange.gateway.iam().answer(QueryApi::of(head.headers), call).await?.into_response().into())
}
