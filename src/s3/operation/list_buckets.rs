//! `ListBuckets`: `GET /`

use super::ListPosition;
use super::parameters::{RequestParameters, parse_count};
use crate::error::S3Error;
use crate::limits::LIST_BUCKETS_MAX;

/// Lists the caller's buckets, ordered by name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListBuckets {
    pub prefix: String,
    /// If set, only the buckets of this region are listed.
    pub region: Option<String>,
    /// Last bucket that the client has seen.
    pub position: Option<ListPosition>,
    pub max_buckets: u32,
    /// Whether the client asked for pagination. If not, the response lists all buckets, as in S3.
    pub is_paged: bool,
}

impl ListBuckets {
    pub(super) fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let max = request.query.nonempty("max-buckets");
        let token = request.query.nonempty("continuation-token");
        Ok(Self {
            prefix: request.query.get("prefix").unwrap_or("").to_owned(),
            region: request.query.nonempty("bucket-region").map(str::to_owned),
            position: token.map(|token| ListPosition::from_token(token, "")).transpose()?,
            max_buckets: max.map_or(Ok(LIST_BUCKETS_MAX), parse_max_buckets)?,
            is_paged: max.is_some() || token.is_some(),
        })
    }

    /// Returns the token for the page after this bucket.
    pub fn token_after(name: &str) -> String {
        ListPosition::AfterKey(name.to_owned()).to_token("")
    }
}

fn parse_max_buckets(text: &str) -> Result<u32, S3Error> {
    match parse_count("max-buckets", text)? {
        count @ 1..=LIST_BUCKETS_MAX => Ok(count),
        _ => {
            let message = format!("Argument max-buckets must be an integer between 1 and {LIST_BUCKETS_MAX}");
            Err(S3Error::invalid_argument("max-buckets", text, message))
        }
    }
}
