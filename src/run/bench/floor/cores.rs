//! Measures how fast one core computes digests, parity and ciphertext, with the code that Cairn itself uses.

use std::hint::black_box;
use std::time::{Duration, Instant};

use anyhow::Result;
use cairn_md5::{LANES, Md5Lane, update_all};
use cairn_types::Geometry;
use md5::{Digest, Md5};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use sha2::Sha256;

use crate::random::Random;

/// Bytes to hash or encrypt in one step. This is large enough to make the cost of a call negligible, and small enough
/// for the CPU caches.
const BUFFER_BYTES: usize = 1 << 20;
const CELL_BYTES: usize = 64 << 10;
const TLS_RECORD_BYTES: usize = 16 << 10;

/// Measures MD5 throughput in GB/s.
pub(super) fn md5(time: Duration) -> f64 {
    let data = Random::new(1).bytes(BUFFER_BYTES);
    rate(time, data.len(), || {
        black_box(Md5::digest(black_box(&data)));
    })
}

/// Measures the total MD5 throughput in GB/s of several bodies that are hashed side by side.
pub(super) fn md5_lanes(time: Duration) -> f64 {
    let data = Random::new(1).bytes(BUFFER_BYTES);
    let mut lanes: [Md5Lane; LANES] = std::array::from_fn(|_| Md5Lane::new());
    rate(time, data.len(), || {
        let mut work: Vec<_> = lanes.iter_mut().zip(data.chunks(BUFFER_BYTES / LANES)).collect();
        update_all(black_box(&mut work));
    })
}

/// Measures SHA-256 throughput in GB/s.
pub(super) fn sha256(time: Duration) -> f64 {
    let data = Random::new(1).bytes(BUFFER_BYTES);
    rate(time, data.len(), || {
        black_box(Sha256::digest(black_box(&data)));
    })
}

/// Measures the SHA-256 throughput of `ring` in GB/s. Its assembly also serves processors without SHA instructions.
pub(super) fn sha256_of_ring(time: Duration) -> f64 {
    let data = Random::new(1).bytes(BUFFER_BYTES);
    rate(time, data.len(), || {
        black_box(ring::digest::digest(&ring::digest::SHA256, black_box(&data)));
    })
}

/// Measures Reed–Solomon 4+2 encoding throughput, in GB of input per second.
pub(super) fn reed_solomon(time: Duration) -> Result<f64> {
    let codec = cairn_erasure::codec(Geometry::new(4, 2)?);
    let source = Random::new(1).bytes(4 * CELL_BYTES);
    let data: Vec<&[u8]> = source.chunks(CELL_BYTES).collect();
    let (mut first, mut second) = (vec![0; CELL_BYTES], vec![0; CELL_BYTES]);
    Ok(rate(time, source.len(), || {
        codec.encode(black_box(&data), &mut [&mut first, &mut second]);
        black_box((&first, &second));
    }))
}

/// Measures AES-128-GCM throughput in GB/s, for pieces of the size of a TLS record.
pub(crate) fn aes_gcm(time: Duration) -> f64 {
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &[1; 16]).expect("the key has 128 bits"));
    let mut data = Random::new(1).bytes(BUFFER_BYTES);
    rate(time, BUFFER_BYTES, || {
        for record in data.chunks_mut(TLS_RECORD_BYTES) {
            // The data is not secret, so the nonce may repeat.
            let tag = key.seal_in_place_separate_tag(Nonce::assume_unique_for_key([0; 12]), Aad::empty(), record);
            black_box(&tag);
        }
    })
}

/// Repeats `work` for `time` and returns the throughput in GB/s. Each call of `work` processes `bytes` bytes. The first
/// call warms up the caches and is not measured.
fn rate(time: Duration, bytes: usize, mut work: impl FnMut()) -> f64 {
    work();
    let start = Instant::now();
    let mut rounds = 0_u64;
    while start.elapsed() < time {
        work();
        rounds += 1;
    }
    (rounds * bytes as u64) as f64 / start.elapsed().as_secs_f64() / 1e9
}
