//! The bucket and key of a request. The page sends them in the query, because browsers and proxies shorten `a/../b` in
//! a path.

use cairn_iam::{form_of, pairs};
use cairn_s3::auth::{uri_encode, uri_encode_path};

use crate::json::Failure;

#[derive(Default)]
pub(crate) struct Target {
    /// `NAME` or `NAMESPACE:NAME`; empty for the service.
    pub(crate) bucket: String,
    /// Empty for a bucket.
    pub(crate) key: String,
    pub(crate) parameters: Vec<(String, String)>,
}

impl Target {
    pub(crate) fn parse(query: &str) -> Result<Self, Failure> {
        let mut target = Self::default();
        for pair in pairs(query) {
            let (name, value) = pair.ok_or_else(|| Failure::invalid("The query is malformed."))?;
            match name.as_str() {
                // Otherwise a mistake could turn the deletion of an object into that of its bucket.
                "bucket" | "key" if value.is_empty() => {
                    return Err(Failure::invalid("The bucket or the key is empty."));
                }
                "bucket" if value.contains('/') => return Err(Failure::invalid("A bucket's name has no slash.")),
                "bucket" => target.bucket = value,
                "key" => target.key = value,
                // Only `content.rs` chooses the headers of an answer.
                _ if name.starts_with("response-") => {}
                _ => target.parameters.push((name, value)),
            }
        }
        if target.bucket.is_empty() && !target.key.is_empty() {
            return Err(Failure::invalid("A key needs a bucket."));
        }
        Ok(target)
    }

    pub(crate) fn of(pairs: &[(&str, &str)]) -> Result<Self, Failure> {
        Self::parse(&form_of(pairs))
    }

    /// Removes a parameter, and returns its value.
    pub(crate) fn take(&mut self, name: &str) -> Option<String> {
        Some(self.parameters.remove(self.parameters.iter().position(|(own, _)| own == name)?).1)
    }

    pub(crate) fn path(&self) -> String {
        let slash = if self.key.is_empty() { "" } else { "/" };
        format!("/{}{slash}{}", uri_encode(self.bucket.as_bytes()), uri_encode_path(self.key.as_bytes()))
    }

    pub(crate) fn query(&self) -> Option<String> {
        let pairs: Vec<_> = self.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        (!pairs.is_empty()).then(|| form_of(&pairs))
    }

    /// Returns the path and the query for the S3 pipeline.
    pub(crate) fn uri(&self) -> String {
        self.query().map_or_else(|| self.path(), |query| format!("{}?{query}", self.path()))
    }

    /// Returns the name for a saved file.
    pub(crate) fn file_name(&self) -> &str {
        self.key.rsplit('/').find(|part| !["", ".", ".."].contains(part)).unwrap_or(&self.bucket)
    }
}
