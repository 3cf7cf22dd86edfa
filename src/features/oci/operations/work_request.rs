//! `/workRequests/ID`: the receipt of a copy. Only a finished copy gets an id, so the id needs no storage.

use cairn_dialects::{Answer, Refusal};
use cairn_model::identity::TenancyId;
use cairn_types::UnixMillis;
use serde_json::json;

use crate::error::{conflict, not_found};
use crate::request::Request;
use crate::spelling::json_answer;

const PREFIX: &str = "ocid1.objectstorageworkrequest.oc1..";

/// The purpose of the key that is derived from the cluster key.
const PURPOSE: &str = "oci work requests";

/// Returns an id that holds the present time. It is sealed, so a made-up id cannot pass for a finished copy.
pub(super) fn new_id(request: &Request<'_>) -> String {
    let key = request.model.cluster_key().wrapping(PURPOSE);
    let sealed = key.wrap(&[], request.model.context().entropy.bytes(), &request.now().0.to_be_bytes());
    format!("{PREFIX}{}", hex::encode(sealed))
}

/// Returns when the copy was finished.
fn parse(request: &Request<'_>, id: &str) -> Result<UnixMillis, Refusal> {
    request.takes_headers(&[])?;
    let open = || {
        let sealed = hex::decode(id.strip_prefix(PREFIX)?).ok()?;
        let time = request.model.cluster_key().wrapping(PURPOSE).unwrap(&[], &sealed).ok()?;
        Some(UnixMillis(u64::from_be_bytes(time.as_slice().try_into().ok()?)))
    };
    open().ok_or_else(|| not_found("There is no such work request."))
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
