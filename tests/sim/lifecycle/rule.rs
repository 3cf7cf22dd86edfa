//! The lifecycle rules of a run. They share no code with the product.

use std::time::Duration;

use cairn_runtime::sim::Random;

/// The setting `lifecycle-day`.
pub(super) const DAY: Duration = Duration::from_secs(2);

/// The class that is mapped to a pool, and the class that is mapped to the tier.
pub(super) const POOL_CLASS: &str = "STANDARD_IA";
pub(crate) const TIER_CLASS: &str = "GLACIER_IR";

/// The only tag that a version can have.
pub(super) const TAG: &str = "<Tag><Key>old</Key><Value>yes</Value></Tag>";

#[derive(Clone, Copy, Debug)]
pub(crate) struct Rule {
    pub(crate) prefix: &'static str,
    pub(crate) needs_tag: bool,
    pub(crate) days: u32,
    pub(crate) action: Action,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Action {
    /// Expires current versions, and delete markers that are alone.
    Expire,
    /// Removes noncurrent versions, except for the newest `kept`.
    ExpireNoncurrent { kept: usize },
    /// Moves current versions to this class.
    Move(&'static str),
}

impl Rule {
    /// Returns a rule that acts on all versions under `prefix` after one day.
    pub(crate) fn new(prefix: &'static str, action: Action) -> Self {
        Self { prefix, needs_tag: false, days: 1, action }
    }

    /// Returns the rules that leave nothing under `prefix`.
    pub(super) fn purge(prefix: &'static str) -> Vec<Self> {
        vec![Self::new(prefix, Action::Expire), Self::new(prefix, Action::ExpireNoncurrent { kept: 0 })]
    }

    /// Draws one rule of each kind.
    pub(super) fn draw(random: &mut Random) -> Vec<Self> {
        let noncurrent = Action::ExpireNoncurrent { kept: random.index(3) };
        let rule = |action| Self {
            prefix: ["data/", "data/a", "data/b"][random.index(3)],
            needs_tag: random.chance(1, 3),
            days: 1 + random.below(3) as u32,
            action,
        };
        [Action::Expire, noncurrent, Action::Move(POOL_CLASS), Action::Move(TIER_CLASS)].map(rule).into()
    }

    pub(crate) fn xml(&self) -> String {
        let Self { prefix, days, .. } = self;
        let filter = match self.needs_tag {
            true => format!("<And><Prefix>{prefix}</Prefix>{TAG}</And>"),
            false => format!("<Prefix>{prefix}</Prefix>"),
        };
        let (element, content) = match self.action {
            Action::Expire => ("Expiration", format!("<Days>{days}</Days>")),
            Action::Move(class) => ("Transition", format!("<Days>{days}</Days><StorageClass>{class}</StorageClass>")),
            Action::ExpireNoncurrent { kept } => {
                let newer = (kept > 0).then(|| format!("<NewerNoncurrentVersions>{kept}</NewerNoncurrentVersions>"));
                let days = format!("<NoncurrentDays>{days}</NoncurrentDays>");
                ("NoncurrentVersionExpiration", days + &newer.unwrap_or_default())
            }
        };
        format!("<Rule><Status>Enabled</Status><Filter>{filter}</Filter><{element}>{content}</{element}></Rule>")
    }
}
