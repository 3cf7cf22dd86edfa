//! The IAM API: finds the function of an action, and runs it in a transaction on the caller's account.
//!
//! # Invariants
//! Each function checks the caller's right before it tells whether something exists. A call whose function has checked
//! no right changes nothing and gets no answer.

mod account;
mod attachments;
mod holders;
mod keys;
mod page;
mod policies;
mod providers;
mod simulate;
mod tags;

use cairn_model::Model;
use cairn_model::admin::AdminError;
use cairn_model::identity::{Identity, Source};
use cairn_policy::{AccessedResource, Action};
use cairn_s3::S3Error;
use cairn_s3::xml::XmlWriter;
use futures::FutureExt;
use futures::future::BoxFuture;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use self::tags::Tagged;
use crate::call::{CallValues, QueryCall};
use crate::store::HolderKind::{Group, Role, User};
use crate::store::{Principals, Touched, Transaction};
use crate::{Parameters, transact};

type Outcome = Result<(), AdminError>;

/// One attempt of a call.
struct Call<'a> {
    action: Action,
    parameters: &'a Parameters,
    caller: &'a Identity,
    store: &'a mut Transaction,
    principals: Principals,
    values: CallValues<'a>,
    /// The first resource on which a right was checked.
    resource: Option<String>,
    /// The unique id of the first user, group or role on which a right was checked.
    holder_id: Option<String>,
    xml: XmlWriter,
}

pub(crate) async fn answer(model: &Model, call: QueryCall<'_>) -> Result<(&'static str, XmlWriter), S3Error> {
    let caller = call.signer()?;
    let action =
        Action::parse(&format!("iam:{}", call.parameters.action()?)).ok_or_else(S3Error::not_implemented_operation)?;
    let name = action.as_str().trim_start_matches("iam:");
    // Such credentials could make a permanent key, and so outlive their expiry and escape their policy.
    if !caller.is_plain_key() && caller.token().is_none_or(|token| matches!(token.source, Source::Key(_))) {
        return Err(AdminError::Denied("IAM takes only access keys, roles and LDAP users".to_owned()).into());
    }
    let (account, _) = caller.principal().account().expect("a signed call has an account");
    let mut store = Transaction::of(model, &account.digits).await?.for_key_until(caller.key_expires());
    store.require_upgrade()?;
    if ["Get", "List", "Simulate"].iter().any(|verb| name.starts_with(verb)) {
        return Ok((name, attempt(&mut store, call, action).await?.0));
    }
    let (xml, about) = transact!(store, {
        let (xml, about) = attempt(&mut store, call, action).await?;
        store.guard_change(caller, call.context, &about).await?;
        (xml, about.arn)
    });
    tracing::info!(operation = action.as_str(), about, caller = caller.principal().arn(), "IAM operation done");
    Ok((name, xml))
}

/// Returns the result, and the resource that the call was about.
async fn attempt(
    store: &mut Transaction,
    call: QueryCall<'_>,
    action: Action,
) -> Result<(XmlWriter, Touched), S3Error> {
    let (parameters, caller, values) = (call.parameters, call.signer()?, call.values());
    let principals = Principals::new(&store.model);
    let mut call = Call {
        action,
        parameters,
        caller,
        store,
        principals,
        values,
        resource: None,
        holder_id: None,
        xml: XmlWriter::fragment(),
    };
    call.run().ok_or_else(S3Error::not_implemented_operation)?.await?;
    Ok((call.xml, Touched { arn: call.resource.expect("every action checks a right"), id: call.holder_id }))
}

impl Call<'_> {
    fn run(&mut self) -> Option<BoxFuture<'_, Outcome>> {
        Some(match self.action {
            Action::CreateUser => self.create_holder(User).boxed(),
            Action::GetUser => self.get_user().boxed(),
            Action::UpdateUser => self.rename(User).boxed(),
            Action::DeleteUser => self.delete_holder(User).boxed(),
            Action::ListUsers => self.list_holders(User).boxed(),
            Action::PutUserPolicy => self.put_inline(User).boxed(),
            Action::GetUserPolicy => self.get_inline(User).boxed(),
            Action::DeleteUserPolicy => self.delete_inline(User).boxed(),
            Action::ListUserPolicies => self.list_inline(User).boxed(),
            Action::AttachUserPolicy => self.attach(User).boxed(),
            Action::DetachUserPolicy => self.detach(User).boxed(),
            Action::ListAttachedUserPolicies => self.list_attached(User).boxed(),
            Action::PutUserPermissionsBoundary => self.put_boundary(User).boxed(),
            Action::DeleteUserPermissionsBoundary => self.delete_boundary(User).boxed(),
            Action::CreateGroup => self.create_holder(Group).boxed(),
            Action::GetGroup => self.get_group().boxed(),
            Action::UpdateGroup => self.rename(Group).boxed(),
            Action::DeleteGroup => self.delete_holder(Group).boxed(),
            Action::ListGroups => self.list_holders(Group).boxed(),
            Action::PutGroupPolicy => self.put_inline(Group).boxed(),
            Action::GetGroupPolicy => self.get_inline(Group).boxed(),
            Action::DeleteGroupPolicy => self.delete_inline(Group).boxed(),
            Action::ListGroupPolicies => self.list_inline(Group).boxed(),
            Action::AttachGroupPolicy => self.attach(Group).boxed(),
            Action::DetachGroupPolicy => self.detach(Group).boxed(),
            Action::ListAttachedGroupPolicies => self.list_attached(Group).boxed(),
            Action::CreateRole => self.create_holder(Role).boxed(),
            Action::GetRole => self.get_holder(Role).boxed(),
            Action::UpdateRole | Action::UpdateRoleDescription => self.update_role().boxed(),
            Action::DeleteRole => self.delete_holder(Role).boxed(),
            Action::ListRoles => self.list_holders(Role).boxed(),
            Action::PutRolePolicy => self.put_inline(Role).boxed(),
            Action::GetRolePolicy => self.get_inline(Role).boxed(),
            Action::DeleteRolePolicy => self.delete_inline(Role).boxed(),
            Action::ListRolePolicies => self.list_inline(Role).boxed(),
            Action::AttachRolePolicy => self.attach(Role).boxed(),
            Action::DetachRolePolicy => self.detach(Role).boxed(),
            Action::ListAttachedRolePolicies => self.list_attached(Role).boxed(),
            Action::PutRolePermissionsBoundary => self.put_boundary(Role).boxed(),
            Action::DeleteRolePermissionsBoundary => self.delete_boundary(Role).boxed(),
            Action::TagUser => self.tag(Tagged::Holder(User)).boxed(),
            Action::UntagUser => self.untag(Tagged::Holder(User)).boxed(),
            Action::ListUserTags => self.list_tags(Tagged::Holder(User)).boxed(),
            Action::TagRole => self.tag(Tagged::Holder(Role)).boxed(),
            Action::UntagRole => self.untag(Tagged::Holder(Role)).boxed(),
            Action::ListRoleTags => self.list_tags(Tagged::Holder(Role)).boxed(),
            Action::TagPolicy => self.tag(Tagged::Policy).boxed(),
            Action::UntagPolicy => self.untag(Tagged::Policy).boxed(),
            Action::ListPolicyTags => self.list_tags(Tagged::Policy).boxed(),
            Action::TagOpenIDConnectProvider => self.tag(Tagged::Provider).boxed(),
            Action::UntagOpenIDConnectProvider => self.untag(Tagged::Provider).boxed(),
            Action::ListOpenIDConnectProviderTags => self.list_tags(Tagged::Provider).boxed(),
            Action::UpdateAssumeRolePolicy => self.update_trust().boxed(),
            Action::AddUserToGroup => self.add_member().boxed(),
            Action::RemoveUserFromGroup => self.remove_member().boxed(),
            Action::ListGroupsForUser => self.list_groups_of_user().boxed(),
            Action::CreateAccessKey => self.create_key().boxed(),
            Action::UpdateAccessKey => self.update_key().boxed(),
            Action::DeleteAccessKey => self.delete_key().boxed(),
            Action::ListAccessKeys => self.list_keys().boxed(),
            Action::GetAccessKeyLastUsed => self.get_key_use().boxed(),
            Action::CreatePolicy => self.create_policy().boxed(),
            Action::GetPolicy => self.get_policy().boxed(),
            Action::DeletePolicy => self.delete_policy().boxed(),
            Action::ListPolicies => self.list_policies().boxed(),
            Action::CreatePolicyVersion => self.create_version().boxed(),
            Action::GetPolicyVersion => self.get_version().boxed(),
            Action::DeletePolicyVersion => self.delete_version().boxed(),
            Action::ListPolicyVersions => self.list_versions().boxed(),
            Action::SetDefaultPolicyVersion => self.set_default_version().boxed(),
            Action::ListEntitiesForPolicy => self.list_holders_of_policy().boxed(),
            Action::CreateOpenIDConnectProvider => self.create_provider().boxed(),
            Action::GetOpenIDConnectProvider => self.get_provider().boxed(),
            Action::DeleteOpenIDConnectProvider => self.delete_provider().boxed(),
            Action::ListOpenIDConnectProviders => self.list_providers().boxed(),
            Action::AddClientIDToOpenIDConnectProvider => self.add_client_id().boxed(),
            Action::RemoveClientIDFromOpenIDConnectProvider => self.remove_client_id().boxed(),
            Action::UpdateOpenIDConnectProviderThumbprint => self.update_thumbprints().boxed(),
            Action::GetAccountSummary => self.get_summary().boxed(),
            Action::GetAccountAuthorizationDetails => self.get_details().boxed(),
            Action::SimulatePrincipalPolicy => self.simulate_holder().boxed(),
            Action::SimulateCustomPolicy => self.simulate_documents().boxed(),
            Action::ListMFADevices => self.list_nothing(Some(User), "MFADevices").boxed(),
            Action::ListVirtualMFADevices => self.list_nothing(None, "VirtualMFADevices").boxed(),
            Action::ListSSHPublicKeys => self.list_nothing(Some(User), "SSHPublicKeys").boxed(),
            Action::ListSigningCertificates => self.list_nothing(Some(User), "Certificates").boxed(),
            Action::ListServiceSpecificCredentials => {
                self.list_nothing(Some(User), "ServiceSpecificCredentials").boxed()
            }
            Action::ListInstanceProfilesForRole => self.list_nothing(Some(Role), "InstanceProfiles").boxed(),
            Action::GetLoginProfile | Action::DeleteLoginProfile => {
                self.find_nothing(Some(User), "login profile of").boxed()
            }
            Action::GetAccountPasswordPolicy => self.find_nothing(None, "password policy of").boxed(),
            _ => return None,
        })
    }

    /// Checks the right for the call's action on the resource with this ARN.
    fn require(&mut self, arn: &str) -> Outcome {
        self.values.require(self.caller.permissions(), self.action, AccessedResource::Named(arn))?;
        self.resource.get_or_insert_with(|| arn.to_owned());
        Ok(())
    }

    /// Checks the right to create a resource, and the right `tagging` if the call brings tags.
    fn require_creation(&mut self, arn: &str, tagging: Action) -> Outcome {
        self.values.tags = self.parameters.tags()?;
        self.require(arn)?;
        if self.values.tags.is_empty() {
            return Ok(());
        }
        self.values.require(self.caller.permissions(), tagging, AccessedResource::Named(arn))
    }

    fn write_document(&mut self, element: &'static str, document: &str) {
        self.xml.value(element, utf8_percent_encode(document, NON_ALPHANUMERIC));
    }

    fn write_texts(&mut self, element: &'static str, texts: &[String]) {
        self.xml.open(element);
        for text in texts {
            self.xml.remark("member", text);
        }
        self.xml.close();
    }
}
