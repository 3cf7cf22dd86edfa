//! The three formats of Swift's documents, and the choice among them.

use std::fmt::Write;

use bytes::Bytes;
use cairn_dialects::{Answer, Refusal};
use cairn_s3::S3ErrorCode;
use http::StatusCode;

use crate::request::Request;

pub(crate) const PLAIN: &str = "text/plain; charset=utf-8";
pub(crate) const JSON: &str = "application/json; charset=utf-8";
pub(crate) const XML_DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Format {
    Plain,
    Json,
    /// Holds the content type, because XML has two.
    Xml(&'static str),
}

impl Format {
    /// In the order of preference.
    const ALL: [Self; 4] =
        [Self::Plain, Self::Json, Self::Xml("application/xml; charset=utf-8"), Self::Xml("text/xml; charset=utf-8")];

    /// Chooses by the parameter `format`, or else by the header `Accept`.
    pub(crate) fn of(request: &Request<'_>) -> Result<Self, Refusal> {
        match request.query.nonempty("format").map(str::to_ascii_lowercase).as_deref() {
            Some("json") => Ok(Self::Json),
            Some("xml") => Ok(Self::ALL[2]),
            Some(_) => Ok(Self::Plain),
            None => request.header("accept")?.map_or(Some(Self::Plain), Self::accepted).ok_or_else(|| {
                let message = "Accept must allow text/plain, application/json, application/xml or text/xml.";
                Refusal::new(StatusCode::NOT_ACCEPTABLE, S3ErrorCode::InvalidArgument, message)
            }),
        }
    }

    fn accepted(accept: &str) -> Option<Self> {
        let mut ranges: Vec<(&str, f32)> = accept.split(',').filter_map(media_range).collect();
        ranges.sort_by(|one, other| other.1.total_cmp(&one.1));
        ranges.into_iter().find_map(|(range, _)| Self::ALL.into_iter().find(|format| format.is_in(range)))
    }

    fn is_in(self, range: &str) -> bool {
        let (own, _) = self.content_type().split_once(';').expect("each type has a charset");
        let is_family = range.strip_suffix('*').is_some_and(|family| family.ends_with('/') && own.starts_with(family));
        range == "*/*" || is_family || range.eq_ignore_ascii_case(own)
    }

    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Self::Plain => PLAIN,
            Self::Json => JSON,
            Self::Xml(content_type) => content_type,
        }
    }
}

/// Reads `text/xml;q=0.5`. Returns `None` for a range that the client refuses.
fn media_range(item: &str) -> Option<(&str, f32)> {
    let mut pieces = item.split(';').map(str::trim);
    let range = pieces.next()?;
    let quality = pieces.find_map(|piece| piece.strip_prefix("q=")?.parse().ok()).unwrap_or(1.0);
    (quality > 0.0).then_some((range, quality))
}

/// Returns an answer that no browser takes for a page, whatever names the document holds.
pub(crate) fn document(status: StatusCode, content_type: &'static str, text: impl Into<Bytes>) -> Answer {
    let mut answer = Answer::document(status, content_type, text);
    answer.set("x-content-type-options", "nosniff");
    answer
}

/// Appends text for an element or an attribute. A parser would change a literal line break or tab.
pub(crate) fn push_xml(out: &mut String, text: &str) {
    for character in text.chars() {
        match character {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\0'..' ' | '\u{fffe}' | '\u{ffff}' => {
                write!(out, "&#x{:x};", u32::from(character)).expect("a string takes all text");
            }
            other => out.push(other),
        }
    }
}

pub(crate) fn push_element(out: &mut String, name: &str, text: &str) {
    out.extend(["<", name, ">"]);
    push_xml(out, text);
    out.extend(["</", name, ">"]);
}

/// Appends a name as one line. Control characters are percent-encoded, or a name could forge further lines.
pub(crate) fn push_line(out: &mut String, name: &str) {
    for character in name.chars() {
        if character.is_ascii_control() && character != '\t' {
            write!(out, "%{:02X}", u32::from(character)).expect("a string takes all text");
        } else {
            out.push(character);
        }
    }
    out.push('\n');
}

#[cfg(test)]
mod tests {
    use super::{Format, push_element, push_line};

    #[test]
    fn the_accepted_format_with_the_highest_quality_wins() {
        assert_eq!(Format::accepted("*/*"), Some(Format::Plain));
        assert_eq!(Format::accepted("application/*"), Some(Format::Json));
        assert_eq!(Format::accepted("text/html, text/plain;q=0.2, text/xml;q=0.9"), Some(Format::ALL[3]));
        assert_eq!(Format::accepted("image/png, application/json;q=0"), None);
    }

    #[test]
    fn a_name_stays_one_value() {
        let mut out = String::new();
        push_element(&mut out, "name", "</name>&\"\r");
        push_line(&mut out, "a\nb\u{1b}");
        assert_eq!(out, "<name>&lt;/name&gt;&amp;&quot;&#xd;</name>a%0Ab%1B\n");
    }
}
