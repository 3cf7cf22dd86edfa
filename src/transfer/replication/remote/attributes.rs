//! Makes the tags and the lock of a copy follow its original, as far as the remote has tags and locks.

use cairn_catalog::rows::{Stamps, VersionRow};
use cairn_remotes::{CallError, Fault, ObjectName, Writing};
use cairn_runtime::boxed;
use cairn_s3::lock::retention_xml;
use cairn_s3::tagging::TagSet;
use cairn_s3::xml::XmlWriter;
use cairn_types::s3::{Retention, RetentionMode};
use cairn_types::{UnixMillis, VersionOrder};

use super::omissions::LeftOut;
use super::plan::{Entry, KeyState};
use super::survey::read_failed;
use super::{Outbound, failed, unless_missing};
use crate::limits::REMOTE_CLOCK_ERROR_MS;
use crate::site::{SiteError, reason};

const BYPASS_HEADER: &str = "x-amz-bypass-governance-retention";

pub(super) enum Update {
    Tags(Vec<(String, String)>),
    LongerRetention(Retention),
    /// Turns governance into compliance, which needs a bypass.
    StricterRetention(Retention),
    /// Shortens or removes a governance retention, which needs a bypass too.
    ShorterRetention(Option<Retention>),
    LegalHold(bool),
}

impl Update {
    /// Returns whether the update may be sent. Only the client's own change of an attribute weakens a lock, or replaces
    /// tags at the source of a migration.
    pub(super) fn is_allowed(&self, state: &KeyState, version: &VersionRow) -> bool {
        let stamps = version.stamps.as_deref().cloned().unwrap_or_default();
        match self {
            Self::Tags(_) => state.writes_back.is_none() || state.is_in_hand(version.order, stamps.tags),
            Self::ShorterRetention(_) => state.is_in_hand(version.order, stamps.retention),
            Self::LegalHold(false) => state.is_in_hand(version.order, stamps.legal_hold),
            Self::LongerRetention(_) | Self::StricterRetention(_) | Self::LegalHold(true) => true,
        }
    }
}

impl Outbound {
    /// Sends every update, also after the remote has refused one. Fails with a refusal while the copy lacks an
    /// attribute, so that the version stays set aside and the status names it.
    #[boxed]
    pub(super) async fn send_attributes(&self, state: &KeyState, version: &VersionRow) -> Result<(), SiteError> {
        let Some(entry) = state.counterpart(version) else { return Ok(()) };
        let lasting = LeftOut::of(&entry.head).lasting();
        let mut refusal = lasting.map(|lack| SiteError::refused(reason::DST_ATTRIBUTE_REFUSED, lack));
        for update in self.updates(state, version, entry).await? {
            if update.is_allowed(state, version) {
                match self.update(state.name_of(entry), update).await {
                    // A refused lock comes last, and matters most.
                    Err(refused @ SiteError::Refused(_)) => refusal = Some(refused),
                    result => result?,
                }
            }
        }
        refusal.map_or(Ok(()), Err)
    }

    /// Returns the updates that `entry` needs. The original of an import gets only the changes of clients.
    #[boxed]
    pub(super) async fn updates(
        &self,
        state: &KeyState,
        version: &VersionRow,
        entry: &Entry,
    ) -> Result<Vec<Update>, SiteError> {
        let stamps = version.stamps.as_deref().cloned().unwrap_or_default();
        let follows = |stamp: VersionOrder| !state.is_import(version) || Stamps::is_by_client(stamp);
        let (mut updates, mut tags) = (Vec::new(), version.meta.tags.clone());
        tags.sort();
        if follows(stamps.tags) && (is_set(stamps.tags) || !tags.is_empty() || entry.head.tag_count > 0) {
            let present = self.tags(state.name_of(entry)).await.map_err(|error| read_failed(&error))?;
            // A server that has called the tags invalid may also lack the call that reads them.
            let present = present.or_else(|| LeftOut::of(&entry.head).has_tags().then(Vec::new));
            updates.extend(present.is_some_and(|present| present != tags).then_some(Update::Tags(tags)));
        }
        if !self.has_locks {
            return Ok(updates);
        }
        if follows(stamps.retention) {
            updates.extend(self.retention_update(version, entry, &stamps));
        }
        let is_held = version.meta.lock.as_ref().is_some_and(|lock| lock.legal_hold);
        if follows(stamps.legal_hold) && is_held != entry.head.legal_hold && (is_held || is_set(stamps.legal_hold)) {
            updates.push(Update::LegalHold(is_held));
        }
        Ok(updates)
    }

    /// A longer retention at the remote, such as its default, stays unless a client has changed the retention here and
    /// the rule lets deletes through.
    fn retention_update(&self, version: &VersionRow, entry: &Entry, stamps: &Stamps) -> Option<Update> {
        let (wanted, present) = (self.retention_of(version), self.in_force(entry.head.retention));
        let Some(present) = present else { return wanted.map(Update::LongerRetention) };
        let is_strict = |retention: Retention| retention.mode == RetentionMode::Compliance;
        // Some servers keep only whole seconds.
        let seconds = wanted.map(|wanted| wanted.until.seconds()).cmp(&Some(present.until.seconds()));
        match wanted {
            Some(wanted) if is_strict(wanted) && !is_strict(present) && seconds.is_ge() => {
                Some(Update::StricterRetention(wanted))
            }
            Some(wanted) if seconds.is_gt() => {
                Some(Update::LongerRetention(Retention { mode: present.mode, ..wanted }))
            }
            _ => (seconds.is_lt() && !is_strict(present) && self.may_weaken(stamps))
                .then_some(Update::ShorterRetention(wanted)),
        }
    }

    fn may_weaken(&self, stamps: &Stamps) -> bool {
        is_set(stamps.retention) && self.shipper.route.selection.filters.iter().any(|filter| filter.removals)
    }

    pub(super) fn retention_of(&self, version: &VersionRow) -> Option<Retention> {
        self.in_force(version.meta.lock.as_ref()?.retention)
    }

    /// A server refuses a retention that has ended.
    fn in_force(&self, retention: Option<Retention>) -> Option<Retention> {
        retention.filter(|retention| self.own_time(retention.until) > UnixMillis(self.now().0 + REMOTE_CLOCK_ERROR_MS))
    }

    /// Returns the sorted tags; `None` if the server has no tags.
    async fn tags(&self, name: ObjectName<'_>) -> Result<Option<Vec<(String, String)>>, CallError> {
        Ok(unless_missing(self.remote(0).await.tags_if_supported(name).await)?.unwrap_or(Some(Vec::new())))
    }

    async fn update(&self, name: ObjectName<'_>, update: Update) -> Result<(), SiteError> {
        let permit = self.permit()?;
        let put = |operation, xml: String| name.change(permit, operation).body_with_md5(xml.into());
        let is_tagging = matches!(update, Update::Tags(_));
        let call = match update {
            Update::Tags(tags) if tags.is_empty() => name.change(permit, Writing::DeleteTags),
            Update::Tags(tags) => put(Writing::PutTags, TagSet::from_stored(tags).to_xml()),
            Update::LongerRetention(retention) => put(Writing::PutRetention, retention_xml(retention)),
            Update::StricterRetention(retention) => {
                put(Writing::PutRetention, retention_xml(retention)).header(BYPASS_HEADER, "true")
            }
            Update::ShorterRetention(retention) => {
                let xml = retention.map_or_else(|| XmlWriter::new("Retention").finish(), retention_xml);
                put(Writing::PutRetention, xml).header(BYPASS_HEADER, "true")
            }
            Update::LegalHold(is_held) => {
                let mut xml = XmlWriter::new("LegalHold");
                xml.text("Status", if is_held { "ON" } else { "OFF" });
                put(Writing::PutLegalHold, xml.finish())
            }
        };
        match self.remote(0).await.send(&call).await {
            Err(error) if is_tagging && (error.fault() == Fault::Refused || error.is_not_implemented()) => {
                let message = format!("the copy has the bytes, but the remote refuses its tags: {error}");
                Err(SiteError::refused(reason::DST_TAGGING_NOT_PERMITTED, message))
            }
            Err(error) if !error.is_not_implemented() => Err(failed(reason::DST_OBJECT_LOCKED, &error)),
            _ => Ok(()),
        }
    }

    /// Deletes an entry by its id. Lifts the hold and bypasses the retention only if the change in hand does so.
    #[boxed]
    pub(super) async fn remove(&self, state: &KeyState, id: &str, order: VersionOrder) -> Result<(), SiteError> {
        let row = state.removal(order).expect("a plan removes only for a removal row");
        let (name, stamps) =
            (ObjectName { key: &state.remote_key, version_id: Some(id) }, row.stamps.clone().unwrap_or_default());
        let Some(Entry { head, .. }) = state.entries.iter().find(|entry| entry.id() == id) else { return Ok(()) };
        if head.legal_hold && state.is_in_hand(order, stamps.legal_hold) {
            self.update(name, Update::LegalHold(false)).await?;
        }
        let ends = |retention: Option<Retention>| retention.map(|retention| retention.until.seconds());
        let was_bypassed = ends(row.lock.as_ref().and_then(|lock| lock.retention)) == ends(head.retention);
        let mut call = name.change(self.permit()?, Writing::DeleteObject);
        if head.retention.is_some_and(|retention| retention.until > self.now())
            && (was_bypassed || state.is_in_hand(order, stamps.retention))
        {
            call = call.header(BYPASS_HEADER, "true");
        }
        let answer = unless_missing(self.remote(0).await.send(&call).await);
        answer.map(drop).map_err(|error| failed(reason::DST_DELETE_NOT_PERMITTED, &error))
    }
}

fn is_set(stamp: VersionOrder) -> bool {
    stamp != VersionOrder::default()
}
