//! The operations of the admin API on storage classes. The mappings are part of the cluster map.

use std::collections::BTreeSet;

use cairn_catalog::format::LIFECYCLE_FORMAT;
use cairn_catalog::query::{GetOpenSessions, GetTiers};
use cairn_catalog::rows::TierState;
use cairn_erasure::limits::BLOB_BYTES_MAX;
use cairn_model::admin::{AdminError, Administrator, Done, Perform};
use cairn_placement::limits::MAP_AGE_MAX;
use cairn_placement::{ClassRequest, ClusterMap, PlacementGroup, PoolRefusal, disks_text};
use cairn_repair::change_map;
use cairn_runtime::boxed;
use cairn_types::s3::StorageClass;
use cairn_types::{Geometry, GroupCount, size_text};
use serde::{Deserialize, Serialize};

use super::redundancy::{self, deadline, overhead};
use super::usage::cluster_usage;

/// Maps a storage class to a pool or a tier. `geometry`, `disks` and `tier` together replace the class's mapping. If
/// all three are absent, the mapping stays.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetClass {
    pub class: String,
    /// Data and parity fragments, such as `8+4`. By default, the geometry that fits the disks.
    pub geometry: Option<String>,
    /// A label. By default, the class uses the disks without a label.
    pub disks: Option<String>,
    pub tier: Option<String>,
    /// Size in bytes of the smallest object that lifecycle rules move to the class. If absent, the size stays.
    pub smallest_object: Option<u64>,
}

/// Removes all settings of a storage class. The blobs in its pool move to the default pool.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnsetClass {
    pub class: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListClasses {}

#[derive(Serialize, Deserialize)]
pub struct ClassList {
    pub classes: Vec<ClassLine>,
}

/// Where the new objects of a storage class go.
#[derive(Serialize, Deserialize)]
pub struct ClassSettings {
    pub class: String,
    /// Whether the class has its own pool. Otherwise the next four fields describe the default pool.
    pub has_pool: bool,
    /// The label of the pool's disks; empty for the disks without a label.
    pub disks: String,
    pub geometry: String,
    /// `disks`, `nodes` or `zones`: no two fragments of a blob share one.
    pub across: String,
    /// Bytes on the disks for each byte of a new blob.
    pub overhead: f64,
    pub tier: Option<String>,
    pub smallest_object: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub struct ClassLine {
    #[serde(flatten)]
    pub settings: ClassSettings,
    /// The size of all versions with this class, wherever they are.
    pub bytes: u64,
    /// The part of `bytes` that is on tiers.
    pub tiered_bytes: u64,
    /// Blobs in the class's present or former pool that wait to be encoded again.
    pub blobs_to_move: u64,
}

impl Perform for SetClass {
    type Answer = ClassSettings;

    fn about(&self) -> String {
        let Self { class, geometry, disks, tier, smallest_object } = self;
        format!("class {class:?}: geometry {geometry:?}, disks {disks:?}, tier {tier:?}, smallest {smallest_object:?}")
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ClassSettings, AdminError> {
        let (class, request) = (parse_class(&self.class)?, self.request()?);
        require_pools(by).await?;
        self.require_open_tier(by).await?;
        let change = |map: &mut ClusterMap| match &request {
            Some(request) => {
                map.set_class(class, request.clone(), self.smallest_object.or_else(|| map.smallest_moved(class)))
            }
            None => map.set_smallest_moved(class, self.smallest_object),
        };
        let map = change_class(by, class, &change).await?;
        // `tier remove` closes the tier and then reads the map. So at least one of two racing commands fails.
        self.require_open_tier(by).await.map_err(|error| error.after(format!("{} was mapped", class.as_str())))?;
        if request.is_some() {
            wait_for_gateways(by).await;
        }
        Ok(ClassSettings::of(&map, class))
    }
}

impl SetClass {
    /// Returns the new mapping, or `None` if the mapping stays.
    fn request(&self) -> Result<Option<ClassRequest>, AdminError> {
        let refuse = |reason: &str| Err(AdminError::Refused(reason.to_owned()));
        let geometry = self.geometry.as_deref().map(parse_geometry).transpose()?;
        match (geometry, self.disks.as_deref(), &self.tier) {
            (None, None, None) if self.smallest_object.is_some() => Ok(None),
            (None, None, None) => refuse("nothing to set: pass --geometry, --disks, --tier or --smallest-object"),
            (None, None, Some(tier)) => Ok(Some(ClassRequest::Tier(tier.clone()))),
            (_, _, Some(_)) => refuse("a class is either on a tier or in a pool: pass --tier alone"),
            (_, Some(""), None) => refuse("the label is empty: for the disks without a label, leave out --disks"),
            (_, label, None) => Ok(Some(ClassRequest::Pool { label: label.unwrap_or_default().to_owned(), geometry })),
        }
    }

    async fn require_open_tier(&self, by: &Administrator) -> Result<(), AdminError> {
        let Some(name) = &self.tier else { return Ok(()) };
        let problem = match by.ask(GetTiers).await?.find(name) {
            Some(tier) if tier.state == TierState::Open => return Ok(()),
            Some(_) => format!("tier {name:?} is being recalled or removed"),
            None => format!("there is no tier {name:?}"),
        };
        Err(AdminError::Refused(format!("{problem}: see `cairn admin tier list`")))
    }
}

impl Perform for UnsetClass {
    type Answer = Done;

    fn about(&self) -> String {
        format!("class {:?}", self.class)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let class = parse_class(&self.class)?;
        require_pools(by).await?;
        change_class(by, class, &|map| map.set_class(class, ClassRequest::Default, None)).await?;
        Ok(Done {})
    }
}

impl Perform for ListClasses {
    type Answer = ClassList;

    fn about(&self) -> String {
        "storage classes".to_owned()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ClassList, AdminError> {
        let usage = cluster_usage(by.model.metadata(), deadline(by)).await?;
        let counts = by.model.metadata().all_group_counts(deadline(by)).await?;
        let map = by.model.objects().cluster_map().await?;
        let line = |class| ClassLine {
            settings: ClassSettings::of(&map, class),
            bytes: usage.bytes.get(&class).copied().unwrap_or(0),
            tiered_bytes: usage.tiered_bytes.get(&class).copied().unwrap_or(0),
            blobs_to_move: outdated(&map, &counts, class).map(|(_, blobs)| blobs).sum(),
        };
        Ok(ClassList { classes: StorageClass::ACCEPTED.map(line).into() })
    }
}

impl ClassSettings {
    fn of(map: &ClusterMap, class: StorageClass) -> Self {
        let pool = map.pool_of(class);
        Self {
            class: class.as_str().to_owned(),
            has_pool: !pool.is_default(),
            disks: pool.label.to_owned(),
            geometry: pool.target.geometry.to_string(),
            across: pool.target.domain.plural().to_owned(),
            overhead: overhead(pool.target.geometry),
            tier: map.tier_of(class).map(str::to_owned),
            smallest_object: map.smallest_moved(class),
        }
    }
}

pub(crate) type PoolChange<'a> = &'a (dyn Fn(&mut ClusterMap) -> Result<(), PoolRefusal> + Sync);

/// Fails until the upgrade is finished. A gateway of format 1 would put any blob into any pool.
pub(crate) async fn require_pools(by: &Administrator) -> Result<(), AdminError> {
    by.require_format(LIFECYCLE_FORMAT, "labels and class mappings").await
}

/// Returns the map as it would be after `change`.
pub(crate) fn try_change(map: &ClusterMap, change: PoolChange<'_>) -> Result<ClusterMap, AdminError> {
    let mut map = map.clone();
    change(&mut map).map_err(|refusal| AdminError::Refused(refusal.to_string()))?;
    Ok(map)
}

/// Stores `change` in the cluster map, and makes this process use the new map at once.
pub(crate) async fn store_change(by: &Administrator, change: PoolChange<'_>) -> Result<ClusterMap, AdminError> {
    let edit = |map: &mut ClusterMap| change(map).map_err(|refusal| AdminError::Refused(refusal.to_string()));
    let map = change_map(by.model.metadata(), deadline(by), edit).await?;
    let refreshed = by.model.objects().refresh_placement().await;
    refreshed.map_err(|error| AdminError::Catalog(error).after("the change is stored".to_owned()))?;
    Ok(map)
}

async fn change_class(
    by: &Administrator,
    class: StorageClass,
    change: PoolChange<'_>,
) -> Result<ClusterMap, AdminError> {
    let before = redundancy::present_map(by).await?;
    let after = try_change(&before, change)?;
    if before.pool_of(class) != after.pool_of(class) {
        // New groups would take the ids of the groups that the restore has forgotten, while blobs may still name them.
        if by.model.metadata().has_unfinished_restore(deadline(by)).await? {
            let reason = "a restore of the metadata is unfinished: run `cairn admin metadata finish-restore` first";
            return Err(AdminError::Refused(reason.to_owned()));
        }
        check_room(by, &after, class).await?;
    }
    store_change(by, change).await
}

/// Refuses a mapping under which the class's stored blobs would overfill their new disks. All blobs of the class are
/// assumed to have the same size.
async fn check_room(by: &Administrator, map: &ClusterMap, class: StorageClass) -> Result<(), AdminError> {
    let counts = by.model.metadata().all_group_counts(deadline(by)).await?;
    let pool = map.pool_of(class);
    let freed = |group: &PlacementGroup| if group.label == pool.label { overhead(group.geometry) } else { 0.0 };
    let growth: f64 = outdated(map, &counts, class)
        .map(|(group, blobs)| blobs as f64 * (overhead(pool.target.geometry) - freed(group)))
        .sum();
    if growth <= 0.0 {
        return Ok(());
    }
    let usage = cluster_usage(by.model.metadata(), deadline(by)).await?;
    let bytes = usage.bytes.get(&class).unwrap_or(&0).saturating_sub(*usage.tiered_bytes.get(&class).unwrap_or(&0));
    let blobs: u64 = groups_of(map, &counts, class).map(|(_, blobs)| blobs).sum();
    // `bytes` includes the objects that had the class before it had a pool. They stay where they are.
    let blob_bytes = bytes.div_ceil(blobs.max(1)).min(BLOB_BYTES_MAX);
    let needed = (growth * blob_bytes as f64) as u64;
    let room = redundancy::room_on(by, map, pool.label).await?;
    if needed <= room {
        return Ok(());
    }
    let (class, disks, needed, room) = (class.as_str(), disks_text(pool.label), size_text(needed), size_text(room));
    Err(AdminError::Refused(format!(
        "the objects of {class} would take {needed} more on the {disks}, which have room for {room}: add a disk first"
    )))
}

/// Lists the groups that were built for `class`, with their numbers of blobs.
fn groups_of<'a>(
    map: &'a ClusterMap,
    counts: &[GroupCount],
    class: StorageClass,
) -> impl Iterator<Item = (&'a PlacementGroup, u64)> {
    let groups = counts.iter().filter_map(|count| Some((map.group(count.group)?, count.blobs)));
    groups.filter(move |(group, _)| group.class == class)
}

fn outdated<'a>(
    map: &'a ClusterMap,
    counts: &[GroupCount],
    class: StorageClass,
) -> impl Iterator<Item = (&'a PlacementGroup, u64)> {
    groups_of(map, counts, class).filter(|(group, _)| map.is_outdated(group))
}

/// Waits until no other process places blobs by a map from before this call.
async fn wait_for_gateways(by: &Administrator) {
    let is_alone = by
        .ask(GetOpenSessions)
        .await
        .is_ok_and(|open| open.sessions.iter().map(|session| session.row.node).collect::<BTreeSet<_>>().len() <= 1);
    if !is_alone {
        by.model.context().clock.sleep(MAP_AGE_MAX).await;
    }
}

fn parse_class(name: &str) -> Result<StorageClass, AdminError> {
    let unknown = || AdminError::Refused(format!("{name:?} is not a storage class: see `cairn admin class list`"));
    StorageClass::from_name(name).ok_or_else(unknown)
}

fn parse_geometry(text: &str) -> Result<Geometry, AdminError> {
    let numbers = text.split_once('+').and_then(|(data, parity)| Some((data.parse().ok()?, parity.parse().ok()?)));
    let malformed = || AdminError::Refused(format!("{text:?} is not a geometry: write data+parity, such as 8+4"));
    let (data, parity) = numbers.ok_or_else(malformed)?;
    Geometry::new(data, parity).map_err(|error| AdminError::Refused(error.to_string()))
}
