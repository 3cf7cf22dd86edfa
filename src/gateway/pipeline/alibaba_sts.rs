//! Authenticates a call to Alibaba's STS, and hands it to `cairn-iam`.

use cairn_iam::{Parameters, QueryCall};
use cairn_model::identity::UsedService;
use cairn_s3::S3Error;
use cairn_s3::auth::RpcClaim;
use cairn_s3::oss::rpc::rpc_response;
use http::StatusCode;

use super::authenticate::{Authenticated, verify_claim};
use super::incoming::{BodySpelling, IncomingRequest};
use crate::access::CommonValues;
use crate::request::Answer;

pub(super) async fn serve_alibaba_sts(incoming: &IncomingRequest<'_>, form: &[u8]) -> Result<Answer, S3Error> {
    incoming.arrival.body_spelling.get_or_init(|| BodySpelling::AlibabaSts);
    let (gateway, head) = (incoming.arrival.gateway, incoming.arrival.head());
    // This comes first, because it limits the number of parameters.
    let parameters = Parameters::parse(head.query, form)?;
    let RpcClaim { claim, action } = RpcClaim::parse(&head, form, gateway.context().clock.wall())?;
    let Authenticated { caller, signature, .. } = verify_claim(gateway, claim, UsedService::Sts).await?;
    incoming.report_caller(&caller);
    incoming.arrival.admit().await?;
    let exchange = incoming.exchange(caller, signature);
    let call = QueryCall {
        parameters: &parameters,
        caller: exchange.caller.identity(),
        is_form_signed: true,
        context: &CommonValues(&exchange),
        request_id: exchange.request_id.as_str(),
    };
    let result = gateway.iam().answer_alibaba(&action, call).await?;
    Ok(rpc_response(StatusCode::OK, result, call.request_id).into())
}
