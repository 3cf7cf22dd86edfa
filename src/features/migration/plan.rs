//! Counts what a migration would copy, and names what it cannot keep. Changes nothing. Each call lists a bounded part
//! of one bucket, and the caller adds the parts up.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::num::NonZeroU64;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_imports::{class_of, id_of, selected};
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_model::buckets::{Bucket, Migration};
use cairn_objects::{ObjectError, ReadRequest};
use cairn_remotes::ListingStyle;
use cairn_runtime::boxed;
use cairn_sources::{Entry, EntryKind, ListQuery, Rates, Source};
use cairn_types::ObjectKey;
use cairn_types::s3::StorageClass;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use crate::admin::{Chosen, Selection};
use crate::expiry::{Expiring, LaterRules};
use crate::limits::{PLAN_EXAMPLES_MAX, PLAN_LOOKUPS_AT_ONCE, PLAN_STEP_TIME};
use crate::settings::{self, Setting, SourceSettings};
use crate::verify::{Reservation, shortened};
use crate::{ProofError, buckets};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanMigration {
    pub selection: Selection,
    /// Limits the listing; 0 for no limit.
    pub requests_per_second: Option<u64>,
    /// The field `next` of the last answer.
    pub from: Option<PlanPosition>,
}

#[derive(Serialize, Deserialize, Clone, Default, Debug)]
pub struct PlanPosition {
    bucket: String,
    /// The key after which the source's listing begins.
    after: Vec<u8>,
    /// Whether the bucket will have lifecycle rules, which each step then reads again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_rules: bool,
}

#[derive(Serialize, Deserialize, Default, Debug)]
pub struct MigrationPlan {
    pub buckets: Vec<BucketPlan>,
    /// Names the buckets that lie in other regions, and choices that are probably slips.
    pub notes: Vec<String>,
    pub next: Option<PlanPosition>,
}

#[derive(Serialize, Deserialize, Default, Debug)]
pub struct BucketPlan {
    pub source: String,
    pub target: String,
    pub target_exists: bool,
    pub keys: u64,
    /// Includes the delete markers.
    pub versions: u64,
    pub delete_markers: u64,
    pub bytes: u64,
    /// Versions that the options leave out. The other numbers do not include them.
    pub left_out: u64,
    pub concerns: BTreeMap<Concern, Affected>,
    pub settings: Vec<Setting>,
    /// The setting for which `start` would be refused.
    pub obstacle: Option<String>,
    /// The changes to an existing target that cannot be undone.
    #[serde(default)]
    pub effects: Vec<settings::Effect>,
    /// The versions that lifecycle rules would expire at once. A listing shows no tags, so rules for tags count none.
    #[serde(default)]
    pub expiring: Expiring,
    /// The reservations of the later verdict that are known already.
    #[serde(default)]
    pub reservations: Vec<Reservation>,
}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum Concern {
    InvalidKey,
    Unreadable,
    Archived,
    UnknownClass,
    OtherId,
    UnknownSize,
    InTarget,
}

#[derive(Serialize, Deserialize, Default, Debug)]
pub struct Affected {
    pub count: u64,
    pub first_keys: Vec<String>,
}

impl Perform for PlanMigration {
    type Answer = MigrationPlan;

    fn about(&self) -> String {
        "the plan of a migration".to_owned()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationPlan, AdminError> {
        let mut all = self.selection.resolve(by).await?;
        for chosen in &mut all {
            // Under a new id, the copied objects and settings would count as the target's own.
            if let Some(running) = chosen.running() {
                chosen.migration.id = running.id;
            }
        }
        let start_of =
            |chosen: &Chosen| PlanPosition { bucket: chosen.name.name.as_str().to_owned(), ..PlanPosition::default() };
        let Some(from) = self.from.or_else(|| all.first().map(start_of)) else { return Ok(MigrationPlan::default()) };
        let at = all.iter().position(|chosen| chosen.name.name.as_str() == from.bucket);
        let at = at.ok_or_else(|| AdminError::NotFound(Entity::Bucket(from.bucket.clone())))?;
        let next_bucket = all.get(at + 1).map(start_of);
        if self.selection.names_all_buckets()
            && from.after.is_empty()
            && let Some(note) = all[at].other_region(&by.model).await
        {
            return Ok(MigrationPlan { buckets: Vec::new(), notes: vec![note], next: next_bucket });
        }
        let (mut plan, rules) = BucketPlan::begin(&by.model, &all[at], &from).await?;
        let source = by.model.sources().open(&all[at].migration.source).map_err(ProofError::from)?;
        let requests_per_second = self.requests_per_second.and_then(NonZeroU64::new);
        source.set_limits(Rates { requests_per_second, ..Rates::default() }, 1);
        let notes = if from.after.is_empty() { all[at].doubts() } else { Vec::new() };
        if from.after.is_empty() {
            plan.reservations.extend(blind_spot(&by.model, &all[at].migration, &*source.background()).await?);
        }
        let next = plan.count_step(&by.model, &*source.background(), &all[at], from, rules.as_ref()).await?;
        plan.note_expiry();
        Ok(MigrationPlan { buckets: vec![plan], notes, next: next.or(next_bucket) })
    }
}

impl MigrationPlan {
    /// Adds the next answer.
    pub fn extend(&mut self, more: Self) {
        self.next = more.next;
        self.notes.extend(more.notes);
        for part in more.buckets {
            match self.buckets.last_mut().filter(|last| last.target == part.target) {
                Some(last) => last.add(part),
                None => self.buckets.push(part),
            }
        }
    }
}

impl BucketPlan {
    /// Returns a part without counts. Only a bucket's first part has the settings. Also returns the lifecycle rules
    /// that will be in force after `finish`.
    async fn begin(
        model: &Model,
        chosen: &Chosen,
        from: &PlanPosition,
    ) -> Result<(Self, Option<LaterRules>), ProofError> {
        let migration = &chosen.migration;
        let bucket =
            chosen.bucket.clone().unwrap_or_else(|| settings::unborn_bucket(&chosen.name, &chosen.owner).into());
        let mut plan = Self {
            source: place(&migration.source, &migration.source_prefix),
            target: place(&buckets::name_of(&bucket), &migration.prefix),
            target_exists: chosen.bucket.is_some(),
            ..Self::default()
        };
        if !from.after.is_empty() && !from.has_rules {
            return Ok((plan, None));
        }
        let source = SourceSettings::read(model, migration).await?;
        let settings = settings::preview(model, &bucket, migration, &source).await?;
        let rules = settings.later_lifecycle.as_ref().and_then(|rules| LaterRules::of(model, rules));
        if from.after.is_empty() {
            plan.reservations.clone_from(&settings.reservations);
            if bucket.migration().is_none() {
                plan.effects.clone_from(&settings.effects);
            }
            (plan.obstacle, plan.settings) = (settings.obstacle(), settings.list);
        }
        Ok((plan, rules))
    }

    /// Counts pages for a while. Returns the position of the next step in this bucket.
    async fn count_step(
        &mut self,
        model: &Model,
        source: &dyn Source,
        chosen: &Chosen,
        from: PlanPosition,
        rules: Option<&LaterRules>,
    ) -> Result<Option<PlanPosition>, ProofError> {
        let (migration, clock) = (&chosen.migration, &model.context().clock);
        let query = ListQuery {
            prefix: &migration.source_prefix,
            after: &from.after,
            versions: migration.versions(),
            ..ListQuery::default()
        };
        let (mut cursor, mut end) = (None, None);
        loop {
            let page = source.list(query, cursor).await?;
            let keys: Vec<_> = page
                .entries
                .chunk_by(|one, next| one.key == next.key)
                .filter_map(|entries| {
                    let key = self.count_key(migration, entries)?;
                    if let Some(rules) = rules {
                        let wanted = &entries[..selected(migration, entries)];
                        self.expiring.add(&rules.among_entries(&key, wanted, clock.wall()));
                    }
                    Some(key)
                })
                .collect();
            if let Some(bucket) = chosen.bucket.as_ref().filter(|_| chosen.running().is_none()) {
                self.count_in_target(model, bucket, &keys).await?;
            }
            // The first page can be slow, because it downloads a whole list of URLs.
            let is_late = clock.now() > *end.get_or_insert_with(|| clock.now() + PLAN_STEP_TIME);
            match (page.next, page.entries.last()) {
                (None, _) => return Ok(None),
                (Some(_), Some(last)) if is_late => {
                    return Ok(Some(PlanPosition { after: last.key.to_vec(), has_rules: rules.is_some(), ..from }));
                }
                (next, _) => cursor = next,
            }
        }
    }

    /// Counts the versions of one key. Returns its name in the target, if it would be copied.
    fn count_key(&mut self, migration: &Migration, entries: &[Entry]) -> Option<ObjectKey> {
        let name = migration.local_key(&entries.first()?.key)?;
        // The empty object `photos/` stands for the folder that becomes the bucket.
        let is_root = name.is_empty() && entries.iter().all(|entry| entry.size == Some(0));
        let (wanted, left_out) = entries.split_at(if is_root { 0 } else { selected(migration, entries) });
        self.left_out += left_out.len() as u64;
        if wanted.is_empty() {
            return None;
        }
        let key = ObjectKey::parse(name).ok();
        self.keys += 1;
        for entry in wanted {
            self.versions += 1;
            self.delete_markers += u64::from(entry.is_marker());
            self.bytes = self.bytes.saturating_add(entry.size.unwrap_or(0));
            if let Some(concern) = key.as_ref().map_or(Some(Concern::InvalidKey), |_| concern_of(entry)) {
                self.note(concern, &entry.key);
            }
        }
        key
    }

    async fn count_in_target(&mut self, model: &Model, bucket: &Bucket, keys: &[ObjectKey]) -> Result<(), ObjectError> {
        for keys in keys.chunks(PLAN_LOOKUPS_AT_ONCE) {
            let found = try_join_all(keys.iter().map(|key| has_key(model, bucket, key))).await?;
            for (key, _) in keys.iter().zip(found).filter(|(_, is_there)| *is_there) {
                self.note(Concern::InTarget, key.as_bytes());
            }
        }
        Ok(())
    }

    fn note(&mut self, concern: Concern, key: &[u8]) {
        let first_keys = vec![shortened(&String::from_utf8_lossy(key))];
        self.concerns.entry(concern).or_default().add(Affected { count: 1, first_keys });
    }

    fn note_expiry(&mut self) {
        self.reservations.retain(|reservation| reservation.kind != Reservation::EXPIRY);
        self.reservations.extend(Reservation::expiry(&self.expiring));
    }

    fn add(&mut self, part: Self) {
        self.expiring.add(&part.expiring);
        self.note_expiry();
        self.keys += part.keys;
        self.versions += part.versions;
        self.delete_markers += part.delete_markers;
        self.bytes = self.bytes.saturating_add(part.bytes);
        self.left_out += part.left_out;
        for (concern, affected) in part.concerns {
            self.concerns.entry(concern).or_default().add(affected);
        }
    }
}

impl Affected {
    fn add(&mut self, more: Self) {
        self.count += more.count;
        self.first_keys.extend(more.first_keys);
        self.first_keys.dedup();
        self.first_keys.truncate(PLAN_EXAMPLES_MAX);
    }
}

/// Names the keys that this kind of source may keep from the proof.
async fn blind_spot(
    model: &Model,
    migration: &Migration,
    source: &dyn Source,
) -> Result<Option<Reservation>, ProofError> {
    let Some(address) = migration.source.as_s3() else { return Ok(None) };
    if model.remotes().bucket(&address.remote, &address.bucket).await?.listing_style() == ListingStyle::Folders {
        return Ok(Some(Reservation::one_listing()));
    }
    Ok(source.hides_nested_keys().await?.then(Reservation::hidden_keys))
}

/// Returns the gravest concern.
fn concern_of(entry: &Entry) -> Option<Concern> {
    Some(match class_of(&entry.class) {
        _ if matches!(entry.kind, EntryKind::Unreadable(_)) => Concern::Unreadable,
        Some(StorageClass::Glacier | StorageClass::DeepArchive) => Concern::Archived,
        _ if !entry.id().is_empty() && id_of(entry).to_string() != entry.id() => Concern::OtherId,
        None => Concern::UnknownClass,
        _ if entry.size.is_none() => Concern::UnknownSize,
        Some(_) => return None,
    })
}

async fn has_key(model: &Model, bucket: &Bucket, key: &ObjectKey) -> Result<bool, ObjectError> {
    let read = ReadRequest { key: key.clone(), target: LookupTarget::from(None), body: BodyRange::Nothing };
    match model.objects().open(&bucket.view(), read).await {
        Err(ObjectError::NoSuchKey) => Ok(false),
        found => found.map(|_| true),
    }
}

/// Writes a place as commands take it.
pub(crate) fn place(bucket: &dyn Display, prefix: &str) -> String {
    if prefix.is_empty() { bucket.to_string() } else { format!("{bucket}/{prefix}") }
}
