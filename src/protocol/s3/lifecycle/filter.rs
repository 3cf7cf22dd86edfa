//! The part of a lifecycle rule that selects objects.

use super::read::number;
use crate::error::S3Error;
use crate::limits::OBJECT_TAGS_MAX;
use crate::replication::Tag;
use crate::tagging::parse_tag_with_optional_value;
use crate::xml::{Document, XmlWriter, too_many, unexpected};

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Scope {
    /// S3's older schema: the rule has an optional `Prefix`, and no `Filter`.
    Prefix(Option<String>),
    /// The conditions directly in `Filter`, and those in its child `And`. An object must meet all of them.
    Filter { direct: Conditions, and: Option<Conditions> },
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub struct Conditions {
    pub prefix: Option<String>,
    pub tags: Vec<Tag>,
    /// In bytes, exclusive.
    pub larger_than: Option<u64>,
    /// In bytes, exclusive.
    pub smaller_than: Option<u64>,
    /// The rule spares an object that fits any of these.
    pub excluded: Vec<Exclusion>,
}

/// OSS's `Not`. An object fits if it has both the prefix and the tag.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Exclusion {
    pub prefix: String,
    pub tag: Option<Tag>,
}

impl Scope {
    /// Returns all conditions as one set. Returns `None` if no key can have both prefixes of the filter.
    pub fn conditions(&self) -> Option<Conditions> {
        let (direct, and) = match self {
            Self::Prefix(prefix) => return Some(Conditions { prefix: prefix.clone(), ..Conditions::default() }),
            Self::Filter { direct, and: None } => return Some(direct.clone()),
            Self::Filter { direct, and: Some(and) } => (direct, and),
        };
        let (short, long) = (direct.prefix().min(and.prefix()), direct.prefix().max(and.prefix()));
        long.starts_with(short).then(|| Conditions {
            prefix: Some(long.to_owned()),
            tags: direct.tags.iter().filter(|tag| !and.tags.contains(tag)).chain(&and.tags).cloned().collect(),
            larger_than: direct.larger_than.max(and.larger_than),
            smaller_than: direct.smaller_than.into_iter().chain(and.smaller_than).min(),
            excluded: direct.excluded.iter().chain(&and.excluded).cloned().collect(),
        })
    }

    pub(super) fn read_filter(document: &mut Document<'_>) -> Result<Self, S3Error> {
        let (mut direct, mut and) = (Conditions::default(), None::<Conditions>);
        while let Some(name) = document.next_child()? {
            if name == "And" && and.is_none() {
                let and = and.insert(Conditions::default());
                while let Some(name) = document.next_child()? {
                    and.read_one(document, &name)?;
                }
            } else {
                direct.read_one(document, &name)?;
            }
        }
        Ok(Self::Filter { direct, and })
    }

    pub(super) fn write(&self, xml: &mut XmlWriter) {
        match self {
            Self::Prefix(prefix) => {
                xml.optional("Prefix", prefix.as_deref());
            }
            Self::Filter { direct, and } => {
                direct.write(xml.open("Filter"));
                if let Some(and) = and {
                    and.write(xml.open("And"));
                    xml.close();
                }
                xml.close();
            }
        }
    }
}

impl Conditions {
    pub fn prefix(&self) -> &str {
        self.prefix.as_deref().unwrap_or_default()
    }

    pub(super) fn has_size(&self) -> bool {
        self.larger_than.is_some() || self.smaller_than.is_some()
    }

    /// Returns whether an object meets the conditions besides the prefix.
    pub(super) fn admit(&self, key: &str, size: u64, tags: &[Tag]) -> bool {
        let fits = |not: &Exclusion| key.starts_with(&not.prefix) && not.tag.iter().all(|tag| tags.contains(tag));
        self.larger_than.is_none_or(|bound| size > bound)
            && self.smaller_than.is_none_or(|bound| size < bound)
            && self.tags.iter().all(|tag| tags.contains(tag))
            && !self.excluded.iter().any(fits)
    }

    fn read_one(&mut self, document: &mut Document<'_>, name: &str) -> Result<(), S3Error> {
        match name {
            "Prefix" if self.prefix.is_none() => self.prefix = Some(document.text()?),
            "Tag" if self.tags.len() == OBJECT_TAGS_MAX => return Err(too_many(name, OBJECT_TAGS_MAX)),
            "Tag" => {
                // MinIO's SDK for Go leaves out an empty value.
                let (key, value) = parse_tag_with_optional_value(document)?;
                self.tags.push((key, value.unwrap_or_default()));
            }
            "ObjectSizeGreaterThan" if self.larger_than.is_none() => {
                self.larger_than = Some(number(document, "ObjectSizeGreaterThan", 0..=i64::MAX)?);
            }
            "ObjectSizeLessThan" if self.smaller_than.is_none() => {
                self.smaller_than = Some(number(document, "ObjectSizeLessThan", 1..=i64::MAX)?);
            }
            _ => return Err(unexpected(name)),
        }
        Ok(())
    }

    pub(crate) fn write(&self, xml: &mut XmlWriter) {
        xml.optional("Prefix", self.prefix.as_deref());
        for (key, value) in &self.tags {
            xml.open("Tag").text("Key", key).text("Value", value).close();
        }
        if let Some(size) = self.larger_than {
            xml.value("ObjectSizeGreaterThan", size);
        }
        if let Some(size) = self.smaller_than {
            xml.value("ObjectSizeLessThan", size);
        }
    }
}
