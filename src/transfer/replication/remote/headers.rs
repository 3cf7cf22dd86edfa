//! Compares the standard headers of a copy with those of its original, as far as servers keep them unchanged.

use bytes::Bytes;
use cairn_s3::header::parse_http_date;
use cairn_types::s3::StandardHeaders;

/// Returns the names of the headers in which `copy` differs from `own`. Servers add a type, a disposition and rules
/// for caches by themselves, so these count only if the original has them.
pub(super) fn different_headers(own: &StandardHeaders, copy: &StandardHeaders) -> Vec<&'static str> {
    let is_kept =
        |own: &Option<Bytes>, copy: &Option<Bytes>| own.is_none() || is_alike(own.as_deref(), copy.as_deref());
    let date = |value: &Option<Bytes>| parse_http_date(str::from_utf8(value.as_deref()?).ok()?);
    let compared = [
        ("Content-Type", is_kept(&own.content_type, &copy.content_type)),
        ("Content-Encoding", encodings(&own.content_encoding) == encodings(&copy.content_encoding)),
        ("Content-Disposition", is_kept(&own.content_disposition, &copy.content_disposition)),
        ("Content-Language", is_alike(own.content_language.as_deref(), copy.content_language.as_deref())),
        ("Cache-Control", is_kept(&own.cache_control, &copy.cache_control)),
        // Servers drop a value that is no date.
        ("Expires", date(&own.expires).is_none_or(|own| date(&copy.expires) == Some(own))),
    ];
    compared.into_iter().filter(|(_, is_equal)| !is_equal).map(|(name, _)| name).collect()
}

/// Ignores spaces and case. Servers encode other bytes than ASCII in their own ways, so such a value only has to exist.
fn is_alike(own: Option<&[u8]>, copy: Option<&[u8]>) -> bool {
    let [own, copy] = [own, copy].map(|value| plain(value.unwrap_or_default()));
    if own.is_ascii() { own == copy } else { !copy.is_empty() }
}

fn plain(value: &[u8]) -> Vec<u8> {
    value.iter().filter(|byte| !byte.is_ascii_whitespace()).map(u8::to_ascii_lowercase).collect()
}

/// Returns the encodings that say something about the stored bytes.
fn encodings(value: &Option<Bytes>) -> Vec<Vec<u8>> {
    let names = value.as_deref().unwrap_or_default().split(|byte| *byte == b',').map(plain);
    names.filter(|name| !matches!(&name[..], b"" | b"identity" | b"aws-chunked")).collect()
}

#[cfg(test)]
mod tests {
    use super::{StandardHeaders, different_headers};

    #[test]
    fn a_lost_or_changed_header_differs_and_a_servers_own_habits_do_not() {
        let own = StandardHeaders {
            content_type: Some("text/css; charset=UTF-8".into()),
            content_encoding: Some("gzip".into()),
            expires: Some("0".into()),
            ..StandardHeaders::default()
        };
        let copy = StandardHeaders {
            content_type: Some("text/css;charset=utf-8".into()),
            content_encoding: Some("aws-chunked, gzip".into()),
            content_disposition: Some("inline".into()),
            ..StandardHeaders::default()
        };
        assert_eq!(different_headers(&own, &copy), [""; 0]);
        let damaged = StandardHeaders { content_encoding: None, content_type: Some("text/html".into()), ..copy };
        assert_eq!(different_headers(&own, &damaged), ["Content-Type", "Content-Encoding"]);
        assert_eq!(different_headers(&StandardHeaders::default(), &own), ["Content-Encoding"]);
    }
}
