//! Tests with inputs that reach the vector instructions, which differ between processors. The published check values
//! are too short for that.

use cairn_types::s3::ChecksumAlgorithm;
use crc_fast::CrcAlgorithm;

use super::ChecksumHasher;

fn bytes(len: u32) -> Vec<u8> {
    (0..len).map(|place| (place.wrapping_mul(2_654_435_761) >> 13) as u8).collect()
}

/// Returns the CRC of every prefix of `bytes`, computed bit by bit. `polynomial` is reflected, and `ones` has as many
/// bits as the CRC.
fn crcs_of_prefixes(polynomial: u64, bytes: &[u8], ones: u64) -> Vec<u64> {
    let mut state = ones;
    let mut crcs = vec![0];
    for byte in bytes {
        state ^= u64::from(*byte);
        for _ in 0..8 {
            state = (state >> 1) ^ if state & 1 == 1 { polynomial } else { 0 };
        }
        crcs.push(state ^ ones);
    }
    crcs
}

/// The values come from Python's `zlib` and `hashlib`, and from the C libraries behind its `awscrt` and `xxhash`.
#[test]
fn checksums_of_a_long_input_equal_those_of_other_implementations() {
    let input = bytes(100_003);
    for (algorithm, hex) in [
        (ChecksumAlgorithm::Crc32, "732376ce"),
        (ChecksumAlgorithm::Crc32c, "89ba2ae8"),
        (ChecksumAlgorithm::Crc64Nvme, "78fbf729449f5a1c"),
        (ChecksumAlgorithm::Sha1, "ed1cedd57cfd931f37c51cff9cf02dc6ea2d3937"),
        (ChecksumAlgorithm::Sha256, "c06f53971c7943fafd45b744804b7c7480642a5f81fdac2c2400537dcbe9c962"),
        (
            ChecksumAlgorithm::Sha512,
            "a232086a973ffd99c9e072fe92ff6d168e0b6e7c8e94ac01b425fb7e96b2fa4ef9c652ba48547b2b2a18572980263e30da331e33a962bf01ad752690caa2a15e",
        ),
        (ChecksumAlgorithm::Md5, "e07f4febddea50a8bde329c772b0df02"),
        (ChecksumAlgorithm::XxHash64, "3b98e4b47391ed90"),
        (ChecksumAlgorithm::XxHash3, "25ba638a3c66d20f"),
        (ChecksumAlgorithm::XxHash128, "19bacb7bf95a97ea25ba638a3c66d20f"),
    ] {
        for step in [1_001, input.len()] {
            let mut hasher = ChecksumHasher::new(algorithm);
            input.chunks(step).for_each(|piece| hasher.update(piece));
            assert_eq!(hex::encode(hasher.finish().as_bytes()), hex, "{algorithm} in pieces of {step}");
        }
    }
}

/// The library chooses its method by the length and the alignment of the input. OSS uses CRC-64/XZ.
#[test]
fn crcs_of_many_lengths_and_alignments_equal_those_computed_bit_by_bit() {
    let input = bytes(17_000);
    for (algorithm, polynomial, ones) in [
        (CrcAlgorithm::Crc32IsoHdlc, 0xedb8_8320, u64::from(u32::MAX)),
        (CrcAlgorithm::Crc32Iscsi, 0x82f6_3b78, u64::from(u32::MAX)),
        (CrcAlgorithm::Crc64Nvme, 0x9a6c_9329_ac4b_c9b5, u64::MAX),
        (CrcAlgorithm::Crc64Xz, 0xc96c_5795_d787_0f42, u64::MAX),
    ] {
        for start in [0, 1, 8, 15] {
            let input = &input[start..];
            let expected = crcs_of_prefixes(polynomial, input, ones);
            for len in (0..530).chain([1_023, 1_024, 4_097, 16_383, 16_384, 16_385, input.len()]) {
                let crc = crc_fast::checksum(algorithm, &input[..len]);
                assert_eq!(crc, expected[len], "{algorithm:?} of {len} bytes from {start}");
            }
        }
    }
}
