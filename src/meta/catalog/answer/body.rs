//! Finds out where the bytes of a version's body are stored: in the metadata itself ("inline"), or in blobs on the
//! storage nodes. A run lists the blobs of one body or one part.

use cairn_types::{BucketId, ObjectKey, RunId};

use crate::command::KeyScope;
use crate::keys::{inline_key, part_inline_key, part_key, run_key, run_page_key};
use crate::limits::STRETCHES_PER_ANSWER_MAX;
use crate::query::{BodyRange, BodyStretch};
use crate::rows::{BodyPlace, PartRow, RunPageRow, RunRow, TierPlace, UploadPlace, VersionRow};
use crate::state::{CatalogRead, ReadError, contradiction, required_row};

/// Returns the stretches of the body, starting at the first byte of `range`. Also returns the stored length of the
/// whole body.
///
/// A stretch is a contiguous piece of the body: either inline bytes, or the blobs that are listed in one row of a run.
/// At most `STRETCHES_PER_ANSWER_MAX` stretches are returned.
pub(super) fn stretches(
    state: &dyn CatalogRead,
    scope: &KeyScope,
    version: &VersionRow,
    range: &BodyRange,
) -> Result<(Vec<BodyStretch>, u64), ReadError> {
    let length = version.body.stored_length();
    let Some(from) = first_byte(&version.body, range, length) else { return Ok((Vec::new(), length)) };
    let home = version.body.home(&scope.key);
    let tier = version.body.tier().filter(|place| !place.has_copy());
    let mut gather = Gather { state, tier, bucket: scope.bucket, own: &scope.key, home, from, stretches: Vec::new() };
    if let BodyPlace::Inline(place) = &version.body {
        let key = inline_key(scope.bucket, &scope.key, version.order);
        gather.inline(&key, place.length, &Part::default())?;
    } else if let Some(place) = version.body.upload() {
        gather.parts(place)?;
    } else if let Some(place) = tier {
        gather.on_tier(place, length, &Part::default());
    } else {
        let mut offset = 0;
        for place in version.body.runs() {
            let part = Part { offset, ..Part::default() };
            gather.run(place.run, home, place.length, &part)?;
            offset += place.length;
        }
    }
    Ok((gather.stretches, length))
}

/// Returns the offset of the first requested byte; `None` if no bytes are requested.
fn first_byte(body: &BodyPlace, range: &BodyRange, length: u64) -> Option<u64> {
    match range {
        BodyRange::Nothing => None,
        BodyRange::From(offset) => Some(*offset),
        BodyRange::Tail(bytes) => Some(length - length.min(*bytes)),
        BodyRange::FromPart(ordinal) => match body.parts() {
            Some(parts) => parts.at(*ordinal).map(|part| part.offset),
            None => (*ordinal == 0).then_some(0),
        },
    }
}

/// Describes the part (of a multipart upload) that contains a stretch. `number` is `None` if the body has no parts.
#[derive(Default)]
struct Part {
    number: Option<u16>,
    offset: u64,
    salt: bytes::Bytes,
}

/// Collects stretches of a body, starting at offset `from`.
struct Gather<'a> {
    state: &'a dyn CatalogRead,
    /// Set if the bytes must be read from a tier.
    tier: Option<&'a TierPlace>,
    bucket: BucketId,
    /// Object key of the version.
    own: &'a ObjectKey,
    /// Object key under which the body's runs or parts are stored. It differs from `own` after a rename.
    home: &'a ObjectKey,
    from: u64,
    stretches: Vec<BodyStretch>,
}

impl Gather<'_> {
    fn is_full(&self) -> bool {
        self.stretches.len() >= STRETCHES_PER_ANSWER_MAX
    }

    /// Returns whether a stretch that ends at offset `end` (exclusive) belongs in the answer.
    fn wants(&self, end: u64) -> bool {
        !self.is_full() && end > self.from
    }

    fn parts(&mut self, place: &UploadPlace) -> Result<(), ReadError> {
        for part in place.parts.from_offset(self.from) {
            if self.is_full() {
                break;
            }
            if part.length == 0 {
                continue;
            }
            let key = part_key(self.bucket, self.home, place.upload, part.number);
            let row: PartRow = required_row(self.state, &key)?;
            if row.length != part.length {
                return Err(contradiction(&key, "the part row and the version row disagree on the part's length"));
            }
            let about = Part { number: Some(part.number), offset: part.offset, salt: row.encryption_salt.clone() };
            if let Some(tier) = self.tier {
                self.on_tier(tier, part.length, &about);
                continue;
            }
            match row.body.run(self.home) {
                None => {
                    let key = part_inline_key(self.bucket, self.home, place.upload, part.number);
                    self.inline(&key, part.length, &about)?;
                }
                Some((run, label)) => self.run(run, label, part.length, &about)?,
            }
        }
        Ok(())
    }

    fn on_tier(&mut self, place: &TierPlace, length: u64, part: &Part) {
        if self.wants(part.offset + length) {
            let (tier, tier_offset) = (Some(Box::new(place.object.clone())), place.offset + part.offset);
            self.stretches.push(BodyStretch { tier, tier_offset, ..stretch(part, part.offset, length) });
        }
    }

    fn inline(&mut self, key: &bytes::Bytes, length: u64, part: &Part) -> Result<(), ReadError> {
        if !self.wants(part.offset + length) {
            return Ok(());
        }
        let bytes = self
            .state
            .get(key)?
            .ok_or_else(|| contradiction(key, "another row refers to this row, but it does not exist"))?;
        if bytes.len() as u64 != length {
            return Err(contradiction(key, "the length of the body differs from that in its row"));
        }
        let stretch = BodyStretch { inline: Some(bytes), ..stretch(part, part.offset, length) };
        self.stretches.push(stretch);
        Ok(())
    }

    /// Adds one stretch for each page of the run's blob list. Page 0 is in the run's own row, and each further page has
    /// a row of its own. `label` is the object key under which these rows are stored.
    fn run(&mut self, run: RunId, label: &ObjectKey, length: u64, part: &Part) -> Result<(), ReadError> {
        if !self.wants(part.offset + length) {
            return Ok(());
        }
        let key = run_key(self.bucket, label, run);
        let row: RunRow = required_row(self.state, &key)?;
        // `row.pages` holds the offset in the run at which each further page begins.
        let ends = row.pages.iter().copied().chain([row.length]);
        let starts = [0].into_iter().chain(row.pages.iter().copied());
        let mut first = Some(row.blobs);
        for (page, (start, end)) in (0u32..).zip(starts.zip(ends)) {
            let blobs = first.take();
            if !self.wants(part.offset + end) {
                continue;
            }
            let blobs = match blobs {
                Some(blobs) => blobs,
                None => {
                    let key = run_page_key(self.bucket, label, run, page);
                    required_row::<RunPageRow>(self.state, &key)?.blobs
                }
            };
            let length =
                end.checked_sub(start).ok_or_else(|| contradiction(&key, "pages of the run are out of order"))?;
            let label = (label != self.own).then(|| label.clone());
            self.stretches.push(BodyStretch { run, blobs, label, ..stretch(part, part.offset + start, length) });
        }
        Ok(())
    }
}

fn stretch(part: &Part, offset: u64, length: u64) -> BodyStretch {
    BodyStretch {
        offset,
        length,
        part: part.number,
        part_offset: part.offset,
        encryption_salt: part.salt.clone(),
        ..BodyStretch::default()
    }
}
