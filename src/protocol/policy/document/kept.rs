//! A bucket's policy as it is stored. `docs/internals/formats/bucket-policy.md` describes the format.

use cairn_types::record::record;

use super::policy::{Attached, Policy, parse_object};
use super::{BucketPolicy, PolicyError, TrustPolicy};
use crate::arn::BucketRef;

record! {
    /// A user or role that is named in a policy. The unique id records who had this name when the policy was set.
    #[derive(Eq)]
    pub struct KeptUser without unknown {
        /// The ARN in the policy.
        1 => pub arn: String,
        2 => pub user_id: String,
    }
}

record! {
    /// A bucket's policy, and the ids of the users and roles that it names. The ids are recorded when the policy is
    /// set, so the policy does not apply to a later user or role of the same name.
    #[derive(Eq)]
    pub struct KeptPolicy without unknown {
        /// The document as the client sent it, with ARNs in place of unique ids. Clients get [`KeptPolicy::shown`].
        1 => pub text: String,
        2 => pub users: Vec<KeptUser>,
    }
}

impl KeptPolicy {
    /// Compiles the policy of `bucket`.
    ///
    /// # Errors
    /// The same as for [`BucketPolicy::parse`].
    pub fn compile(&self, bucket: BucketRef<'_>) -> Result<BucketPolicy, PolicyError> {
        let mut policy = BucketPolicy::parse(self.text.as_bytes(), bucket)?;
        policy.set_ids(|arn| self.id_of(arn).map(str::to_owned));
        Ok(policy)
    }

    /// Compiles the trust policy of a role, which is stored in the same form.
    pub fn compile_trust(&self) -> Result<TrustPolicy, PolicyError> {
        let mut policy = Policy::parse(parse_object(self.text.as_bytes())?, Attached::ToRole)?;
        policy.set_ids(|arn| self.id_of(arn).map(str::to_owned));
        Ok(TrustPolicy(policy))
    }

    /// Returns the unique id that is stored for an ARN.
    pub fn id_of(&self, arn: &str) -> Option<&str> {
        self.users.iter().find(|user| user.arn == arn).map(|user| user.user_id.as_str())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cairn_types::record::Record;
    use cairn_types::{AccountId, BucketName, CanonicalId};

    use super::{KeptPolicy, KeptUser};
    use crate::{
        AccessedResource, Action, BucketAccess, BucketRef, NoContext, ObjectState, Principal, Question, decide,
    };

    const ARN: &str = "arn:aws:iam::222222222222:user/Bob";

    fn kept() -> KeptPolicy {
        let text = format!(
            r#"{{"Statement":{{"Effect":"Allow","Principal":{{"AWS":"{ARN}"}},"Action":"s3:GetObject","Resource":"arn:aws:s3:::bkt/*"}}}}"#
        );
        KeptPolicy { text, users: vec![KeptUser { arn: ARN.to_owned(), user_id: "AIDA1".to_owned() }] }
    }

    #[test]
    fn a_user_that_is_created_again_inherits_nothing() {
        let name = BucketName::parse("bkt").expect("a name");
        let mut bucket =
            BucketAccess::private(BucketRef { namespace: "", name: &name }, CanonicalId { digits: "a".repeat(64) });
        bucket.policy = Some(kept().compile(bucket.names()).expect("a policy").into());
        let may = |user_id: &str| {
            let principal = Principal::User {
                id: CanonicalId { digits: "b".repeat(64) },
                account: AccountId { number: 222_222_222_222 },
                path: "/".to_owned(),
                name: "Bob".to_owned(),
                user_id: user_id.to_owned(),
            };
            let key = cairn_types::ObjectKey::parse("k".to_owned()).expect("a key");
            let owner = bucket.owner.clone();
            let allow = r#"{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}"#;
            let own = crate::IdentityPolicy::parse(allow.as_bytes()).expect("a policy");
            decide(&Question {
                principal: &principal,
                identity_policies: &[own.into()],
                ceilings: &[],
                action: Action::GetObject,
                resource: AccessedResource::Object {
                    bucket: &bucket,
                    key: &key,
                    state: ObjectState::Present { owner: &owner, acl: None },
                },
                context: &NoContext,
            })
            .is_allowed()
        };
        assert!(may("AIDA1"));
        assert!(!may("AIDA2"), "another Bob");
    }

    #[test]
    fn golden_bytes_stay() {
        let kept = KeptPolicy { text: "{}".to_owned(), ..kept() };
        let golden = hex::decode(include_str!("golden/bucket_policy.hex").trim()).expect("hexadecimal");
        assert_eq!(hex::encode(kept.encode()), hex::encode(&golden));
        assert_eq!(KeptPolicy::decode(Bytes::from(golden)), Ok(kept));
    }
}
