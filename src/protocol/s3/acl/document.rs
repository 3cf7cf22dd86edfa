//! Reads an `<AccessControlPolicy>` document.

use cairn_types::s3::Permission;

use super::{RequestedGrant, RequestedGrantee};
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::ACL_GRANTS_MAX;
use crate::xml::{Document, malformed, missing, too_many, unexpected};

/// An ACL from a document.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AccessControlPolicy {
    /// The canonical id (the id of an account in ACLs) in `<Owner>`. It must match the current owner of the bucket or
    /// object.
    pub owner: String,
    /// The grants, in the order of the document.
    pub grants: Vec<RequestedGrant>,
}

impl AccessControlPolicy {
    /// Reads the body of `PutBucketAcl` or `PutObjectAcl`. The attribute `xsi:type` of a `<Grantee>` is ignored,
    /// because the child element (`ID`, `EmailAddress` or `URI`) already shows the kind of grantee.
    ///
    /// # Errors
    ///
    /// `MalformedACLError` for invalid XML or more than [`ACL_GRANTS_MAX`] grants; `InvalidArgument` for an unknown
    /// group.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        Self::read(body).map_err(|error| match error.code {
            S3ErrorCode::MalformedXML => S3Error::with_message(S3ErrorCode::MalformedACLError, error.message),
            _ => error,
        })
    }

    fn read(body: &[u8]) -> Result<Self, S3Error> {
        let mut document = Document::open(body, "AccessControlPolicy")?;
        let (mut owner, mut grants) = (None, None);
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Owner" if owner.is_none() => owner = Some(parse_owner(&mut document)?),
                "AccessControlList" if grants.is_none() => grants = Some(parse_grants(&mut document)?),
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        Ok(Self {
            owner: owner.ok_or_else(|| missing("Owner"))?,
            grants: grants.ok_or_else(|| missing("AccessControlList"))?,
        })
    }
}

fn parse_owner(document: &mut Document<'_>) -> Result<String, S3Error> {
    let (mut id, mut display_name) = (None, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "ID" if id.is_none() => id = Some(document.text()?.trim().to_owned()),
            "DisplayName" if display_name.is_none() => display_name = Some(document.text()?),
            _ => return Err(unexpected(&name)),
        }
    }
    id.filter(|id| !id.is_empty()).ok_or_else(|| missing("ID"))
}

pub(crate) fn parse_grants(document: &mut Document<'_>) -> Result<Vec<RequestedGrant>, S3Error> {
    let mut grants = Vec::new();
    while let Some(name) = document.next_child()? {
        if name != "Grant" {
            return Err(unexpected(&name));
        }
        if grants.len() == ACL_GRANTS_MAX {
            return Err(too_many("Grant", ACL_GRANTS_MAX));
        }
        grants.push(parse_grant(document)?);
    }
    Ok(grants)
}

fn parse_grant(document: &mut Document<'_>) -> Result<RequestedGrant, S3Error> {
    let (mut grantee, mut permission) = (None, None);
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "Grantee" if grantee.is_none() => grantee = Some(parse_grantee(document)?),
            "Permission" if permission.is_none() => permission = Some(document.value(Permission::from_name)?),
            _ => return Err(unexpected(&name)),
        }
    }
    Ok(RequestedGrant {
        grantee: grantee.ok_or_else(|| missing("Grantee"))?,
        permission: permission.ok_or_else(|| missing("Permission"))?,
    })
}

fn parse_grantee(document: &mut Document<'_>) -> Result<RequestedGrantee, S3Error> {
    let mut named: Option<(String, String)> = None;
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            // The display name is only for people and does not identify the grantee.
            "DisplayName" => drop(document.text()?),
            "ID" | "EmailAddress" | "URI" if named.is_none() => {
                let text = document.text()?.trim().to_owned();
                named = Some((name, text));
            }
            _ => return Err(unexpected(&name)),
        }
    }
    let (name, text) = named
        .filter(|(_, text)| !text.is_empty())
        .ok_or_else(|| malformed("Grantee", "needs <ID>, <EmailAddress> or <URI>"))?;
    match name.as_str() {
        "ID" => Ok(RequestedGrantee::Canonical(text)),
        "EmailAddress" => Ok(RequestedGrantee::Email(text)),
        _ => RequestedGrantee::group(&text),
    }
}
