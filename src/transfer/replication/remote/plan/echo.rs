//! Finds the *echoes*: versions here that are themselves copies, and may have come from the remote. Sending an echo
//! could start a loop. But a client can write the same metadata, so an echo counts as delivered only with evidence.

use cairn_catalog::rows::VersionRow;
use cairn_remotes::Provenance;
use cairn_types::s3::ETagKind;

use super::{Entry, KeyState};
use crate::site::{SiteRefusal, reason};

impl Entry {
    pub(super) fn has_content_of(&self, version: &VersionRow) -> bool {
        let has_etag = |etag: &str| etag.eq_ignore_ascii_case(&version.facts.etag.text);
        let unedited = self.provenance.as_ref().filter(|of| !of.is_edited_in(&self.head));
        !version.is_marker() && (has_etag(&self.head.etag) || unedited.is_some_and(|of| has_etag(&of.etag)))
    }
}

impl KeyState {
    pub(in crate::remote) fn is_echo(&self, version: &VersionRow) -> bool {
        let Some(of) = self.provenance_in(version) else { return false };
        let may_be_origin =
            |entry: &Entry| of.bucket == self.bucket || !entry.is_from(self.bucket) || entry.head.etag == of.etag;
        self.counterpart(version).is_none()
            && self.entries.iter().any(|entry| !entry.is_marker && may_be_origin(entry))
            && (!self.overrules || self.twin_of(version).is_some())
    }

    /// Returns the entry that makes it needless to send an echo: its original, or an object with the same bytes. For
    /// the latest version, that object must be the current one.
    pub(in crate::remote) fn twin_of(&self, echo: &VersionRow) -> Option<&Entry> {
        let of = self.provenance_in(echo)?;
        let is_latest = self.versions.last().is_some_and(|latest| latest.order == echo.order);
        let mut candidates = self.entries.iter().rev().take(if is_latest { 1 } else { usize::MAX });
        let original = || {
            self.entries.iter().rfind(|entry| {
                of.bucket != self.bucket && entry.head.etag == of.etag && entry.provenance.as_ref() != Some(&of)
            })
        };
        candidates.find(|entry| entry.has_content_of(echo)).or_else(original)
    }

    pub(super) fn refuse_latest_echo(&mut self) {
        if let Some(echo) = self.versions.last().filter(|last| self.is_echo(last) && self.twin_of(last).is_none()) {
            let message = "the object has the `cairn-` metadata of a copy: write it again without that metadata";
            self.refused.insert(echo.order, SiteRefusal::new(reason::SRC_IS_COPY, message));
        }
    }

    /// Returns the provenance in a version's own metadata, unless a client has kept it for another key or other bytes.
    fn provenance_in(&self, version: &VersionRow) -> Option<Provenance> {
        let (facts, keys) = (&version.facts, [self.key.as_bytes(), self.remote_key.as_bytes()]);
        let of = keys.into_iter().find_map(|key| Provenance::written_for(key, facts.size, &version.meta.user))?;
        (facts.etag.kind != ETagKind::Md5 || !of.has_other_md5(&facts.etag.text)).then_some(of)
    }
}
