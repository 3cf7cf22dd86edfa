//! The ids that a client can quote when reporting a problem with a request.

/// The two ids of a request. Every response has them in its headers. Error responses repeat them in the body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RequestIds<'a> {
    /// `x-amz-request-id`: identifies the request.
    pub request_id: &'a str,
    /// `x-amz-id-2`: identifies the gateway that answered.
    pub host_id: &'a str,
}
