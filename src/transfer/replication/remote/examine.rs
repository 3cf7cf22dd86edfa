//! Finds the ways in which one key at a remote deviates from the key here, for a comparison.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::query::VersionCursor;
use cairn_catalog::rows::{VersionName, VersionRow};
use cairn_remotes::{Extent, Fault, ListQuery, Listed, Versions};
use cairn_runtime::boxed;
use cairn_types::s3::ETagKind;
use cairn_types::{DigestBuilder, ObjectKey, VersionId, VersionOrder};
use futures::TryStreamExt;

use super::attributes::Update;
use super::headers::different_headers;
use super::omissions::LeftOut;
use super::plan::{Entry, InHand, KeyState};
use super::{Outbound, survey};
use crate::compare::DifferenceKind;
use crate::limits::{REMOTE_CLOCK_ERROR_MS, REMOTE_LISTED_PAGES_MAX};
use crate::site::{SiteError, read_failed, reason};

#[derive(Clone, Debug)]
pub(crate) struct Deviation {
    pub(crate) name: VersionName,
    pub(crate) id: VersionId,
    pub(crate) size: u64,
    pub(crate) kind: DifferenceKind,
    pub(crate) reason: Option<String>,
    pub(crate) cure: Cure,
}

/// The way to end a deviation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Cure {
    Deliver,
    /// A delivery would be refused, unless an administrator overrules the remote.
    Overrule,
    /// A delivery would see nothing to do, so an administrator must order the copy. Holds the id of an earlier copy
    /// that has wrong bytes or metadata.
    Replace(Option<String>),
    /// Only a client can end the deviation.
    None,
}

#[derive(Default)]
pub(crate) struct Examined {
    /// Number of the versions that the rules select.
    pub(crate) versions: u64,
    pub(crate) deviations: Vec<Deviation>,
}

/// A stretch of the remote's listing. It spares a comparison in the background the requests for most keys.
#[derive(Default)]
pub(crate) struct Listing {
    keys: BTreeMap<Bytes, Vec<Listed>>,
    is_to_the_end: bool,
}

impl Deviation {
    pub(crate) fn of(key: &ObjectKey, version: &VersionRow, kind: DifferenceKind, reason: Option<String>) -> Self {
        let name = VersionName { key: key.clone(), order: version.order };
        Self { name, id: version.id(), size: version.facts.size, kind, reason, cure: Cure::Deliver }
    }
}

impl Outbound {
    /// Lists the remote from `from` towards `last`. Stops early if the remote has many other keys in between.
    #[boxed]
    pub(crate) async fn listing(&self, from: &VersionCursor, last: &ObjectKey) -> Result<Listing, SiteError> {
        // A cursor ends with a byte that is no part of a key, or with the first key of a shard.
        let passed =
            from.raw.split_last().and_then(|(_, key)| key.split(|byte| *byte == 0).next()?.utf8_chunks().next());
        let after = passed.and_then(|passed| self.mapped(passed.valid())).unwrap_or_default();
        let prefix = self.shipper.route.write_back.as_ref().map_or("", |back| &back.remote_prefix);
        let versions = if self.keeps_history { Versions::All } else { Versions::Current };
        let query = ListQuery { prefix, after: after.as_bytes(), versions, ..ListQuery::default() };
        let (mut listing, mut cursor) = (Listing::default(), None);
        for _ in 0..REMOTE_LISTED_PAGES_MAX {
            let page = match self.remote(0).await.list(query, cursor).await {
                Err(error) if matches!(error.fault(), Fault::BadListing | Fault::Refused) => {
                    return Ok(Listing::default());
                }
                page => page.map_err(|error| SiteError::unavailable(&error))?,
            };
            page.entries.into_iter().for_each(|entry| listing.keys.entry(entry.key.clone()).or_default().push(entry));
            (listing.is_to_the_end, cursor) = (page.next.is_none(), page.next);
            if listing.is_to_the_end || self.listed(&listing, last).is_some() {
                break;
            }
        }
        Ok(listing)
    }

    /// Returns the remote's versions of a key, newest first; `None` if the listing does not reach the key.
    pub(crate) fn listed<'a>(&self, listing: &'a Listing, key: &ObjectKey) -> Option<&'a [Listed]> {
        let name = Bytes::from(self.mapped(key.as_str())?);
        let is_reached = listing.is_to_the_end || listing.keys.keys().next_back() >= Some(&name);
        is_reached.then(|| listing.keys.get(&name).map_or(&[][..], Vec::as_slice))
    }

    /// Returns whether a listing alone shows that the remote has these versions on top. Both lists are newest first.
    pub(crate) fn is_evidently_equal(&self, versions: &[VersionRow], listed: &[Listed]) -> bool {
        let is_alike = |(version, listed): (&VersionRow, &Listed)| {
            (version.is_marker(), version.facts.size) == (listed.is_marker, listed.size)
                && (listed.is_marker || version.facts.etag.text.eq_ignore_ascii_case(&listed.etag))
                && version.stamps.is_none()
                && version.order.time <= self.own_time(listed.modified).0 + REMOTE_CLOCK_ERROR_MS
        };
        versions.len() <= listed.len() && versions.iter().zip(listed).all(is_alike)
    }

    /// Compares the whole history of a key. With `is_deep`, also reads every body on both sides.
    #[boxed]
    pub(crate) async fn examine(&self, key: &ObjectKey, is_deep: bool) -> Result<Examined, SiteError> {
        let mut state = self.survey(key, 0, InHand::new()).await?;
        let (mut found, mut versions) = (planned_deviations(&mut state), 0);
        let dropped = self.dropped(&mut state).await?;
        found.retain(|order, _| !dropped.contains(order));
        let hidden = self.explain_hidden(&state).await?;
        for version in &state.versions {
            if !self.shipper.route.selection.selects(key, version) {
                continue;
            }
            versions += 1;
            let deviation = match state.counterpart(version) {
                _ if found.contains_key(&version.order) => None,
                Some(_) if hidden.is_some() => Some(Deviation {
                    cure: Cure::None,
                    ..Deviation::of(key, version, DifferenceKind::Missing, hidden.clone())
                }),
                Some(entry) => self.examine_copy(&state, version, entry, is_deep).await?,
                None if state.is_echo(version) => Some(self.examine_echo(&state, version, is_deep).await?),
                None => None,
            };
            found.extend(deviation.map(|deviation| (version.order, deviation)));
        }
        Ok(Examined { versions, deviations: found.into_values().collect() })
    }

    async fn examine_echo(&self, state: &KeyState, echo: &VersionRow, is_deep: bool) -> Result<Deviation, SiteError> {
        let (kind, cure) = match state.twin_of(echo) {
            None => (DifferenceKind::Missing, Cure::Replace(None)),
            Some(twin) if is_deep && !self.has_same_body(state, echo, twin).await? => {
                (DifferenceKind::DifferentBody, Cure::None)
            }
            Some(_) => (DifferenceKind::NotSelected, Cure::None),
        };
        let reason = Some("it has the `cairn-` metadata of a copy, and may have come from this remote".to_owned());
        Ok(Deviation { cure, ..Deviation::of(&state.key, echo, kind, reason) })
    }

    async fn examine_copy(
        &self,
        state: &KeyState,
        version: &VersionRow,
        entry: &Entry,
        is_deep: bool,
    ) -> Result<Option<Deviation>, SiteError> {
        let deviation = |kind, reason: &str| Deviation::of(&state.key, version, kind, Some(reason.to_owned()));
        let damaged = |kind, reason| {
            Ok(Some(Deviation { cure: Cure::Replace(Some(entry.id().to_owned())), ..deviation(kind, reason) }))
        };
        let (etag, is_copy) = (&version.facts.etag, !state.is_import(version));
        let has_other_md5 = etag.kind == ETagKind::Md5
            && entry.head.md5.is_some_and(|md5| !md5.to_hex().eq_ignore_ascii_case(&etag.text));
        if is_copy && (is_deep || has_other_md5) {
            match self.has_same_body(state, version, entry).await {
                Ok(true) => {}
                Ok(false) => return damaged(DifferenceKind::DifferentBody, "the remote has other bytes"),
                Err(SiteError::Refused(refusal)) if refusal.reason == reason::SRC_OBJECT_NOT_FOUND => return Ok(None),
                Err(SiteError::Refused(refusal)) => {
                    return Ok(Some(Deviation {
                        cure: Cure::None,
                        ..deviation(DifferenceKind::DifferentBody, &refusal.to_string())
                    }));
                }
                Err(error) => return Err(error),
            }
        }
        let left_out = LeftOut::of(&entry.head);
        if is_copy && let Some(reason) = left_out.lasting().or_else(|| explain_metadata(state, version, entry, is_deep))
        {
            return Ok(Some(Deviation {
                cure: Cure::Replace(Some(entry.id().to_owned())),
                ..deviation(DifferenceKind::Different, &reason)
            }));
        }
        let updates = self.updates(state, version, entry).await?;
        if updates.iter().any(|update| update.is_allowed(state, version)) {
            let lacks_tags = left_out.has_tags() && matches!(updates[0], Update::Tags(_));
            let reason = lacks_tags.then(|| "the copy has the bytes, but the remote refuses its tags".to_owned());
            return Ok(Some(Deviation::of(&state.key, version, DifferenceKind::Different, reason)));
        }
        let reason = "the remote has other tags or a stronger lock: set them here again to overrule it";
        Ok((!updates.is_empty())
            .then(|| Deviation { cure: Cure::None, ..deviation(DifferenceKind::Different, reason) }))
    }

    #[boxed]
    async fn has_same_body(&self, state: &KeyState, version: &VersionRow, entry: &Entry) -> Result<bool, SiteError> {
        if version.facts.size == 0 {
            return Ok(true);
        }
        let (mut own, mut other) = (DigestBuilder::new(0), DigestBuilder::new(0));
        let original = self.original(state, version).await?;
        let mut bytes = original.open(0).await?.stream_even_if_archived(0..version.facts.size);
        while let Some(chunk) = bytes.try_next().await.map_err(|error| read_failed(&error))? {
            own.update(&chunk);
        }
        let mut download = match self.remote(0).await.get(state.name_of(entry), Extent::Whole, &entry.head.etag).await {
            // A newer change has replaced the copy meanwhile.
            Err(error) if matches!(error.fault(), Fault::Changed | Fault::Missing) => {
                original.open(0).await?;
                return Ok(false);
            }
            download => download.map_err(|error| survey::read_failed(&error))?,
        };
        while let Some(chunk) = download.body.next_piece().await.map_err(|error| SiteError::unavailable(&error))? {
            other.update(&chunk);
        }
        Ok(own.finish() == other.finish())
    }

    /// Sends a key to a backup on an administrator's order, and replaces the copies with the ids `damaged`.
    #[boxed]
    pub(crate) async fn overrule(&self, key: &ObjectKey, damaged: &[String]) -> Result<(), SiteError> {
        let Some(_claim) = self.claim(key) else { return Ok(()) };
        let mut state = KeyState { overrules: true, ..self.survey(key, 0, InHand::new()).await? };
        state.entries.iter_mut().for_each(|entry| entry.is_damaged = damaged.contains(&entry.head.version_id));
        match self.follow_plan(&mut state).await {
            Ok(_) | Err(SiteError::Refused(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Returns the deviations for which a delivery would make a request, or would set a version aside.
fn planned_deviations(state: &mut KeyState) -> BTreeMap<VersionOrder, Deviation> {
    let (steps, mut found) = (state.plan(), BTreeMap::new());
    let first_write = steps.iter().map(|step| step.order).find(|order| state.version(*order).is_some());
    for order in steps.iter().map(|step| step.order).chain(state.refused.keys().copied()) {
        let (key, reason) = (state.key.clone(), state.refused.get(&order).map(ToString::to_string));
        let is_contested = state.refused.get(&order).is_some_and(|refusal| refusal.reason != reason::SRC_CUSTOMER_KEY);
        let cure = if is_contested { Cure::Overrule } else { Cure::Deliver };
        let deviation = match (state.version(order), state.removal(order)) {
            (Some(version), _) if state.counterpart(version).is_none() => {
                Deviation { cure, ..Deviation::of(&key, version, DifferenceKind::Missing, reason) }
            }
            (Some(version), _) if is_contested || Some(order) == first_write => {
                Deviation { cure, ..Deviation::of(&key, version, DifferenceKind::Different, reason) }
            }
            (None, Some(row)) => {
                let (name, kind) = (VersionName { key, order }, DifferenceKind::NotRemoved);
                Deviation { name, id: row.id(order), size: 0, kind, reason, cure }
            }
            // The version is sent again only to stay above an older one.
            _ => continue,
        };
        found.insert(order, deviation);
    }
    found
}

/// Says how the metadata of a copy differs. A folder object has the type that its server gives it.
fn explain_metadata(state: &KeyState, version: &VersionRow, entry: &Entry, is_deep: bool) -> Option<String> {
    if lacks_metadata(version, entry) {
        return Some("the remote has other user metadata".to_owned());
    }
    let names = different_headers(&version.meta.headers, &entry.head.headers);
    let counts = is_deep && !names.is_empty() && !state.key.as_str().ends_with('/');
    counts.then(|| format!("the remote has another {}", names.join(" and ")))
}

/// Compares only plain ASCII values, because servers trim, drop or encode others.
fn lacks_metadata(version: &VersionRow, entry: &Entry) -> bool {
    let is_plain =
        |value: &Bytes| !value.is_empty() && value.iter().all(|byte| byte.is_ascii_graphic() && *byte != b'?');
    let mut own = version.meta.user.iter().filter(|(name, value)| !name.starts_with("cairn-") && is_plain(value));
    own.any(|pair| !entry.head.user.contains(pair))
}
