//! `/n` and `/n/NAMESPACE`: the account's name in URLs, and the compartments that its new buckets get.

use cairn_dialects::{Answer, Refusal};
use cairn_s3::operation::{DescribeAccount, UpdateAccount};
use serde::Deserialize;
use serde_json::json;

use crate::request::Request;
use crate::spelling::{compartment_id, json_answer, parse_compartment};

pub(super) fn name(request: &Request<'_>) -> Result<Answer, Refusal> {
    request.takes_parameters(&["compartmentId"])?;
    request.takes_headers(&[])?;
    if let Some(id) = request.parameter("compartmentId") {
        parse_compartment(&request.session.tenant, id)?;
    }
    Ok(json_answer(&request.namespace()))
}

pub(super) async fn defaults(request: &Request<'_>) -> Result<Answer, Refusal> {
    request.takes_nothing()?;
    request.member()?;
    let account = request.session.run_unrouted(DescribeAccount).await?;
    let tenant = &request.session.tenant;
    Ok(json_answer(&json!({
        "namespace": request.namespace(),
        "defaultS3CompartmentId": compartment_id(tenant, account.s3_compartment),
        "defaultSwiftCompartmentId": compartment_id(tenant, account.swift_compartment),
    })))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Defaults {
    default_s3_compartment_id: Option<String>,
    default_swift_compartment_id: Option<String>,
}

pub(super) async fn update_defaults(request: &Request<'_>) -> Result<Answer, Refusal> {
    request.takes_nothing()?;
    request.member()?;
    let sent: Defaults = request.json().await?;
    let parse = |id: Option<String>| id.map(|id| parse_compartment(&request.session.tenant, &id)).transpose();
    let update = UpdateAccount {
        s3_compartment: parse(sent.default_s3_compartment_id)?,
        swift_compartment: parse(sent.default_swift_compartment_id)?,
        ..UpdateAccount::default()
    };
    request.session.run_unrouted(update).await?;
    defaults(request).await
}
