//! `migration/keys`: takes the names of keys that the source serves, but leaves out of its listings.

use cairn_catalog::format::NAMED_KEYS_FORMAT;
use cairn_imports::progress::{PassKind, Stage};
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_model::buckets::Migration;
use cairn_runtime::boxed;
use cairn_types::ObjectKey;
use serde::{Deserialize, Serialize};

use super::status::{MigrationList, named};
use crate::limits::{NAMED_KEYS_BYTES_MAX, NAMED_KEYS_MAX};
use crate::settings;
use crate::walk::shown;

/// Each pass and each proof then asks the source for these keys by name. The list replaces the earlier one, whose
/// copies stay.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NameMigrationKeys {
    pub bucket: String,
    /// Whole keys of the source's bucket. Those outside of the migration's prefix are ignored.
    pub keys: Vec<String>,
}

impl NameMigrationKeys {
    /// Fails if the list is longer than a migration keeps.
    pub fn check_size(&self) -> Result<(), String> {
        if self.keys.len() <= NAMED_KEYS_MAX && self.keys.iter().map(String::len).sum::<usize>() <= NAMED_KEYS_BYTES_MAX
        {
            return Ok(());
        }
        Err(format!(
            "a list has at most {NAMED_KEYS_MAX} keys and {NAMED_KEYS_BYTES_MAX} bytes. Give it in parts, and run \
             `cairn migrate status {} --wait` after each: the copies of an earlier part stay",
            self.bucket
        ))
    }

    /// Returns the keys within the migration's prefix, sorted.
    fn selected(&self, migration: &Migration) -> Result<Vec<String>, AdminError> {
        let mut keys = Vec::new();
        for key in &self.keys {
            match migration.local_key(key.as_bytes()).map(ObjectKey::parse) {
                Some(Ok(_)) => keys.push(key.clone()),
                Some(Err(error)) => {
                    return Err(AdminError::Invalid(format!("cannot copy '{}': {error}", shown(key.as_bytes()))));
                }
                None => {}
            }
        }
        keys.sort();
        keys.dedup();
        Ok(keys)
    }
}

impl Perform for NameMigrationKeys {
    type Answer = MigrationList;

    fn about(&self) -> String {
        format!("{}, {} keys", Entity::Bucket(self.bucket.clone()), self.keys.len())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        by.require_format(NAMED_KEYS_FORMAT, "named keys").await?;
        self.check_size().map_err(AdminError::Invalid)?;
        let attached = named(by, &self.bucket).await?;
        let name = attached.name();
        let migration = &attached.migration;
        let refused = |reason: &str| Err(AdminError::Refused(format!("the migration into {name} {reason}")));
        if !migration.source.is_s3() {
            return refused("has no S3 source, and only such a source hides keys");
        }
        if !migration.is_active() {
            return refused("is not running: start it first, with --again if it has finished");
        }
        // A comparison would not come back to the keys behind its cursors.
        let pass = attached.ledger().read().await?.control.pass;
        if pass.stage != Stage::Idle && pass.kind != PassKind::Copy {
            return refused(&format!("is being compared: wait, or give that up with `cairn migrate pause {name}`"));
        }
        let keys = self.selected(migration)?;
        let note = format!(
            "{name}: {} of the {} keys are within the migration, and the next pass asks the source for them by name",
            keys.len(),
            self.keys.len()
        );
        settings::store_named_keys(&by.model, &attached.bucket, migration, keys).await?;
        let progress = attached.ledger().change(&|progress| progress.control.is_pass_requested = true).await?;
        let mut list = MigrationList::of(by, &attached, &progress).await?;
        list.notes.push(note);
        Ok(list)
    }
}
