//! Randomness: from the operating system in production, from the run's seed in simulation.

use std::sync::Arc;

/// A source of random bytes.
pub trait EntropySource: Send + Sync + 'static {
    fn fill(&self, bytes: &mut [u8]);
}

/// The randomness of a node. Cheap to clone.
#[derive(Clone)]
pub struct Entropy(Arc<dyn EntropySource>);

impl Entropy {
    pub fn new(source: Arc<dyn EntropySource>) -> Self {
        Self(source)
    }

    /// Fills `bytes` with random bytes.
    pub fn fill(&self, bytes: &mut [u8]) {
        self.0.fill(bytes);
    }

    /// Returns `N` random bytes.
    pub fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        self.fill(&mut bytes);
        bytes
    }

    pub fn u64(&self) -> u64 {
        u64::from_le_bytes(self.bytes())
    }

    /// Returns a random number below `bound`, which must not be 0. For bounds under 2^32, all results are equally
    /// likely, to within one part in 2^32.
    pub fn below(&self, bound: u64) -> u64 {
        ((u128::from(self.u64()) * u128::from(bound)) >> 64) as u64
    }
}
