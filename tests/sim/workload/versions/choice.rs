//! Picks a client's next operation at random, in a run with versioning.

use cairn_runtime::sim::Random;

use super::{Family, Versioning};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Choice {
    Put,
    /// A PUT with `If-None-Match: *`.
    Create,
    /// A PUT with `If-Match`.
    Replace,
    Multipart,
    Get,
    GetVersion,
    Delete,
    DeleteIf,
    DeleteVersion,
    DeleteMany,
    List,
    ListPages,
    Lock,
    Rename,
    Append,
}

/// Each operation with its relative frequency.
const WEIGHTS: &[(Choice, u64)] = &[
    (Choice::Put, 20),
    (Choice::Create, 6),
    (Choice::Replace, 6),
    (Choice::Multipart, 5),
    (Choice::Get, 14),
    (Choice::GetVersion, 8),
    (Choice::Delete, 6),
    (Choice::DeleteIf, 8),
    (Choice::DeleteVersion, 9),
    (Choice::DeleteMany, 5),
    (Choice::List, 12),
    (Choice::ListPages, 3),
    (Choice::Lock, 10),
    (Choice::Rename, 12),
    (Choice::Append, 12),
];

impl Choice {
    /// Draws an operation that makes sense for `family`, a group of keys in one bucket.
    pub(super) fn draw(random: &mut Random, family: &Family) -> Self {
        let fits = |(choice, _): &&(Self, u64)| match choice {
            Self::Lock => family.versioning == Versioning::On,
            Self::Rename => family.renames(),
            Self::Append => family.versioning == Versioning::Off,
            // These operations need version ids, which an unversioned bucket does not have.
            Self::DeleteVersion | Self::DeleteMany | Self::GetVersion => family.versioning != Versioning::Off,
            _ => true,
        };
        let total = WEIGHTS.iter().filter(fits).map(|(_, weight)| weight).sum();
        let mut drawn = random.below(total);
        for (choice, weight) in WEIGHTS.iter().filter(fits) {
            match drawn.checked_sub(*weight) {
                Some(rest) => drawn = rest,
                None => return *choice,
            }
        }
        unreachable!("the draw is below the sum")
    }
}
