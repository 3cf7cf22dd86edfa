//! The parameters of a query in the canonical form that signatures use: sorted, and percent-encoded in one fixed way.

use std::borrow::Cow;

use http::HeaderMap;

use super::encoding::{canonical_component, decode_component};
use super::refusal;
use crate::error::S3Error;
use crate::payload::PayloadMode;

/// One `name` or `name=value`, both canonically encoded.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Parameter<'a> {
    pub(super) name: Cow<'a, str>,
    /// `None` for `?name`, empty for `?name=`. SigV2 signs these two forms differently.
    pub(super) value: Option<Cow<'a, str>>,
}

/// All parameters of a query, in the order in which they are signed.
pub(super) struct QueryParameters<'a>(Vec<Parameter<'a>>);

impl<'a> QueryParameters<'a> {
    /// Splits a raw query.
    ///
    /// # Errors
    ///
    /// `InvalidURI` for a malformed percent escape.
    pub(super) fn parse(raw: Option<&'a str>) -> Result<Self, S3Error> {
        let pairs = raw.unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
        let mut all = pairs.map(Parameter::parse).collect::<Result<Vec<_>, _>>()?;
        all.sort_unstable();
        Ok(Self(all))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Parameter<'a>> {
        self.0.iter()
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|parameter| parameter.name == name)
    }

    /// Returns the value of a parameter, or `None` unless the parameter appears exactly once.
    pub(super) fn exactly_once(&self, name: &str) -> Option<&str> {
        let mut found = self.0.iter().filter(|parameter| parameter.name == name);
        let value = found.next()?.value.as_deref()?;
        found.next().is_none().then_some(value)
    }

    /// Returns the decoded value of a parameter, or `None` if the value is missing, repeated or not UTF-8.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        String::from_utf8(decode_component(self.exactly_once(name)?)).ok()
    }

    /// Returns the value of a hoisted header: a header that a presigned URL carries as a parameter. The name is
    /// case-insensitive.
    ///
    /// # Errors
    ///
    /// `AuthorizationQueryParametersError` for a parameter that appears twice or is not UTF-8.
    pub(super) fn hoisted(&self, name: &str) -> Result<Option<String>, S3Error> {
        let mut found = self.0.iter().filter(|parameter| parameter.name.eq_ignore_ascii_case(name));
        let Some(parameter) = found.next() else { return Ok(None) };
        let value = decode_component(parameter.value.as_deref().unwrap_or_default());
        let text = String::from_utf8(value).ok().filter(|_| found.next().is_none());
        text.map(Some).ok_or_else(|| refusal::query_parameters(format!("{name} must be specified once")))
    }

    /// Reads `x-amz-content-sha256`, which says how the body is signed. Looks in the query first, then in the headers.
    ///
    /// # Errors
    ///
    /// The errors of [`PayloadMode::from_headers`] and [`QueryParameters::hoisted`].
    pub(super) fn payload_mode(&self, headers: &HeaderMap) -> Result<Option<PayloadMode>, S3Error> {
        match self.hoisted("X-Amz-Content-Sha256")? {
            Some(text) => PayloadMode::parse(&text).map(Some),
            None => PayloadMode::from_headers(headers),
        }
    }

    /// Returns the canonical query without the parameters named `left_out`.
    pub(super) fn canonical_without(&self, left_out: Option<&str>) -> String {
        let mut out = String::new();
        for parameter in self.0.iter().filter(|parameter| Some(parameter.name.as_ref()) != left_out) {
            if !out.is_empty() {
                out.push('&');
            }
            out.push_str(&parameter.name);
            out.push('=');
            out.push_str(parameter.value.as_deref().unwrap_or_default());
        }
        out
    }
}

impl<'a> Parameter<'a> {
    fn parse(pair: &'a str) -> Result<Self, S3Error> {
        let (name, value) = match pair.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (pair, None),
        };
        Ok(Self { name: canonical_component(name)?, value: value.map(canonical_component).transpose()? })
    }
}

#[cfg(test)]
mod tests {
    use super::QueryParameters;

    #[test]
    fn a_query_is_sorted_and_encoded() {
        let query = QueryParameters::parse(Some("prefix=a/b&acl&&b=2&b=1&X-Amz-Signature=no")).expect("valid");
        assert_eq!(query.canonical_without(Some("X-Amz-Signature")), "acl=&b=1&b=2&prefix=a%2Fb");
    }

    #[test]
    fn only_a_parameter_that_comes_once_has_a_value() {
        let query = QueryParameters::parse(Some("a=1&b=1&b=2&c&d=%41")).expect("valid");
        assert_eq!(query.exactly_once("a"), Some("1"));
        assert_eq!(query.exactly_once("b"), None);
        assert_eq!(query.exactly_once("c"), None);
        assert_eq!(query.exactly_once("e"), None);
        assert_eq!(query.text("d").as_deref(), Some("A"));
    }
}
