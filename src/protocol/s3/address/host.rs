//! The host to which a request was sent.

use http::HeaderMap;
use http::header::HOST;
use http::uri::Scheme;

use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;

/// Returns the host as sent, including the port. HTTP/1.1 demands exactly one `Host` header. If the request line
/// contains a host too, as in `GET http://host/path`, both must be the same.
pub fn request_host<'a>(head: &RequestHead<'a>) -> Result<&'a str, S3Error> {
    match (header_host(head.headers)?, head.authority) {
        (Some(host), Some(authority)) if !host.eq_ignore_ascii_case(authority) => {
            Err(refused("The Host header does not match the host of the request target"))
        }
        (Some(host), _) => Ok(host),
        (None, Some(authority)) => Ok(authority),
        (None, None) => Err(refused("Missing required header for this request: Host")),
    }
}

/// Returns the host in lower case, without its port and without a final dot.
pub fn host_name(head: &RequestHead<'_>) -> Result<String, S3Error> {
    Ok(without_port(request_host(head)?).trim_end_matches('.').to_ascii_lowercase())
}

/// Returns the host without its port. An IPv6 address keeps its brackets.
pub(crate) fn without_port(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    }
}

/// Returns the URL to which a request was sent, without its query.
pub fn request_url(head: &RequestHead<'_>, scheme: &Scheme) -> Result<String, S3Error> {
    Ok(format!("{scheme}://{}{}", request_host(head)?, head.path))
}

fn header_host(headers: &HeaderMap) -> Result<Option<&str>, S3Error> {
    let mut values = headers.get_all(HOST).iter();
    let first = values.next();
    if values.next().is_some() {
        return Err(refused("Only one Host header is allowed"));
    }
    let text = first.map(|host| host.to_str().map_err(|_| refused("The Host header is not text"))).transpose()?;
    match text {
        Some("") => Err(refused("The Host header is empty")),
        other => Ok(other),
    }
}

fn refused(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, message)
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue, Method, Uri};

    use super::{RequestHead, Scheme, request_url};

    #[test]
    fn the_url_is_the_one_that_the_client_used() {
        let uri: Uri = "/b/a%2Fb?uploadId=1".parse().expect("a target");
        let mut headers = HeaderMap::new();
        headers.insert("host", HeaderValue::from_static("s3.example.org:9000"));
        headers.insert("x-forwarded-proto", HeaderValue::from_static("https"));
        let url = |scheme| request_url(&RequestHead::new(&Method::POST, &uri, &headers), &scheme).expect("a host");
        assert_eq!(url(Scheme::HTTP), "http://s3.example.org:9000/b/a%2Fb");
        assert_eq!(url(Scheme::HTTPS), "https://s3.example.org:9000/b/a%2Fb");
    }
}
