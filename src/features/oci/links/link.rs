//! A stored link, and the requests that it covers.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cairn_model::identity::Delegation;
use cairn_types::record::record;
use cairn_types::{BucketId, UnixMillis};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The bucket logs find a secret in a URL by its 43 characters.
const SECRET_BYTES: usize = 32;

/// The parameter that shows the id of a link in the bucket's access log.
pub(super) const LOGGED_ID: &str = "preauthenticated-request";

record! {
    /// A later release may add a field that narrows a link, so an unknown field makes the link unusable.
    pub struct Link without unknown {
        1 => pub name: String,
        2 => pub bucket: BucketId,
        3 => pub creator: Delegation,
        /// The name of the object, or the prefix.
        4 => pub object: String,
        5 => pub is_prefix: bool,
        6 => pub may_read: bool,
        7 => pub may_write: bool,
        8 => pub may_list: bool,
        9 => pub created: UnixMillis,
        10 => pub expires: UnixMillis,
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum AccessType {
    ObjectRead,
    ObjectWrite,
    ObjectReadWrite,
    AnyObjectRead,
    AnyObjectWrite,
    AnyObjectReadWrite,
}

impl AccessType {
    pub(super) fn is_prefix(self) -> bool {
        matches!(self, Self::AnyObjectRead | Self::AnyObjectWrite | Self::AnyObjectReadWrite)
    }

    pub(super) fn may_read(self) -> bool {
        !matches!(self, Self::ObjectWrite | Self::AnyObjectWrite)
    }

    pub(super) fn may_write(self) -> bool {
        !matches!(self, Self::ObjectRead | Self::AnyObjectRead)
    }
}

impl Link {
    pub(super) fn access_type(&self) -> AccessType {
        match (self.is_prefix, self.may_read, self.may_write) {
            (false, _, false) => AccessType::ObjectRead,
            (false, false, true) => AccessType::ObjectWrite,
            (false, true, true) => AccessType::ObjectReadWrite,
            (true, _, false) => AccessType::AnyObjectRead,
            (true, false, true) => AccessType::AnyObjectWrite,
            (true, true, true) => AccessType::AnyObjectReadWrite,
        }
    }

    pub(super) fn covers(&self, name: &str) -> bool {
        if self.is_prefix { name.starts_with(&self.object) } else { name == self.object }
    }

    /// Returns the prefix of the names that both the link and a listing with the prefix `asked` cover.
    pub(super) fn narrow<'a>(&'a self, asked: &'a str) -> Option<&'a str> {
        if self.covers(asked) { Some(asked) } else { self.object.starts_with(asked).then_some(&self.object) }
    }
}

/// The random text in the URL of a link. It lacks `Debug`, so that no log can show it.
pub(super) struct Secret([u8; SECRET_BYTES]);

impl Secret {
    pub(super) fn new(random: [u8; SECRET_BYTES]) -> Self {
        Self(random)
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok().map(Self)
    }

    pub(super) fn expose(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.0)
    }

    /// Returns the id of the link, from which nobody can compute the secret.
    pub(super) fn id(&self) -> String {
        hex::encode(Sha256::digest(self.0))
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;
    use cairn_types::{BucketId, UnixMillis};

    use super::{Link, Secret};

    #[test]
    fn a_listing_stays_inside_the_prefix_of_its_link() {
        let link = Link { object: "a/b".to_owned(), is_prefix: true, ..Link::default() };
        assert_eq!(
            ["", "a/", "a/bc", "a/c"].map(|asked| link.narrow(asked)),
            [Some("a/b"), Some("a/b"), Some("a/bc"), None]
        );
        assert!(!Link { is_prefix: false, ..link }.covers("a/bc"));
    }

    #[test]
    fn a_secret_has_one_spelling() {
        let text = Secret::new([7; 32]).expose();
        assert_eq!(Secret::parse(&text).map(|secret| secret.id()), Some(Secret::new([7; 32]).id()));
        assert!([&text[1..], &format!("{text}="), ""].iter().all(|text| Secret::parse(text).is_none()));
    }

    #[test]
    fn the_stored_bytes_stay_the_same() {
        let link = Link {
            name: "n".to_owned(),
            bucket: BucketId(2),
            object: "o".to_owned(),
            is_prefix: true,
            may_read: true,
            may_write: true,
            may_list: true,
            created: UnixMillis(3),
            expires: UnixMillis(4),
            ..Link::default()
        };
        assert_eq!(hex::encode(link.encode()), "0a016e100222016f280130013801400148035004");
        assert_eq!(Link::decode(link.encode()).ok(), Some(link));
    }
}
