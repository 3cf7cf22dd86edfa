//! Implements `cairn admin region reclaim`: makes this cluster the one that a linked region follows, after a restore or
//! after a copy of the cluster has run.

use cairn_catalog::format::DOUBTS_FORMAT;
use cairn_metadata::{Doubt, Partner};
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_replication::regions::Region;
use cairn_replication::site::LinkStanding;
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use crate::failover::{PeerRegion, Winner};
use crate::pairs::places::deadline;

/// Ends the contest for the link with a region. Any other cluster with this id can then change nothing there.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReclaimRegion {
    pub name: String,
    /// Keeps this cluster's carried accounts even if the region has newer copies. The region then loses those changes.
    #[serde(default)]
    pub keep_own_accounts: bool,
    /// Only says what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

/// The effects of a reclaim.
#[derive(Serialize, Deserialize, Clone, Debug)]
pub struct LinkReclaim {
    pub region: String,
    /// Whether the region has seen a state of this cluster that this cluster has never had.
    pub is_older: bool,
    /// Whether this cluster has marked the link as contested, or the region has just been called by two clusters.
    pub is_contested: bool,
    /// The parts of carried accounts that change here, because the region has a newer copy.
    pub taken_back: Vec<String>,
    /// The parts of carried accounts that change in the region, because this cluster's version stays.
    pub overwritten: Vec<String>,
}

impl LinkReclaim {
    /// Returns whether changes wait for a reclaim. If not, a reclaim does nothing.
    pub fn is_needed(&self) -> bool {
        self.is_older || self.is_contested
    }
}

impl Perform for ReclaimRegion {
    type Answer = LinkReclaim;

    fn about(&self) -> String {
        Entity::Region(self.name.clone()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<LinkReclaim, AdminError> {
        let regions = by.model.replication().regions.all_now().await?;
        let region = regions.iter().find(|region| region.name == self.name);
        let region = region.ok_or_else(|| AdminError::no_such_region(&self.name, regions.iter().map(AsRef::as_ref)))?;
        let plan = plan(&by.model, region, self.keep_own_accounts.then_some(Winner::Home)).await?;
        if self.dry_run { Ok(plan.effects) } else { carry_out(&by.model, region, plan).await }
    }
}

/// Tells whether `region` has seen a newer state of this cluster, and what [`reclaim_link`] would do. Changes no
/// account, and nothing in the region. Fails if the region does not answer.
#[boxed]
pub async fn examine_link(model: &Model, region: &Region) -> Result<LinkReclaim, AdminError> {
    Ok(plan(model, region, None).await?.effects)
}

/// Reclaims the link with `region` if that is needed. The newer version of the carried accounts stays. Works before and
/// after the end of a restore.
#[boxed]
pub async fn reclaim_link(model: &Model, region: &Region) -> Result<LinkReclaim, AdminError> {
    carry_out(model, region, plan(model, region, None).await?).await
}

struct Plan {
    effects: LinkReclaim,
    winner: Winner,
}

#[boxed]
async fn plan(model: &Model, region: &Region, chosen: Option<Winner>) -> Result<Plan, AdminError> {
    let doubts = model.metadata().doubts(deadline(model)).await.map_err(AdminError::Catalog)?;
    if doubts.is_rehearsal {
        return Err(AdminError::Refused(Doubt::Rehearsal.to_string()));
    }
    let partner = Partner::Region(region.name.clone());
    let sites = &model.replication().sites;
    let standing = sites.standing(region.cluster).await?;
    let mut effects = LinkReclaim {
        region: region.name.clone(),
        is_older: standing.is_older,
        is_contested: standing.has_rival || doubts.about(&partner) == Some(Doubt::Contested(partner)),
        taken_back: Vec::new(),
        overwritten: Vec::new(),
    };
    if !effects.is_needed() {
        return Ok(Plan { effects, winner: Winner::Home });
    }
    // The last move says which accounts have their home here, and it can make the copies the newer side.
    let peer = PeerRegion::new(model, region.cluster);
    peer.exchange_moves().await?;
    let LinkStanding { has_older_accounts, keys_known_until, .. } = sites.standing(region.cluster).await?;
    let newer = if has_older_accounts { Winner::Copy { keys_known_until } } else { Winner::Home };
    let winner = chosen.unwrap_or(newer);
    let changes = peer.differences_from_copies(winner).await?;
    effects.taken_back = changes.in_home;
    effects.overwritten = changes.in_copy;
    Ok(Plan { effects, winner })
}

#[boxed]
async fn carry_out(model: &Model, region: &Region, plan: Plan) -> Result<LinkReclaim, AdminError> {
    if !plan.effects.is_needed() {
        return Ok(plan.effects);
    }
    let peer = PeerRegion::new(model, region.cluster);
    if peer.own_format().await? < DOUBTS_FORMAT {
        let text = "this cluster has an older format than the region has seen: run `cairn cluster upgrade finish`, or \
                    start a single server with `--finish-upgrade-after 0s`";
        return Err(AdminError::NeedsUpgrade(text.to_owned()));
    }
    // The accounts come first. From the reclaim on, the region copies them.
    peer.rejoin_copies(plan.winner).await.map_err(|error| {
        AdminError::Refused(format!(
            "{error}. The link stays contested. Remove the cause and repeat the command, or add --keep-own-accounts"
        ))
    })?;
    model.replication().sites.reclaim(region.cluster).await?;
    Ok(plan.effects)
}
