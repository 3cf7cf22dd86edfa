//! Computes an object's size, ETag and checksums by combining the values of its parts.

use cairn_catalog::rows::{BodyFacts, Checksum, ChecksumOrigin, PartRow, UploadRow};
use cairn_s3::checksum::{ChecksumValue, ObjectChecksum, PartChecksum, UploadChecksum, multipart_etag};
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType, ETag, ETagKind};
use crc_fast::{CrcAlgorithm, checksum_combine};

use crate::checksum::{checksum_value, parse_md5, stored_checksum};
use crate::error::ObjectError;

/// Returns the object's size, ETag and checksums. If the client chose a checksum algorithm when it created the upload,
/// also returns that checksum separately.
pub(super) fn object_facts(
    upload: &UploadRow,
    parts: &[(u16, &PartRow)],
) -> Result<(BodyFacts, Option<ObjectChecksum>), ObjectError> {
    let mut md5s = Vec::with_capacity(parts.len());
    for (number, part) in parts {
        md5s.push(parse_md5(&part.etag.text).ok_or(ObjectError::InvalidPart(*number))?);
    }
    let promised = promised(upload);
    let sum = match promised {
        Some(promised) => Some(promised_sum(promised, parts)?),
        None => nvme_sum(parts),
    };
    let origin = if promised.is_some() { ChecksumOrigin::Sent } else { ChecksumOrigin::Computed };
    let checksums = sum.iter().map(|sum| stored_checksum(&sum.value(), sum.kind(), origin)).collect();
    let facts = BodyFacts {
        size: parts.iter().map(|(_, part)| part.size).sum(),
        etag: ETag { kind: ETagKind::Composite, text: multipart_etag(md5s) },
        checksums,
        crc64_xz: crc64_xz(parts),
        ..BodyFacts::default()
    };
    Ok((facts, sum.filter(|_| promised.is_some())))
}

/// Returns the checksum in `facts` that covers the whole object, if it has the given algorithm.
pub(super) fn computed_sum(facts: &BodyFacts, algorithm: ChecksumAlgorithm) -> Option<ChecksumValue> {
    let full = |sum: &&Checksum| sum.kind == ChecksumType::FullObject && sum.algorithm == algorithm;
    facts.checksums.iter().find(full).and_then(checksum_value)
}

/// Returns whether a part's stored checksums `sums` include `value`.
pub(super) fn has_sum(sums: &[Checksum], value: ChecksumValue) -> bool {
    sums.iter().any(|sum| sum.algorithm == value.algorithm() && sum.value == value.as_bytes())
}

/// Returns the checksum algorithm and type that the client chose when it created the upload, if any.
fn promised(upload: &UploadRow) -> Option<UploadChecksum> {
    let form = upload.checksum?;
    UploadChecksum::new(form.algorithm, form.kind).ok()
}

fn promised_sum(promised: UploadChecksum, parts: &[(u16, &PartRow)]) -> Result<ObjectChecksum, ObjectError> {
    let algorithm = promised.algorithm();
    let mut sums = Vec::with_capacity(parts.len());
    for (number, part) in parts {
        sums.push(part_sum(part, algorithm).ok_or(ObjectError::ChecksumMissing(*number))?);
    }
    let last = parts.last().map(|(number, _)| *number).unwrap_or_default();
    ObjectChecksum::from_parts(promised, sums).ok_or(ObjectError::ChecksumMissing(last))
}

/// Computes the CRC-64/NVME of the object. S3 uses this algorithm by default, if the client did not choose one.
fn nvme_sum(parts: &[(u16, &PartRow)]) -> Option<ObjectChecksum> {
    let form = UploadChecksum::new(ChecksumAlgorithm::Crc64Nvme, ChecksumType::FullObject).ok()?;
    let sums: Option<Vec<PartChecksum>> =
        parts.iter().map(|(_, part)| part_sum(part, ChecksumAlgorithm::Crc64Nvme)).collect();
    ObjectChecksum::from_parts(form, sums?)
}

fn part_sum(part: &PartRow, algorithm: ChecksumAlgorithm) -> Option<PartChecksum> {
    let sum = part.checksums.iter().find(|sum| sum.algorithm == algorithm)?;
    Some(PartChecksum { value: checksum_value(sum)?, len: part.size })
}

fn crc64_xz(parts: &[(u16, &PartRow)]) -> Option<u64> {
    let mut parts = parts.iter().map(|(_, part)| part.crc64_xz.map(|crc| (crc, part.size)));
    let (first, _) = parts.next()??;
    parts.try_fold(first, |whole, part| {
        let (crc, size) = part?;
        Some(checksum_combine(CrcAlgorithm::Crc64Xz, whole, crc, size))
    })
}

#[cfg(test)]
mod tests {
    use cairn_s3::checksum::Md5Digest;

    use super::{CrcAlgorithm, PartRow, UploadRow, crc64_xz, multipart_etag, object_facts, parse_md5};
    use crate::stage::measure;

    fn part(bytes: &[u8]) -> PartRow {
        let measured = measure(bytes);
        let facts = measured.part_facts(None);
        PartRow {
            size: facts.size,
            etag: facts.etag,
            checksums: facts.checksums,
            crc64_xz: facts.crc64_xz,
            ..PartRow::default()
        }
    }

    #[test]
    fn part_checksums_combine_into_the_checksums_of_the_whole_object() {
        let (first, second) = (vec![7; 100_000], vec![9; 12_345]);
        let rows = [part(&first), part(&second)];
        let parts = [(1, &rows[0]), (5, &rows[1])];
        let whole = [first.clone(), second.clone()].concat();
        assert_eq!(crc64_xz(&parts), Some(crc_fast::checksum(CrcAlgorithm::Crc64Xz, &whole)));
        let (facts, promised) = object_facts(&UploadRow::default(), &parts).unwrap();
        assert!(promised.is_none());
        assert_eq!(facts.size, whole.len() as u64);
        assert_eq!(facts.etag.text, multipart_etag([Md5Digest::of(&first), Md5Digest::of(&second)]));
        assert_eq!(facts.checksums, measure(&whole).body_facts(None).checksums);
    }

    #[test]
    fn parse_md5_rejects_multipart_and_malformed_etags() {
        assert!(parse_md5("d41d8cd98f00b204e9800998ecf8427e").is_some());
        assert!(parse_md5("d41d8cd98f00b204e9800998ecf8427e-2").is_none());
        assert!(parse_md5("zz1d8cd98f00b204e9800998ecf8427e").is_none());
    }
}
