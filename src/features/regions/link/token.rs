//! The token that `cairn admin region invite` prints and `cairn admin region join` reads.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use cairn_replication::regions::Contact;
use cairn_types::ClusterId;
use cairn_types::record::{Record, record};
use sha2::{Digest, Sha256};

const PREFIX: &str = "cairn1.";
/// Length of the checksum after the record. The checksum detects an incomplete copy of a token.
const CHECKSUM_BYTES: usize = 4;

record! {
    /// An invitation to link two clusters: the inviting cluster's id, how to reach that cluster, and a secret that can
    /// be used once. Must not be logged.
    pub struct Token {
        1 => pub cluster: ClusterId,
        2 => pub contact: Contact,
        3 => pub secret: Bytes,
    }
}

impl Token {
    pub(crate) fn to_text(&self) -> String {
        let record = self.encode();
        let checked = [&record[..], &Sha256::digest(&record)[..CHECKSUM_BYTES]].concat();
        format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(checked))
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let checked = URL_SAFE_NO_PAD.decode(text.trim().strip_prefix(PREFIX)?).ok()?;
        let (record, checksum) = checked.split_last_chunk::<CHECKSUM_BYTES>()?;
        Self::decode(record.to_vec()).ok().filter(|_| Sha256::digest(record).starts_with(checksum))
    }
}

#[cfg(test)]
mod tests {
    use cairn_replication::regions::Contact;
    use cairn_types::ClusterId;

    use super::Token;

    #[test]
    fn the_format_of_tokens_never_changes_and_a_partial_copy_is_noticed() {
        let contact = Contact { endpoints: vec!["https://a:1".to_owned()], link_ca: "ca".into(), ..Contact::default() };
        let token = Token { cluster: ClusterId([7; 16]), contact, secret: "secret".into(), ..Token::default() };
        let text = token.to_text();
        assert_eq!(text, "cairn1.ChAHBwcHBwcHBwcHBwcHBwcHEhEKC2h0dHBzOi8vYToxEgJjYRoGc2VjcmV03qN0Ww");
        assert_eq!(Token::parse(&format!("{text}\n")), Some(token));
        for length in 0..text.len() {
            assert_eq!(Token::parse(&text[..length]), None);
        }
    }
}
