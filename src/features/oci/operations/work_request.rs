//! `/workRequests/ID`: the receipt of a copy. Only a finished copy gets an id, so the id needs no storage.

use cairn_dialects::{Answer, Refusal};
use cairn_model::identity::TenancyId;
use cairn_types::UnixMillis;
use serde_json::json;

use crate::error::{conflict, not_found};
use crate::request::Request;
use crate::spelling::json_answer;

fn prefix(request: &Request<'_>) -> String {
    format!("ocid1.objectstorageworkrequest.oc1..{}", request.session.tenant.number)
}

/// Returns an id of the account's number, the time in 12 hexadecimal digits, and 16 random ones.
pub(super) fn new_id(request: &Request<'_>) -> String {
    format!("{}{:012x}{:016x}", prefix(request), request.now().0, request.model.context().entropy.u64())
}

/// Returns when the copy was finished.
fn parse(request: &Request<'_>, id: &str) -> Result<UnixMillis, Refusal> {
    request.takes_headers(&[])?;
    // The id has the account of the bucket, and a caller of another account may have made the copy.
    let digits = id.strip_prefix("ocid1.objectstorageworkrequest.oc1..").filter(|digits| digits.len() == 40);
    let time = digits.and_then(|digits| u64::from_str_radix(digits.get(12..24)?, 16).ok());
    let is_plausible = |time: &u64| *time <= request.now().0 + crate::limits::CLOCK_SKEW_MAX.as_secs() * 1_000;
    time.filter(is_plausible).map(UnixMillis).ok_or_else(|| not_found("There is no such work request."))
}

pub(super) fn get(request: &Request<'_>, id: &str) -> Result<Answer, Refusal> {
    let time = parse(request, id)?.to_string();
    Ok(json_answer(&json!({
        "id": id,
        "operationType": "COPY_OBJECT",
        "status": "COMPLETED",
        "compartmentId": TenancyId(request.session.tenant.number).to_string(),
        "resources": [],
        "percentComplete": 100.0,
        "timeAccepted": time,
        "timeStarted": time,
        "timeFinished": time,
    })))
}

pub(super) fn list_entries(request: &Request<'_>, id: &str) -> Result<Answer, Refusal> {
    parse(request, id)?;
    Ok(json_answer(&json!([])))
}

pub(super) fn cancel(request: &Request<'_>, id: &str) -> Result<Answer, Refusal> {
    parse(request, id)?;
    Err(conflict("The work request is finished."))
}
