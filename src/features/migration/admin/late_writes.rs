//! `migration/late-writes`: counts the objects that reached the source after a migration had finished.

use cairn_imports::selected;
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_model::buckets::{Ending, Migration};
use cairn_runtime::boxed;
use cairn_sources::{Entry, ListQuery, S3Address};
use serde::{Deserialize, Serialize};

use super::selection::unusable;
use super::status::named;
use crate::ProofError;
use crate::identity::{Found, Sighting, Verdict, judge};
use crate::limits::PLAN_STEP_TIME;
use crate::phases::Attached;
use crate::verify::shortened;

/// Each call lists a bounded part of the source, and the caller adds the parts up. Fails if another store answers. With
/// write-back it checks only the store, because Cairn itself goes on writing there.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FindLateWrites {
    pub bucket: String,
    /// The field `next` of the last answer.
    #[serde(default)]
    pub after: Vec<u8>,
}

#[derive(Serialize, Deserialize, Default)]
pub struct LateWrites {
    /// The keys that have an object from after the end of the migration.
    pub keys: u64,
    pub first_key: Option<String>,
    pub next: Option<Vec<u8>>,
}

impl Perform for FindLateWrites {
    type Answer = LateWrites;

    fn about(&self) -> String {
        Entity::Bucket(self.bucket.clone()).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<LateWrites, AdminError> {
        let attached = named(by, &self.bucket).await?;
        let migration = &attached.migration;
        let Some(address) = migration.source.as_s3().filter(|_| migration.ending == Some(Ending::Finished)) else {
            return Err(AdminError::Refused(format!("{} has no finished migration from S3", attached.name())));
        };
        if self.after.is_empty() && !has_bucket(&attached, address).await? || migration.write_back {
            return Ok(LateWrites::default());
        }
        Ok(count(&attached, &self.after).await?)
    }
}

/// Returns false if the source's bucket was deleted after the move.
async fn has_bucket(attached: &Attached, address: &S3Address) -> Result<bool, AdminError> {
    let sighting = Sighting::of(&attached.model, address, Some(attached.bucket.id)).await?;
    if let Verdict::Astray(astray) = judge(address.pin.as_ref().map(|pin| &pin.signs), &sighting.found) {
        return Err(AdminError::Refused(format!("the source's address leads to {astray}")));
    }
    if matches!(sighting.found, Found::Store(found) if found.has_admitted) {
        return Ok(true);
    }
    let remote = attached.model.remotes().get(&address.remote).await.map_err(unusable)?;
    let buckets = remote.server().map_err(unusable)?.list_buckets().await.map_err(ProofError::from)?;
    Ok(buckets.contains(&address.bucket))
}

#[boxed]
async fn count(attached: &Attached, after: &[u8]) -> Result<LateWrites, ProofError> {
    let later = Migration { since: attached.migration.ended, ..Migration::clone(&attached.migration) };
    let clock = &attached.model.context().clock;
    let end = clock.now() + PLAN_STEP_TIME;
    let opened = attached.model.sources().open(&later.source)?;
    let source = opened.background();
    let query = ListQuery { prefix: &later.source_prefix, after, versions: later.versions(), ..ListQuery::default() };
    let mut late = LateWrites::default();
    let mut cursor = None;
    loop {
        let page = source.list(query, cursor).await?;
        for entries in page.entries.chunk_by(|one, next| one.key == next.key) {
            // A delete marker comes from the cleanup of the old bucket.
            if !entries[..selected(&later, entries)].iter().all(Entry::is_marker) {
                late.keys += 1;
                late.first_key.get_or_insert_with(|| shortened(&String::from_utf8_lossy(&entries[0].key)));
            }
        }
        match (page.next, page.entries.last()) {
            (None, _) => return Ok(late),
            (Some(_), Some(last)) if clock.now() > end => {
                return Ok(LateWrites { next: Some(last.key.to_vec()), ..late });
            }
            (next, _) => cursor = next,
        }
    }
}
