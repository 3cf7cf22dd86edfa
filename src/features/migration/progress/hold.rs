//! Decides whether the copies without an original hold the migration, and what `finish` does with them.

use cairn_imports::progress::PassKind;
use cairn_remotes::Volume;

use crate::hidden::{HiddenChoice, HiddenFate};
use crate::limits::{REMOVALS_UNASKED_MAX, REMOVALS_UNASKED_PERCENT_MAX};

/// The counts of one pass. Hidden copies stay, so each pass counts the losses of the whole migration.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Losses {
    /// All copies, hidden or not.
    pub(super) present: Volume,
    /// The copies that the source no longer lists.
    pub(super) hidden: Volume,
    /// The part of `hidden` that the operator has accepted.
    pub(super) accepted: Volume,
    /// The keys of `hidden` in the last pass that was not held.
    pub(super) unheld_keys: u64,
    pub(super) is_listing_empty: bool,
    /// Whether the migration was resumed after a restore.
    pub(super) is_restored: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Hold {
    AfterRestore,
    EmptyListing,
    /// The losses of the whole migration are a large share of the keys or bytes.
    LargeShare,
    /// One pass has lost many keys.
    SuddenLoss,
}

impl Losses {
    /// Returns `None` if the copies may be hidden without the operator.
    pub(super) fn hold(self) -> Option<Hold> {
        let lost = self.hidden.minus(self.accepted);
        let sudden = self.hidden.keys.saturating_sub(self.unheld_keys.max(self.accepted.keys));
        let is_sudden = sudden > REMOVALS_UNASKED_MAX
            && sudden.saturating_mul(100) > self.present.keys.saturating_mul(REMOVALS_UNASKED_PERCENT_MAX);
        match lost {
            Volume { keys: 0, versions: 0, .. } => None,
            _ if self.is_restored => Some(Hold::AfterRestore),
            _ if self.is_listing_empty => Some(Hold::EmptyListing),
            _ if lost.is_large_share_of(self.present.minus(self.accepted)) => Some(Hold::LargeShare),
            _ => is_sudden.then_some(Hold::SuddenLoss),
        }
    }
}

/// The hidden copies at the end of a last pass.
#[derive(Clone, Copy, Debug)]
pub(super) struct Leftovers {
    pub(super) is_held: bool,
    /// The versions on which the pass has decided about the hold.
    pub(super) counted: u64,
    /// The versions that the proof has met afterwards.
    pub(super) proved: u64,
}

impl Leftovers {
    /// Returns `None` if the order does not cover these copies, so that the operator has to choose.
    pub(super) fn fate(self, kind: PassKind, choice: Option<HiddenChoice>) -> Option<HiddenFate> {
        match choice {
            Some(HiddenChoice::Keep) => Some(HiddenFate::Kept),
            Some(HiddenChoice::Free) => Some(HiddenFate::Freed),
            Some(HiddenChoice::FreeUpTo(shown)) => {
                (self.counted.max(self.proved) <= shown).then_some(HiddenFate::Freed)
            }
            None if self.is_held => (kind == PassKind::ForcedFinish).then_some(HiddenFate::Kept),
            None => (self.proved <= self.counted).then_some(HiddenFate::Freed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{HiddenChoice, HiddenFate, Hold, Leftovers, Losses, PassKind, Volume};

    fn keys(keys: u64) -> Volume {
        Volume { keys, versions: keys, bytes: keys }
    }

    fn lost(hidden: u64, present: u64) -> Losses {
        Losses { hidden: keys(hidden), present: keys(present), ..Losses::default() }
    }

    #[test]
    fn an_empty_listing_or_a_restore_holds_for_one_copy_and_for_no_fewer() {
        assert_eq!(Losses { is_listing_empty: true, ..lost(1, 1) }.hold(), Some(Hold::EmptyListing));
        assert_eq!(Losses { is_restored: true, ..lost(1, 1_000) }.hold(), Some(Hold::AfterRestore));
        assert_eq!(Losses { is_listing_empty: true, is_restored: true, ..lost(0, 0) }.hold(), None);
    }

    #[test]
    fn a_small_bucket_is_protected_but_may_lose_one_key() {
        let holds = [lost(1, 2), lost(3, 4), lost(4, 40), lost(5, 40)].map(Losses::hold);
        assert_eq!(holds, [None, Some(Hold::LargeShare), None, Some(Hold::LargeShare)]);
    }

    #[test]
    fn a_slow_purge_is_held_when_its_sum_is_large() {
        let after = |hidden| Losses { unheld_keys: hidden - 50, ..lost(hidden, 10_000) }.hold();
        assert_eq!([after(1_000), after(1_050)], [None, Some(Hold::LargeShare)]);
    }

    #[test]
    fn one_pass_may_lose_100_keys_or_one_percent() {
        let holds = [lost(100, 5_000), lost(101, 5_000), lost(200, 20_000), lost(201, 20_000)].map(Losses::hold);
        assert_eq!(holds, [None, Some(Hold::SuddenLoss), None, Some(Hold::SuddenLoss)]);
    }

    #[test]
    fn accepted_losses_count_neither_as_lost_nor_as_present() {
        let after = |hidden| Losses { accepted: keys(500), ..lost(hidden, 600) };
        assert_eq!([after(510).hold(), after(511).hold()], [None, Some(Hold::LargeShare)]);
        assert_eq!(Losses { is_listing_empty: true, is_restored: true, ..after(500) }.hold(), None);
    }

    #[test]
    fn finish_frees_only_the_copies_that_its_order_covers() {
        let fate = |is_held, proved, kind, choice| Leftovers { is_held, counted: 5, proved }.fate(kind, choice);
        let freed = Some(HiddenFate::Freed);
        let kept = Some(HiddenFate::Kept);
        assert_eq!(fate(false, 5, PassKind::Finish, None), freed);
        assert_eq!(fate(false, 6, PassKind::Finish, None), None);
        assert_eq!(fate(true, 0, PassKind::Finish, None), None);
        assert_eq!(fate(true, 0, PassKind::ForcedFinish, None), kept);
        assert_eq!(fate(true, 9, PassKind::Finish, Some(HiddenChoice::Free)), freed);
        assert_eq!(fate(false, 5, PassKind::Finish, Some(HiddenChoice::Keep)), kept);
        assert_eq!(fate(true, 5, PassKind::Finish, Some(HiddenChoice::FreeUpTo(5))), freed);
        assert_eq!(fate(false, 5, PassKind::ForcedFinish, Some(HiddenChoice::FreeUpTo(4))), None);
    }
}
