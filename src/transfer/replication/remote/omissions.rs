//! Decides which attributes a copy goes without when its remote refuses them. This file has no I/O.
//!
//! # Invariants
//! A copy never goes without its lock, its encryption, its provenance, or the metadata in which a client keeps the
//! object's data key. A write-back leaves out nothing that the remote refuses, because there the copy replaces an
//! object that clients use, and a policy can depend on its tags.

use bytes::Bytes;
use cairn_catalog::rows::ObjectMeta;
use cairn_remotes::{CallError, LEFT_OUT_METADATA, ObjectHead};
use cairn_types::s3::StandardHeaders;

/// The codes with which servers refuse an attribute. B2 answers `InvalidArgument` to tags, and MinIO `InvalidTag` and
/// `MetadataTooLarge`. `AccessDenied` is missing on purpose: leaving a tag out must not get around a policy.
const ATTRIBUTE_CODES: [&str; 7] = [
    "BadRequest",
    "InvalidArgument",
    "InvalidRedirectLocation",
    "InvalidRequest",
    "InvalidTag",
    "MetadataTooLarge",
    "RequestHeaderSectionTooLarge",
];

/// The encryption clients of AWS and OSS keep an object's wrapped data key in metadata with these prefixes.
const ENVELOPE_PREFIXES: [&str; 2] = ["x-amz-", "client-side-encryption-"];

/// A group of attributes. If an error names none, they are left out in this order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Group {
    /// The tags with other characters than ASCII.
    OddTags,
    Tags,
    Redirect,
    LargestMetadata,
    Metadata,
    Headers,
}

impl Group {
    const ALL: [Self; 6] =
        [Self::OddTags, Self::Tags, Self::Redirect, Self::LargestMetadata, Self::Metadata, Self::Headers];

    /// Returns the word in the copy's mark. An error about the group usually has the word's singular.
    fn word(self) -> &'static str {
        match self {
            Self::OddTags | Self::Tags => "tags",
            Self::Redirect => "redirect",
            Self::LargestMetadata | Self::Metadata => "metadata",
            Self::Headers => "headers",
        }
    }

    fn remove_from(self, meta: &mut ObjectMeta) {
        let is_envelope = |name: &str| ENVELOPE_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        match self {
            Self::OddTags => meta.tags.retain(|(key, value)| key.is_ascii() && value.is_ascii()),
            Self::Tags => meta.tags.clear(),
            Self::Redirect => meta.headers.website_redirect = None,
            Self::LargestMetadata => {
                let plain = meta.user.iter().filter(|(name, _)| !is_envelope(name));
                let largest = plain.max_by_key(|(name, value)| name.len() + value.len()).cloned();
                meta.user.retain(|pair| Some(pair) != largest.as_ref());
            }
            Self::Metadata => meta.user.retain(|(name, _)| is_envelope(name)),
            // Without its encoding, a client would misread the bytes.
            Self::Headers => {
                let content_encoding = meta.headers.content_encoding.take();
                meta.headers = StandardHeaders { content_encoding, ..StandardHeaders::default() };
            }
        }
    }
}

/// The attributes that one attempt offers to the remote.
#[derive(Clone)]
pub(super) struct Offer {
    pub(super) meta: ObjectMeta,
    pub(super) left_out: LeftOut,
}

/// The groups of attributes that a copy lacks, wholly or in part. The copy has this text in its metadata.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(super) struct LeftOut(pub(super) String);

impl Offer {
    pub(super) fn whole(meta: &ObjectMeta) -> Self {
        Self { meta: meta.clone(), left_out: LeftOut::default() }
    }

    /// Returns the next offer after `error`; `None` if leaving something out cannot help. Each offer is smaller than
    /// the one before, so a version has at most seven.
    pub(super) fn after(&self, error: &CallError, writes_back: bool) -> Option<Self> {
        let said = error.to_string().to_ascii_lowercase();
        let is_named = |group: &Group| said.contains(group.word().trim_end_matches('s')) && *group != Group::Headers;
        let named = Group::ALL.into_iter().filter(is_named);
        // A server without tags is no fault, so its copies get no mark.
        if error.is_not_implemented() && !self.meta.tags.is_empty() {
            return Some(Self { meta: ObjectMeta { tags: Vec::new(), ..self.meta.clone() }, ..self.clone() });
        }
        let is_about_attribute = error.is_not_implemented() || ATTRIBUTE_CODES.iter().any(|code| error.has_code(code));
        if writes_back || !is_about_attribute {
            return None;
        }
        named.chain(Group::ALL).find_map(|group| self.without(group))
    }

    /// Returns `None` if the offer has nothing of the group.
    fn without(&self, group: Group) -> Option<Self> {
        let mut smaller = self.clone();
        group.remove_from(&mut smaller.meta);
        if !smaller.left_out.words().any(|word| word == group.word()) {
            smaller.left_out.0 = self.left_out.words().chain([group.word()]).collect::<Vec<_>>().join(",");
        }
        (smaller.meta != self.meta).then_some(smaller)
    }
}

impl LeftOut {
    pub(super) fn of(head: &ObjectHead) -> Self {
        let mark = head.user.iter().find(|(name, _)| name == LEFT_OUT_METADATA);
        Self(mark.map(|(_, value)| String::from_utf8_lossy(value).into_owned()).unwrap_or_default())
    }

    /// Returns the mark as an entry of user metadata; `None` if the copy lacks nothing.
    pub(super) fn metadata(&self) -> Option<(String, Bytes)> {
        (!self.0.is_empty()).then(|| (LEFT_OUT_METADATA.to_owned(), Bytes::from(self.0.clone())))
    }

    pub(super) fn has_tags(&self) -> bool {
        self.words().any(|word| word == Group::Tags.word())
    }

    /// Names the missing attributes that only a new copy can get. Tags can be added later.
    pub(super) fn lasting(&self) -> Option<String> {
        let words: Vec<_> = self.words().filter(|word| *word != Group::Tags.word()).collect();
        (!words.is_empty())
            .then(|| format!("the copy has the bytes, but the remote refuses its {}", words.join(" and ")))
    }

    fn words(&self) -> impl Iterator<Item = &str> {
        self.0.split(',').filter(|word| !word.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::ObjectLock;
    use cairn_remotes::{Meaning, Refusal};

    use super::{CallError, ObjectMeta, Offer};

    fn error(status: u16, code: &str) -> CallError {
        CallError::Refused(Refusal { status, code: code.to_owned(), ..Refusal::default() })
    }

    fn rich() -> Offer {
        let mut meta = ObjectMeta {
            tags: [("a", "b"), ("stadt", "München")].map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
            user: [("long", "1234567"), ("s", "1"), ("x-amz-key-v2", "the wrapped data key")]
                .map(|(name, value)| (name.to_owned(), value.into()))
                .into(),
            lock: Some(ObjectLock { legal_hold: true, ..ObjectLock::default() }),
            ..ObjectMeta::default()
        };
        meta.headers.cache_control = Some("no-cache".into());
        meta.headers.content_encoding = Some("gzip".into());
        Offer::whole(&meta)
    }

    #[test]
    fn the_attribute_that_an_error_names_goes_first_and_alone() {
        let next = rich().after(&error(400, "InvalidTag"), false).unwrap();
        assert_eq!((next.meta.tags.len(), next.meta.user.len(), next.left_out.0.as_str()), (1, 3, "tags"));
        assert_eq!(next.left_out.lasting(), None);
        let next = rich().after(&error(400, "MetadataTooLarge"), false).unwrap();
        assert_eq!((next.meta.tags.len(), next.meta.user[0].0.as_str()), (2, "s"));
        assert!(next.left_out.lasting().unwrap().ends_with("its metadata"));
    }

    #[test]
    fn the_smallest_offer_keeps_the_lock_the_data_key_and_the_encoding() {
        let offers = std::iter::successors(Some(rich()), |offer| offer.after(&error(400, "InvalidArgument"), false));
        let Offer { meta, left_out } = offers.last().unwrap();
        assert_eq!(left_out.0, "tags,metadata,headers");
        assert_eq!((meta.lock, &meta.user[..]), (rich().meta.lock, &rich().meta.user[2..]));
        assert_eq!((meta.headers.content_encoding, meta.headers.cache_control), (Some("gzip".into()), None));
    }

    #[test]
    fn neither_a_write_back_nor_a_denied_request_leaves_anything_out() {
        assert!(rich().after(&error(400, "InvalidTag"), true).is_none());
        assert!(rich().after(&error(403, "AccessDenied"), false).is_none());
    }

    #[test]
    fn a_server_without_tags_gets_a_copy_without_a_mark() {
        let lacking = CallError::Refused(Refusal { status: 501, meaning: Meaning::Lacking, ..Refusal::default() });
        let next = rich().after(&lacking, true).unwrap();
        assert_eq!((next.meta.tags.len(), next.left_out.metadata()), (0, None));
    }
}
