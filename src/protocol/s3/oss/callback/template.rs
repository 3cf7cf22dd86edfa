//! The body of a callback, such as `key=${object}&size=${size}`. A value is escaped, so it cannot add a field.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::invalid;
use crate::auth::uri_encode;
use crate::error::S3Error;
use crate::limits::CALLBACK_BODY_BYTES_MAX;

#[derive(Clone, PartialEq, Debug)]
pub(super) struct Template {
    text: String,
    pub(super) body_type: BodyType,
    /// The client's own variables. Each name begins with `x:`.
    variables: BTreeMap<String, String>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum BodyType {
    Form,
    Json,
}

/// The values of the variables that describe an upload.
#[derive(Clone, Copy, Default)]
pub struct UploadFacts<'a> {
    pub bucket: &'a str,
    pub key: &'a str,
    /// Without quotes.
    pub etag: &'a str,
    pub size: u64,
    pub content_type: &'a str,
    pub crc64: Option<u64>,
    /// Whether the ETag is the MD5 of the bytes, unless it counts parts.
    pub is_unencrypted: bool,
    /// `None` if the object is not a picture.
    pub picture: Option<PictureFacts>,
    pub client_address: &'a str,
    pub request_id: &'a str,
    pub operation: &'a str,
}

#[derive(Clone, Copy)]
pub struct PictureFacts {
    pub width: u32,
    pub height: u32,
    pub format: &'static str,
}

/// A place in a JSON text.
#[derive(Clone, Copy, PartialEq)]
enum JsonPlace {
    Outside,
    InString,
    AfterBackslash,
}

impl BodyType {
    pub(super) fn parse(text: Option<&str>) -> Result<Self, S3Error> {
        let known = [Self::Form, Self::Json].into_iter().find(|known| text.is_none_or(|text| text == known.as_str()));
        known.ok_or_else(|| invalid("callbackBodyType must be application/x-www-form-urlencoded or application/json."))
    }

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Form => "application/x-www-form-urlencoded",
            Self::Json => "application/json",
        }
    }
}

impl Template {
    /// Fills the template once, so that a mistake in it is refused before the object is stored.
    pub(super) fn new(text: &str, body_type: BodyType, variables: BTreeMap<String, String>) -> Result<Self, S3Error> {
        let template = Self { text: text.to_owned(), body_type, variables };
        template.fill(&UploadFacts::default()).map(|_| template)
    }

    pub(super) fn describes_picture(&self) -> bool {
        self.text.contains("${imageInfo.")
    }

    pub(super) fn fill(&self, upload: &UploadFacts<'_>) -> Result<String, S3Error> {
        let (mut body, mut rest, mut place) = (String::new(), self.text.as_str(), JsonPlace::Outside);
        while let Some((literal, variable)) = rest.split_once("${") {
            let (name, after) = variable.split_once('}').ok_or_else(|| invalid("callbackBody has a ${ without }."))?;
            (place, rest) = (literal.chars().fold(place, JsonPlace::after), after);
            body.push_str(literal);
            let value = self.value(name, upload)?;
            let json = value.to_string();
            match (value.as_str(), self.body_type) {
                (Some(text), BodyType::Form) => body.push_str(&uri_encode(text.as_bytes())),
                // Applications write both `"key":${object}` and `"key":"${object}"`.
                (Some(_), BodyType::Json) if place != JsonPlace::Outside => body.push_str(&json[1..json.len() - 1]),
                _ => body.push_str(&json),
            }
            if body.len() + rest.len() > CALLBACK_BODY_BYTES_MAX {
                return Err(invalid(format!("callbackBody grows to more than {CALLBACK_BODY_BYTES_MAX} bytes.")));
            }
        }
        Ok(body + rest)
    }

    /// Returns a string or a number. A variable without a value is an empty string.
    fn value(&self, name: &str, upload: &UploadFacts<'_>) -> Result<Value, S3Error> {
        let value: Value = match name {
            "bucket" => upload.bucket.into(),
            "object" => upload.key.into(),
            "etag" => upload.etag.to_ascii_uppercase().into(),
            "size" => upload.size.into(),
            "mimeType" => upload.content_type.into(),
            // JavaScript would round the CRC if it were a number.
            "crc64" => upload.crc64.map(|crc| crc.to_string()).into(),
            "contentMd5" => {
                hex::decode(upload.etag).ok().filter(|_| upload.is_unencrypted).map(|md5| STANDARD.encode(md5)).into()
            }
            "imageInfo.width" => upload.picture.map(|picture| picture.width).into(),
            "imageInfo.height" => upload.picture.map(|picture| picture.height).into(),
            "imageInfo.format" => upload.picture.map(|picture| picture.format).into(),
            "clientIp" => upload.client_address.into(),
            "reqId" => upload.request_id.into(),
            "operation" => upload.operation.into(),
            "vpcId" => Value::Null,
            _ if name.starts_with("x:") => self.variables.get(&name.to_ascii_lowercase()).cloned().into(),
            _ => return Err(invalid(format!("callbackBody has the unknown variable {name:?}."))),
        };
        Ok(if value.is_null() { "".into() } else { value })
    }
}

impl JsonPlace {
    fn after(self, character: char) -> Self {
        match (self, character) {
            (Self::Outside, '"') | (Self::AfterBackslash, _) => Self::InString,
            (Self::InString, '"') => Self::Outside,
            (Self::InString, '\\') => Self::AfterBackslash,
            _ => self,
        }
    }
}
