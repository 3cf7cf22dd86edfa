//! Reads the number of keys and the continuation token of a ListObjectsV2 page. Searches for tags instead of parsing
//! XML, because the client must use little CPU.

use anyhow::{Context, Result};

/// The relevant facts of one page.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Page {
    pub keys: u64,
    pub prefixes: u64,
    /// Continuation token of the next page. `None` on the last one.
    pub token: Option<String>,
}

impl Page {
    pub(crate) fn parse(body: &[u8]) -> Result<Self> {
        let text = std::str::from_utf8(body).context("the listing is not valid UTF-8")?;
        let is_truncated = between(text, "IsTruncated").context("the listing has no IsTruncated element")? == "true";
        let token = between(text, "NextContinuationToken").map(unescape);
        if is_truncated {
            token.as_ref().context("the listing is truncated but has no NextContinuationToken")?;
        }
        let count = |tag: &str| text.matches(tag).count() as u64;
        Ok(Self { keys: count("<Key>"), prefixes: count("<CommonPrefixes>"), token: token.filter(|_| is_truncated) })
    }
}

fn between<'a>(text: &'a str, tag: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<{tag}>"))?;
    Some(rest.split_once(&format!("</{tag}>"))?.0)
}

fn unescape(text: &str) -> String {
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&#34;", "\"").replace("&amp;", "&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_gives_its_counts_and_the_next_token() {
        let body = b"<R><IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b=</NextContinuationToken>\
            <Contents><Key>a</Key></Contents><Contents><Key>b</Key></Contents><CommonPrefixes><Prefix>c/</Prefix></CommonPrefixes></R>";
        assert_eq!(Page::parse(body).unwrap(), Page { keys: 2, prefixes: 1, token: Some("a&b=".to_owned()) });
        let last = b"<R><IsTruncated>false</IsTruncated></R>";
        assert_eq!(Page::parse(last).unwrap(), Page { keys: 0, prefixes: 0, token: None });
    }

    #[test]
    fn a_truncated_page_without_a_token_is_refused() {
        assert!(Page::parse(b"<R><IsTruncated>true</IsTruncated></R>").is_err());
        assert!(Page::parse(b"<Error/>").is_err());
    }
}
