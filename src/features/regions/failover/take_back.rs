//! Takes carried accounts back from their copies, after their home has gone back to an older state.
//!
//! This is the copying of `accounts` in the other direction. It runs only on an administrator's order, because the home
//! then trusts the other region with its accounts.

use cairn_catalog::rows::{AccessKeyState, BucketAddress};
use cairn_model::failover::was_deleted;
use cairn_replication::homes::{self, Homes};
use cairn_types::record::record;
use cairn_types::{CanonicalId, UnixMillis};

use super::calls::{HomeCall, NewAccount};
use super::configuration::BucketImage;
use super::image::{Image, Side};
use super::mirror::{AccountPart, Mirror, check_account};
use super::{HomeError, PeerRegion};
use crate::limits::{CARRIED_ACCOUNTS_MAX, TAKE_BACK_ATTEMPTS_MAX};

record! {
    /// The accounts whose home is the caller, as the called region knows them.
    pub struct Copies {
        1 => pub accounts: Vec<CanonicalId>,
    }
}

/// The side whose version of the accounts stays.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Winner {
    Home,
    /// The home's revocations stay too. If the home lacks a key from before `keys_known_until`, it has deleted the key.
    Copy {
        keys_known_until: UnixMillis,
    },
}

/// The parts of accounts that a reclaim changes, in words for an administrator.
#[derive(Default)]
pub(crate) struct Changes {
    pub(crate) in_home: Vec<String>,
    pub(crate) in_copy: Vec<String>,
}

impl PeerRegion {
    /// Lists the copies here. A copy that is merely missing is left out, so that its home does not take it as deleted.
    pub(super) async fn copies(&self) -> Result<Copies, HomeError> {
        let mut accounts = Vec::new();
        for id in self.homes().await?.accounts_of(self.cluster) {
            if self.account_name(&id).await?.is_some() || was_deleted(&self.model, &id).await? {
                accounts.push(id);
            }
        }
        Ok(Copies { accounts, ..Copies::default() })
    }

    pub(super) async fn image_of_copy(&self, id: &CanonicalId) -> Result<Image, HomeError> {
        if self.homes().await?.home_of(id) != Some(self.cluster) {
            return Err(HomeError::Refused("the caller is not the home of this carried account".to_owned()));
        }
        Ok(self.read_account(id, Side::Copy).await?.image.into_sent())
    }

    /// Names each part in which the accounts of this home differ from their copies. Changes no account.
    pub(crate) async fn differences_from_copies(&self, winner: Winner) -> Result<Changes, HomeError> {
        let homes = self.homes().await?;
        let mut changes = Changes::default();
        for id in self.copied_accounts(&homes).await? {
            let mut copy = self.ask_for_copy(&id).await?;
            let own_name = self.account_name(&id).await?;
            let Some(name) = own_name.clone().or_else(|| Some(copy.account.as_ref()?.name.clone())) else { continue };
            let line = |part: &AccountPart| format!("{part} (account '{name}')").replace(char::is_control, " ");
            changes.in_copy.extend(self.keep_revocations(&id, &mut copy, winner).await?.iter().map(line));
            let lines = if winner == Winner::Home { &mut changes.in_copy } else { &mut changes.in_home };
            if own_name.is_none() {
                lines.push(format!("account '{name}', which exists only in the other region"));
                continue;
            }
            if homes.home_of(&id).is_none() {
                lines.push(format!("account '{name}', which only the other region knows as carried"));
            }
            lines.extend(self.mirror_of_copy(&id, copy).await?.items().iter().map(line));
        }
        Ok(changes)
    }

    /// Deletes or disables each key in the image `copy` that this home has deleted or disabled. Returns these keys.
    async fn keep_revocations(
        &self,
        id: &CanonicalId,
        copy: &mut Image,
        winner: Winner,
    ) -> Result<Vec<AccountPart>, HomeError> {
        let Winner::Copy { keys_known_until } = winner else { return Ok(Vec::new()) };
        let own = self.read_account(id, Side::Original).await?.image;
        let mut revoked = Vec::new();
        copy.keys.retain(|name, key| match own.keys.get(name) {
            None if key.row.created < keys_known_until => {
                revoked.push(AccountPart::RevokedKey(name.clone()));
                false
            }
            Some(own) if own.row.state != AccessKeyState::Active && key.row.state == AccessKeyState::Active => {
                revoked.push(AccountPart::RevokedKey(name.clone()));
                key.row.state = own.row.state;
                true
            }
            Some(_) | None => true,
        });
        Ok(revoked)
    }

    /// Carries the accounts again that only the other region knows as carried. If the copies win, gives the accounts
    /// here the state of their copies.
    pub(crate) async fn rejoin_copies(&self, winner: Winner) -> Result<(), HomeError> {
        for id in self.copied_accounts(&self.homes().await?).await? {
            let mut copy = self.ask_for_copy(&id).await?;
            let exists = self.account_name(&id).await?.is_some();
            if !exists && copy.account.is_none() {
                continue;
            }
            if winner != Winner::Home {
                self.keep_revocations(&id, &mut copy, winner).await?;
                if let Some(row) = copy.account.clone().filter(|_| !exists) {
                    let new = NewAccount { id: id.clone(), row, ..NewAccount::default() };
                    self.create_account(new, self.ends().here).await?;
                }
                self.take_back(&id, &copy).await?;
            }
            self.note_home(&id, self.ends().here).await?;
        }
        Ok(())
    }

    async fn take_back(&self, id: &CanonicalId, copy: &Image) -> Result<(), HomeError> {
        let mut attempts = 0;
        loop {
            let mirror = self.mirror_of_copy(id, copy.clone()).await?;
            let Some(item) = mirror.items().pop_first() else { return Ok(()) };
            if attempts == TAKE_BACK_ATTEMPTS_MAX {
                return Err(HomeError::Refused(format!("{item} of account {id} cannot be taken back")));
            }
            attempts += 1;
            mirror.apply().await?;
        }
    }

    /// Returns the accounts of which the other region has a copy, and that this region may be the home of.
    async fn copied_accounts(&self, homes: &Homes) -> Result<Vec<CanonicalId>, HomeError> {
        let Copies { accounts, .. } = self.call(HomeCall::Copies).await?;
        let mut others = homes::read_all(self.model.metadata(), self.deadline()).await?;
        let linked = self.model.replication().regions.all_now().await?;
        others.retain(|peer, _| *peer != self.cluster && linked.iter().any(|region| region.cluster == *peer));
        let is_ours = |id: &CanonicalId| match homes.accounts.iter().any(|carried| carried.id == *id) {
            true => homes.home_of(id) == Some(self.ends().here),
            false => others.values().all(|other| other.home_of(id).is_none()),
        };
        Ok(accounts.into_iter().take(CARRIED_ACCOUNTS_MAX).filter(is_ours).collect())
    }

    async fn ask_for_copy(&self, id: &CanonicalId) -> Result<Image, HomeError> {
        let copy = self.call::<Image>(HomeCall::CopyImage(id.clone())).await?.into_received();
        copy.account.as_ref().map(check_account).transpose()?;
        Ok(copy)
    }

    /// Compares an account of this home with `copy`. The KMS keys and buckets that only the home has stay as they are,
    /// because objects may depend on them. For the same reason, a deleted account is only emptied.
    async fn mirror_of_copy<'a>(&'a self, id: &'a CanonicalId, copy: Image) -> Result<Mirror<'a>, HomeError> {
        let mut own = self.read_account(id, Side::Original).await?;
        own.image.kms_keys.retain(|name, _| copy.kms_keys.contains_key(name));
        // A bucket counts even if the backup is older than its replication rule.
        own.image.buckets.clear();
        let row = own.image.account.clone();
        let namespace = row.as_ref().map(|row| row.namespace.clone()).unwrap_or_default();
        for name in copy.buckets.keys() {
            let address = BucketAddress { cluster: self.ends().here, namespace: namespace.clone(), name: name.clone() };
            if let Some(bucket) = self.model.replication().bucket(&address).await?.filter(|own| own.row.owner == *id) {
                own.image.buckets.insert(name.clone(), BucketImage::of(&bucket.row.settings, &bucket.documents));
            }
        }
        let copy = Image { account: copy.account.or(row), ..copy };
        Ok(Mirror { side: Side::Original, ..self.mirror(id, copy, own).await? })
    }
}
