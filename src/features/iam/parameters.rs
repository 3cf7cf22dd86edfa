//! The parameters of a call, from its query and its form. No error quotes a value, which could be a password.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use cairn_model::admin::AdminError;
use cairn_s3::address::form_decode;
use cairn_s3::auth::uri_encode;
use cairn_s3::{S3Error, S3ErrorCode};

use crate::limits::PARAMETERS_MAX;
use crate::store::{Tags, add_tags};

pub struct Parameters(BTreeMap<String, String>);

impl Parameters {
    pub fn parse(query: Option<&str>, form: &[u8]) -> Result<Self, S3Error> {
        let bad =
            || S3Error::with_message(S3ErrorCode::InvalidRequest, "The parameters are malformed, repeated or too many");
        let form = std::str::from_utf8(form).map_err(|_| bad())?;
        let mut all = BTreeMap::new();
        for pair in pairs(query.unwrap_or_default()).chain(pairs(form)) {
            let (name, value) = pair.ok_or_else(bad)?;
            if all.insert(name, value).is_some() || all.len() > PARAMETERS_MAX {
                return Err(bad());
            }
        }
        Ok(Self(all))
    }

    pub(crate) fn action(&self) -> Result<&str, S3Error> {
        let missing =
            || S3Error::with_message(S3ErrorCode::InvalidRequest, "The form must have exactly one valid Action");
        self.nonempty("Action").ok_or_else(missing)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(crate) fn nonempty(&self, name: &str) -> Option<&str> {
        self.get(name).filter(|value| !value.is_empty())
    }

    pub(crate) fn required(&self, name: &str) -> Result<&str, AdminError> {
        self.nonempty(name).ok_or_else(|| AdminError::Invalid(format!("{name} is missing or empty")))
    }

    pub(crate) fn number(&self, name: &str, range: RangeInclusive<u64>) -> Result<Option<u64>, AdminError> {
        let bad = || AdminError::Invalid(format!("{name} must be a number from {} to {}", range.start(), range.end()));
        self.get(name).map(|text| text.parse().ok().filter(|number| range.contains(number)).ok_or_else(bad)).transpose()
    }

    pub(crate) fn choice(&self, name: &str, choices: &[&str]) -> Result<Option<&str>, AdminError> {
        match self.get(name) {
            Some(text) if !choices.contains(&text) => {
                Err(AdminError::Invalid(format!("{name} must be one of: {}", choices.join(", "))))
            }
            other => Ok(other),
        }
    }

    pub(crate) fn flag(&self, name: &str) -> Result<bool, AdminError> {
        Ok(self.choice(name, &["true", "false"])? == Some("true"))
    }

    /// Returns `NAME.member.1`, `NAME.member.2` and so on.
    pub(crate) fn list(&self, name: &str) -> Result<Vec<String>, AdminError> {
        self.fields(name, "")
    }

    /// Returns one field, such as `.Key`, of each member of a list. A gap is an error, because a dropped session
    /// policy would widen a session.
    pub(crate) fn fields(&self, name: &str, field: &str) -> Result<Vec<String>, AdminError> {
        let prefix = format!("{name}.member.");
        let values: Vec<_> =
            (1..).map_while(|number| self.0.get(&format!("{prefix}{number}{field}")).cloned()).collect();
        let mut numbers = self.0.keys().filter_map(|name| name.strip_prefix(&prefix)?.split('.').next());
        if numbers.all(|number| number.parse().is_ok_and(|number: usize| (1..=values.len()).contains(&number))) {
            return Ok(values);
        }
        Err(AdminError::Invalid(format!("the list {name} lacks {prefix}{}{field}", values.len() + 1)))
    }

    pub(crate) fn tags(&self) -> Result<Tags, AdminError> {
        let sent: Tags = self.fields("Tags", ".Key")?.into_iter().zip(self.fields("Tags", ".Value")?).collect();
        let mut tags = Tags::new();
        add_tags(&mut tags, &sent).map(|()| tags)
    }
}

/// Encodes pairs as a query or form.
pub fn form_of(pairs: &[(&str, &str)]) -> String {
    let encode =
        |(name, value): &(&str, &str)| format!("{}={}", uri_encode(name.as_bytes()), uri_encode(value.as_bytes()));
    pairs.iter().map(encode).collect::<Vec<_>>().join("&")
}

/// Decodes the pairs of a query or form. A malformed pair is `None`.
pub fn pairs(text: &str) -> impl Iterator<Item = Option<(String, String)>> {
    let decode = |text| String::from_utf8(form_decode(text).ok()?.into_owned()).ok();
    text.split('&').filter(|pair| !pair.is_empty()).map(move |pair| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        Some((decode(name)?, decode(value)?))
    })
}

#[cfg(test)]
mod tests {
    use super::{Parameters, S3ErrorCode};

    #[test]
    fn a_call_has_exactly_one_readable_action() {
        for form in [&b""[..], b"Action=", b"Action=%zz", b"Action=GetCallerIdentity&Action=AssumeRole", b"\xff"] {
            let action = Parameters::parse(None, form).and_then(|parameters| parameters.action().map(drop));
            assert_eq!(action.unwrap_err().code, S3ErrorCode::InvalidRequest);
        }
        assert!(Parameters::parse(Some("Action=A"), b"Action=B").is_err());
    }

    #[test]
    fn a_list_with_a_gap_is_refused() {
        let arns = |form: &str| Parameters::parse(Some(form), b"").unwrap().fields("P", ".arn").ok();
        assert_eq!(arns("P.member.2.arn=b+c&P.member.1.arn=a").unwrap(), ["a", "b c"]);
        for form in ["P.member.2.arn=b", "P.member.0.arn=a", "P.member.1.Arn=a"] {
            assert_eq!(arns(form), None, "{form}");
        }
    }
}
