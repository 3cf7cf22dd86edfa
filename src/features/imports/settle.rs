//! Carries out an operator's choice for a key in conflict.
//!
//! # Invariants
//! Each command names the state that the operator has seen, so a client's later change makes it fail with `Changed`.
//! The key remembers the source's version, so any other version there is a new conflict.

use cairn_catalog::command::{SeenKey, SettleKey, Settlement};
use cairn_catalog::limits::SETTLED_VERSIONS_MAX;
use cairn_catalog::reply::ImportOutcome;
use cairn_catalog::rows::Evidence;
use cairn_metadata::{DeletionPermit, Partner};
use cairn_objects::ArrivingBytes;
use cairn_objects::limits::CATALOG_CALL_MAX;
use cairn_remotes::{Call, Writing, is_plain_key};
use cairn_runtime::boxed;
use cairn_sources::{Entry, SourceError};
use cairn_types::{ObjectKey, VersionOrder};

use crate::error::ImportError;
use crate::importer::Importer;
use crate::plan::{KeyPlan, KeySides, Remedy, Side, Turn};
use crate::transfer::Transfer;

impl Importer {
    /// Reads both sides of a key that an operator has named, also if the source hides the key from its listings.
    #[boxed]
    pub async fn read_for_operator(&self, key: &ObjectKey) -> Result<KeySides, ImportError> {
        self.read_named_key(key, None).await
    }

    pub fn remedy(&self, sides: &KeySides, plan: &KeyPlan, side: Side, writes_back: bool) -> Remedy {
        self.rules().remedy(sides, plan, side, writes_back)
    }

    /// Fails with `Changed` if either side differs from `sides`. After any failure, the conflict is still reported.
    #[boxed]
    pub async fn settle(&self, permit: &DeletionPermit, sides: &KeySides, remedy: &Remedy) -> Result<(), ImportError> {
        let key = sides.object_key()?;
        let mut settlement = sides.settlement();
        let marker = self.rules().new_marker();
        let written = match remedy.turn {
            Turn::AddCopy | Turn::Replace => sides.object_at_source(),
            Turn::AddMarker => Some(&marker),
            Turn::Stays | Turn::Claim | Turn::Discard | Turn::DeleteAtSource => None,
        };
        if let Some(entry) = written {
            let order = self.write_on_top(sides, entry, settlement.clone()).await?;
            settlement.seen = SeenKey { latest: Some(order), stamp: None, ..settlement.seen };
        }
        if let Some(entry) = sides.object_at_source().filter(|_| remedy.turn == Turn::DeleteAtSource) {
            self.delete_at_source(entry).await?;
        }
        let blank = SettleKey { migration: self.migration().id, settlement, ..SettleKey::default() };
        let kept = remedy.kept.chunks(SETTLED_VERSIONS_MAX);
        let declined = remedy.declined.chunks(SETTLED_VERSIONS_MAX);
        let mut commands: Vec<_> = kept.map(|orders| SettleKey { kept: orders.to_vec(), ..blank.clone() }).collect();
        commands.extend(declined.map(|ids| SettleKey { declined: ids.to_vec(), ..blank.clone() }));
        // Only these steps change the state that the commands name, so they come last.
        let last = SettleKey {
            declines_null: remedy.declines_null,
            claims_latest: remedy.turn == Turn::Claim,
            frees_null_id: remedy.frees_null_id,
            discards_null: remedy.turn == Turn::Discard,
            ..commands.pop().unwrap_or_else(|| blank.clone())
        };
        commands.extend((last != blank).then_some(last));
        for command in commands {
            let outcome = self.model().objects().settle_key(permit, &self.bucket().view(), &key, command).await?;
            if outcome != ImportOutcome::Changed {
                return Err(ImportError::Changed);
            }
        }
        Ok(())
    }

    /// Makes `entry` the latest version, and returns its order.
    #[boxed]
    async fn write_on_top(
        &self,
        sides: &KeySides,
        entry: &Entry,
        settlement: Settlement,
    ) -> Result<VersionOrder, ImportError> {
        let placement = self.rules().place_on_top(sides, entry);
        let order = placement.order;
        let mut transfer = Box::new(Transfer::bare(self, sides.object_key()?, entry, placement));
        transfer.settles = Some(settlement);
        let outcome = if entry.is_marker() {
            transfer.publish(transfer.row(), Evidence::Size, ArrivingBytes::Absent).await?
        } else {
            let beginning = self.begin(entry).await?;
            transfer.describe(beginning.head).await?;
            transfer.run(beginning.body).await?.outcome
        };
        if outcome == ImportOutcome::Created { Ok(order) } else { Err(ImportError::Changed) }
    }

    /// Repeats a client's delete at the source. The write-back cannot, because it may have forgotten the delete.
    #[boxed]
    async fn delete_at_source(&self, entry: &Entry) -> Result<(), ImportError> {
        let model = self.model();
        let key = entry.name()?.key;
        let Some(address) = self.migration().source.as_s3().filter(|_| is_plain_key(key)) else {
            return Err(ImportError::SetAside("the source could read this key as another: delete it there".to_owned()));
        };
        let deadline = model.context().clock.now() + CATALOG_CALL_MAX;
        let permit = model.metadata().permit_outside(&Partner::Source, deadline).await;
        let permit = permit.map_err(|refusal| ImportError::Outage(refusal.to_string()))?;
        let bucket = model.remotes().bucket(&address.remote, &address.bucket).await;
        let bucket = bucket.map_err(|error| ImportError::outage(&error))?.pinned_to(address.pin.as_ref());
        // Not every store knows conditions on a delete.
        self.head(entry).await?;
        let delete = || Call::change(&permit, Writing::DeleteObject, key);
        let answer = match bucket.send(&delete().header("if-match", format!("\"{}\"", entry.etag))).await {
            Err(error) if error.has_status(412) => return Err(ImportError::Changed),
            Err(error) if error.is_not_implemented() || error.has_code("InvalidArgument") => {
                bucket.send(&delete()).await
            }
            answer => answer,
        };
        answer.map(drop).map_err(|error| SourceError::from(error).into())
    }
}
