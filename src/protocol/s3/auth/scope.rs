//! The credential scope of a SigV4 signature: the day, the region and the service for which it was made.

/// Ends the scope of OSS's signature V4, in place of `aws4_request`.
pub(super) const OSS_TERMINATOR: &str = "aliyun_v4_request";

/// A string of the form `YYYYMMDD/region/service/aws4_request`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Scope(String);

/// An access key and the scope for which it signs.
#[derive(Clone, Debug)]
pub(super) struct Credential {
    pub(super) access_key: String,
    pub(super) scope: Scope,
}

impl Credential {
    /// Reads `access-key/YYYYMMDD/region/service/aws4_request` from right to left, because an access key may contain a
    /// slash. `None` if a piece is missing or of the wrong form.
    pub(super) fn parse(text: &str) -> Option<Self> {
        Self::ending_with(text, "aws4_request")
    }

    /// Like [`Credential::parse`], but the last piece must be `expected`.
    pub(super) fn ending_with(text: &str, expected: &'static str) -> Option<Self> {
        let mut pieces = text.rsplitn(5, '/');
        let terminator = pieces.next()?;
        let (service, region, date) = (pieces.next()?, pieces.next()?, pieces.next()?);
        let access_key = pieces.next().filter(|key| !key.is_empty())?;
        let is_date = date.len() == 8 && date.bytes().all(|byte| byte.is_ascii_digit());
        if terminator != expected || !is_date || service.is_empty() {
            return None;
        }
        Some(Self { access_key: access_key.to_owned(), scope: Scope([date, region, service, terminator].join("/")) })
    }
}

impl Scope {
    pub(super) fn new(date: &str, region: &str, service: &str) -> Self {
        Self(format!("{date}/{region}/{service}/aws4_request"))
    }

    pub(super) fn of_oss(date: &str, region: &str) -> Self {
        Self(format!("{date}/{region}/oss/{OSS_TERMINATOR}"))
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    pub(super) fn date(&self) -> &str {
        self.piece(0)
    }

    pub(super) fn region(&self) -> &str {
        self.piece(1)
    }

    pub(super) fn service(&self) -> &str {
        self.piece(2)
    }

    pub(super) fn terminator(&self) -> &str {
        self.piece(3)
    }

    fn piece(&self, index: usize) -> &str {
        self.0.split('/').nth(index).expect("a scope has four pieces")
    }
}

#[cfg(test)]
mod tests {
    use super::Credential;

    #[test]
    fn a_credential_is_read_from_its_end() {
        let credential = Credential::parse("AK/ID/20130524/us-east-1/s3/aws4_request").expect("well-formed");
        assert_eq!(credential.access_key, "AK/ID");
        let scope = credential.scope;
        assert_eq!((scope.date(), scope.region(), scope.service()), ("20130524", "us-east-1", "s3"));
        assert_eq!(Credential::parse("AK/20130524//s3/aws4_request").expect("no region").scope.region(), "");
    }

    #[test]
    fn other_forms_are_refused() {
        for bad in [
            "",
            "AK",
            "AK/20130524/us-east-1/s3",
            "/20130524/us-east-1/s3/aws4_request",
            "AK/2013052/us-east-1/s3/aws4_request",
            "AK/2013052x/us-east-1/s3/aws4_request",
            "AK/20130524/us-east-1/s3/aws2_request",
            "AK/20130524/us-east-1//aws4_request",
        ] {
            assert!(Credential::parse(bad).is_none(), "{bad}");
        }
    }
}
