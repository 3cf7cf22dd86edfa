//! SHA-256 of bodies.

use ring::digest::{Context, SHA256};

/// Computes a SHA-256 incrementally. On processors without SHA instructions, ring is almost twice as fast as the crate
/// `sha2`. With these instructions, both are equally fast.
pub(crate) struct BodySha256(Box<Context>);

impl BodySha256 {
    pub(crate) fn new() -> Self {
        Self(Box::new(Context::new(&SHA256)))
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    pub(crate) fn finish(self) -> [u8; 32] {
        self.0.finish().as_ref().try_into().expect("a SHA-256 has 32 bytes")
    }
}
