//! Writes the digests that every request computes as text.

/// Returns the same text as `hex::encode`. That function grows its text character by character, which takes about
/// 2,000 instructions for a SHA-256. A signed upload needs two such texts for each chunk.
pub(crate) fn lower_hex(bytes: &[u8]) -> String {
    let mut digits = vec![0; 2 * bytes.len()];
    hex::encode_to_slice(bytes, &mut digits).expect("there is room for two digits a byte");
    String::from_utf8(digits).expect("hex digits are ASCII")
}
