//! `?style`: the named recipes of a bucket. All of them are stored in one document.

use std::collections::BTreeMap;

use cairn_types::UnixMillis;
use cairn_types::record::record;

use crate::error::{S3Error, S3ErrorCode};
use crate::header::format_http_date;
use crate::limits::{STYLE_NAME_BYTES_MAX, STYLES_MAX};
use crate::xml::{Document, XmlWriter};

record! {
    pub struct Styles {
        1 => pub by_name: BTreeMap<String, Style>,
    }
}

record! {
    pub struct Style {
        /// The recipe, as it was sent.
        1 => pub content: String,
        2 => pub created: UnixMillis,
        3 => pub modified: UnixMillis,
    }
}

impl Styles {
    /// Adds a style, or replaces its recipe.
    pub fn set(&mut self, name: &str, content: String, now: UnixMillis) -> Result<(), S3Error> {
        if self.by_name.len() >= STYLES_MAX && !self.by_name.contains_key(name) {
            return Err(S3Error::invalid_argument(
                "styleName",
                name,
                format!("A bucket may have {STYLES_MAX} styles."),
            ));
        }
        let style = self.by_name.entry(name.to_owned()).or_insert_with(|| Style { created: now, ..Style::default() });
        (style.content, style.modified) = (content, now);
        Ok(())
    }

    pub fn remove(&mut self, name: &str) -> Result<Style, S3Error> {
        self.by_name
            .remove(style_name(Some(name))?)
            .ok_or_else(|| S3Error::new(S3ErrorCode::NoSuchStyle).element("StyleName", name))
    }

    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::without_namespace("StyleList");
        for (name, style) in &self.by_name {
            style.write(name, xml.open("Style"));
            xml.close();
        }
        xml.finish()
    }
}

impl Style {
    /// Returns the recipe in the document of a PUT.
    pub fn parse_content(body: &[u8]) -> Result<String, S3Error> {
        let (mut document, mut content) = (Document::open(body, "Style")?, None);
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Content" if content.is_none() => content = Some(document.text()?),
                // A tool may write back the document that it has read.
                "Name" | "CreateTime" | "LastModifyTime" | "Category" => document.skip()?,
                _ => return Err(S3ErrorCode::MalformedXML.into()),
            }
        }
        document.finish()?;
        content.ok_or_else(|| S3Error::with_message(S3ErrorCode::MalformedXML, "A Style needs a Content."))
    }

    pub fn to_xml(&self, name: &str) -> String {
        let mut xml = XmlWriter::without_namespace("Style");
        self.write(name, &mut xml);
        xml.finish()
    }

    fn write(&self, name: &str, xml: &mut XmlWriter) {
        xml.text("Name", name).text("Content", &self.content).text("Category", "image");
        xml.text("CreateTime", &format_http_date(self.created))
            .text("LastModifyTime", &format_http_date(self.modified));
    }
}

/// Checks the parameter `styleName`.
pub fn style_name(given: Option<&str>) -> Result<&str, S3Error> {
    let name = given.unwrap_or_default();
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
    if (1..=STYLE_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(name);
    }
    let message = format!("The name of a style has 1 to {STYLE_NAME_BYTES_MAX} letters, digits, dots, - and _.");
    Err(S3Error::invalid_argument("styleName", name, message))
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;

    use super::{Styles, UnixMillis};

    #[test]
    fn the_stored_bytes_never_change() {
        let mut styles = Styles::default();
        styles.set("s", "first".into(), UnixMillis(1)).unwrap();
        styles.set("s", "r".into(), UnixMillis(2)).unwrap();
        assert_eq!(hex::encode(styles.encode()), "0a0c0a017312070a017210011802");
        assert_eq!(Styles::decode(styles.encode()).unwrap(), styles);
    }
}
