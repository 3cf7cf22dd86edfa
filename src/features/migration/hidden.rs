//! The copies whose originals have left the source, as the operator sees them. They stay until `finish`.

use cairn_imports::progress::{Disposal, PassState};
use cairn_remotes::Volume;
use serde::{Deserialize, Serialize};

/// The copies that the source no longer lists. While the migration is held, clients still see them.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Default, Debug)]
#[serde(default)]
pub struct HiddenCopies {
    pub keys: u64,
    pub versions: u64,
    pub bytes: u64,
}

/// The operator's order for the hidden copies.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum HiddenChoice {
    /// They become ordinary objects.
    Keep,
    /// They are freed whatever their number, also if the migration is held.
    Free,
    /// They are freed if they are at most this many versions.
    FreeUpTo(u64),
}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Default, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum HiddenFate {
    /// The migration goes on, or there are no such copies.
    #[default]
    Hidden,
    Freed,
    Kept,
}

/// The hidden copies that a comparison has met.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Default, Debug)]
#[serde(default)]
pub struct HiddenSummary {
    pub keys: u64,
    pub versions: u64,
    pub bytes: u64,
    pub fate: HiddenFate,
    /// Below `versions` if the source had some of them again, or did not confirm their absence. Those copies stay.
    pub freed_versions: u64,
}

impl From<Volume> for HiddenCopies {
    fn from(Volume { keys, versions, bytes }: Volume) -> Self {
        Self { keys, versions, bytes }
    }
}

impl From<Volume> for HiddenSummary {
    fn from(Volume { keys, versions, bytes }: Volume) -> Self {
        Self { keys, versions, bytes, ..Self::default() }
    }
}

impl HiddenChoice {
    /// Returns `pass` with the choice stored in it.
    pub(crate) fn store(choice: Option<Self>, pass: PassState) -> PassState {
        let disposal = choice.map(|choice| if choice == Self::Keep { Disposal::Keep } else { Disposal::Free });
        let free_up_to = if let Some(Self::FreeUpTo(versions)) = choice { Some(versions) } else { None };
        PassState { disposal, free_up_to, ..pass }
    }

    pub(crate) fn of(pass: &PassState) -> Option<Self> {
        pass.disposal.map(|disposal| match disposal {
            Disposal::Keep => Self::Keep,
            Disposal::Free => pass.free_up_to.map_or(Self::Free, Self::FreeUpTo),
        })
    }
}

/// Tells the operator of `cancel` about the copies that come back; `None` if there are none.
pub(crate) fn note_of_cancel(bucket: &str, hidden: Volume) -> Option<String> {
    let Volume { keys, versions, bytes } = hidden;
    (keys > 0).then(|| {
        format!(
            "{bucket} keeps and shows the copies that the source no longer has: {versions} versions of {keys} keys, \
             with {bytes} bytes"
        )
    })
}
