//! Generates key pairs.

use cairn_runtime::Entropy;
use cairn_s3::auth::SecretKey;

/// The prefix of every generated access key id.
const ACCESS_KEY_PREFIX: &str = "CAIRN";
pub(super) const ID_LETTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/// An access key and its secret. Has no `Debug`, so that the secret is never logged.
pub struct KeyPair {
    /// The id of the access key. A generated id has 20 upper-case letters and digits.
    pub access_key: String,
    /// The secret. A generated secret has 40 letters and digits.
    pub secret: SecretKey,
}

impl KeyPair {
    /// Generates a random pair. Leaves out letters that look like digits, because people may copy secrets by hand.
    pub fn generate(entropy: &Entropy) -> Self {
        const CAPITALS: &[u8] = b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
        const LETTERS: &[u8] = b"ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789";
        let access_key = format!("{ACCESS_KEY_PREFIX}{}", draw(entropy, CAPITALS, 15));
        Self { access_key, secret: SecretKey::new(draw(entropy, LETTERS, 40)) }
    }
}

/// Returns a random text of `count` characters from `letters`.
pub fn draw(entropy: &Entropy, letters: &[u8], count: usize) -> String {
    (0..count).map(|_| letters[entropy.below(letters.len() as u64) as usize] as char).collect()
}

/// Returns a unique id in the form of IAM, with `length` characters in all.
pub fn draw_id(entropy: &Entropy, prefix: &str, length: usize) -> String {
    format!("{prefix}{}", draw(entropy, ID_LETTERS, length - prefix.len()))
}
