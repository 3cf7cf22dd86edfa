//! Writes the fields of a line. Text from a client can neither end its field nor its line.

use std::fmt::{Display, Write};

use cairn_model::buckets::Bucket;
use cairn_s3::address::{encode_key, percent_decode};
use cairn_types::UnixMillis;
use time::UtcDateTime;

use crate::limits::FIELD_BYTES_MAX;

const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// A query parameter holds a secret if its name has one of these parts.
const SECRET_NAMES: [&str; 6] = ["signature", "token", "customer-key", "password", "authorization", "temp_url_sig"];
/// Inside a key or a value, only the secrets of presigned URLs count, because `token=ETH/` is an ordinary folder.
const PRESIGNED_NAME_ENDS: [&str; 5] =
    ["x-amz-signature", "x-oss-signature", "security-token", "-customer-key", "temp_url_sig"];
/// The length of the secret in a pre-authenticated request of OCI, `/p/SECRET/n/`.
const LINK_SECRET_CHARS: usize = 43;

/// A line that is being appended to a text. An empty or absent field becomes `-`.
pub(crate) struct Line<'a>(&'a mut String);

impl<'a> Line<'a> {
    /// Writes the three fields with which AWS's lines begin: owner, bucket and time.
    pub(crate) fn begin(text: &'a mut String, bucket: &Bucket, time: UnixMillis) -> Self {
        let mut line = Self::begin_with(text, &bucket.access.owner.digits);
        line.own(bucket.access.name.as_str()).time(time);
        line
    }

    /// Writes a first field that Cairn has made, without escaping it.
    pub(crate) fn begin_with(text: &'a mut String, first: &str) -> Self {
        text.push_str(first);
        Self(text)
    }

    pub(crate) fn time(&mut self, time: UnixMillis) -> &mut Self {
        let time = UtcDateTime::from_unix_timestamp(time.seconds() as i64).unwrap_or(UtcDateTime::MAX);
        let ((year, month, day), (hour, minute, second)) = (time.to_calendar_date(), time.as_hms());
        let month = MONTHS[month as usize - 1];
        self.value(Some(format_args!("[{day:02}/{month}/{year}:{hour:02}:{minute:02}:{second:02} +0000]")))
    }

    /// Writes text that Cairn has made, without escaping it.
    pub(crate) fn own(&mut self, text: &str) -> &mut Self {
        self.0.push(' ');
        self.0.push_str(if text.is_empty() { "-" } else { text });
        self
    }

    /// Writes a number, an address or an id, without escaping it.
    pub(crate) fn value(&mut self, value: Option<impl Display>) -> &mut Self {
        let Some(value) = value else { return self.own("") };
        write!(self.0, " {value}").expect("a string takes any text");
        self
    }

    pub(crate) fn key(&mut self, key: &str) -> &mut Self {
        let key = &key[..key.floor_char_boundary(FIELD_BYTES_MAX)];
        if key == "-" { self.own("%2D") } else { self.own(&encode_key(key)) }
    }

    pub(crate) fn word(&mut self, text: &[u8]) -> &mut Self {
        self.0.push(' ');
        self.escape(text, |byte| byte.is_ascii_graphic() && byte != b'\'');
        self
    }

    pub(crate) fn quoted(&mut self, text: &[u8]) -> &mut Self {
        self.0.push_str(" \"");
        self.escape(text, |byte| matches!(byte, b' '..=b'~'));
        self.0.push('"');
        self
    }

    /// Writes a request line such as `"GET /b/k HTTP/1.1"`.
    pub(crate) fn request(&mut self, method: &str, url: &[u8], protocol: &'static str) -> &mut Self {
        self.0.push_str(" \"");
        for part in [method.as_bytes(), url] {
            self.escape(part, |byte| byte.is_ascii_graphic());
            self.0.push(' ');
        }
        self.0.push_str(protocol);
        self.0.push('"');
        self
    }

    pub(crate) fn end(&mut self) {
        self.0.push('\n');
    }

    fn escape(&mut self, text: &[u8], is_plain: impl Fn(u8) -> bool) {
        if text.is_empty() {
            self.0.push('-');
        }
        for &byte in text.iter().take(FIELD_BYTES_MAX) {
            if is_plain(byte) && byte != b'"' && byte != b'\\' {
                self.0.push(byte.into());
            } else {
                write!(self.0, "%{byte:02X}").expect("a string takes any text");
            }
        }
    }
}

/// Returns a URL with `XXXX` for the value of each secret parameter; `None` if the URL has no secret.
///
/// A parameter can stand anywhere, for example in an encoded URL inside another URL. Only a plain `&` ends a secret,
/// because `%26` may be a part of it.
pub(crate) fn masked(url: &[u8]) -> Option<Vec<u8>> {
    let without_links = mask_links(url);
    let url = without_links.as_deref().unwrap_or(url);
    let (path, query) = url.split_at(url.iter().position(|byte| *byte == b'?').unwrap_or(url.len()));
    match (mask(path, nested_secret_start), mask(query, parameter_secret_start)) {
        (None, None) => without_links,
        (new_path, new_query) => {
            Some([new_path.as_deref().unwrap_or(path), new_query.as_deref().unwrap_or(query)].concat())
        }
    }
}

/// Masks a key that holds a query, because a client has encoded the `?` of a presigned URL. Also masks the path of
/// a pre-authenticated request. Returns `None` for other keys.
pub fn masked_key(key: &str) -> Option<String> {
    let mut shown = mask_links(key.as_bytes());
    if key.contains(['?', '&', '%']) {
        shown = mask(shown.as_deref().unwrap_or(key.as_bytes()), nested_secret_start).or(shown);
    }
    shown.map(|shown| String::from_utf8_lossy(&shown).into_owned())
}

/// Masks the secret in each `p/SECRET/n/`, however often its slashes were encoded. The text can also begin with the
/// secret, because S3's port takes `p` for a bucket.
fn mask_links(text: &[u8]) -> Option<Vec<u8>> {
    let last_start = text.len().checked_sub(LINK_SECRET_CHARS)?;
    let after_p = (0..last_start).filter(|at| text[*at] == b'p');
    let starts = after_p.filter_map(|at| Some(at + 1 + sign_length(&text[at + 1..], b'/')?));
    let mut shown = Vec::new();
    let mut copied = 0;
    for start in [0].into_iter().chain(starts) {
        if start >= copied && begins_with_link_secret(&text[start..]) {
            shown.extend_from_slice(&text[copied..start]);
            shown.extend_from_slice(b"XXXX");
            copied = start + LINK_SECRET_CHARS;
        }
    }
    (copied > 0).then(|| [&shown, &text[copied..]].concat())
}

fn begins_with_link_secret(text: &[u8]) -> bool {
    let Some((secret, rest)) = text.split_at_checked(LINK_SECRET_CHARS) else { return false };
    let after_n = sign_length(rest, b'/').and_then(|slash| rest[slash..].strip_prefix(b"n"));
    after_n.is_some_and(|rest| sign_length(rest, b'/').is_some())
        && secret.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
}

fn mask(text: &[u8], secret_start: fn(&[u8]) -> Option<usize>) -> Option<Vec<u8>> {
    let parts = || text.split(|byte| *byte == b'&');
    parts().find_map(secret_start)?;
    let shown = parts().map(|part| match secret_start(part) {
        Some(at) => [&part[..at], b"XXXX"].concat(),
        None => part.to_vec(),
    });
    Some(shown.collect::<Vec<_>>().join(&b'&'))
}

/// Returns the position of the first secret in one `name=value` of a query.
fn parameter_secret_start(parameter: &[u8]) -> Option<usize> {
    let name_start = usize::from(parameter.starts_with(b"?"));
    let sign = parameter.iter().position(|byte| *byte == b'=').filter(|at| is_secret(&parameter[name_start..*at]));
    sign.map(|at| at + 1).into_iter().chain(nested_secret_start(parameter)).min()
}

/// Returns the position of the first secret of a presigned URL, however often that URL was encoded.
fn nested_secret_start(text: &[u8]) -> Option<usize> {
    (0..text.len()).find_map(|at| {
        let value_start = at + sign_length(&text[at..], b'=')?;
        let follows = |name: &str| text[at.saturating_sub(name.len())..at].eq_ignore_ascii_case(name.as_bytes());
        (text[..at].ends_with(b"Signature") || PRESIGNED_NAME_ENDS.into_iter().any(follows)).then_some(value_start)
    })
}

/// Returns the length of a leading `sign`. For `=`, that can also be `%3D`, `%253D` and so on, or its escape in JSON.
fn sign_length(text: &[u8], sign: u8) -> Option<usize> {
    let digits_start = match text {
        [first, ..] if *first == sign => return Some(1),
        [b'%', rest @ ..] => 1 + 2 * rest.chunks(2).take_while(|pair| matches!(pair, [b'2', b'5'])).count(),
        [b'\\', b'u', b'0', b'0', ..] => 4,
        _ => return None,
    };
    let digits = text.get(digits_start..digits_start + 2)?;
    let digit = |at: usize| char::from(digits[at]).to_digit(16);
    (digit(0)? * 16 + digit(1)? == u32::from(sign)).then_some(digits_start + 2)
}

fn is_secret(name: &[u8]) -> bool {
    if !name.contains(&b'%') {
        return has_secret_part(name);
    }
    let name = String::from_utf8_lossy(name);
    let Ok(decoded) = percent_decode(&name) else { return true };
    has_secret_part(&decoded)
}

fn has_secret_part(name: &[u8]) -> bool {
    let has = |part: &str| name.windows(part.len()).any(|window| window.eq_ignore_ascii_case(part.as_bytes()));
    !name.eq_ignore_ascii_case(b"continuation-token") && SECRET_NAMES.into_iter().any(has)
}

#[cfg(test)]
mod tests {
    use super::{Line, masked, masked_key};

    #[test]
    fn secrets_are_masked_in_every_spelling() {
        let url = b"/b/token?acl&X-Amz-%53ignature=s&x-amz-security-token=t=&Signature=s&continuation-token=c";
        let shown = "/b/token?acl&X-Amz-%53ignature=XXXX&x-amz-security-token=XXXX&Signature=XXXX&continuation-token=c";
        assert_eq!(masked(url), Some(shown.into()));
    }

    #[test]
    fn secrets_are_masked_inside_encoded_urls_and_keys() {
        for start in [
            "/login?next=%2Fk%3Fa%3D1%26X-Amz-Signature%3D",
            "/k%253Fa%253d1%2526X-Amz-Security-Token%253d",
            "/k?a=1%26Signature=",
            "/k%3Fx-oss-signature%3D",
            "/k%3Fsecurity-token%3D",
            "/k?temp_url_sig=",
            r"/k?a=1\u0026Signature=",
            r"/k?a\u003d1\u0026Signature\u003d",
        ] {
            assert_eq!(masked_key(&format!("{start}s/%26s&b=2")), Some(format!("{start}XXXX&b=2")));
            assert_eq!(masked(format!("{start}s/%26s&b=2").as_bytes()), Some(format!("{start}XXXX&b=2").into()));
        }
    }

    #[test]
    fn the_secret_of_a_link_is_masked_in_urls_and_keys() {
        for shown in ["https://h/p/XXXX/n/a?next=%2Fp%252fXXXX%2Fn%2Fa", "p/XXXX/n/a", "XXXX/n/a"] {
            let sent = shown.replace("XXXX", &format!("{}-_p", "s".repeat(40)));
            assert_eq!(masked(sent.as_bytes()), Some(shown.into()));
            assert_eq!(masked_key(&sent).as_deref(), Some(shown));
        }
        assert_eq!(masked_key(&format!("a/p/{}/n/b", "s".repeat(44))), None);
    }

    #[test]
    fn ordinary_keys_and_prefixes_stay_whole() {
        for url in
            ["/token/k?prefix=token&a=%25", "/b/R%26D/token%3DETH/1", "/b?continuation-token=c&prefix=tokens%2Fa%3D1"]
        {
            assert_eq!(masked(url.as_bytes()), None, "{url}");
        }
        for key in ["token=ETH/part-1", "R&D/token=ETH/1", "ts=10%3A00/token_id=5/p", "sale 50%_size=L/a.jpg"] {
            assert_eq!(masked_key(key), None);
        }
    }

    #[test]
    fn text_from_a_client_stays_in_its_field() {
        let mut text = String::new();
        Line(&mut text).key("a b\n\"").key("-").word(b"a b").quoted(b"a \"\\\n\xff").quoted(b"").end();
        assert_eq!(text, " a%20b%0A%22 %2D a%20b \"a %22%5C%0A%FF\" \"-\"\n");
    }
}
