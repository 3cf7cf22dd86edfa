//! Writes the fields of a line. Text from a client can neither end its field nor its line.

use std::fmt::{Display, Write};

use cairn_model::buckets::Bucket;
use cairn_s3::address::{encode_key, percent_decode};
use cairn_types::UnixMillis;
use time::UtcDateTime;

use crate::limits::FIELD_BYTES_MAX;

const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// A query parameter holds a secret if its name has one of these parts.
const SECRET_NAMES: [&str; 5] = ["signature", "token", "customer-key", "password", "authorization"];

/// A line that is being appended to a text. An empty or absent field becomes `-`.
pub(crate) struct Line<'a>(&'a mut String);

impl<'a> Line<'a> {
    /// Writes the three fields with which every line begins: owner, bucket and time.
    pub(crate) fn begin(text: &'a mut String, bucket: &Bucket, time: UnixMillis) -> Self {
        text.push_str(&bucket.access.owner.digits);
        let time = UtcDateTime::from_unix_timestamp(time.seconds() as i64).unwrap_or(UtcDateTime::MAX);
        let ((year, month, day), (hour, minute, second)) = (time.to_calendar_date(), time.as_hms());
        let month = MONTHS[month as usize - 1];
        let mut line = Self(text);
        line.own(bucket.access.name.as_str());
        line.value(Some(format_args!("[{day:02}/{month}/{year}:{hour:02}:{minute:02}:{second:02} +0000]")));
        line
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

/// Returns a URL with `XXXX` for the value of each secret parameter; `None` if the URL has no query.
pub(crate) fn masked(url: &[u8]) -> Option<Vec<u8>> {
    let (path, query) = url.split_at(url.iter().position(|byte| *byte == b'?')? + 1);
    let pairs = query.split(|byte| *byte == b'&').map(|pair| match pair.iter().position(|byte| *byte == b'=') {
        Some(at) if is_secret(&String::from_utf8_lossy(&pair[..at])) => [&pair[..at], b"=XXXX"].concat(),
        _ => pair.to_vec(),
    });
    Some([path, &pairs.collect::<Vec<_>>().join(&b'&')].concat())
}

fn is_secret(name: &str) -> bool {
    let Ok(name) = percent_decode(name) else { return true };
    let name = String::from_utf8_lossy(&name).to_ascii_lowercase();
    name != "continuation-token" && SECRET_NAMES.iter().any(|part| name.contains(part))
}

#[cfg(test)]
mod tests {
    use super::{Line, masked};

    #[test]
    fn secrets_are_masked_in_every_spelling() {
        let url = b"/b/token=1?acl&X-Amz-%53ignature=s&x-amz-security-token=t=&Signature=s&continuation-token=c";
        let shown =
            "/b/token=1?acl&X-Amz-%53ignature=XXXX&x-amz-security-token=XXXX&Signature=XXXX&continuation-token=c";
        assert_eq!(masked(url), Some(shown.into()));
    }

    #[test]
    fn text_from_a_client_stays_in_its_field() {
        let mut text = String::new();
        Line(&mut text).key("a b\n\"").key("-").word(b"a b").quoted(b"a \"\\\n\xff").quoted(b"").end();
        assert_eq!(text, " a%20b%0A%22 %2D a%20b \"a %22%5C%0A%FF\" \"-\"\n");
    }
}
