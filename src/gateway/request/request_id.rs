//! The ids in every answer: the headers `x-amz-request-id` and `x-amz-id-2`.

use std::sync::atomic::{AtomicU64, Ordering};

use cairn_runtime::Entropy;
use cairn_s3::RequestIds;
use http::HeaderValue;

/// 2^64 divided by the golden ratio: the increment of the SplitMix64 generator.
const STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// Generates request ids: unique in the process, unlikely to repeat in another process, and cheap.
pub(crate) struct RequestIdSource {
    next: AtomicU64,
    host_id: String,
    host_header: HeaderValue,
}

/// The id of one request: 16 digits of `0-9A-F`, as in AWS.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RequestId([u8; 16]);

impl RequestIdSource {
    pub(crate) fn new(entropy: &Entropy) -> Self {
        let host_id = hex::encode(entropy.bytes::<24>());
        let host_header = HeaderValue::try_from(&host_id).expect("hexadecimal digits are a header value");
        Self { next: AtomicU64::new(entropy.u64()), host_id, host_header }
    }

    pub(crate) fn next(&self) -> RequestId {
        // The finalizer of splitmix64 maps 64 bits one to one, so ids repeat only after 2^64 requests.
        let mut mixed = self.next.fetch_add(STEP, Ordering::Relaxed);
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        RequestId::of(mixed ^ (mixed >> 31))
    }

    pub(crate) fn ids<'a>(&'a self, request_id: &'a RequestId) -> RequestIds<'a> {
        RequestIds { request_id: request_id.as_str(), host_id: &self.host_id }
    }

    /// Returns the value of `x-amz-id-2`.
    pub(crate) fn host_header(&self) -> HeaderValue {
        self.host_header.clone()
    }
}

impl RequestId {
    fn of(number: u64) -> Self {
        let mut digits = [0; 16];
        for (index, digit) in digits.iter_mut().enumerate() {
            let nibble = (number >> (60 - 4 * index)) as usize & 15;
            *digit = b"0123456789ABCDEF"[nibble];
        }
        Self(digits)
    }

    pub(crate) fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("digits are ASCII")
    }

    /// Returns the value of `x-amz-request-id`.
    pub(crate) fn header(&self) -> HeaderValue {
        HeaderValue::from_bytes(&self.0).expect("digits are a header value")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use cairn_runtime::sim;

    use super::{RequestId, RequestIdSource};

    #[test]
    fn request_ids_do_not_repeat() {
        sim::run(1, |context| async move {
            let ids = RequestIdSource::new(&context.entropy);
            let seen: BTreeSet<String> = (0..10_000).map(|_| ids.next().as_str().to_owned()).collect();
            assert_eq!(seen.len(), 10_000);
        });
    }

    #[test]
    fn a_request_id_has_sixteen_digits() {
        assert_eq!(RequestId::of(0xfedc_ba98_7654_3210).as_str(), "FEDCBA9876543210");
        assert_eq!(RequestId::of(1).as_str(), "0000000000000001");
    }
}
