//! `Sts`: `POST /` with a URL-encoded form

use cairn_types::{AccountId, BucketName, ObjectKey};
use http::StatusCode;

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, S3Route, ServiceRoot};
use super::{BodyKind, OperationName, S3Operation};
use crate::address::form_decode;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::STS_BODY_BYTES_MAX;
use crate::response::{IntoResponse, Response};
use crate::xml::XmlWriter;

/// STS has its own XML namespace.
const NAMESPACE: &str = "https://sts.amazonaws.com/doc/2011-06-15/";

/// A call to STS (AWS's Security Token Service) on the S3 port. The action is in the body ([`StsAction::parse`]).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Sts;

impl S3Operation for Sts {
    const NAME: OperationName<Self> = OperationName::Own("Sts");
    const ROUTE: S3Route = S3Route::POST.if_content_type("application/x-www-form-urlencoded");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ServiceRoot;
    type Output = GetCallerIdentityOutput;

    fn parse(_: RequestParameters<'_>, _: ServiceRoot) -> Result<Self, S3Error> {
        Ok(Self)
    }

    fn bucket(&self) -> Option<&BucketName> {
        None
    }

    fn key(&self) -> Option<&ObjectKey> {
        None
    }

    fn body(&self) -> BodyKind {
        BodyKind::Document { bytes_max: STS_BODY_BYTES_MAX }
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StsAction {
    /// Returns the identity that signed the request. Needs no permission.
    GetCallerIdentity,
}

impl StsAction {
    /// Reads the form.
    ///
    /// # Errors
    ///
    /// `NotImplemented` for other actions, `InvalidRequest` for a form without exactly one action.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let bad = || S3Error::with_message(S3ErrorCode::InvalidRequest, "The form must have exactly one valid Action");
        let text = std::str::from_utf8(body).map_err(|_| bad())?;
        let mut actions = text.split('&').filter_map(|pair| pair.strip_prefix("Action="));
        let (Some(action), None) = (actions.next(), actions.next()) else { return Err(bad()) };
        let action = form_decode(action).map_err(|_| bad())?;
        match action.as_ref() {
            b"GetCallerIdentity" => Ok(Self::GetCallerIdentity),
            b"" => Err(bad()),
            _ => Err(S3Error::not_implemented_operation()),
        }
    }
}

/// The identity that signed the request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetCallerIdentityOutput {
    pub arn: String,
    pub user_id: String,
    pub account: AccountId,
    pub request_id: String,
}

impl IntoResponse for GetCallerIdentityOutput {
    fn into_response(self) -> Response {
        let request_id = &self.request_id;
        let mut xml = XmlWriter::in_namespace("GetCallerIdentityResponse", NAMESPACE);
        xml.open("GetCallerIdentityResult").text("Arn", &self.arn).text("UserId", &self.user_id);
        xml.value("Account", self.account).close();
        xml.open("ResponseMetadata").text("RequestId", request_id).close();
        let mut response = Response::xml(StatusCode::OK, xml.finish());
        response.head.text("content-type", "text/xml");
        response.head.text("x-amzn-requestid", request_id);
        response
    }
}

/// Builds an error in the format that clients of STS expect.
pub fn sts_error_response(error: &S3Error, request_id: &str) -> Response {
    let status = error.code.status();
    let mut xml = XmlWriter::in_namespace("ErrorResponse", NAMESPACE);
    let side = if status.is_server_error() { "Receiver" } else { "Sender" };
    xml.open("Error").text("Type", side).text("Code", error.code.as_str()).text("Message", &error.message).close();
    xml.text("RequestId", request_id);
    let mut response = Response::xml(status, xml.finish());
    response.head.text("content-type", "text/xml");
    response.head.text("x-amzn-requestid", request_id);
    response
}

#[cfg(test)]
mod tests {
    use cairn_types::AccountId;

    use super::{GetCallerIdentityOutput, StsAction, sts_error_response};
    use crate::error::{S3Error, S3ErrorCode};
    use crate::response::IntoResponse;

    #[test]
    fn only_get_caller_identity_is_built() {
        let good = StsAction::parse(b"Action=GetCallerIdentity&Version=2011-06-15");
        assert_eq!(good, Ok(StsAction::GetCallerIdentity));
        for (form, code) in [
            (&b"Version=2011-06-15&Action=AssumeRole"[..], S3ErrorCode::NotImplemented),
            (b"Action=ListUsers", S3ErrorCode::NotImplemented),
            (b"", S3ErrorCode::InvalidRequest),
            (b"Action=", S3ErrorCode::InvalidRequest),
            (b"Action=%zz", S3ErrorCode::InvalidRequest),
            (b"Action=GetCallerIdentity&Action=AssumeRole", S3ErrorCode::InvalidRequest),
            (b"\xff", S3ErrorCode::InvalidRequest),
        ] {
            assert_eq!(StsAction::parse(form).expect_err("refused").code, code);
        }
    }

    #[test]
    fn sts_responses_use_the_sts_xml_format() {
        let output = GetCallerIdentityOutput {
            arn: "arn:aws:iam::000000000007:root".into(),
            user_id: "000000000007".into(),
            account: AccountId { number: 7 },
            request_id: "R".into(),
        };
        let response = output.into_response();
        assert!(response.document_text().contains(
            "<GetCallerIdentityResult><Arn>arn:aws:iam::000000000007:root</Arn><UserId>000000000007</UserId>\
             <Account>000000000007</Account></GetCallerIdentityResult><ResponseMetadata><RequestId>R</RequestId>"
        ));
        let error = sts_error_response(&S3Error::new(S3ErrorCode::NotImplemented), "R");
        assert_eq!(error.head.status.as_u16(), 501);
        assert!(error.document_text().contains("<Error><Type>Receiver</Type><Code>NotImplemented</Code>"));
    }
}
