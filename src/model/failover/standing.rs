//! Tells whether an account can be changed in this region. A *carried* account exists in both of two linked regions,
//! and can be changed only in one of them, its *home*.

use cairn_metadata::MetadataError;
use cairn_replication::homes::{self, Homes};
use cairn_runtime::boxed;
use cairn_types::CanonicalId;

use crate::Model;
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
