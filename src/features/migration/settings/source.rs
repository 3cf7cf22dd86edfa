//! Reads the settings of the source's bucket.

use cairn_model::Model;
use cairn_model::buckets::Migration;
use cairn_remotes::xml::Element;
use cairn_remotes::{CallError, Fault, ObjectName, RemoteBucket, RemoteQuota};
use cairn_runtime::boxed;
use cairn_s3::acl::{AccessControlPolicy, RequestedGrantee};
use cairn_s3::configuration::parse_public_access_block;
use cairn_sources::SourceAddress;
use cairn_types::s3::PublicAccessBlock;
use futures::future::try_join_all;

use super::kind::{Fingerprint, Kind};
use crate::ProofError;
use crate::verify::Reservation;

/// Empty for a source that is no S3 bucket, and for a restore.
#[derive(Default, Debug)]
pub struct SourceSettings {
    pub(super) bucket: String,
    pub(super) found: Vec<(Kind, Found)>,
    pub(super) has_minio_policy: bool,
    pub(super) quota: Option<RemoteQuota>,
    pub(super) has_minio_quota: bool,
}

#[derive(Debug)]
pub(super) enum Found {
    /// The bucket has no such setting, or its server lacks the feature.
    Unset,
    Document(String),
    Acl(AccessControlPolicy),
    /// The source has refused to answer, with this error.
    Unknown(String),
    /// The source calls the request invalid. Some stores say so about a feature that they lack.
    NotUnderstood,
}

impl SourceSettings {
    #[boxed]
    pub async fn read(model: &Model, migration: &Migration) -> Result<Self, ProofError> {
        if migration.restore.is_some() {
            return Ok(Self::default());
        }
        let SourceAddress::S3(address) = &migration.source else { return Ok(Self::default()) };
        let bucket = model.remotes().bucket(&address.remote, &address.bucket).await?.pinned_to(address.pin.as_ref());
        let kinds = Kind::ALL.into_iter().filter(|kind| *kind != Kind::Acl || migration.acls);
        let reads: Vec<_> = kinds.map(|kind| find(&bucket, kind)).collect();
        let found = try_join_all(reads).await?;
        let has_policy = found.iter().any(|one| matches!(one, (Kind::POLICY, Found::Document(_))));
        let has_minio_policy = has_policy && bucket.is_minio().await?;
        let quota = bucket.quota().await?;
        let has_minio_quota = matches!(quota, RemoteQuota::Limited { .. }) && bucket.is_minio().await?;
        Ok(Self { bucket: address.bucket.clone(), found, has_minio_policy, quota: Some(quota), has_minio_quota })
    }

    /// Names the settings about which the source has given no clear answer.
    pub(super) fn unread(&self) -> Option<Reservation> {
        let unread = self.found.iter().filter(|(_, found)| matches!(found, Found::Unknown(_) | Found::NotUnderstood));
        let names: Vec<_> = unread.map(|(kind, _)| kind.name()).collect();
        let text = format!("the source has not shown these settings, so they are not copied: {}", names.join(", "));
        (!names.is_empty()).then(|| Reservation::new("unread-settings", text))
    }

    /// Returns the source's public access block. If that is unknown, assumes that public rights have no effect there.
    pub(super) fn block(&self) -> PublicAccessBlock {
        let open = PublicAccessBlock::default();
        let closed = PublicAccessBlock { ignore_public_acls: true, restrict_public_buckets: true, ..open };
        match self.found.iter().find(|(kind, _)| *kind == Kind::BLOCK) {
            Some((_, Found::Unset | Found::NotUnderstood)) => open,
            Some((_, Found::Document(text))) => parse_public_access_block(text.as_bytes()).unwrap_or(closed),
            _ => closed,
        }
    }
}

impl Found {
    pub(super) fn fingerprint(&self, kind: Kind) -> Fingerprint {
        match self {
            Self::Unset | Self::Unknown(_) | Self::NotUnderstood => None,
            Self::Document(text) => kind.fingerprint_of(text),
            Self::Acl(acl) => {
                let grants = acl.grants.iter().flat_map(|grant| match &grant.grantee {
                    RequestedGrantee::Canonical(name) | RequestedGrantee::Email(name) => {
                        [name.as_str(), grant.permission.header_name()]
                    }
                    RequestedGrantee::Group(group) => [group.uri(), grant.permission.header_name()],
                });
                kind.fingerprint_of(&grants.collect::<String>())
            }
        }
    }
}

async fn find(bucket: &RemoteBucket, kind: Kind) -> Result<(Kind, Found), CallError> {
    let found = match read_one(bucket, kind).await {
        Err(error) if error.has_status(400) && error.has_code("InvalidArgument") => Found::NotUnderstood,
        Err(error) if matches!(error.fault(), Fault::Refused | Fault::Missing) => Found::Unknown(error.to_string()),
        answer => answer?,
    };
    Ok((kind, found))
}

async fn read_one(bucket: &RemoteBucket, kind: Kind) -> Result<Found, CallError> {
    if kind == Kind::Acl {
        return bucket.acl(ObjectName { key: "", version_id: None }).await.map(Found::Acl);
    }
    let is_unset = |root: Element| match kind {
        Kind::VERSIONING => root.value("Status").is_none(),
        Kind::LOCK => root.value("ObjectLockEnabled") != Some("Enabled"),
        _ => is_blank(&root),
    };
    let document = bucket.document(kind.name()).await?;
    let is_set = |text: &String| kind == Kind::POLICY || !Element::parse(text).is_some_and(is_unset);
    Ok(document.filter(is_set).map_or(Found::Unset, Found::Document))
}

fn is_blank(element: &Element) -> bool {
    element.name != "EventBridgeConfiguration"
        && element.text.trim().is_empty()
        && element.children.iter().all(is_blank)
}
