//! The part of a replication rule that says which objects the rule applies to.

use crate::error::S3Error;
use crate::limits::{OBJECT_TAGS_MAX, REPLICATION_EXCLUSIONS_MAX};
use crate::tagging::parse_tag;
use crate::xml::{Document, XmlWriter, missing, too_many, unexpected};

/// The key and the value of a tag.
pub type Tag = (String, String);

/// The objects that a rule applies to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RuleScope {
    /// S3's first, older schema: the rule has an optional `Prefix` element, and no `Filter`.
    Prefix(Option<String>),
    /// S3's second, newer schema: the rule has a `Filter` element.
    Filter(Filter),
}

/// The element `Filter`, which has at most one child.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Filter {
    Everything,
    Prefix(String),
    Tag(Tag),
    And { prefix: Option<String>, tags: Vec<Tag>, not: Option<Exclusion> },
    Not(Exclusion),
}

/// The element `Not`. An object is excluded if it has any of these prefixes or tags.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Exclusion {
    Prefix(String),
    Tag(Tag),
    Or { prefixes: Vec<String>, tags: Vec<Tag> },
}

/// The conditions of a [`RuleScope`] in one flat form, which is the same for both schemas and all kinds of filter.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Conditions<'a> {
    pub prefix: &'a str,
    /// An object must have all of these tags.
    pub tags: &'a [Tag],
    pub excluded_prefixes: &'a [String],
    pub excluded_tags: &'a [Tag],
}

impl RuleScope {
    pub fn conditions(&self) -> Conditions<'_> {
        let everything = Conditions::default();
        match self {
            Self::Prefix(None) | Self::Filter(Filter::Everything) => everything,
            Self::Prefix(Some(prefix)) | Self::Filter(Filter::Prefix(prefix)) => Conditions { prefix, ..everything },
            Self::Filter(Filter::Tag(tag)) => Conditions { tags: std::slice::from_ref(tag), ..everything },
            Self::Filter(Filter::Not(not)) => not.conditions(),
            Self::Filter(Filter::And { prefix, tags, not }) => Conditions {
                prefix: prefix.as_deref().unwrap_or_default(),
                tags,
                ..not.as_ref().map_or(everything, Exclusion::conditions)
            },
        }
    }

    pub(super) fn is_first_schema(&self) -> bool {
        matches!(self, Self::Prefix(_))
    }
}

impl Filter {
    pub(super) fn read(document: &mut Document<'_>) -> Result<Self, S3Error> {
        let filter = match document.next_child()?.as_deref() {
            None => return Ok(Self::Everything),
            Some("Prefix") => Self::Prefix(document.text()?),
            Some("Tag") => Self::Tag(parse_tag(document)?),
            Some("And") => Self::read_and(document)?,
            Some("Not") => Self::Not(Exclusion::read(document)?),
            Some(other) => return Err(unexpected(other)),
        };
        document.close()?;
        Ok(filter)
    }

    fn read_and(document: &mut Document<'_>) -> Result<Self, S3Error> {
        let (mut prefix, mut tags, mut not) = (None, Vec::new(), None);
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Prefix" if prefix.is_none() => prefix = Some(document.text()?),
                "Tag" if tags.len() < OBJECT_TAGS_MAX => tags.push(parse_tag(document)?),
                "Not" if not.is_none() => not = Some(Exclusion::read(document)?),
                _ => return Err(unexpected(&name)),
            }
        }
        Ok(Self::And { prefix, tags, not })
    }

    pub(super) fn write(&self, xml: &mut XmlWriter) {
        xml.open("Filter");
        match self {
            Self::Everything => {}
            Self::Prefix(prefix) => {
                xml.text("Prefix", prefix);
            }
            Self::Tag(tag) => write_tags(xml, std::slice::from_ref(tag)),
            Self::Not(not) => not.write(xml),
            Self::And { prefix, tags, not } => {
                xml.open("And").optional("Prefix", prefix.as_deref());
                write_tags(xml, tags);
                if let Some(not) = not {
                    not.write(xml);
                }
                xml.close();
            }
        }
        xml.close();
    }
}

impl Exclusion {
    fn conditions(&self) -> Conditions<'_> {
        let everything = Conditions::default();
        match self {
            Self::Prefix(prefix) => Conditions { excluded_prefixes: std::slice::from_ref(prefix), ..everything },
            Self::Tag(tag) => Conditions { excluded_tags: std::slice::from_ref(tag), ..everything },
            Self::Or { prefixes, tags } => {
                Conditions { excluded_prefixes: prefixes, excluded_tags: tags, ..everything }
            }
        }
    }

    fn read(document: &mut Document<'_>) -> Result<Self, S3Error> {
        let exclusion = match document.next_child()?.as_deref() {
            Some("Prefix") => Self::Prefix(document.text()?),
            Some("Tag") => Self::Tag(parse_tag(document)?),
            Some("Or") => Self::read_or(document)?,
            Some(other) => return Err(unexpected(other)),
            None => return Err(missing("Not")),
        };
        document.close()?;
        Ok(exclusion)
    }

    fn read_or(document: &mut Document<'_>) -> Result<Self, S3Error> {
        let (mut prefixes, mut tags) = (Vec::new(), Vec::new());
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                _ if prefixes.len() + tags.len() == REPLICATION_EXCLUSIONS_MAX => {
                    return Err(too_many(&name, REPLICATION_EXCLUSIONS_MAX));
                }
                "Prefix" => prefixes.push(document.text()?),
                "Tag" => tags.push(parse_tag(document)?),
                _ => return Err(unexpected(&name)),
            }
        }
        if prefixes.is_empty() && tags.is_empty() { Err(missing("Or")) } else { Ok(Self::Or { prefixes, tags }) }
    }

    fn write(&self, xml: &mut XmlWriter) {
        let is_list = matches!(self, Self::Or { .. });
        xml.open("Not");
        if is_list {
            xml.open("Or");
        }
        let Conditions { excluded_prefixes, excluded_tags, .. } = self.conditions();
        for prefix in excluded_prefixes {
            xml.text("Prefix", prefix);
        }
        write_tags(xml, excluded_tags);
        if is_list {
            xml.close();
        }
        xml.close();
    }
}

fn write_tags(xml: &mut XmlWriter, tags: &[Tag]) {
    for (key, value) in tags {
        xml.open("Tag").text("Key", key).text("Value", value).close();
    }
}
