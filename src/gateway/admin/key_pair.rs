//! Generates access keys and their secrets.

use cairn_runtime::Entropy;
use cairn_s3::auth::SecretKey;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The prefix of every generated access key id.
const PREFIX: &str = "CAIRN";

/// An access key and its secret. Has no `Debug`, so that the secret is never logged.
pub struct KeyPair {
    /// The id of the access key: 20 upper-case letters and digits.
    pub access_key: String,
    /// The secret: 40 letters and digits.
    pub secret: SecretKey,
}

/// The secret of a new key, on its way to the client. Has no `Debug`, so that it is never logged.
pub struct ShownSecret(SecretKey);

impl KeyPair {
    /// Generates a random pair. Leaves out letters that look like digits, since people also copy secrets by hand.
    pub fn generate(entropy: &Entropy) -> Self {
        const CAPITALS: &[u8] = b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
        const LETTERS: &[u8] = b"ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789";
        let access_key = format!("{PREFIX}{}", draw(entropy, CAPITALS, 15));
        Self { access_key, secret: SecretKey::new(draw(entropy, LETTERS, 40)) }
    }
}

pub(super) fn draw(entropy: &Entropy, letters: &[u8], count: usize) -> String {
    (0..count).map(|_| letters[entropy.below(letters.len() as u64) as usize] as char).collect()
}

impl ShownSecret {
    pub fn new(secret: SecretKey) -> Self {
        Self(secret)
    }

    /// Returns the secret as text, to be shown once.
    pub fn expose(&self) -> &str {
        self.0.expose()
    }
}

impl Serialize for ShownSecret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.expose())
    }
}

impl<'de> Deserialize<'de> for ShownSecret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|text| Self(SecretKey::new(text)))
    }
}
