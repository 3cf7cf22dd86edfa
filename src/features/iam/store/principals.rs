//! Binds the users and roles in a policy to their unique ids, and renders a stored policy from those ids.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use cairn_catalog::format::STRICT_IDS_FORMAT;
use cairn_model::admin::AdminError;
use cairn_model::identity::documents::FORMER_ROLE_KIND;
use cairn_model::{Model, unfinished_upgrade};
use cairn_policy::{ArnForm, KeptPolicy, KeptUser, NameToday, NamedHolder, PolicyError, is_strict_id};
use cairn_runtime::boxed;

use super::{HolderKind, Transaction};

/// Looks up users and roles in any account, for the policies of one request.
///
/// The parameter `own` is the transaction of the request, if it has one. Its pending changes count, so that the trust
/// policy of a new role can name that role.
pub struct Principals {
    model: Model,
    /// By the account's number. `None` for an account that does not exist.
    accounts: BTreeMap<u64, Option<Transaction>>,
    /// The ARNs of an account's users by their ids. Read only once a user is missing under its stored name.
    users: BTreeMap<u64, BTreeMap<String, String>>,
}

impl Principals {
    pub fn new(model: &Model) -> Self {
        Self { model: model.clone(), accounts: BTreeMap::new(), users: BTreeMap::new() }
    }

    /// Returns the text of a policy for clients: a renamed user has its present ARN, a deleted holder its unique id.
    #[boxed]
    pub async fn show(&mut self, own: Option<&Transaction>, kept: &KeptPolicy) -> Result<String, AdminError> {
        let mut today = BTreeMap::new();
        for named in kept.named_holders() {
            let mut name = NameToday { holder_id: self.holder_id(own, &named).await?, ..NameToday::default() };
            match kept.id_of(&named.arn) {
                Some(id) if named.form == ArnForm::User && name.holder_id.as_deref() != Some(id) => {
                    name.new_arn = self.arn_of_user(own, &named, id).await?;
                }
                Some(_) => {}
                None => name.former_id = self.former_id(own, &named).await?,
            }
            today.insert(named.arn, name);
        }
        Ok(kept.shown(&today))
    }

    /// Returns `document` as the successor of `earlier`, with the ids that it has taken over from there. The caller
    /// checks the text next, and then calls [`Self::bind`].
    #[boxed]
    pub(crate) async fn take_over(
        &mut self,
        own: Option<&Transaction>,
        earlier: &KeptPolicy,
        document: &str,
    ) -> Result<KeptPolicy, AdminError> {
        let mut today = BTreeMap::new();
        for named in earlier.named_holders().into_iter().filter(|named| earlier.id_of(&named.arn).is_none()) {
            let former_id = self.former_id(own, &named).await?;
            today.insert(named.arn, NameToday { former_id, ..NameToday::default() });
        }
        Ok(earlier.successor(document, &today))
    }

    /// Stores the id of each user and role that has none in `kept` yet.
    ///
    /// # Errors
    /// `BadPolicy` for an ARN that nobody has, because a `Deny` for it would never apply. An ARN that `earlier` had
    /// without an id may stay, so that a policy of an older release can be saved again.
    #[boxed]
    pub(crate) async fn bind(
        &mut self,
        own: Option<&Transaction>,
        earlier: &KeptPolicy,
        kept: &mut KeptPolicy,
    ) -> Result<(), AdminError> {
        let named_earlier = earlier.named_holders();
        for named in kept.named_holders() {
            if kept.id_of(&named.arn).is_some() {
                continue;
            }
            let Some(id) = self.holder_id(own, &named).await? else {
                if named_earlier.contains(&named) && earlier.id_of(&named.arn).is_none() {
                    continue;
                }
                return Err(AdminError::BadPolicy(PolicyError::Principal { text: named.arn }));
            };
            // Until the upgrade is finished, all gateways must match roles alike: by name.
            if named.form == ArnForm::User
                || is_strict_id(&id)
                || unfinished_upgrade(&self.model, STRICT_IDS_FORMAT).await?.is_none()
            {
                kept.users.push(KeptUser { arn: named.arn, user_id: id });
            }
        }
        Ok(())
    }

    async fn holder_id(
        &mut self,
        own: Option<&Transaction>,
        named: &NamedHolder,
    ) -> Result<Option<String>, AdminError> {
        let Some(store) = self.account_of(own, named).await? else { return Ok(None) };
        let kind = if named.form == ArnForm::User { HolderKind::User } else { HolderKind::Role };
        let holder = store.find_holder(kind, named.name()).await?;
        Ok(holder.filter(|holder| named.names(&store.arn_of(holder))).map(|holder| holder.row.id))
    }

    async fn former_id(
        &mut self,
        own: Option<&Transaction>,
        named: &NamedHolder,
    ) -> Result<Option<String>, AdminError> {
        match self.account_of(own, named).await? {
            Some(store) if named.form != ArnForm::User => store.text(FORMER_ROLE_KIND, named.name()).await,
            _ => Ok(None),
        }
    }

    async fn arn_of_user(
        &mut self,
        own: Option<&Transaction>,
        named: &NamedHolder,
        id: &str,
    ) -> Result<Option<String>, AdminError> {
        if !self.users.contains_key(&named.account.number) {
            let Some(store) = self.account_of(own, named).await? else { return Ok(None) };
            let mut arns = BTreeMap::new();
            let mut users = HolderKind::User.after("");
            while let Some(user) = users.next(store).await? {
                arns.insert(user.row.id.clone(), store.arn_of(&user));
            }
            self.users.insert(named.account.number, arns);
        }
        Ok(self.users[&named.account.number].get(id).cloned())
    }

    async fn account_of<'a>(
        &'a mut self,
        own: Option<&'a Transaction>,
        named: &NamedHolder,
    ) -> Result<Option<&'a Transaction>, AdminError> {
        if own.is_some_and(|own| own.account.row.account == named.account) {
            return Ok(own);
        }
        let store = match self.accounts.entry(named.account.number) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                place.insert(match Transaction::of(&self.model, &named.account.to_string()).await {
                    Err(AdminError::NotFound(_)) => None,
                    store => Some(store?),
                })
            }
        };
        Ok(store.as_ref())
    }
}
