//! Writes the XML documents of responses.

use std::fmt::{Display, Write};

use cairn_types::UnixMillis;
use cairn_types::s3::{ETag, StorageClass};

use crate::address::encode_key;
use crate::dialect::Dialect;
use crate::operation::KeyEncoding;

/// The first line of every document.
pub const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// Writes elements in the order of the calls, and escapes their text.
///
/// XML 1.0 forbids most control characters. As in AWS, they are written as references such as `&#x1;`, so that a key
/// never turns into another key. Strict parsers refuse such a document: their clients ask for `encoding-type=url`.
/// Names of elements are not escaped, so they must be constants, or be checked.
#[derive(Debug)]
pub struct XmlWriter {
    text: String,
    open: Vec<&'static str>,
    dialect: Dialect,
}

impl XmlWriter {
    /// Begins a document whose root element is in S3's namespace.
    pub fn new(root: &'static str) -> Self {
        Self::in_namespace(root, "http://s3.amazonaws.com/doc/2006-03-01/")
    }

    /// Begins a document that both dialects have. OSS's has no namespace, and its entity tags are in upper case.
    pub fn in_dialect(root: &'static str, dialect: Dialect) -> Self {
        match dialect {
            Dialect::S3 => Self::new(root),
            Dialect::Oss => Self { dialect, ..Self::without_namespace(root) },
        }
    }

    pub fn dialect(&self) -> Dialect {
        self.dialect
    }

    /// Begins a document whose root element is in this namespace.
    pub fn in_namespace(root: &'static str, namespace: &'static str) -> Self {
        let mut text = String::with_capacity(512);
        text.push_str(DECLARATION);
        for piece in ["<", root, " xmlns=\"", namespace, "\">"] {
            text.push_str(piece);
        }
        Self { text, open: vec![root], dialect: Dialect::S3 }
    }

    /// Begins a document whose root element has no namespace.
    pub fn without_namespace(root: &'static str) -> Self {
        let mut writer = Self { text: String::with_capacity(512), open: Vec::new(), dialect: Dialect::S3 };
        writer.text.push_str(DECLARATION);
        writer.open(root);
        writer
    }

    /// Begins elements that become part of another document.
    pub fn fragment() -> Self {
        Self { text: String::new(), open: Vec::new(), dialect: Dialect::S3 }
    }

    /// Returns the number of bytes written so far.
    pub fn bytes(&self) -> usize {
        self.text.len()
    }

    /// Reserves memory for a long document, to avoid repeated allocations.
    pub fn reserve(&mut self, bytes: usize) {
        self.text.reserve(bytes);
    }

    pub fn open(&mut self, name: &'static str) -> &mut Self {
        self.start(name);
        self.open.push(name);
        self
    }

    /// Opens an element with attributes. These are written as they are, so they must be valid XML: `a="1" b="2"`.
    pub fn open_with(&mut self, name: &'static str, attributes: &'static str) -> &mut Self {
        for piece in ["<", name, " ", attributes, ">"] {
            self.text.push_str(piece);
        }
        self.open.push(name);
        self
    }

    /// Closes the element that was opened last.
    pub fn close(&mut self) -> &mut Self {
        let name = self.open.pop().expect("every close has its open");
        self.end(name);
        self
    }

    /// Writes text into the element that was opened last.
    pub fn content(&mut self, text: &str) -> &mut Self {
        escape_into(&mut self.text, text);
        self
    }

    /// Writes an element with text.
    pub fn text(&mut self, name: &str, text: &str) -> &mut Self {
        self.start(name);
        escape_into(&mut self.text, text);
        self.end(name);
        self
    }

    /// Writes an element with text for people, which even a strict parser can read: U+FFFD replaces each character that
    /// XML 1.0 forbids.
    pub fn remark(&mut self, name: &str, text: &str) -> &mut Self {
        self.text(name, &text.replace(|letter| !is_allowed(letter), "\u{fffd}"))
    }

    /// Writes an element if there is text for it.
    pub fn optional(&mut self, name: &'static str, text: Option<&str>) -> &mut Self {
        if let Some(text) = text {
            self.text(name, text);
        }
        self
    }

    /// Writes an element with a number, a time or an id. The value is not escaped.
    pub fn value(&mut self, name: &'static str, value: impl Display) -> &mut Self {
        self.start(name);
        write!(self.text, "{value}").expect("writing to a string does not fail");
        self.end(name);
        self
    }

    /// Writes an element with a key, a prefix or a marker, in the encoding that the client asked for.
    pub fn key(&mut self, name: &'static str, key: &str, encoding: KeyEncoding) -> &mut Self {
        match encoding {
            KeyEncoding::Plain => self.text(name, key),
            KeyEncoding::Url => self.text(name, &encode_key(key)),
        }
    }

    /// Writes an element with a time. OSS's times are whole seconds, and the SDK `oss2` refuses any other.
    pub fn time(&mut self, name: &'static str, time: UnixMillis) -> &mut Self {
        self.value(name, if self.dialect == Dialect::Oss { UnixMillis(time.seconds() * 1000) } else { time })
    }

    pub fn storage_class(&mut self, class: StorageClass) -> &mut Self {
        self.text("StorageClass", self.dialect.class_name(class))
    }

    /// Writes `<EncodingType>` if the document's keys are encoded.
    pub fn encoding_type(&mut self, encoding: KeyEncoding) -> &mut Self {
        self.optional("EncodingType", (encoding == KeyEncoding::Url).then_some("url"))
    }

    /// Writes an empty element where S3 has none, because OSS's SDKs fail without it.
    pub(crate) fn empty_in_oss(&mut self, name: &'static str) -> &mut Self {
        self.optional(name, (self.dialect == Dialect::Oss).then_some(""))
    }

    /// Writes `<ETag>`, with quotes around the tag.
    pub fn etag(&mut self, etag: &ETag) -> &mut Self {
        let mut quoted = etag.quoted();
        if self.dialect == Dialect::Oss {
            quoted.make_ascii_uppercase();
        }
        self.text("ETag", &quoted)
    }

    /// Closes all open elements and returns the document.
    pub fn finish(mut self) -> String {
        while let Some(name) = self.open.pop() {
            self.end(name);
        }
        self.text
    }

    fn start(&mut self, name: &str) {
        self.text.push('<');
        self.text.push_str(name);
        self.text.push('>');
    }

    fn end(&mut self, name: &str) {
        self.text.push_str("</");
        self.text.push_str(name);
        self.text.push('>');
    }
}

/// Appends text, escaped for XML 1.0.
pub(crate) fn escape_into(out: &mut String, text: &str) {
    let plain = |byte: u8| matches!(byte, b' '..=b'~') && !matches!(byte, b'&' | b'<' | b'>' | b'"');
    if text.bytes().all(plain) {
        return out.push_str(text);
    }
    for letter in text.chars() {
        match letter {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            // Escape a carriage return, because a parser would read a raw one as a line feed.
            '\r' => out.push_str("&#13;"),
            // No parser reads a reference to NUL, and no key contains NUL.
            '\0' => out.push('\u{fffd}'),
            _ if is_allowed(letter) => out.push(letter),
            _ => write!(out, "&#x{:x};", u32::from(letter)).expect("writing to a string does not fail"),
        }
    }
}

/// Returns whether XML 1.0 allows a character.
fn is_allowed(letter: char) -> bool {
    matches!(letter, '\t' | '\n' | '\r' | ' '..='\u{d7ff}' | '\u{e000}'..='\u{fffd}' | '\u{10000}'..)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{prop_assert_eq, proptest};

    use super::{KeyEncoding, XmlWriter};
    use crate::xml::Document;

    #[test]
    fn elements_come_in_order_and_closed() {
        let mut xml = XmlWriter::new("R");
        xml.text("A", "a & b").open("B").value("C", 7).close().optional("D", None).open("E").key(
            "K",
            "é +",
            KeyEncoding::Url,
        );
        assert_eq!(
            xml.finish(),
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<R xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\
             <A>a &amp; b</A><B><C>7</C></B><E><K>%C3%A9%20%2B</K></E></R>"
        );
    }

    #[test]
    fn no_control_byte_is_written_raw() {
        let mut xml = XmlWriter::new("R");
        xml.key("K", "a\u{1}\u{8}\u{b}\r\u{1f}\u{fffe}", KeyEncoding::Plain);
        assert!(xml.finish().contains("<K>a&#x1;&#x8;&#xb;&#13;&#x1f;&#xfffe;</K>"));
    }

    proptest! {
        #[test]
        fn written_text_reads_back(texts in proptest::collection::vec("\\PC{0,20}|[\\x01-\\x7f]{0,20}", 0..8)) {
            let mut xml = XmlWriter::new("R");
            for text in &texts {
                xml.text("A", text);
            }
            let written = xml.finish();
            let mut document = Document::open(written.as_bytes(), "R").expect("root");
            let mut back = Vec::new();
            while let Some(name) = document.next_child().expect("child") {
                prop_assert_eq!(name, "A");
                back.push(document.text().expect("text"));
            }
            document.finish().expect("end");
            prop_assert_eq!(back, texts);
        }

        #[test]
        fn keys_in_url_encoding_survive_whatever_they_hold(key in "[\\x01-\\x7f\\PC]{0,40}") {
            let mut xml = XmlWriter::new("R");
            xml.key("K", &key, KeyEncoding::Url);
            let written = xml.finish();
            let mut document = Document::open(written.as_bytes(), "R").expect("root");
            document.next_child().expect("child");
            let text = document.text().expect("text");
            let decoded = crate::address::percent_decode(&text).expect("decodes").into_owned();
            prop_assert_eq!(decoded, key.into_bytes());
        }
    }
}
