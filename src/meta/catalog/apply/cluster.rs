//! Applies the root shard's commands about the whole cluster: creating it, replacing its maps, revoking a certificate,
//! changing the cluster key, contesting a partner, and finishing a restore.

use std::collections::BTreeSet;

use cairn_types::record::Record;
use cairn_types::{DiskId, Epoch, NodeId};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::{access_key, account};
use crate::command::{InitCluster, RevokeCertificate, SetClusterKeys, SetContest, SetMaps};
use crate::keys::{account_key, cluster_key, map_key};
use crate::limits::{
    CLUSTER_KEYS_BYTES_MAX, CONTESTS_MAX, DOCUMENT_BYTES_MAX, EVIDENCE_BYTES_MAX, REVOKED_CERTIFICATES_MAX,
    SERIAL_BYTES_MAX,
};
use crate::reply::Refusal;
use crate::rows::{AccessKeyRow, AccountRow, ClusterRow, Contest, MapRow};

/// Creates the cluster with its root account.
pub(super) fn init(draft: &mut Draft<'_>, command: &InitCluster) -> Result<(), Halt> {
    if let Some(row) = draft.get::<ClusterRow>(&cluster_key())? {
        return if row.cluster == command.cluster { Ok(()) } else { refuse(Refusal::ClusterExists) };
    }
    let row = ClusterRow {
        cluster: command.cluster,
        region: command.region,
        region_name: command.region_name.clone(),
        created: draft.now,
        root_account: command.root_account.clone(),
        next_node: NodeId(1),
        next_disk: DiskId(1),
        cluster_key_id: command.cluster_key_id.clone(),
        ..ClusterRow::default()
    };
    let account = AccountRow { version: 1, ..command.account.clone() };
    draft.put(cluster_key(), &row);
    draft.put(account_key(&command.root_account), &account);
    account::claim_names(draft, &command.root_account, None, &account)?;
    let access_key = AccessKeyRow { version: 1, ..command.access_key.clone() };
    access_key::insert(draft, &command.access_key_id, &access_key);
    Ok(())
}

/// Replaces the map of placement groups, the map of shards, or both at once. Refuses if a map has changed after the
/// sender read it. The map's epoch (version number) then differs from the expected one. P2: epochs only grow.
pub(super) fn set_maps(draft: &mut Draft<'_>, command: &SetMaps) -> Result<(), Halt> {
    let mut kinds = BTreeSet::new();
    for change in &command.maps {
        if !kinds.insert(change.kind) || change.document.len() > DOCUMENT_BYTES_MAX {
            return refuse(Refusal::OutOfBounds);
        }
        let key = map_key(change.kind);
        let epoch = draft.get::<MapRow>(&key)?.map_or(Epoch(0), |row| row.epoch);
        if epoch != change.expected {
            return Err(Refusal::EpochChanged(epoch).into());
        }
        draft.put(key, &MapRow { epoch: epoch.next(), document: change.document.clone(), ..MapRow::default() });
    }
    Ok(())
}

/// Adds a certificate to the list of revoked ones. Expired certificates stay in the list until it is full. Removing
/// them earlier would be a needless risk: if the clock is wrong, a certificate could be removed before it has really
/// expired, and would then work again.
pub(super) fn revoke_certificate(draft: &mut Draft<'_>, command: &RevokeCertificate) -> Result<(), Halt> {
    let Some(mut row) = draft.get::<ClusterRow>(&cluster_key())? else { return refuse(Refusal::ForeignCluster) };
    row.revoked.entry(command.serial.clone()).or_insert(command.expires);
    if row.revoked.len() > REVOKED_CERTIFICATES_MAX {
        row.revoked.retain(|_, expires| expires.0 == 0 || *expires >= draft.trusted_now);
    }
    if row.revoked.len() > REVOKED_CERTIFICATES_MAX || !(1..=SERIAL_BYTES_MAX).contains(&command.serial.len()) {
        return refuse(Refusal::OutOfBounds);
    }
    draft.put(cluster_key(), &row);
    Ok(())
}

/// Changes the cluster keys. The id of every key that was ever in use stays in the row.
pub(super) fn set_keys(draft: &mut Draft<'_>, command: &SetClusterKeys) -> Result<(), Halt> {
    let Some(row) = draft.get::<ClusterRow>(&cluster_key())? else { return refuse(Refusal::ForeignCluster) };
    let stored = row.keys.clone().unwrap_or_default();
    if row.cluster_key_id == command.present && stored == command.keys {
        return Ok(());
    }
    if command.keys.version != stored.version + 1 {
        return refuse(Refusal::VersionDiffers(stored.version));
    }
    let mut used = stored.earlier.iter().map(|earlier| &earlier.id).chain([&row.cluster_key_id]);
    let keeps_all = used.all(|id| *id == command.present || command.keys.earlier.iter().any(|kept| kept.id == *id));
    if !keeps_all || command.encode().len() > CLUSTER_KEYS_BYTES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let keys = Some(command.keys.clone());
    draft.put(cluster_key(), &ClusterRow { cluster_key_id: command.present.clone(), keys, ..row });
    Ok(())
}

/// Begins or ends the contest for a partner. A contest keeps its first evidence.
pub(super) fn set_contest(draft: &mut Draft<'_>, command: &SetContest) -> Result<(), Halt> {
    let Some(mut row) = draft.get::<ClusterRow>(&cluster_key())? else { return refuse(Refusal::ForeignCluster) };
    let position = row.contests.iter().position(|contest| contest.kind == command.kind && contest.name == command.name);
    match (position, command.evidence.clone()) {
        (Some(_), Some(_)) | (None, None) => return Ok(()),
        (Some(position), None) => drop(row.contests.remove(position)),
        (None, Some(evidence)) => {
            if row.contests.len() >= CONTESTS_MAX || command.name.len().max(evidence.len()) > EVIDENCE_BYTES_MAX {
                return refuse(Refusal::OutOfBounds);
            }
            let name = command.name.clone();
            row.contests.push(Contest { kind: command.kind, name, since: draft.now, evidence, ..Contest::default() });
        }
    }
    draft.put(cluster_key(), &row);
    Ok(())
}

/// Ends the restore from a backup, so that fragments may be deleted again. Changes nothing in a cluster that was never
/// restored.
pub(super) fn finish_restore(draft: &mut Draft<'_>) -> Result<(), Halt> {
    let Some(mut row) = draft.get::<ClusterRow>(&cluster_key())? else { return refuse(Refusal::ForeignCluster) };
    if let Some(restore) = &mut row.restore {
        restore.is_finished = true;
        draft.put(cluster_key(), &row);
    }
    Ok(())
}
