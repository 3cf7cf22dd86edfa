//! The upload callback: a POST to the application once an object is stored. The uploader gets the application's answer.

mod template;

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_types::UnixMillis;
use http::header::{CONTENT_TYPE, HOST};
use http::{HeaderValue, Method, Request, Uri};
use md5::{Digest, Md5};
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};

use self::template::{BodyType, Template};
pub use self::template::{PictureFacts, UploadFacts};
use crate::dialect::Dialect;
use crate::error::{S3Error, S3ErrorCode};
use crate::form::FormFields;
use crate::head::RequestHead;
use crate::header::{RequestHeaders, format_http_date};
use crate::limits::{CALLBACK_PARAMETER_BYTES_MAX, CALLBACK_URLS_MAX};
use crate::query::Query;

/// `GET /?callbackPublicKey` returns the key that verifies callbacks. A path could also name an object.
pub const PUBLIC_KEY_QUERY: &str = "callbackPublicKey";

pub(crate) const CALLBACK_PARAMETERS: &[&str] = &["callback", "callback-var"];

#[derive(Clone, PartialEq, Debug)]
pub struct Callback {
    /// The receivers, which are tried in turn until one succeeds.
    pub urls: Vec<Uri>,
    host: Option<HeaderValue>,
    template: Template,
}

/// The parts of a callback that all its receivers get.
pub struct CallbackMessage<'a> {
    pub upload: UploadFacts<'a>,
    pub body: Bytes,
    pub public_key_url: String,
    pub now: UnixMillis,
}

pub fn asks_for_public_key(head: &RequestHead<'_>) -> bool {
    head.path == "/" && head.query == Some(PUBLIC_KEY_QUERY) && *head.method == Method::GET
}

impl Callback {
    /// Reads the callback in the headers or in the query of an upload.
    pub(crate) fn of_request(headers: &RequestHeaders<'_>, query: &Query) -> Result<Option<Box<Self>>, S3Error> {
        if headers.dialect() != Dialect::Oss {
            return Ok(None);
        }
        let read = |header: &'static str| -> Result<Option<Map<String, Value>>, S3Error> {
            let parameter = header.trim_start_matches("x-oss-");
            match (headers.nonempty(header)?, query.nonempty(parameter)) {
                (Some(_), Some(_)) => Err(invalid(format!("{parameter} is both in a header and in the query."))),
                (in_header, in_query) => in_header.or(in_query).map(decode).transpose(),
            }
        };
        let (callback, variables) = (read("x-oss-callback")?, read("x-oss-callback-var")?);
        let variables = variables.into_iter().flatten().map(variable).collect::<Result<_, _>>()?;
        callback.map(|object| Self::parse(&object, variables)).transpose()
    }

    /// Reads the callback in the fields `callback` and `x:NAME` of a form.
    pub(crate) fn of_form(fields: &FormFields) -> Result<Option<Box<Self>>, S3Error> {
        if fields.has_any(&["x-oss-callback", "x-oss-callback-var"]) {
            return Err(invalid("A form has its callback in the fields callback and x:NAME."));
        }
        let text = fields.get("callback").filter(|text| fields.dialect == Dialect::Oss && !text.is_empty());
        let variables = fields.iter().filter(|(name, _)| name.starts_with("x:"));
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        text.map(|text| Self::parse(&decode(text)?, variables.collect())).transpose()
    }

    fn parse(object: &Map<String, Value>, variables: BTreeMap<String, String>) -> Result<Box<Self>, S3Error> {
        object.iter().try_for_each(|(name, value)| check_member(name, value))?;
        let text = |name: &str| object.get(name).and_then(Value::as_str).filter(|text| !text.is_empty());
        let required = |name: &str| text(name).ok_or_else(|| invalid(format!("The callback lacks {name}.")));
        let urls = required("callbackUrl")?.split_terminator(';').map(parse_url).collect::<Result<Vec<_>, _>>()?;
        if urls.len() > CALLBACK_URLS_MAX {
            return Err(invalid(format!("callbackUrl may have at most {CALLBACK_URLS_MAX} URLs.")));
        }
        let host = text("callbackHost").map(|host| HeaderValue::from_bytes(host.as_bytes())).transpose();
        let host = host.map_err(|_| invalid("callbackHost is not a host name."))?;
        let template = Template::new(required("callbackBody")?, BodyType::parse(text("callbackBodyType"))?, variables)?;
        Ok(Box::new(Self { urls, host, template }))
    }

    /// Returns whether the body names `${imageInfo.*}`.
    pub fn describes_picture(&self) -> bool {
        self.template.describes_picture()
    }

    /// Returns the body with its variables replaced. Fails if it grows too long.
    pub fn body(&self, upload: &UploadFacts<'_>) -> Result<Bytes, S3Error> {
        self.template.fill(upload).map(Bytes::from)
    }

    /// Builds the request to one receiver. `signature` covers [`CallbackMessage::text_to_sign`].
    pub fn request(&self, url: &Uri, message: &CallbackMessage<'_>, signature: &[u8]) -> http::Result<Request<Bytes>> {
        let mut request = Request::post([url.path(), &query_of(url)].concat())
            .header("authorization", STANDARD.encode(signature))
            .header("content-md5", STANDARD.encode(Md5::digest(&message.body)))
            .header(CONTENT_TYPE, self.template.body_type.as_str())
            .header("date", format_http_date(message.now))
            .header("user-agent", "aliyun-oss-callback")
            .header("x-oss-bucket", message.upload.bucket)
            .header("x-oss-pub-key-url", STANDARD.encode(&message.public_key_url))
            .header("x-oss-request-id", message.upload.request_id)
            .header("x-oss-signature-version", "1.0")
            .header("x-oss-tag", "CALLBACK");
        if let Some(host) = &self.host {
            request = request.header(HOST, host);
        }
        request.body(message.body.clone())
    }
}

impl CallbackMessage<'_> {
    /// Returns the decoded path, the query as it is sent, a line break and the body.
    pub fn text_to_sign(&self, url: &Uri) -> Vec<u8> {
        let target = percent_decode_str(url.path()).chain(query_of(url).into_bytes());
        target.chain(*b"\n").chain(self.body.iter().copied()).collect()
    }
}

fn query_of(url: &Uri) -> String {
    url.query().map(|query| format!("?{query}")).unwrap_or_default()
}

fn decode(text: &str) -> Result<Map<String, Value>, S3Error> {
    if text.len() > CALLBACK_PARAMETER_BYTES_MAX {
        return Err(invalid(format!("callback and callback-var may have {CALLBACK_PARAMETER_BYTES_MAX} bytes each.")));
    }
    let object = STANDARD.decode(text.trim()).ok().and_then(|json| serde_json::from_slice(&json).ok());
    object.ok_or_else(|| invalid("callback and callback-var must be JSON objects in base64."))
}

fn variable(member: (String, Value)) -> Result<(String, String), S3Error> {
    match member {
        (name, Value::String(text)) if name.starts_with("x:") && !name.contains(char::is_uppercase) => Ok((name, text)),
        _ => Err(invalid("Each name in callback-var must be x:name in lower case, and each value must be a string.")),
    }
}

fn check_member(name: &str, value: &Value) -> Result<(), S3Error> {
    match name {
        "callbackUrl" | "callbackHost" | "callbackBody" | "callbackBodyType" => {
            if value.is_string() || value.is_null() { Ok(()) } else { Err(invalid(format!("{name} is not a string."))) }
        }
        // The server's name is sent in every TLS handshake, because the certificate is checked against it.
        "callbackSNI" => Ok(()),
        "signatureVersion" if value == "1.0" => Ok(()),
        _ => {
            let message = format!("The option {name} of callbacks is not implemented.");
            Err(S3Error::with_message(S3ErrorCode::NotImplemented, message))
        }
    }
}

fn parse_url(text: &str) -> Result<Uri, S3Error> {
    let text = text.trim();
    let has_scheme = text.split_once("://").is_some_and(|(start, _)| !start.contains(['/', '?']));
    let url = if has_scheme { text.parse::<Uri>() } else { format!("http://{text}").parse() };
    let is_usable = |url: &Uri| {
        let Some(authority) = url.authority() else { return false };
        // `Uri` takes a port such as 99999 for no port.
        let has_good_port = authority.port().is_some() || authority.as_str() == authority.host();
        matches!(url.scheme_str(), Some("http" | "https")) && has_good_port && !authority.as_str().contains('@')
    };
    url.ok().filter(is_usable).ok_or_else(|| invalid("Each callbackUrl must be an HTTP or HTTPS URL without a login."))
}

fn invalid(message: impl Into<String>) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidArgument, message.into()).element("ArgumentName", "callback")
}
