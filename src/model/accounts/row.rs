//! Changes the row of an account, for example its default compartments.

use cairn_catalog::command::{PutAccount, VersionCheck};
use cairn_catalog::format::{CHOSEN_COMPARTMENT_FORMAT, COMPARTMENT_FORMAT};
use cairn_catalog::query::{FindAccount, NamedAccount};
use cairn_catalog::rows::AccountRow;
use cairn_metadata::Route;
use cairn_runtime::boxed;
use cairn_s3::configuration::Compartment;
use cairn_types::CanonicalId;

use crate::admin::{AdminError, Entity};
use crate::failover::standing;
use crate::limits::CATALOG_WAIT_MAX;
use crate::{Model, unfinished_upgrade};

/// New defaults for the compartment of an account's buckets. `None` keeps a default.
#[derive(Clone, Default, Debug)]
pub struct DefaultCompartments {
    pub s3: Option<Compartment>,
    pub swift: Option<Compartment>,
}

/// Changes the defaults of an account whose home is this region. Returns the changed account.
#[boxed]
pub async fn set_default_compartments(
    model: &Model,
    id: &CanonicalId,
    defaults: DefaultCompartments,
) -> Result<NamedAccount, AdminError> {
    standing(model, id).await?.require_home()?;
    let format = if defaults.swift.is_some() { CHOSEN_COMPARTMENT_FORMAT } else { COMPARTMENT_FORMAT };
    if let Some(advice) = unfinished_upgrade(model, format).await? {
        return Err(AdminError::NeedsUpgrade(format!("compartments need a finished upgrade. {advice}")));
    }
    let edit = |row: &mut AccountRow| {
        if let Some(compartment) = defaults.s3 {
            row.default_compartment = compartment.into_stored();
        }
        if let Some(compartment) = defaults.swift {
            row.swift_compartment = compartment.into_stored();
        }
    };
    change_row(model, id, edit).await
}

/// Edits and stores the row. The caller has checked that this region is the account's home.
pub(super) async fn change_row(
    model: &Model,
    id: &CanonicalId,
    edit: impl FnOnce(&mut AccountRow),
) -> Result<NamedAccount, AdminError> {
    let _turn = model.identities().turn(id).lock_owned().await;
    let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
    let failed = |error| AdminError::of(error, Entity::Account(id.digits.clone()));
    let find = FindAccount { id: id.clone(), ..FindAccount::default() };
    let mut account = *model.metadata().query(Route::ROOT, find, deadline).await.map_err(failed)?;
    edit(&mut account.row);
    let check = VersionCheck::Is(account.row.version);
    let put = PutAccount { id: id.clone(), check, row: account.row.clone(), ..PutAccount::default() };
    let stored = model.objects().session().submit(Route::ROOT, put, deadline).await;
    model.identities().note_change(id);
    stored.map_err(failed)?;
    // If a handover has begun meanwhile, the change might not reach the new home.
    standing(model, id).await?.require_home()?;
    Ok(account)
}
