//! The name and the expiry of a new access key, and what is known about the last use of a key.

use cairn_catalog::rows::{AccessKeyRow, ServiceAccount};
use cairn_model::admin::AdminError;
use cairn_s3::header::parse_iso_date;
use cairn_types::UnixMillis;

use crate::limits::KEY_NAME_CHARACTERS_MAX;

/// Neither can change once the key exists.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct KeyTerms {
    name: String,
    expires: Option<UnixMillis>,
}

impl KeyTerms {
    pub fn named(name: Option<&str>) -> Result<Self, AdminError> {
        let name = name.unwrap_or_default().trim();
        let is_refused = |sign: char| sign.is_control() || matches!(sign, '\u{fffe}' | '\u{ffff}');
        if name.chars().count() > KEY_NAME_CHARACTERS_MAX || name.contains(is_refused) {
            return Err(AdminError::Invalid(format!(
                "the name of an access key has at most {KEY_NAME_CHARACTERS_MAX} printable characters"
            )));
        }
        Ok(Self { name: name.to_owned(), expires: None })
    }

    /// Adds an expiry in ISO 8601. It is cut to whole seconds, like the end of a session.
    pub fn expiring(self, time: Option<&str>) -> Result<Self, AdminError> {
        let Some(text) = time else { return Ok(self) };
        let wrong = || AdminError::Invalid("the expiry must be a time such as 2030-01-31T12:00:00Z".to_owned());
        let time = parse_iso_date(text).ok_or_else(wrong)?;
        Ok(Self { expires: Some(UnixMillis(time.seconds() * 1_000)), ..self })
    }

    pub fn expires(&self) -> Option<UnixMillis> {
        self.expires
    }

    pub fn of_key(&self) -> AccessKeyRow {
        AccessKeyRow { name: self.name.clone(), valid_until: self.expires, ..AccessKeyRow::default() }
    }

    pub(crate) fn of_service_account(&self) -> AccessKeyRow {
        let service = ServiceAccount { name: self.name.clone(), expires: self.expires, ..ServiceAccount::default() };
        AccessKeyRow { service: Some(service), ..AccessKeyRow::default() }
    }
}

/// Whether a key without a recorded use is known to be unused. A key of a carried account may be in use in the other
/// region.
#[derive(Clone, Copy)]
pub struct UseHistory {
    pub(super) is_carried: bool,
}

impl UseHistory {
    pub fn was_never_used(self, row: &AccessKeyRow) -> bool {
        row.last_used.is_none() && row.has_use_history && !self.is_carried
    }
}

#[cfg(test)]
mod tests {
    use super::{AccessKeyRow, KeyTerms, UnixMillis, UseHistory};

    #[test]
    fn a_name_is_short_and_printable_and_an_expiry_is_a_time() {
        assert_eq!(KeyTerms::named(Some(" <b>é ")).unwrap().of_key().name, "<b>é");
        assert!(KeyTerms::named(Some(&"é".repeat(64))).is_ok());
        for name in [&"a".repeat(65), "a\nb", "a\u{1b}[0m"] {
            assert!(KeyTerms::named(Some(name)).is_err(), "{name}");
        }
        let expiry = |text| KeyTerms::default().expiring(Some(text)).ok().and_then(|terms| terms.expires);
        assert_eq!(expiry("1970-01-01T01:00:02.900+01:00"), Some(UnixMillis(2_000)));
        for text in ["", "never", "90d"] {
            assert!(KeyTerms::default().expiring(Some(text)).is_err(), "{text}");
        }
    }

    #[test]
    fn only_a_key_whose_every_use_would_be_recorded_here_was_never_used() {
        let here = UseHistory { is_carried: false };
        let new = AccessKeyRow { has_use_history: true, ..AccessKeyRow::default() };
        assert!(here.was_never_used(&new));
        assert!(!here.was_never_used(&AccessKeyRow::default()));
        assert!(!UseHistory { is_carried: true }.was_never_used(&new));
        assert!(!here.was_never_used(&AccessKeyRow { last_used: Some(UnixMillis(1)), ..new }));
    }
}
