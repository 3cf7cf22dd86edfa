//! `SimulatePrincipalPolicy` and `SimulateCustomPolicy`. As on AWS, the policy of a bucket counts only if the call
//! brings it.

use cairn_catalog::query::{GrantedPolicy, Grants};
use cairn_catalog::rows::HolderRow;
use cairn_model::admin::AdminError;
use cairn_model::identity::BUILT_IN_PREFIX;
use cairn_policy::{BucketAccess, BucketPolicy, BucketRef, Decision, Denied, NamedHolder};

use super::page::Page;
use super::{Call, Outcome};
use crate::explain::{S3Arn, Simulation, parse_action, resource_statement};
use crate::json_text::statement_span;
use crate::limits::SIMULATED_MAX;
use crate::store::Holder;
use crate::store::HolderKind::{Group, Role, User};

impl Call<'_> {
    pub(super) async fn simulate_holder(&mut self) -> Outcome {
        let arn = self.parameters.required("PolicySourceArn")?;
        let kind = [User, Group, Role].into_iter().find(|kind| arn.starts_with(&self.store.arn(kind.word())));
        let kind = kind.ok_or_else(|| {
            AdminError::Invalid("PolicySourceArn must name a user, group or role of your account".to_owned())
        })?;
        let holder = self.holder_named(kind, arn.rsplit('/').next().unwrap_or_default()).await?;
        let grants = self.store.grants_of(kind, vec![holder.name.clone()]).await?;
        self.simulate(holder, grants)
    }

    pub(super) async fn simulate_documents(&mut self) -> Outcome {
        self.require("*")?;
        self.simulate(
            Holder { kind: User, name: "simulation".to_owned(), row: HolderRow::default() },
            Grants::default(),
        )
    }

    fn simulate(&mut self, mut holder: Holder, mut grants: Grants) -> Outcome {
        self.read_caller(&mut holder)?;
        grants.policies.extend(self.sent_policies("PolicyInputList")?);
        grants.boundary = self.sent_policies("PermissionsBoundaryPolicyInputList")?.pop().or(grants.boundary);
        let mut simulation = Simulation::new(self.store, &holder, grants)?;
        for (index, key) in self.parameters.fields("ContextEntries", ".ContextKeyName")?.iter().enumerate() {
            for value in self.parameters.list(&format!("ContextEntries.member.{}.ContextKeyValues", index + 1))? {
                simulation.add_value(key, value)?;
            }
        }
        let (actions, mut arns) = (self.parameters.list("ActionNames")?, self.parameters.list("ResourceArns")?);
        if arns.is_empty() {
            arns.push("*".to_owned());
        }
        if !(1..=SIMULATED_MAX).contains(&(actions.len() * arns.len())) {
            return Err(AdminError::Invalid(format!(
                "a simulation has 1 to {SIMULATED_MAX} pairs of an action and a resource"
            )));
        }
        let (mut page, bucket) = (Page::of(self.parameters)?, self.sent_bucket(&holder, &arns)?);
        self.xml.open("EvaluationResults");
        for (position, (action, arn)) in
            actions.iter().flat_map(|action| arns.iter().map(move |arn| (action, arn))).enumerate()
        {
            if page.takes(&format!("{position:04}"), &self.xml) {
                let decision = simulation.decide(parse_action(action)?, arn, bucket.as_ref());
                self.xml.open("member").text("EvalActionName", action).remark("EvalResourceName", arn);
                self.write_decision(&simulation, decision);
                self.xml.close();
            }
        }
        page.finish(self.xml.close());
        Ok(())
    }

    /// Gives `holder` the name in `CallerArn`.
    fn read_caller(&self, holder: &mut Holder) -> Outcome {
        let foreign = || AdminError::Invalid("CallerArn and ResourceOwner must belong to your account".to_owned());
        if self.parameters.get("ResourceOwner").is_some_and(|owner| owner != self.store.arn("root")) {
            return Err(foreign());
        }
        if let Some(arn) = self.parameters.get("CallerArn") {
            let (path, name) =
                arn.strip_prefix(&self.store.arn("user")).and_then(|rest| rest.rsplit_once('/')).ok_or_else(foreign)?;
            (holder.kind, holder.name, holder.row.path) = (User, name.to_owned(), format!("{path}/"));
        }
        Ok(())
    }

    fn sent_policies(&self, list: &str) -> Result<Vec<GrantedPolicy>, AdminError> {
        let named = |(document, number): (String, u32)| GrantedPolicy {
            name: format!("{list}.{number}"),
            document: document.into(),
            is_inline: true,
            holder_kind: "none".to_owned(),
            ..GrantedPolicy::default()
        };
        Ok(self.parameters.list(list)?.into_iter().zip(1..).map(named).collect())
    }

    /// Returns a bucket with the policy in `ResourcePolicy`.
    fn sent_bucket(&self, caller: &Holder, arns: &[String]) -> Result<Option<BucketAccess>, AdminError> {
        let Some(document) = self.parameters.get("ResourcePolicy") else { return Ok(None) };
        let bucket_in = |arn: &String| S3Arn::parse(arn).map(|arn| arn.bucket);
        let name = bucket_in(&arns[0]).filter(|name| arns.iter().all(|arn| bucket_in(arn).as_ref() == Some(name)));
        let name = name.ok_or_else(|| {
            AdminError::Invalid("with ResourcePolicy, all ResourceArns must be in one bucket".to_owned())
        })?;
        let names = BucketRef { namespace: &self.store.account.row.namespace, name: &name };
        let mut policy = BucketPolicy::parse(document.as_bytes(), names).map_err(AdminError::BadPolicy)?;
        let own_arn = self.store.arn_of(caller);
        policy.set_ids(|arn| NamedHolder::parse(arn)?.names(&own_arn).then(|| caller.row.id.clone()));
        Ok(Some(BucketAccess {
            policy: Some(policy.into()),
            ..BucketAccess::private(names, self.store.account.id.clone())
        }))
    }

    fn write_decision(&mut self, simulation: &Simulation, decision: Decision) {
        let word = match decision {
            Decision::Allow(_) => "allowed",
            Decision::Deny(Denied::IdentityPolicy { .. } | Denied::BucketPolicy { .. } | Denied::Ceiling { .. }) => {
                "explicitDeny"
            }
            _ => "implicitDeny",
        };
        self.xml.text("EvalDecision", word).open("MatchedStatements");
        if let Some(statement) = simulation.deciding(decision) {
            let (name, kind) = match (statement.policy, statement.policy.name.strip_prefix(BUILT_IN_PREFIX)) {
                (_, Some(name)) => (name, "aws-managed"),
                (policy, None) => {
                    (policy.name.as_str(), if policy.is_inline { policy.holder_kind.as_str() } else { "user-managed" })
                }
            };
            self.xml.open("member").text("SourcePolicyId", name).text("SourcePolicyType", kind);
            self.close_statement(&statement.document(), statement.index);
        } else if let Some(index) = resource_statement(decision) {
            self.xml.open("member").text("SourcePolicyId", "ResourcePolicy").text("SourcePolicyType", "resource");
            self.close_statement(self.parameters.get("ResourcePolicy").unwrap_or_default(), index);
        }
        self.xml.close();
        if matches!(decision, Decision::Deny(Denied::AboveCeiling(_) | Denied::Ceiling { .. })) {
            self.xml.open("PermissionsBoundaryDecisionDetail").value("AllowedByPermissionsBoundary", false).close();
        }
    }

    fn close_statement(&mut self, document: &str, index: usize) {
        for (element, at) in ["StartPosition", "EndPosition"].into_iter().zip(statement_span(document, index)) {
            self.xml.open(element).value("Line", at.line).value("Column", at.column).close();
        }
        self.xml.close();
    }
}
