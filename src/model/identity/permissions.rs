//! The compiled policies of a caller.

use std::sync::Arc;

use cairn_catalog::query::{GrantedPolicy, Grants};
use cairn_policy::{
    AccessedResource, Action, Ceiling, CeilingKind, Decision, IdentityPolicy, PolicyError, Principal, Question,
    RequestContext, decide,
};

use super::built_in::built_in_policy;

/// Everything about a caller that an access decision needs.
#[derive(Clone)]
pub struct Permissions {
    pub principal: Principal,
    pub policies: Vec<Arc<IdentityPolicy>>,
    pub ceilings: Vec<Ceiling>,
    pub tags: Vec<(String, String)>,
}

impl Permissions {
    /// Returns a caller without policies.
    pub const fn bare(principal: Principal) -> Self {
        Self { principal, policies: Vec::new(), ceilings: Vec::new(), tags: Vec::new() }
    }

    /// Compiles the policies and the boundary. All must compile: ignoring one could grant more than intended.
    pub fn compile(principal: Principal, grants: &Grants, tags: Vec<(String, String)>) -> Result<Self, PolicyError> {
        let mut permissions = Self { policies: compile_all(&grants.policies)?, tags, ..Self::bare(principal) };
        if grants.boundary.is_some() {
            let policies = compile_all(grants.boundary.as_slice())?;
            permissions.ceilings.push(Ceiling { kind: CeilingKind::Boundary, policies });
        }
        Ok(permissions)
    }

    #[inline]
    pub fn decide(&self, action: Action, resource: AccessedResource<'_>, context: &dyn RequestContext) -> Decision {
        decide(&self.question(action, resource, context))
    }

    #[inline]
    pub fn question<'a>(
        &'a self,
        action: Action,
        resource: AccessedResource<'a>,
        context: &'a dyn RequestContext,
    ) -> Question<'a> {
        let Self { principal, policies, ceilings, .. } = self;
        Question { principal, identity_policies: policies, ceilings, action, resource, context }
    }
}

pub(super) fn compile_all(granted: &[GrantedPolicy]) -> Result<Vec<Arc<IdentityPolicy>>, PolicyError> {
    let one = |policy: &GrantedPolicy| match built_in_policy(&policy.name) {
        Some(document) => compile(document.as_bytes()),
        None => compile(&policy.document),
    };
    granted.iter().map(one).collect()
}

pub(super) fn compile(document: &[u8]) -> Result<Arc<IdentityPolicy>, PolicyError> {
    IdentityPolicy::parse_inline(document).map(Arc::new)
}
