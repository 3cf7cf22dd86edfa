//! Tells whether an account can be changed in this region. A *carried* account exists in both of two linked regions,
//! and can be changed only in one of them, its *home*.

use cairn_metadata::MetadataError;
use cairn_replication::homes::{self, Homes};
use cairn_runtime::boxed;
use cairn_types::{CanonicalId, FormatNumber};

use crate::Model;
use crate::admin::AdminError;
use crate::limits::CATALOG_WAIT_MAX;

/// Says whether an account can be changed in this region. `region` is the name of the other region.
pub enum Standing {
    /// This region is the account's home, or the account is not carried.
    AtHome,
    /// This region is the home, but is handing the account over.
    Leaving { region: String },
    /// The other region is the home.
    Copy { region: String },
}

impl Standing {
    pub fn require_home(self) -> Result<(), AdminError> {
        match self {
            Self::AtHome => Ok(()),
            Self::Leaving { region } => Err(AdminError::Refused(format!(
                "the account is being handed over to region {region}: make the change there when the handover has ended"
            ))),
            Self::Copy { region } => Err(AdminError::Refused(format!(
                "the account is read-only here, because its home is region {region}: make the change there"
            ))),
        }
    }
}

/// Fails if the account is carried to a region that is not known to have reached `format`.
#[boxed]
pub async fn require_format_of_copy(
    model: &Model,
    account: &CanonicalId,
    format: FormatNumber,
) -> Result<(), AdminError> {
    let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
    for (peer, homes) in homes::read_all(model.metadata(), deadline).await? {
        if homes.home_of(account).is_some()
            && homes.peer_format < format
            && let Some(region) =
                model.replication().regions.all_now().await?.iter().find(|region| region.cluster == peer)
        {
            return Err(AdminError::NeedsUpgrade(format!(
                "the account is carried to region {}, which would misread this change. Upgrade that region, and run \
                 `cairn cluster upgrade finish` there",
                region.name
            )));
        }
    }
    Ok(())
}

/// Returns whether the account exists in another region too.
#[boxed]
pub async fn is_carried(model: &Model, account: &CanonicalId) -> Result<bool, MetadataError> {
    let all = homes::read_all(model.metadata(), model.context().clock.now() + CATALOG_WAIT_MAX).await?;
    Ok(all.into_iter().any(|(_, homes)| homes.home_of(account).is_some()))
}

/// Returns whether an account can be changed here. Call this only right before changing the account, because the call
/// has a side effect. If the link to the account's home was removed (`region remove`), this call marks the account as
/// no longer carried. The copy here can then be changed.
#[boxed]
pub async fn standing(model: &Model, account: &CanonicalId) -> Result<Standing, MetadataError> {
    let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
    for (peer, homes) in homes::read_all(model.metadata(), deadline).await? {
        let Some(home) = homes.home_of(account) else { continue };
        let linked = model.replication().regions.all_now().await?;
        match linked.iter().find(|region| region.cluster == peer).map(|region| region.name.clone()) {
            Some(region) if home == peer => return Ok(Standing::Copy { region }),
            Some(region) if homes.handover.is_some() => return Ok(Standing::Leaving { region }),
            None if home == peer => {
                let detach = |homes: &mut Homes| {
                    for carried in homes.accounts.iter_mut().filter(|carried| carried.id == *account) {
                        carried.is_detached = true;
                    }
                    Ok::<_, MetadataError>(())
                };
                homes::change(model.objects().session(), peer, deadline, detach).await?;
            }
            Some(_) | None => {}
        }
    }
    Ok(Standing::AtHome)
}
