//! The destination's side of the calls that read. The caller is a source bucket. It sees only the replicas of its own
//! versions.
//!
//! To a caller without rights, every range looks empty. The caller's comparison then asks for each version by name, and
//! sends the missing ones. This bucket refuses them, so the caller sets them aside and records the reason.

use bytes::Bytes;
use cairn_catalog::command::SenderAccess;
use cairn_catalog::limits::ENTRIES_PER_QUERY_MAX;
use cairn_catalog::query::{Exported, RangeDigest, VersionCursor, VersionFilter};
use cairn_catalog::rows::{VersionName, VersionRow};
use cairn_types::ObjectKey;
use cairn_types::record::Record;
use futures::{StreamExt, TryStreamExt};

use super::admission::Visit;
use super::calls::{
    DigestRanges, Digests, Entries, Exports, FingerprintRange, Held, Listed, Parts, PartsFrom, Piece, SiteAnswer,
    VersionItem,
};
use super::delivery::Cursors;
use super::error::with_causes;
use super::{ReplicationRight, SiteError, StoredVersions};
use crate::limits::{CALL_ENTRIES_MAX, CALL_HEAD_BYTES, PIECE_BYTES};
use crate::link::{LinkBody, LinkError, empty_body};
use crate::rules::{Rules, Translation};

impl Visit<'_> {
    pub(super) async fn digests(&self, ranges: DigestRanges) -> Result<SiteAnswer, SiteError> {
        let (from, ends) = (ranges.from, ranges.ends.0);
        if ends.first().is_none_or(|first| *first <= from) || !ends.is_sorted_by(|before, after| before < after) {
            return Err(SiteError::protocol("the ends of the ranges do not ascend"));
        }
        let ranges = if self.may_have_rights().await? {
            self.site.objects.digest_ranges(&self.bucket.view, &self.filter(), &from, &ends).await?
        } else {
            ends.into_iter().map(|end| RangeDigest { end, ..RangeDigest::default() }).collect()
        };
        Ok(SiteAnswer::Digests(Digests { ranges: Entries(ranges), ..Digests::default() }))
    }

    /// Lists the caller's replicas in a range. A query of the catalog may stop at a version that is not the caller's,
    /// and returning that position would reveal the version's key. So the scan goes on until the page is full or the
    /// range ends, however long that takes.
    pub(super) async fn list(&self, range: FingerprintRange) -> Result<SiteAnswer, SiteError> {
        let (FingerprintRange { mut from, until, .. }, filter) = (range, self.filter());
        if !self.may_have_rights().await? {
            return Ok(SiteAnswer::Listed(Listed { next: until, ..Listed::default() }));
        }
        let mut entries = Vec::new();
        while entries.len() < ENTRIES_PER_QUERY_MAX && from < until && !from.is_end() {
            let page = self.site.objects.list_fingerprints(&self.bucket.view, &filter, from..until.clone()).await?;
            entries.extend(page.entries);
            from = page.next;
        }
        entries.truncate(ENTRIES_PER_QUERY_MAX);
        let next = match entries.last() {
            Some(last) if entries.len() == ENTRIES_PER_QUERY_MAX => just_after(&last.name),
            Some(_) | None => until,
        };
        Ok(SiteAnswer::Listed(Listed { entries: Entries(entries), next, ..Listed::default() }))
    }

    /// Answers with as many of the versions as fit in one answer.
    pub(super) async fn export(&self, names: &[VersionName]) -> Result<SiteAnswer, SiteError> {
        let (mut entries, mut head_bytes) = (Vec::new(), 0);
        for (name, exported) in names.iter().zip(self.stored().export(names, 0).await?) {
            let entry = self.shown(&name.key, exported);
            head_bytes += entry.encode().len();
            entries.push(entry);
            if head_bytes >= CALL_HEAD_BYTES {
                break;
            }
        }
        Ok(SiteAnswer::Exported(Exports { entries: Entries(entries), ..Exports::default() }))
    }

    /// Says for each version whether this bucket holds it, either as a replica from the caller, or as an original or
    /// adopted replica that is replicated to the caller. The caller keeps its removal rows for these versions.
    pub(super) async fn holds(&self, names: &[VersionName]) -> Result<SiteAnswer, SiteError> {
        // A disabled rule counts too, because it can be enabled again.
        let rules = Rules::of_documents(&self.bucket.documents).map_err(|error| SiteError::unavailable(&error))?;
        let to_caller = || rules.rules.iter().filter(|rule| rule.destination == self.caller.bucket);
        let is_held = |exported: Exported| match exported {
            Exported::Version(version) => match version.row.replica {
                Some(replica) => {
                    replica.source == self.caller.bucket || to_caller().any(|rule| rule.adopts(&replica.source))
                }
                None => to_caller().next().is_some(),
            },
            Exported::Absent | Exported::Removed(_) => false,
        };
        let states = self.stored().export(names, 0).await?;
        let mut absent = Vec::new();
        if self.may_have_rights().await? {
            absent.extend(states.iter().map(|state| matches!(state, Exported::Absent)));
        }
        let held = states.into_iter().map(is_held).collect();
        Ok(SiteAnswer::Held(Held { held: Entries(held), absent: Entries(absent), ..Held::default() }))
    }

    /// Says, for each of the caller's replicas, whether a change or a removal is on its way back to the caller.
    pub(super) async fn returning(&self, names: &[VersionName]) -> Result<SiteAnswer, SiteError> {
        let (mut held, mut kept_local) = (vec![false; names.len()], vec![false; names.len()]);
        if let Some(route) = self.bucket.route_to(&self.caller.bucket) {
            let cursors =
                Cursors::read(&self.site.objects, &self.bucket.view, route.reader, names, self.site.deadline());
            let tracked = cursors.await?.export(self.site.deadline()).await?;
            for (position, (name, tracked)) in names.iter().zip(tracked).enumerate() {
                let state = self.shown(&name.key, tracked.state);
                let goes_back = match &state {
                    Exported::Version(replica) => route.selection.selects_replica_change(&name.key, &replica.row),
                    Exported::Removed(row) => row.sent_by.is_none() && route.selection.selects_removal(&name.key, row),
                    Exported::Absent => false,
                };
                held[position] = goes_back && tracked.delivery.is_in_flight();
                kept_local[position] = !goes_back && matches!(state, Exported::Removed(row) if row.sent_by.is_none());
            }
        }
        Ok(SiteAnswer::Held(Held { held: Entries(held), kept_local: Entries(kept_local), ..Held::default() }))
    }

    pub(super) async fn body_digest(&self, piece: &Piece) -> Result<SiteAnswer, SiteError> {
        let Some(_) = self.readable_replica(&piece.name).await? else { return Ok(not_found()) };
        let range = piece.offset..piece.offset.saturating_add(piece.length.min(PIECE_BYTES));
        Ok(self.stored().digest(&piece.name, range).await?.map_or_else(not_found, SiteAnswer::BodyDigest))
    }

    /// Answers with everything that the caller needs to create the version again, apart from the body.
    pub(super) async fn offer(&self, name: VersionName) -> Result<SiteAnswer, SiteError> {
        let Some(row) = self.readable_replica(&name).await? else { return Ok(not_found()) };
        let kms_key = row.replica.as_ref().and_then(|replica| replica.key_id.clone());
        let translation = Translation { kms_key, ..Translation::default() };
        let mut item = Box::new(VersionItem { translation, ..StoredVersions::item(&name.key, &row) });
        self.stored().add_data_key(&mut item, &row).await?;
        Ok(SiteAnswer::Offer(item))
    }

    pub(super) async fn parts(&self, from: &PartsFrom) -> Result<SiteAnswer, SiteError> {
        let Some(row) = self.readable_replica(&from.name).await? else { return Ok(not_found()) };
        let parts = self.stored().parts(&from.name.key, &row).await?;
        let parts = parts.into_iter().skip(from.skip as usize).take(CALL_ENTRIES_MAX).collect();
        Ok(SiteAnswer::Parts(Parts { parts: Entries(parts), ..Parts::default() }))
    }

    pub(super) async fn fetch(&self, piece: &Piece) -> Result<(SiteAnswer, LinkBody), SiteError> {
        let Some(_) = self.readable_replica(&piece.name).await? else { return Ok((not_found(), empty_body())) };
        let range = piece.offset..piece.offset.saturating_add(piece.length);
        let Some(body) = self.stored().open(&piece.name, range).await? else { return Ok((not_found(), empty_body())) };
        let bytes = body.bytes.map_err(|error| LinkError::Local(with_causes(&error)));
        Ok((SiteAnswer::Done, bytes.boxed()))
    }

    /// Returns whether this cluster cannot read the piece at `offset` of a body that the caller may replace.
    pub(super) async fn needs_body(&self, name: &VersionName, offset: u64) -> Result<bool, SiteError> {
        let may_replace = self.access == SenderAccess::Restore || self.readable_replica(name).await?.is_some();
        Ok(may_replace && self.stored().is_unreadable(name, offset).await?)
    }

    /// Returns the row of a replica of the caller. Fails unless the caller still has the right to write the replica.
    /// Only such a caller gets the body and the data key.
    async fn readable_replica(&self, name: &VersionName) -> Result<Option<VersionRow>, SiteError> {
        let Exported::Version(version) = self.stored().export_one(name).await? else { return Ok(None) };
        if !self.is_callers_replica(&name.key, &version.row) {
            return Ok(None);
        }
        let right = if version.row.is_marker() { ReplicationRight::Delete } else { ReplicationRight::Object };
        self.require(right, &name.key).await?;
        Ok(Some(version.row))
    }

    /// Hides a version or removal row that the caller is not allowed to see. A visible replica is returned without its
    /// wrapped data key, and without the defaults of this bucket.
    fn shown(&self, key: &ObjectKey, exported: Exported) -> Exported {
        let caller = Some(&self.caller.bucket);
        match exported {
            Exported::Version(mut version) if self.is_callers_replica(key, &version.row) => {
                version.inline = None;
                version.row = version.row.without_defaults();
                if let Some(encryption) = &mut version.row.meta.encryption {
                    encryption.wrapped_data_key = Bytes::new();
                }
                Exported::Version(version)
            }
            Exported::Removed(row) if row.source.as_ref() == caller || row.sent_by.as_ref() == caller => {
                Exported::Removed(row)
            }
            Exported::Absent | Exported::Version(_) | Exported::Removed(_) => Exported::default(),
        }
    }

    /// Returns whether a version is a replica from the caller. A replica that this bucket has adopted and sends to the
    /// caller counts too: both buckets may have got their copies from the same lost region.
    fn is_callers_replica(&self, key: &ObjectKey, row: &VersionRow) -> bool {
        let is_sent =
            || self.bucket.route_to(&self.caller.bucket).is_some_and(|route| route.selection.selects(key, row));
        row.replica.as_ref().is_some_and(|replica| replica.source == self.caller.bucket || is_sent())
    }

    fn filter(&self) -> VersionFilter {
        VersionFilter::ReplicasOf(self.caller.bucket.clone())
    }

    pub(super) fn stored(&self) -> StoredVersions<'_> {
        StoredVersions { site: self.site, bucket: &self.bucket }
    }
}

fn just_after(name: &VersionName) -> VersionCursor {
    VersionCursor { raw: [&VersionCursor::before(&name.key, name.order).raw[..], &[0]].concat().into() }
}

fn not_found() -> SiteAnswer {
    SiteAnswer::NotFound
}
