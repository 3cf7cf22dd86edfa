//! Decides which digests a copy takes over from its source's row. The copy computes all others.
//!
//! # Invariants
//! A digest is taken over only if it covers exactly the copied bytes, a Cairn cluster has computed or verified it, and
//! the bytes are read from this cluster's disks, where every cell is checked (D6 in docs/internals/invariants.md). All
//! digests describe the plain bytes, so the encryption of the copy does not matter.
//!
//! A version that came from elsewhere looks like an upload after a rename, or after a migration's conflict is settled.
//! Its digests hold too. Those of a replica were computed in the source region, and its bytes are checked by their CRC
//! on arrival, or else by their decryption. A migration marks an ETag as an MD5 only if the bytes match.

use std::ops::Range;

use cairn_catalog::rows::{BodyPlace, Checksum, PartRow, VersionKind, VersionRow};
use cairn_s3::checksum::{ChecksumValue, Md5Digest};
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType, ETag, ETagKind};

use crate::checksum::{checksum_value, parse_md5};
use crate::read::OpenVersion;

/// The digests of a body that are known before its bytes are read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct KnownDigests {
    pub(crate) md5: Option<Md5Digest>,
    pub(super) crc64_xz: Option<u64>,
    checksums: Vec<ChecksumValue>,
}

impl KnownDigests {
    pub(crate) const NONE: Self = Self { md5: None, crc64_xz: None, checksums: Vec::new() };

    /// Returns the digests of `range`, if it is the whole source or one of its parts. A part costs one query.
    pub(crate) async fn of_source(source: &OpenVersion, range: &Range<u64>) -> Self {
        if source.is_foreign() || source.found_part().is_some() || !has_own_digests(source.version()) {
            return Self::NONE;
        }
        if *range == (0..source.size()) {
            return Self::of_version(source.version());
        }
        let Some(number) = number_of_part(source, range) else { return Self::NONE };
        // If the row cannot be read, the copy computes its digests, and the read of the bytes reports any failure.
        let row = source.part_row(number).await.filter(|row| row.size == range.end - range.start);
        row.map_or(Self::NONE, |row| Self::of_part(&row))
    }

    pub(super) fn checksum(&self, algorithm: ChecksumAlgorithm) -> Option<ChecksumValue> {
        match self.md5 {
            Some(md5) if algorithm == ChecksumAlgorithm::Md5 => ChecksumValue::from_bytes(algorithm, &md5.0),
            _ => self.checksums.iter().find(|value| value.algorithm() == algorithm).copied(),
        }
    }

    fn of_version(version: &VersionRow) -> Self {
        let facts = &version.facts;
        let mut known = Self::of_row(&facts.etag, facts.crc64_xz, &facts.checksums);
        if version.body.parts().is_some() {
            // Only CRCs follow from the parts. Any other digest of the whole body is the word of a migration's source.
            known.md5 = None;
            known.checksums.retain(|value| value.algorithm().is_crc());
        }
        known
    }

    fn of_part(part: &PartRow) -> Self {
        Self::of_row(&part.etag, part.crc64_xz, &part.checksums)
    }

    fn of_row(etag: &ETag, crc64_xz: Option<u64>, checksums: &[Checksum]) -> Self {
        let md5 = parse_md5(&etag.text).filter(|_| etag.kind == ETagKind::Md5);
        let of_all_bytes = checksums.iter().filter(|checksum| checksum.kind == ChecksumType::FullObject);
        Self { md5, crc64_xz, checksums: of_all_bytes.filter_map(checksum_value).collect() }
    }
}

/// Returns whether a client has uploaded the version to this cluster, and its bytes are in fragments. A replica, a
/// migrated version and one that was fetched back bring their digests along, and appends combine theirs.
fn has_own_digests(version: &VersionRow) -> bool {
    let is_in_fragments = match &version.body {
        BodyPlace::Runs(_) => true,
        BodyPlace::Upload(place) => !place.pieces,
        BodyPlace::Absent | BodyPlace::Inline(_) | BodyPlace::Tier(_) => false,
    };
    let is_fetched_back = version.feed.as_ref().is_some_and(|mark| mark.restored);
    let has_arrived = version.replica.is_some() || version.imported.is_some() || is_fetched_back;
    is_in_fragments && version.kind == VersionKind::Object && version.appends == 0 && !has_arrived
}

/// Returns the number of the part whose bytes are `range`. Looks only where the part would be if all earlier parts had
/// the same length, as they do in the uploads of SDKs.
fn number_of_part(source: &OpenVersion, range: &Range<u64>) -> Option<u16> {
    let ordinal = range.start.checked_div(source.part(0)?.length)?;
    let part = source.part(u32::try_from(ordinal).ok()?)?;
    (*range == (part.offset..part.offset + part.length)).then_some(part.number)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cairn_catalog::rows::{BodyFacts, FeedMark, InlinePlace, RunPlaces, UploadPlace};

    use super::*;
    use crate::stage::measured::measure_whole;

    const BYTES: &[u8] = b"123456789";

    /// Returns the row of a single PUT with a checksum.
    fn uploaded(algorithm: ChecksumAlgorithm) -> VersionRow {
        VersionRow {
            kind: VersionKind::Object,
            facts: measure_whole(BYTES, Some(algorithm)).body_facts(None),
            body: BodyPlace::Runs(RunPlaces::default()),
            ..VersionRow::default()
        }
    }

    fn in_parts(algorithm: ChecksumAlgorithm) -> VersionRow {
        VersionRow { body: BodyPlace::Upload(UploadPlace::default()), ..uploaded(algorithm) }
    }

    #[test]
    fn a_single_put_knows_its_md5_its_crc64_and_only_its_own_checksum() {
        let measured = measure_whole(BYTES, Some(ChecksumAlgorithm::Sha256));
        let known = KnownDigests::of_version(&uploaded(ChecksumAlgorithm::Sha256));
        assert_eq!(known.md5, Some(Md5Digest::of(BYTES)));
        assert_eq!(known.crc64_xz, Some(0x995d_c9bb_df19_39fa));
        assert_eq!(known.checksum(ChecksumAlgorithm::Sha256), measured.requested_checksum);
        assert_eq!(known.checksum(ChecksumAlgorithm::Md5).unwrap().as_bytes(), Md5Digest::of(BYTES).0);
        assert_eq!(known.checksum(ChecksumAlgorithm::Crc32), None);
        assert_eq!(known.checksum(ChecksumAlgorithm::Crc64Nvme), None);
    }

    #[test]
    fn an_etag_that_only_looks_like_an_md5_is_not_taken() {
        for kind in [ETagKind::Opaque, ETagKind::Composite] {
            let mut version = uploaded(ChecksumAlgorithm::Crc32);
            version.facts.etag.kind = kind;
            assert_eq!(KnownDigests::of_version(&version).md5, None);
        }
    }

    #[test]
    fn a_body_in_parts_knows_only_the_crcs_of_all_its_bytes() {
        let known = KnownDigests::of_version(&in_parts(ChecksumAlgorithm::Crc32));
        assert_eq!(known.md5, None);
        assert!(known.crc64_xz.is_some() && known.checksum(ChecksumAlgorithm::Crc32).is_some());

        let mut composite = in_parts(ChecksumAlgorithm::Crc32);
        composite.facts.checksums[0].kind = ChecksumType::Composite;
        assert_eq!(KnownDigests::of_version(&composite).checksums, []);
        assert_eq!(KnownDigests::of_version(&in_parts(ChecksumAlgorithm::Sha256)).checksums, []);
    }

    #[test]
    fn values_that_are_missing_or_still_encrypted_are_not_known() {
        let mut version = uploaded(ChecksumAlgorithm::Crc32);
        version.facts.checksums[0].value = Bytes::new();
        version.facts = BodyFacts { etag: ETag::default(), crc64_xz: None, ..version.facts };
        assert_eq!(KnownDigests::of_version(&version), KnownDigests::NONE);
    }

    #[test]
    fn only_objects_that_were_uploaded_here_and_lie_in_fragments_have_own_digests() {
        let plain = || uploaded(ChecksumAlgorithm::Crc32);
        assert!(has_own_digests(&plain()) && has_own_digests(&in_parts(ChecksumAlgorithm::Crc32)));
        let others = [
            VersionRow { replica: Some(Box::default()), ..plain() },
            VersionRow { imported: Some(Box::default()), ..plain() },
            VersionRow { feed: Some(FeedMark { restored: true, ..FeedMark::default() }), ..plain() },
            VersionRow { appends: 1, ..plain() },
            VersionRow { kind: VersionKind::Appendable, ..plain() },
            VersionRow { kind: VersionKind::Manifest, ..plain() },
            VersionRow { kind: VersionKind::Symlink, ..plain() },
            VersionRow { body: BodyPlace::Tier(Box::default()), ..plain() },
            VersionRow { body: BodyPlace::Inline(InlinePlace::default()), ..plain() },
            VersionRow { body: BodyPlace::Upload(UploadPlace { pieces: true, ..UploadPlace::default() }), ..plain() },
        ];
        for version in others {
            assert!(!has_own_digests(&version), "{version:?}");
        }
    }
}
