//! The `?versioning` document of a bucket.

use crate::error::{S3Error, S3ErrorCode};
use crate::limits::EXCLUDED_PREFIXES_MAX;
use crate::xml::{Document, XmlWriter, invalid_value, unexpected};

/// The versioning state of a bucket.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VersioningStatus {
    /// Every write creates a version.
    Enabled,
    /// Every write replaces the version with the id `null`. Other versions stay.
    Suspended,
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct VersioningConfiguration {
    /// `None` if versioning was never set.
    pub status: Option<VersioningStatus>,
    pub exclusions: VersioningExclusions,
}

/// The keys that get no versions although versioning is enabled. This is MinIO's extension to S3.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct VersioningExclusions {
    /// The prefixes of the excluded keys. In a prefix, `*` stands for any text.
    prefixes: Vec<String>,
    /// Whether keys that end with a slash are excluded.
    folders: bool,
}

impl VersioningExclusions {
    pub fn is_empty(&self) -> bool {
        self.prefixes.is_empty() && !self.folders
    }

    /// Returns the excluded keys as patterns, in which `*` stands for any text.
    pub fn patterns(&self) -> Vec<String> {
        self.prefixes.iter().map(|prefix| format!("{prefix}*")).chain(self.folders.then(|| "*/".to_owned())).collect()
    }

    pub fn contains(&self, key: &str) -> bool {
        (self.folders && key.ends_with('/')) || self.prefixes.iter().any(|prefix| begins_with(key, prefix))
    }

    /// Reads the children of an element `ExcludedPrefixes`.
    fn read_prefixes(&mut self, document: &mut Document<'_>) -> Result<(), S3Error> {
        while let Some(name) = document.next_child()? {
            if name != "Prefix" {
                return Err(unexpected(&name));
            }
            let prefix = document.text()?;
            // MinIO's client `mc` sends an empty prefix for a list that ends with a comma. Refuse an empty prefix,
            // because it would exclude every key.
            if prefix.is_empty() {
                return Err(illegal("An excluded prefix must not be empty."));
            }
            if self.prefixes.len() == EXCLUDED_PREFIXES_MAX {
                return Err(illegal(&format!("At most {EXCLUDED_PREFIXES_MAX} prefixes can be excluded.")));
            }
            self.prefixes.push(prefix);
        }
        Ok(())
    }
}

/// Returns whether `key` begins with `pattern`, in which `*` stands for any text. For example, `jobs/a/tmp/x` begins
/// with `jobs/*/tmp`.
fn begins_with(key: &str, pattern: &str) -> bool {
    let mut pieces = pattern.split('*');
    let Some(rest) = pieces.next().and_then(|first| key.strip_prefix(first)) else { return false };
    pieces.try_fold(rest, |rest, piece| Some(rest.split_once(piece)?.1)).is_some()
}

fn illegal(message: &str) -> S3Error {
    S3Error::with_message(S3ErrorCode::IllegalVersioningConfigurationException, message.to_owned())
}

impl VersioningStatus {
    /// Returns the name used in XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Enabled => "Enabled",
            Self::Suspended => "Suspended",
        }
    }

    fn parse(text: &str) -> Result<Self, S3Error> {
        [Self::Enabled, Self::Suspended]
            .into_iter()
            .find(|known| known.as_str() == text)
            .ok_or_else(|| invalid_value("Status"))
    }
}

impl VersioningConfiguration {
    /// Reads the body of `PutBucketVersioning`, which must contain a status.
    ///
    /// # Errors
    ///
    /// `IllegalVersioningConfigurationException` without a status, or with invalid exclusions; `NotImplemented` for MFA
    /// delete (deletes that need multi-factor authentication); `MalformedXML`; `MissingRequestBodyError`.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, "VersioningConfiguration")?;
        let (mut status, mut mfa_delete, mut folders) = (None, None, None);
        let mut exclusions = VersioningExclusions::default();
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Status" if status.is_none() => status = Some(VersioningStatus::parse(document.text()?.trim())?),
                "MfaDelete" if mfa_delete.is_none() => mfa_delete = Some(document.text()?),
                "ExcludeFolders" if folders.is_none() => folders = Some(document.boolean()?),
                "ExcludedPrefixes" => exclusions.read_prefixes(&mut document)?,
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        match mfa_delete.as_deref().map(str::trim) {
            None | Some("Disabled" | "") => {}
            Some("Enabled") => {
                return Err(S3Error::with_message(S3ErrorCode::NotImplemented, "MFA delete is not implemented"));
            }
            Some(_) => return Err(invalid_value("MfaDelete")),
        }
        exclusions.folders = folders == Some(true);
        match status {
            None => Err(S3ErrorCode::IllegalVersioningConfigurationException.into()),
            Some(VersioningStatus::Suspended) if !exclusions.is_empty() => {
                Err(illegal("Keys can be excluded only while versioning is enabled."))
            }
            Some(_) => Ok(Self { status, exclusions }),
        }
    }

    /// Writes the document.
    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::new("VersioningConfiguration");
        xml.optional("Status", self.status.map(VersioningStatus::as_str));
        for prefix in &self.exclusions.prefixes {
            xml.open("ExcludedPrefixes").text("Prefix", prefix).close();
        }
        xml.optional("ExcludeFolders", self.exclusions.folders.then_some("true"));
        xml.finish()
    }
}
