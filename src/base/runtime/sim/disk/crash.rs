//! Decides which unsynced data survives a power cut.

use super::device::Device;
use super::inode::{Inode, put_sector};
use crate::disk::SECTOR_BYTES;
use crate::sim::Random;

/// A disk writes a piece of this size either completely or not at all.
const ATOM_BYTES: usize = 512;

/// An item that a power cut may lose.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Unsynced {
    /// A sector with unsynced changes. `versions` is the number of these changes.
    Sector {
        file: String,
        /// Number of the sector in the file.
        sector: u64,
        versions: usize,
    },
    /// The length of a file.
    Length {
        file: String,
        /// The unsynced lengths, oldest first.
        lengths: Vec<u64>,
    },
    /// The creation, removal or renaming of a file.
    Name(String),
}

impl Unsynced {
    /// Returns the number of unsynced versions. Valid indexes for [`SurvivingVersion::New`] are below this number.
    pub fn versions(&self) -> usize {
        match self {
            Self::Sector { versions, .. } => *versions,
            Self::Length { lengths, .. } => lengths.len(),
            Self::Name(_) => 1,
        }
    }
}

/// The version of an unsynced item that exists after a crash.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SurvivingVersion {
    /// The last durable version.
    Old,
    /// The unsynced version with this index, where 0 is the oldest. An index past the end selects the newest.
    New(usize),
    /// A mix of the newest and the durable version of a sector. The sector has eight pieces of 512 bytes. If bit `n` is
    /// set, piece `n` comes from the newest version. For items other than sectors this equals
    /// [`SurvivingVersion::Old`].
    Torn(u8),
}

/// Selects the unsynced data that survives a power cut.
pub enum CrashPolicy<'a> {
    /// Nothing survives.
    LoseUnsynced,
    /// Everything survives.
    KeepUnsynced,
    /// A random outcome, determined by this seed. Either everything survives, or nothing does, or each item is decided
    /// separately. In the last case sectors may also be torn.
    Random(u64),
    /// The test decides for each item, in the order of [`super::SimDisk::unsynced`].
    Choose(&'a mut dyn FnMut(&Unsynced) -> SurvivingVersion),
}

impl CrashPolicy<'_> {
    fn decider(&mut self) -> Box<dyn FnMut(&Unsynced) -> SurvivingVersion + '_> {
        match self {
            Self::LoseUnsynced => Box::new(|_| SurvivingVersion::Old),
            Self::KeepUnsynced => Box::new(|_| SurvivingVersion::New(usize::MAX)),
            Self::Random(seed) => random(*seed),
            Self::Choose(choose) => Box::new(choose),
        }
    }
}

fn random(seed: u64) -> Box<dyn FnMut(&Unsynced) -> SurvivingVersion> {
    let mut random = Random::new(seed);
    match random.below(4) {
        0 => Box::new(|_| SurvivingVersion::Old),
        1 => Box::new(|_| SurvivingVersion::New(usize::MAX)),
        _ => {
            // On average, `kept_of_16` out of 16 items survive. This includes 1 out of 16 that is torn: it survives
            // only partly.
            let kept_of_16 = 1 + random.below(15);
            Box::new(move |unsynced| match random.below(16) {
                draw if draw >= kept_of_16 => SurvivingVersion::Old,
                0 => SurvivingVersion::Torn(random.below(256) as u8),
                _ => SurvivingVersion::New(random.index(unsynced.versions())),
            })
        }
    }
}

impl Device {
    pub(super) fn unsynced(&self) -> Vec<Unsynced> {
        let mut all: Vec<Unsynced> =
            self.names.pending.iter().map(|change| Unsynced::Name(change.value.describe())).collect();
        for (id, inode) in &self.inodes {
            let file = self.names.name_of(*id);
            if !inode.pending_lens.is_empty() {
                let lengths = inode.pending_lens.iter().map(|version| version.value).collect();
                all.push(Unsynced::Length { file: file.clone(), lengths });
            }
            all.extend(inode.pending.iter().map(|(sector, versions)| Unsynced::Sector {
                file: file.clone(),
                sector: *sector,
                versions: versions.len(),
            }));
        }
        all
    }

    pub(super) fn crash(&mut self, policy: &mut CrashPolicy<'_>) {
        let surviving: Vec<SurvivingVersion> = {
            let mut decide = policy.decider();
            self.unsynced().iter().map(&mut *decide).collect()
        };
        // Consume the decisions in the same order in which `unsynced` lists the items.
        let mut surviving = surviving.into_iter();
        for change in std::mem::take(&mut self.names.pending) {
            if matches!(next(&mut surviving), SurvivingVersion::New(_)) {
                change.value.apply(&mut self.names.durable);
            }
        }
        self.names.present = self.names.durable.clone();
        self.inodes.values_mut().for_each(|inode| inode.crash(&mut surviving));
        self.incarnation += 1;
        self.has_power = true;
        self.cut_at = None;
        self.collect();
    }
}

fn next(surviving: &mut dyn Iterator<Item = SurvivingVersion>) -> SurvivingVersion {
    surviving.next().expect("there is a decision for each unsynced item")
}

impl Inode {
    fn crash(&mut self, surviving: &mut dyn Iterator<Item = SurvivingVersion>) {
        if let Some(newest) = self.pending_lens.len().checked_sub(1)
            && let SurvivingVersion::New(index) = next(surviving)
        {
            self.durable_len = self.pending_lens[index.min(newest)].value;
        }
        for (sector, versions) in std::mem::take(&mut self.pending) {
            let newest = versions.len() - 1;
            match next(surviving) {
                SurvivingVersion::Old => {}
                SurvivingVersion::New(index) => {
                    put_sector(&mut self.durable, sector, versions[index.min(newest)].value.clone());
                }
                SurvivingVersion::Torn(pieces) => {
                    let old = self.durable.get(&sector).map_or(&[][..], |bytes| bytes.as_ref());
                    let torn = tear(old, &versions[newest].value, pieces);
                    self.durable.insert(sector, torn.into());
                }
            }
        }
        self.forget_pending();
    }
}

fn tear(old: &[u8], new: &[u8], pieces: u8) -> Vec<u8> {
    let mut torn = vec![0; SECTOR_BYTES as usize];
    torn[..old.len()].copy_from_slice(old);
    for piece in (0..8).filter(|piece| pieces & (1 << piece) != 0) {
        let range = piece * ATOM_BYTES..(piece + 1) * ATOM_BYTES;
        match new.get(range.clone()) {
            Some(bytes) => torn[range].copy_from_slice(bytes),
            None => torn[range].fill(0),
        }
    }
    torn
}
