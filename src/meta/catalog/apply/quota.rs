//! Keeps writes within the slices of quotas (`docs/internals/design/quotas.md`). A bucket's slice is part of its
//! share. An account's slice is a row of its own, which adds up the shares that name the account.
//!
//! # Invariants
//! E12: no command raises the use of a slice above its grant.

use cairn_types::{BucketId, CanonicalId};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity::check_name;
use super::share::Share;
use crate::command::{GiveSlice, NameOwner, OpenSlice, TakeSlice};
use crate::format::QUOTA_FORMAT;
use crate::keys::{Table, account_key, account_slice_key, owned_buckets_prefix, prefix_range, shard_prefix, share_key};
use crate::limits::BUCKET_QUOTA_MAX;
use crate::reply::Refusal;
use crate::rows::{AccountRow, Amount, QuotaBound, QuotaHolder, RESERVED_NAMESPACE, ShareRow, Shortfall, Slice};
use crate::state::ReadError;

/// Counts a command's change of `share` in the slices of the bucket and of its owner. `before` is the share's amount
/// before the command. Only the net growth must fit, so a full bucket still lets a client replace an object.
pub(super) fn charge(
    draft: &mut Draft<'_>,
    bucket: BucketId,
    share: &mut ShareRow,
    before: Amount,
) -> Result<(), Halt> {
    let after = Amount::of_usage(&share.usage);
    if after == before {
        return Ok(());
    }
    let added = after.minus(before);
    let too_small =
        |holder| refuse(Refusal::SliceTooSmall(Box::new(Shortfall { holder, added, ..Shortfall::default() })));
    if share.awaits_owner && added != Amount::default() {
        return refuse(Refusal::OwnerUnknown(bucket));
    }
    if let Some(slice) = &mut share.slice {
        if !slice.has_room_for(added) {
            return too_small(QuotaHolder::Bucket(bucket));
        }
        slice.used = after;
    }
    if let Some(account) = &share.counted_for {
        let slice = draft.account_slice(account)?;
        if !slice.has_room_for(added) {
            return too_small(QuotaHolder::Account(account.clone()));
        }
        slice.used = slice.used.minus(before).plus(after);
    }
    Ok(())
}

/// Subtracts a deleted share from its owner's slice. Such a share is empty, except after a restore from a backup.
pub(super) fn forget_share(draft: &mut Draft<'_>, share: &ShareRow) -> Result<(), ReadError> {
    if let Some(account) = &share.counted_for {
        let slice = draft.account_slice(account)?;
        slice.used = slice.used.minus(Amount::of_usage(&share.usage));
    }
    Ok(())
}

/// Returns whether any account has a slice in this shard. A new bucket might then belong to such an account.
pub(super) fn has_account_slices(draft: &Draft<'_>) -> Result<bool, ReadError> {
    Ok(draft.has_reached(QUOTA_FORMAT)? && has_rows(draft, shard_prefix(Table::AccountSlice, draft.shard.shard), 1)?)
}

/// For the root shard: refuses if the account has as many buckets as its quota allows.
pub(super) fn check_new_bucket(draft: &Draft<'_>, owner: &CanonicalId, namespace: &str) -> Result<(), Halt> {
    if namespace == RESERVED_NAMESPACE {
        return Ok(());
    }
    let account = draft.get::<AccountRow>(&account_key(owner))?;
    let Some(bound) = account.and_then(|account| account.quota?.buckets) else { return Ok(()) };
    // Apart from the reserved ones, all buckets of an account lie in one namespace.
    let buckets = owned_buckets_prefix(owner, namespace);
    // A linked region can send an account with a quota before this cluster has finished its upgrade.
    if draft.has_reached(QUOTA_FORMAT)? && has_rows(draft, buckets, bound.min(BUCKET_QUOTA_MAX))? {
        return refuse(Refusal::QuotaExceeded(QuotaBound::AccountBuckets));
    }
    Ok(())
}

pub(super) fn open(draft: &mut Draft<'_>, command: &OpenSlice) -> Result<(), Halt> {
    check_name(&[&command.account.digits])?;
    if !has_slice(draft, &command.account)? {
        *draft.account_slice(&command.account)? = Slice::unlimited(Amount::default());
    }
    Ok(())
}

pub(super) fn name_owner(draft: &mut Draft<'_>, command: &NameOwner) -> Result<(), Halt> {
    let key = share_key(draft.shard.shard, command.bucket);
    // A share that is created later asks for its owner.
    let Some(mut share) = draft.get::<ShareRow>(&key)?.filter(|share| share.counted_for.is_none()) else {
        return Ok(());
    };
    if has_slice(draft, &command.owner)? {
        let slice = draft.account_slice(&command.owner)?;
        slice.used = slice.used.plus(Amount::of_usage(&share.usage));
        share.counted_for = Some(command.owner.clone());
    }
    share.awaits_owner = false;
    draft.put(key, &share);
    Ok(())
}

pub(super) fn take(draft: &mut Draft<'_>, command: &TakeSlice) -> Result<Slice, Halt> {
    edit(draft, &command.holder, |slice| {
        if command.round <= slice.round {
            return refuse(Refusal::DivisionOvertaken);
        }
        slice.round = command.round;
        slice.granted = slice.granted.combine(command.keep, u64::min);
        Ok(slice.clone())
    })
}

pub(super) fn give(draft: &mut Draft<'_>, command: &GiveSlice) -> Result<(), Halt> {
    edit(draft, &command.holder, |slice| {
        if command.round != slice.round {
            return refuse(Refusal::DivisionOvertaken);
        }
        slice.granted = command.granted;
        Ok(())
    })
}

fn edit<T>(
    draft: &mut Draft<'_>,
    holder: &QuotaHolder,
    change: impl FnOnce(&mut Slice) -> Result<T, Halt>,
) -> Result<T, Halt> {
    match holder {
        QuotaHolder::Account(account) if has_slice(draft, account)? => change(draft.account_slice(account)?),
        QuotaHolder::Account(_) => refuse(Refusal::NoSuchEntity),
        QuotaHolder::Bucket(bucket) => {
            let mut share = Share::read(draft, *bucket)?;
            let slice = Box::new(share.row.bucket_slice());
            let reply = change(share.row.slice.insert(slice))?;
            share.store(draft)?;
            Ok(reply)
        }
    }
}

fn has_slice(draft: &Draft<'_>, account: &CanonicalId) -> Result<bool, ReadError> {
    Ok(draft.get::<Slice>(&account_slice_key(draft.shard.shard, account))?.is_some())
}

/// Returns whether at least `count` rows begin with `prefix`.
fn has_rows(draft: &Draft<'_>, prefix: Vec<u8>, count: u64) -> Result<bool, ReadError> {
    let range = prefix_range(prefix);
    let mut rows = draft.state.scan(&range.start[..]..&range.end[..]).take(count as usize);
    Ok(rows.try_fold(0, |found, row| row.map(|_| found + 1))? == count)
}
