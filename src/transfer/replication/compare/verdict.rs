//! Judges one version from its states in the two buckets. This file has no I/O.
//!
//! If the source's metadata was *recovered* from an old copy, the source may have lost versions and changes. Only then
//! does the source take a state from the destination.

use cairn_catalog::query::Exported;
use cairn_catalog::rows::{BucketAddress, RemovalRow, Selection, VersionName, VersionRow, VersionState};
use cairn_types::planted::Bug;
use cairn_types::s3::RetentionMode;
use cairn_types::{UnixMillis, VersionOrder};
use serde::{Deserialize, Serialize};

/// Everything that is known about one version.
pub(super) struct Evidence<'a> {
    pub(super) name: &'a VersionName,
    pub(super) selection: &'a Selection,
    pub(super) destination_address: &'a BucketAddress,
    pub(super) source: &'a Exported,
    pub(super) destination: &'a Exported,
    /// Whether the source's last change is on its way to the destination.
    pub(super) is_leaving: bool,
    /// Whether the destination's last change of the replica is on its way to the source.
    pub(super) is_returning: bool,
    /// Whether a client has removed the replica, and the destination's rule keeps that removal local.
    pub(super) is_kept_local: bool,
    /// Set only if the source's metadata was recovered. From this time on, every removal has left a removal row.
    pub(super) recovered_with_removals_since: Option<UnixMillis>,
    /// Whether the comparison after that recovery is still unfinished.
    pub(super) is_recovering: bool,
}

/// The loss that a comparison must make up for. After a loss, a version can look in flight and yet never be sent:
/// - Its last row came from the destination, and serves only the other destinations.
/// - Its removal was cut from the feed, in the same millisecond as the row at which the cursor now stands.
/// - The destination acknowledged it before a recovery, and the stored cursor has not caught up with that.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Loss {
    None,
    Gap,
    /// The metadata of one of the two clusters was recovered.
    Recovery,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Judgement {
    /// Both sides have the version in the same state, or neither has it, or it has expired at the destination.
    Same,
    InFlight,
    Differs(DifferenceKind, Remedy),
    /// One side has removed the version and the other keeps it, as the rules say. Nothing is left to send.
    KeptLocal(DifferenceKind),
    /// A lifecycle rule of the source has removed the version, and the destination keeps it. This is no difference.
    ExpiredAtSource {
        /// Whether the destination has recorded the expiration in its replica.
        is_marked: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Remedy {
    /// Both sides stay as they are. The comparison only reports the version.
    Keep,
    /// The source sends its state: the version, or its removal.
    Ship,
    /// The source takes the destination's state.
    FetchBack,
    /// Deletes the replica. Used only when a test switches on [`Bug::ResyncRemovesUnsent`].
    RemoveReplica,
}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum DifferenceKind {
    /// The destination lacks the version.
    Missing,
    /// The replica's metadata differs.
    Different,
    /// The stored bytes differ, or one side cannot read them.
    DifferentBody,
    /// The destination has a replica of which the source knows nothing.
    Extra,
    /// The source has removed the version, and the rule replicates removals, but the replica still exists.
    NotRemoved,
    /// The replica was removed by its id, and the source still has the version.
    RemovedAtDestination,
    /// The tags, ACL or lock were changed more recently on the replica than on the source's version.
    ChangedAtDestination,
    /// The source has removed the version, and the rule keeps that removal local.
    RemovedAtSource,
    /// The destination has a replica of a version that no present rule selects.
    NotSelected,
}

impl DifferenceKind {
    /// Returns whether the difference makes the buckets unequal. The other kinds are expected under the rules.
    pub fn is_unequal(self) -> bool {
        !matches!(self, Self::RemovedAtSource | Self::NotSelected)
    }

    pub fn words(self) -> &'static str {
        match self {
            Self::Missing => "missing at the destination",
            Self::Different => "different metadata",
            Self::DifferentBody => "different body",
            Self::Extra => "only at the destination",
            Self::NotRemoved => "not removed at the destination",
            Self::RemovedAtDestination => "removed at the destination",
            Self::ChangedAtDestination => "changed at the destination",
            Self::RemovedAtSource => "removed only at the source, as the rule says",
            Self::NotSelected => "replica that no rule covers any more",
        }
    }
}

impl Evidence<'_> {
    pub(super) fn verdict(&self) -> Judgement {
        let replica = match self.destination {
            Exported::Version(replica) => Some(&replica.row),
            Exported::Absent | Exported::Removed(_) => None,
        };
        match (self.source, replica) {
            (Exported::Version(own), _) if self.selection.selects(&self.name.key, &own.row) => match replica {
                Some(replica) => self.on_both_sides(&own.row, replica),
                None => self.only_at_source(),
            },
            (_, None) => Judgement::Same,
            (Exported::Version(_), Some(_)) => Judgement::Differs(DifferenceKind::NotSelected, Remedy::Keep),
            (Exported::Removed(removal), Some(replica)) if removal.expired => {
                Judgement::ExpiredAtSource { is_marked: replica.is_expired_at_source() }
            }
            (Exported::Absent, Some(replica)) if replica.is_expired_at_source() => {
                Judgement::ExpiredAtSource { is_marked: true }
            }
            (Exported::Removed(removal), Some(replica)) => self.removed_at_source(removal, replica),
            (Exported::Absent, Some(replica)) if replica.is_removed_at_source() => {
                Judgement::KeptLocal(DifferenceKind::RemovedAtSource)
            }
            (Exported::Absent, Some(_)) => self.only_at_destination(),
        }
    }

    /// Returns what the destination lacks of a version that is on its way, if the feed cannot be trusted to bring it.
    pub(super) fn doubted_delivery(&self, loss: Loss) -> Option<DifferenceKind> {
        let Judgement::Differs(kind, Remedy::Ship) = (Self { is_leaving: false, ..*self }).verdict() else {
            return None;
        };
        // After a mere gap, the row of a version that was never changed can only be its creation, which will be sent.
        // Sending it here too would double the traffic of a backlog.
        let is_plainly_new = matches!(self.source, Exported::Version(own) if own.row.stamps.is_none());
        match loss {
            Loss::None => None,
            Loss::Gap if is_plainly_new => None,
            Loss::Gap | Loss::Recovery => Some(kind),
        }
    }

    fn on_both_sides(&self, own: &VersionRow, replica: &VersionRow) -> Judgement {
        let is_restored = self.is_recovering && own.feed.is_some_and(|mark| mark.restored);
        let (own, replica) = (VersionState::of(own.clone()), VersionState::of(replica.clone()));
        if own.fingerprint() == replica.fingerprint() {
            return Judgement::Same;
        }
        let is_replica_newer = own.is_same_version(&replica) && replica.has_newer_change_than(&own);
        // "Restored" means that the version was lost and then fetched back. While the version was lost, the source
        // dropped all changes that the destination sent for it.
        let has_lost_change = is_restored || has_change_by_source(&replica, &own);
        if is_replica_newer && has_lost_change && self.recovered_with_removals_since.is_some() {
            // The source's own newer changes need no remedy: after the merge, the feed ships the whole state.
            return Judgement::Differs(DifferenceKind::Different, Remedy::FetchBack);
        }
        match is_replica_newer && !own.has_newer_change_than(&replica) {
            _ if self.is_leaving => Judgement::InFlight,
            false => Judgement::Differs(DifferenceKind::Different, Remedy::Ship),
            true if self.is_returning => Judgement::InFlight,
            true => Judgement::Differs(DifferenceKind::ChangedAtDestination, Remedy::Keep),
        }
    }

    fn only_at_source(&self) -> Judgement {
        match self.destination {
            Exported::Removed(removal) if removal.expired => Judgement::Same,
            Exported::Removed(_) if self.is_returning => Judgement::InFlight,
            Exported::Removed(_) if self.is_kept_local => Judgement::KeptLocal(DifferenceKind::RemovedAtDestination),
            Exported::Removed(_) => Judgement::Differs(DifferenceKind::RemovedAtDestination, Remedy::Keep),
            _ if self.is_leaving => Judgement::InFlight,
            _ => Judgement::Differs(DifferenceKind::Missing, Remedy::Ship),
        }
    }

    fn removed_at_source(&self, removal: &RemovalRow, replica: &VersionRow) -> Judgement {
        let is_sent_from_here = removal.source.as_ref().is_none_or(|source| self.selection.adopts(source));
        let is_own_removal = is_sent_from_here && removal.sent_by.as_ref() != Some(self.destination_address);
        match is_own_removal && self.selection.selects_removal(&self.name.key, removal) {
            false if replica.is_removed_at_source() => Judgement::KeptLocal(DifferenceKind::RemovedAtSource),
            false => Judgement::Differs(DifferenceKind::RemovedAtSource, Remedy::Keep),
            true if self.is_leaving => Judgement::InFlight,
            true => Judgement::Differs(DifferenceKind::NotRemoved, Remedy::Ship),
        }
    }

    /// Judges a replica of which the source knows nothing. The source has either lost the version, or removed it at a
    /// time when removals left no removal rows. A version that is newer than `recovered_with_removals_since` must have
    /// been lost, so it is fetched back. An older one is left alone.
    fn only_at_destination(&self) -> Judgement {
        let remedy = match self.recovered_with_removals_since {
            _ if Bug::ResyncRemovesUnsent.is_planted() => Remedy::RemoveReplica,
            Some(since) if self.name.order.time >= since.0 => Remedy::FetchBack,
            Some(_) | None => Remedy::Keep,
        };
        Judgement::Differs(DifferenceKind::Extra, remedy)
    }
}

/// Returns whether the replica has a change that the source made and then lost. Each change has a stamp, which says in
/// which region the change was made.
fn has_change_by_source(replica: &VersionState, own: &VersionState) -> bool {
    let is_lost = |theirs: VersionOrder, ours: VersionOrder| theirs.region == own.order.region && theirs > ours;
    let (theirs, ours) = (&replica.stamps, &own.stamps);
    // A retention in compliance mode can win even with a lower stamp. So for this mode, any different stamp counts.
    let is_retention_lost = theirs.retention.region == own.order.region
        && theirs.retention != ours.retention
        && replica
            .meta
            .lock
            .as_ref()
            .is_some_and(|lock| lock.retention.is_some_and(|kept| kept.mode == RetentionMode::Compliance));
    is_retention_lost
        || is_lost(theirs.tags, ours.tags)
        || is_lost(theirs.acl, ours.acl)
        || is_lost(theirs.retention, ours.retention)
        || is_lost(theirs.legal_hold, ours.legal_hold)
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::ExportedVersion;
    use cairn_catalog::rows::{FeedMark, RuleFilter, Stamps};
    use cairn_types::{RegionNumber, VersionOrder};

    use super::{
        DifferenceKind, Evidence, Exported, Judgement, Remedy, Selection, UnixMillis, VersionName, VersionRow,
    };

    const SOURCE: RegionNumber = RegionNumber(1);
    const DESTINATION: RegionNumber = RegionNumber(2);
    const ORDER: VersionOrder = VersionOrder { time: 100, region: SOURCE, index: 1 };

    fn version(edit: impl FnOnce(&mut VersionRow)) -> Exported {
        let mut row = VersionRow { order: ORDER, ..VersionRow::default() };
        edit(&mut row);
        Exported::Version(Box::new(ExportedVersion { row, ..ExportedVersion::default() }))
    }

    fn plain() -> Exported {
        version(|_| {})
    }

    fn tagged_in(region: RegionNumber) -> Exported {
        version(|row| {
            row.meta.tags = vec![("colour".to_owned(), "red".to_owned())];
            row.stamps =
                Some(Box::new(Stamps { tags: VersionOrder { time: 200, region, index: 2 }, ..Stamps::default() }));
        })
    }

    fn removed() -> Exported {
        Exported::Removed(Box::default())
    }

    #[derive(Default)]
    struct Case {
        deletes: bool,
        is_leaving: bool,
        is_returning: bool,
        recovered: Option<UnixMillis>,
    }

    impl Case {
        fn verdict(&self, source: &Exported, destination: &Exported) -> Judgement {
            let filter = RuleFilter { existing: true, removals: self.deletes, ..RuleFilter::default() };
            let evidence = Evidence {
                name: &VersionName { order: ORDER, ..VersionName::default() },
                selection: &Selection { filters: vec![filter], ..Selection::default() },
                destination_address: &Default::default(),
                source,
                destination,
                is_leaving: self.is_leaving,
                is_returning: self.is_returning,
                is_kept_local: false,
                recovered_with_removals_since: self.recovered,
                is_recovering: self.recovered.is_some(),
            };
            evidence.verdict()
        }
    }

    #[test]
    fn a_missing_or_outdated_replica_is_shipped_unless_the_change_is_in_flight() {
        let (quiet, busy) = (Case::default(), Case { is_leaving: true, ..Case::default() });
        assert_eq!(
            quiet.verdict(&plain(), &Exported::default()),
            Judgement::Differs(DifferenceKind::Missing, Remedy::Ship)
        );
        assert_eq!(
            quiet.verdict(&tagged_in(SOURCE), &plain()),
            Judgement::Differs(DifferenceKind::Different, Remedy::Ship)
        );
        assert_eq!(busy.verdict(&plain(), &Exported::default()), Judgement::InFlight);
        assert_eq!(busy.verdict(&tagged_in(SOURCE), &plain()), Judgement::InFlight);
        assert_eq!(busy.verdict(&plain(), &plain()), Judgement::Same);
    }

    #[test]
    fn what_a_client_of_the_destination_did_is_kept_and_named() {
        let recovered = Case { recovered: Some(UnixMillis(0)), ..Case::default() };
        for case in [Case::default(), recovered] {
            assert_eq!(
                case.verdict(&plain(), &removed()),
                Judgement::Differs(DifferenceKind::RemovedAtDestination, Remedy::Keep)
            );
            let verdict = case.verdict(&plain(), &tagged_in(DESTINATION));
            assert_eq!(verdict, Judgement::Differs(DifferenceKind::ChangedAtDestination, Remedy::Keep));
        }
        let returning = Case { is_returning: true, ..Case::default() };
        assert_eq!(returning.verdict(&plain(), &removed()), Judgement::InFlight);
        assert_eq!(returning.verdict(&plain(), &tagged_in(DESTINATION)), Judgement::InFlight);
    }

    #[test]
    fn a_replica_is_removed_only_with_a_removal_row_and_a_rule_for_deletes() {
        let deletes = Case { deletes: true, ..Case::default() };
        assert_eq!(deletes.verdict(&removed(), &plain()), Judgement::Differs(DifferenceKind::NotRemoved, Remedy::Ship));
        assert_eq!(
            deletes.verdict(&Exported::default(), &plain()),
            Judgement::Differs(DifferenceKind::Extra, Remedy::Keep)
        );
        assert_eq!(
            Case::default().verdict(&removed(), &plain()),
            Judgement::Differs(DifferenceKind::RemovedAtSource, Remedy::Keep)
        );
        assert_eq!(deletes.verdict(&removed(), &removed()), Judgement::Same);
    }

    #[test]
    fn after_a_recovery_only_what_cannot_have_been_removed_is_fetched_back() {
        let since = |time| Case { recovered: Some(UnixMillis(time)), ..Case::default() };
        assert_eq!(
            since(100).verdict(&Exported::default(), &plain()),
            Judgement::Differs(DifferenceKind::Extra, Remedy::FetchBack)
        );
        assert_eq!(
            since(101).verdict(&Exported::default(), &plain()),
            Judgement::Differs(DifferenceKind::Extra, Remedy::Keep)
        );
        assert_eq!(
            since(0).verdict(&removed(), &plain()),
            Judgement::Differs(DifferenceKind::RemovedAtSource, Remedy::Keep)
        );
        assert_eq!(
            since(0).verdict(&plain(), &tagged_in(SOURCE)),
            Judgement::Differs(DifferenceKind::Different, Remedy::FetchBack)
        );
    }

    #[test]
    fn a_lost_change_is_fetched_back_even_while_a_newer_one_is_in_flight() {
        let busy = Case { is_leaving: true, recovered: Some(UnixMillis(0)), ..Case::default() };
        let acl = VersionOrder { time: 300, region: SOURCE, index: 3 };
        let own = version(|row| row.stamps = Some(Box::new(Stamps { acl, ..Stamps::default() })));
        assert_eq!(
            busy.verdict(&own, &tagged_in(SOURCE)),
            Judgement::Differs(DifferenceKind::Different, Remedy::FetchBack)
        );
        assert_eq!(busy.verdict(&own, &tagged_in(DESTINATION)), Judgement::InFlight);
        let restored = version(|row| row.feed = Some(FeedMark { restored: true, ..FeedMark::default() }));
        let verdict = busy.verdict(&restored, &tagged_in(DESTINATION));
        assert_eq!(verdict, Judgement::Differs(DifferenceKind::Different, Remedy::FetchBack));
    }

    #[test]
    fn a_version_that_no_rule_selects_is_never_shipped() {
        let unselected = version(|row| row.unversioned = true);
        assert_eq!(Case::default().verdict(&unselected, &Exported::default()), Judgement::Same);
        assert_eq!(
            Case::default().verdict(&unselected, &plain()),
            Judgement::Differs(DifferenceKind::NotSelected, Remedy::Keep)
        );
    }
}
