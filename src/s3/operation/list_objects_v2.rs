//! `ListObjectsV2`: `GET /b?list-type=2`

use cairn_types::BucketName;

use super::parameters::RequestParameters;
use super::{ListPosition, ListScope};
use crate::error::S3Error;
use crate::limits::LIST_ENTRIES_MAX;

/// Lists keys in order. This is the newer form of S3's listing, which pages by token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjectsV2 {
    pub bucket: BucketName,
    pub scope: ListScope,
    /// The listing starts after this key. It can be any string and is echoed in the response.
    pub start_after: Option<String>,
    /// `continuation-token` as sent. The response repeats it, even if it is empty and has no effect.
    pub continuation_token: Option<String>,
    /// The position that `continuation_token` stands for.
    token_position: Option<ListPosition>,
    /// Maximum number of entries per page, counting both keys and common prefixes.
    pub max_keys: u32,
    /// Whether the response shows the owner of each object.
    pub fetch_owner: bool,
}

impl ListObjectsV2 {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        let token = request.query.get("continuation-token");
        let from_token = |token: &str| ListPosition::from_token(token, bucket.as_str());
        Ok(Self {
            scope: ListScope::parse(request)?,
            start_after: request.query.get("start-after").map(str::to_owned),
            continuation_token: token.map(str::to_owned),
            token_position: token.filter(|token| !token.is_empty()).map(from_token).transpose()?,
            max_keys: request.count("max-keys", LIST_ENTRIES_MAX)?,
            fetch_owner: request.query.get("fetch-owner").is_some_and(|value| value.eq_ignore_ascii_case("true")),
            bucket,
        })
    }

    /// Returns where the page begins. `None` means that it begins with the first key. If the request has a token,
    /// `start-after` is ignored.
    pub fn position(&self) -> Option<ListPosition> {
        let start_after = || ListPosition::from_marker(self.start_after.as_deref()?, &self.scope);
        self.token_position.clone().or_else(start_after)
    }

    /// Returns the token for the page after this entry.
    pub fn next_token(&self, last: &ListPosition) -> String {
        last.to_token(self.bucket.as_str())
    }
}
