//! Recognises the version from a backup in an object that has grown by appends since.
//!
//! An append leaves the stored bytes before it as they are. A *fingerprint* names such bytes by the length, ETag and
//! salt of each part. The first append gives a body without parts these very values as its part 1.

use cairn_catalog::command::{KeyScope, PartState};
use cairn_catalog::format::TIER_OWNER_FORMAT;
use cairn_catalog::limits::APPENDED_PART_FIRST;
use cairn_catalog::query::LookupTarget;
use cairn_catalog::rows::VersionRow;
use cairn_objects::ObjectError;
use cairn_s3::checksum::Md5Digest;
use cairn_types::s3::StorageClass;
use cairn_types::{BucketId, ConfigVersion, ObjectKey};

use super::error::MoveError;
use super::label::VersionLabel;
use super::mover::{Mover, scope_of};

type Fingerprint = [u8; 16];

impl Mover {
    /// Returns the label for a move of `version`.
    pub(super) async fn label_of(
        &self,
        bucket: BucketId,
        key: &ObjectKey,
        version: &VersionRow,
        class: StorageClass,
    ) -> Result<VersionLabel, MoveError> {
        let mut label = VersionLabel::of(bucket, key, version, class);
        if version.appends > 0 && self.has_format(TIER_OWNER_FORMAT).await? {
            label.beginnings = beginnings(&self.parts_of(bucket, key, version).await?).concat().into();
        }
        Ok(label)
    }

    /// Finds the version whose stored bytes are the beginning of the object with this label.
    pub(super) async fn find_beginning<'a>(
        &self,
        label: &'a VersionLabel,
    ) -> Result<Option<(&'a ObjectKey, VersionRow)>, MoveError> {
        if label.beginnings.is_empty() || !self.has_format(TIER_OWNER_FORMAT).await? {
            return Ok(None);
        }
        for key in [&label.key, &label.home] {
            let Some(version) = self.find(label.bucket, key, LookupTarget::Latest).await? else { continue };
            let other = VersionLabel::of(label.bucket, key, &version, label.class);
            if version.body.can_move_to_tier()
                && other.encryption_id == label.encryption_id
                && (other.upload.is_none() || other.upload == label.upload)
            {
                let whole = self.parts_of(label.bucket, key, &version).await?.iter().fold([0; 16], extend);
                if label.beginnings.as_chunks().0.contains(&whole) {
                    return Ok(Some((key, version)));
                }
            }
        }
        Ok(None)
    }

    /// Returns the parts of a body in order. A body without parts counts as one.
    async fn parts_of(
        &self,
        bucket: BucketId,
        key: &ObjectKey,
        version: &VersionRow,
    ) -> Result<Vec<PartState>, MoveError> {
        let Some(place) = version.body.upload() else {
            let length = version.body.stored_length();
            return Ok(vec![PartState { facts: version.facts.clone(), length, ..PartState::default() }]);
        };
        let scope = KeyScope { config_version: ConfigVersion(u64::MAX), ..scope_of(bucket, key) };
        // The rows may include parts that the client uploaded but did not use.
        let mut rows = self.objects.all_parts(&scope, place.upload, place.home.as_ref()).await?.into_iter();
        let parts = place.parts.iter().map(|part| rows.find(|row| row.number == part.number));
        Ok(parts.collect::<Option<_>>().ok_or(ObjectError::NoSuchVersion)?)
    }
}

/// Returns the fingerprint of the body before each of its appends.
fn beginnings(parts: &[PartState]) -> Vec<Fingerprint> {
    let mut found = Vec::new();
    let mut before = [0; 16];
    for part in parts {
        if part.number >= APPENDED_PART_FIRST {
            found.push(before);
        }
        before = extend(before, part);
    }
    found
}

fn extend(before: Fingerprint, part: &PartState) -> Fingerprint {
    let etag = Md5Digest::of(part.facts.etag.text.as_bytes()).0;
    Md5Digest::of(&[&before[..], &part.length.to_be_bytes(), &etag, &part.encryption_salt].concat()).0
}

#[cfg(test)]
mod tests {
    use cairn_catalog::command::PartState;
    use cairn_catalog::limits::APPENDED_PART_FIRST;
    use cairn_catalog::rows::BodyFacts;
    use cairn_types::s3::ETag;

    use super::{beginnings, extend};

    fn part(number: u16, etag: &str) -> PartState {
        let facts = BodyFacts { etag: ETag::new(etag), ..BodyFacts::default() };
        PartState { number, facts, length: 10, ..PartState::default() }
    }

    #[test]
    fn only_an_earlier_state_of_the_same_body_is_a_beginning() {
        let parts = [part(1, "a"), part(2, "b"), part(APPENDED_PART_FIRST, "c"), part(APPENDED_PART_FIRST + 1, "d")];
        let is_beginning = |other: &[PartState]| beginnings(&parts).contains(&other.iter().fold([0; 16], extend));
        assert_eq!([1, 2, 3, 4].map(|count| is_beginning(&parts[..count])), [false, true, true, false]);
        assert!(!is_beginning(&[part(1, "a"), part(2, "b"), part(APPENDED_PART_FIRST, "other")]));
    }
}
