//! `GetCallerIdentity`, the only operation of STS (the AWS Security Token Service) that Cairn implements.

use cairn_policy::Action;
use cairn_s3::operation::{GetCallerIdentityOutput, StsAction};
use cairn_s3::response::IntoResponse;
use cairn_s3::{S3Error, S3ErrorCode};

use crate::access::{Access, OnAccount};
use crate::request::{Answer, Exchange};

/// Authorises and answers `POST /`. The body `form` is URL-encoded and names the STS action.
pub(crate) async fn serve_sts(exchange: &Exchange, form: &[u8]) -> Result<Answer, S3Error> {
    OnAccount { action: Action::GetCallerIdentity }.authorise(exchange, None).await?;
    let StsAction::GetCallerIdentity = StsAction::parse(form)?;
    let principal = exchange.caller.principal();
    let (_, account) = exchange.require_account()?;
    let denied = || S3Error::new(S3ErrorCode::AccessDenied);
    let output = GetCallerIdentityOutput {
        arn: principal.arn().ok_or_else(denied)?,
        user_id: principal.unique_id().ok_or_else(denied)?,
        account,
        request_id: exchange.request_id.as_str().to_owned(),
    };
    Ok(output.into_response().into())
}
