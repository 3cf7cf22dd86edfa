//! The columns of a report, with the names, types and values that they have on AWS.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cairn_catalog::query::WalkedVersion;
use cairn_catalog::rows::EncryptionMode;
use cairn_model::buckets::{Bucket, inherited_grants, subject_of};
use cairn_policy::Acl;
use cairn_replication::rules::shown_replication;
use cairn_s3::inventory::{IncludedVersions, InventoryConfiguration, OptionalField, OssField};
use cairn_types::record::Record;
use cairn_types::s3::{Grant, Grantee};
use cairn_types::{CanonicalId, UnixMillis, VersionId};
use serde_json::json;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Column {
    Bucket,
    Key,
    VersionId,
    IsLatest,
    IsDeleteMarker,
    Optional(OptionalField),
    /// A column of a report in OSS's layout, which is always CSV.
    Oss(OssField),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ColumnType {
    Text,
    Flag,
    Number,
    Time,
}

pub(crate) enum Cell<'a> {
    Text(Cow<'a, str>),
    Flag(bool),
    Number(u64),
    Time(UnixMillis),
}

impl Column {
    pub(crate) fn all_of(configuration: &InventoryConfiguration) -> Vec<Self> {
        let mut columns = vec![Self::Bucket, Self::Key];
        if configuration.versions == IncludedVersions::All {
            columns.extend([Self::VersionId, Self::IsLatest, Self::IsDeleteMarker]);
        }
        let chosen = OptionalField::ALL.iter().filter(|field| configuration.fields.contains(field));
        columns.extend(chosen.copied().map(Self::Optional));
        columns.extend(configuration.oss.iter().flat_map(|oss| &oss.fields).copied().map(Self::Oss));
        columns
    }

    /// Returns the name in the manifest of a CSV report.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Bucket => "Bucket",
            Self::Key => "Key",
            Self::VersionId => "VersionId",
            Self::IsLatest => "IsLatest",
            Self::IsDeleteMarker => "IsDeleteMarker",
            Self::Optional(field) => field.as_str(),
            Self::Oss(field) => field.as_str(),
        }
    }

    /// Returns whether every row has a value.
    pub(crate) fn is_required(self) -> bool {
        matches!(self, Self::Bucket | Self::Key)
    }

    pub(crate) fn column_type(self) -> ColumnType {
        match self {
            Self::IsLatest | Self::IsDeleteMarker | Self::Optional(OptionalField::IsMultipartUploaded) => {
                ColumnType::Flag
            }
            Self::Optional(OptionalField::Size) => ColumnType::Number,
            Self::Optional(
                OptionalField::LastModifiedDate
                | OptionalField::ObjectLockRetainUntilDate
                | OptionalField::LifecycleExpirationDate
                | OptionalField::IntelligentTieringReferenceDate,
            ) => ColumnType::Time,
            Self::Bucket | Self::Key | Self::VersionId | Self::Optional(_) | Self::Oss(_) => ColumnType::Text,
        }
    }
}

/// A version, with everything that its cells depend on.
#[derive(Clone, Copy)]
pub(crate) struct Row<'a> {
    pub(crate) bucket: &'a Bucket,
    pub(crate) version: &'a WalkedVersion,
    pub(crate) is_latest: bool,
}

impl<'a> Row<'a> {
    /// Returns `None` for an empty cell.
    pub(crate) fn cell(self, column: Column) -> Option<Cell<'a>> {
        let row = &self.version.row;
        match column {
            Column::Bucket => text(self.bucket.access.name.as_str()),
            Column::Key => text(self.version.key.as_str()),
            Column::VersionId if row.id() == VersionId::Null => None,
            Column::VersionId => text(row.id().to_string()),
            Column::IsLatest => Some(Cell::Flag(self.is_latest)),
            Column::IsDeleteMarker => Some(Cell::Flag(row.is_marker())),
            Column::Optional(field) => self.optional_cell(field),
            Column::Oss(field) => self.oss_cell(field),
        }
    }

    fn optional_cell(self, field: OptionalField) -> Option<Cell<'a>> {
        let WalkedVersion { key, row, deliveries, .. } = self.version;
        let (lock, encryption) = (row.meta.lock.as_ref(), row.meta.encryption.as_ref());
        match field {
            OptionalField::LastModifiedDate => Some(Cell::Time(row.last_modified())),
            OptionalField::ObjectOwner => text(&self.owner().digits),
            OptionalField::LifecycleExpirationDate => self.expiration().map(Cell::Time),
            OptionalField::ReplicationStatus => {
                text(shown_replication(self.bucket.routes(), key, row, deliveries).status?.as_str())
            }
            _ if row.is_marker() => None,
            OptionalField::Size => Some(Cell::Number(row.shown_size())),
            OptionalField::ETag => text(&row.facts.etag.text),
            OptionalField::StorageClass => text(row.meta.class.as_str()),
            OptionalField::IsMultipartUploaded => Some(Cell::Flag(row.body.parts().is_some())),
            OptionalField::EncryptionStatus => text(match encryption.map(|row| row.mode) {
                None => "NOT-SSE",
                Some(EncryptionMode::Managed) => "SSE-S3",
                Some(EncryptionMode::Kms) => "SSE-KMS",
                Some(EncryptionMode::KmsDual) => "DSSE-KMS",
                Some(EncryptionMode::Customer) => "SSE-C",
            }),
            OptionalField::BucketKeyStatus if encryption.is_some_and(|row| row.bucket_key) => text("ENABLED"),
            OptionalField::BucketKeyStatus => text("DISABLED"),
            OptionalField::ObjectLockRetainUntilDate => Some(Cell::Time(lock?.retention?.until)),
            OptionalField::ObjectLockMode => text(lock?.retention?.mode.as_str()),
            OptionalField::ObjectLockLegalHoldStatus if !self.bucket.settings.object_lock => None,
            OptionalField::ObjectLockLegalHoldStatus if lock.is_some_and(|lock| lock.legal_hold) => text("ON"),
            OptionalField::ObjectLockLegalHoldStatus => text("OFF"),
            OptionalField::ChecksumAlgorithm => text(row.facts.checksums.first()?.algorithm.as_str()),
            OptionalField::ObjectAccessControlList => text(self.acl()),
            OptionalField::IntelligentTieringAccessTier
            | OptionalField::IntelligentTieringReferenceDate
            | OptionalField::ObjectLockEventHoldStatus
            | OptionalField::ObjectLockEventHoldDuration => None,
        }
    }

    fn owner(self) -> &'a CanonicalId {
        let access = &self.bucket.access;
        if access.ownership.has_acls() { &self.version.row.meta.owner } else { &access.owner }
    }

    /// Returns the ACL that is in effect, as JSON in Base64.
    fn acl(self) -> String {
        const VERSION: &str = "2022-11-10";
        let stored = self.version.row.meta.acl.clone().filter(|_| self.bucket.access.ownership.has_acls());
        let implied = || {
            let inherited = inherited_grants(&self.bucket.access, &self.version.row);
            Ok(inherited.unwrap_or_else(|| Acl::private(self.owner())))
        };
        let json = match stored.map_or_else(implied, Acl::decode) {
            Ok(acl) => {
                let grants: Vec<_> = acl.grants.iter().map(grant_json).collect();
                json!({"version": VERSION, "status": "AVAILABLE", "grants": grants})
            }
            Err(_) => json!({"version": VERSION, "status": "UNAVAILABLE"}),
        };
        STANDARD.encode(json.to_string())
    }

    fn expiration(self) -> Option<UnixMillis> {
        let rules = self.bucket.lifecycle().ok()??;
        Some(rules.notice(&subject_of(self.version))?.date)
    }
}

pub(crate) fn text<'a>(text: impl Into<Cow<'a, str>>) -> Option<Cell<'a>> {
    Some(Cell::Text(text.into()))
}

fn grant_json(grant: &Grant) -> serde_json::Value {
    let permission = grant.permission.as_str();
    match &grant.grantee {
        Grantee::Account(id) => json!({"canonicalId": id.digits, "type": "CanonicalUser", "permission": permission}),
        Grantee::Group(group) => json!({"uri": group.uri(), "type": "Group", "permission": permission}),
    }
}
