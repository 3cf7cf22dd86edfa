//! The response to `GetBucketAcl` and `GetObjectAcl`.

use cairn_types::s3::{Group, Permission};

use super::{IntoResponse, Owner, Response};
use crate::xml::XmlWriter;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AccessControlOutput {
    pub owner: Owner,
    pub grants: Vec<ShownGrant>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShownGrant {
    pub grantee: ShownGrantee,
    pub permission: Permission,
}

/// The account or group that gets a permission. There is no variant for an e-mail address, because setting an ACL
/// converts each address to an account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ShownGrantee {
    Account(Owner),
    Group(Group),
}

impl AccessControlOutput {
    /// Returns the ACL that gives full control to the owner alone.
    pub fn owner_only(owner: Owner) -> Self {
        let grantee = ShownGrantee::Account(owner.clone());
        Self { owner, grants: vec![ShownGrant { grantee, permission: Permission::FullControl }] }
    }
}

impl IntoResponse for AccessControlOutput {
    fn into_response(self) -> Response {
        let mut xml = XmlWriter::new("AccessControlPolicy");
        self.owner.write(&mut xml, "Owner");
        xml.open("AccessControlList");
        for grant in &self.grants {
            xml.open("Grant");
            grant.grantee.write(&mut xml);
            xml.text("Permission", grant.permission.as_str()).close();
        }
        Response::document(xml)
    }
}

impl ShownGrantee {
    pub(crate) fn write(&self, xml: &mut XmlWriter) {
        const ACCOUNT: &str = "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"CanonicalUser\"";
        const GROUP: &str = "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"Group\"";
        match self {
            Self::Account(owner) => {
                xml.open_with("Grantee", ACCOUNT).text("ID", &owner.id.digits);
                xml.optional("DisplayName", owner.display_name.as_deref()).close();
            }
            Self::Group(group) => {
                xml.open_with("Grantee", GROUP).text("URI", group.uri()).close();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::{Group, Permission};

    use super::{AccessControlOutput, IntoResponse, Owner, ShownGrant, ShownGrantee};
    use crate::acl::{AccessControlPolicy, RequestedGrant, RequestedGrantee};

    #[test]
    fn a_written_acl_reads_back() {
        let mut output = AccessControlOutput::owner_only(Owner::example());
        let grantee = ShownGrantee::Group(Group::AllUsers);
        output.grants.push(ShownGrant { grantee, permission: Permission::Read });
        let response = output.into_response();
        let policy = AccessControlPolicy::parse(response.document_text().as_bytes()).expect("our own");
        assert_eq!(policy.owner, "abc");
        let expected = [
            RequestedGrant { grantee: RequestedGrantee::Canonical("abc".into()), permission: Permission::FullControl },
            RequestedGrant { grantee: RequestedGrantee::Group(Group::AllUsers), permission: Permission::Read },
        ];
        assert_eq!(policy.grants, expected);
    }
}
