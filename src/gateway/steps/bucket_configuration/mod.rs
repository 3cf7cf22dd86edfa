//! Changes the configurations of a bucket, such as `?policy` or `?versioning`.
//!
//! An operation computes a [`Change`] and applies it. A kind of configuration has a file here if it needs more than
//! [`Configured::check`].

pub(crate) mod actions;
pub(crate) mod archive_direct_read;
pub(crate) mod by_id;
pub(crate) mod compartment;
pub(crate) mod cors;
pub(crate) mod default_class;
pub(crate) mod given_rights;
pub(crate) mod inventory;
pub(crate) mod lifecycle;
pub(crate) mod logging;
pub(crate) mod notification;
pub(crate) mod ownership;
pub(crate) mod policy;
pub(crate) mod process_settings;
pub(crate) mod public_access;
pub(crate) mod replication;
pub(crate) mod replication_state;
pub(crate) mod stored_only;
pub(crate) mod style;
pub(crate) mod tagging;
pub(crate) mod website;

use bytes::Bytes;
use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketSettings;
use cairn_metadata::{MetadataError, set_bucket_document};
use cairn_model::buckets::{Bucket, Configured};
use cairn_objects::BucketRefusal;
use cairn_replication::rules::{self, Rules};
use cairn_s3::notification::NotificationRules;
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::{S3Error, S3ErrorCode};

use crate::access::{AuthorisedBucket, require_configurable};
use crate::request::{CallFailure, Exchange, catalog_failed};

/// A change of a bucket's configuration. The configuration has two parts: settings and documents. The settings are in
/// the bucket's row, and shards need them to apply commands. The documents are read by gateways.
pub(crate) struct Change {
    document: DocumentChange,
    /// New settings in the bucket's row; `None` leaves them unchanged.
    settings: Option<BucketSettings>,
}

enum DocumentChange {
    SettingsOnly,
    Set(BucketConfiguration, Bytes),
    Remove(BucketConfiguration),
    /// New replication rules. Empty rules remove the document.
    Rules(Rules),
    Notifications(NotificationRules),
}

impl Change {
    /// Replaces the ACL, which is one of the settings in the bucket's row.
    pub(crate) fn acl(bucket: &Bucket, acl: Option<Bytes>) -> Self {
        Self {
            document: DocumentChange::SettingsOnly,
            settings: Some(BucketSettings { acl, ..bucket.settings.clone() }),
        }
    }

    pub(crate) fn of(kind: BucketConfiguration, Configured { document, settings }: Configured) -> Self {
        Self { settings, ..document.map_or_else(|| Self::remove(kind), |document| Self::set(kind, document)) }
    }

    pub(crate) fn set(kind: BucketConfiguration, document: Bytes) -> Self {
        Self { document: DocumentChange::Set(kind, document), settings: None }
    }

    pub(crate) fn remove(kind: BucketConfiguration) -> Self {
        Self { document: DocumentChange::Remove(kind), settings: None }
    }

    fn rules(rules: Rules) -> Self {
        Self { document: DocumentChange::Rules(rules), settings: None }
    }

    /// Adds the settings that follow from the changed document.
    fn with_settings(self, settings: BucketSettings) -> Self {
        Self { settings: Some(settings), ..self }
    }

    /// Applies the change, or returns `BucketRefusal::Stale` if the bucket's configuration has changed meanwhile. The
    /// operation then reloads the bucket and computes the change again, so that no concurrent change is lost.
    pub(crate) async fn apply(self, exchange: &Exchange, authorised: &AuthorisedBucket) -> Result<(), CallFailure> {
        let bucket = authorised.configuration();
        if !self.is_allowed_in_every_region() {
            Box::pin(require_configurable(&exchange.gateway, bucket)).await?;
        }
        match self.store(exchange, bucket).await {
            Ok(()) => {
                exchange.gateway.buckets().forget(authorised.qualified_name());
                Ok(())
            }
            Err(MetadataError::Refused(Refusal::ConfigurationChanged(current))) => {
                Err(CallFailure::BucketChanged(BucketRefusal::Stale(current)))
            }
            Err(error) => Err(CallFailure::Final(catalog_failed(&error))),
        }
    }

    /// Returns true for a change of versioning, replication, lifecycle, inventory or notifications: each region sets
    /// these itself. Everything else may be changed only in the home region of the bucket's owner; other regions copy it.
    fn is_allowed_in_every_region(&self) -> bool {
        match self.document {
            DocumentChange::SettingsOnly => false,
            DocumentChange::Set(kind, _) | DocumentChange::Remove(kind) => matches!(
                kind,
                BucketConfiguration::Versioning | BucketConfiguration::Lifecycle | BucketConfiguration::Inventory
            ),
            DocumentChange::Rules(_) | DocumentChange::Notifications(_) => true,
        }
    }

    async fn store(self, exchange: &Exchange, bucket: &Bucket) -> Result<(), MetadataError> {
        let session = exchange.gateway.objects().session();
        let (sub_resource, document) = match self.document {
            // An empty `sub_resource` leaves all documents as they are.
            DocumentChange::SettingsOnly => ("", None),
            DocumentChange::Set(kind, document) => (kind.parameter(), Some(document)),
            DocumentChange::Remove(kind) => (kind.parameter(), None),
            DocumentChange::Notifications(rules) => {
                return cairn_events::rules::store(exchange.gateway.model(), bucket, &rules).await;
            }
            DocumentChange::Rules(new) => {
                return Box::pin(rules::store(session, replication::base_of(bucket), new, exchange.deadline)).await;
            }
        };
        let command = SetBucketDocument {
            bucket: bucket.id,
            expected: bucket.config_version,
            sub_resource: sub_resource.to_owned(),
            document,
            settings: self.settings,
            ..SetBucketDocument::default()
        };
        set_bucket_document(session, command, exchange.deadline).await.map(drop)
    }
}

/// Returns the error for a request that needs a stored document which this gateway cannot read.
pub(crate) fn unreadable_document(kind: BucketConfiguration) -> S3Error {
    let message = format!("The bucket's stored {} configuration cannot be read. Set it again.", kind.parameter());
    S3Error::with_message(S3ErrorCode::InternalError, message)
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::BucketFound;
    use cairn_model::buckets::Bucket;

    use super::{Bytes, S3ErrorCode, lifecycle, ownership, replication, tagging};

    #[test]
    fn an_unreadable_document_is_neither_shown_as_unset_nor_blamed_on_the_client() {
        let documents = ["lifecycle", "ownershipControls", "replication", "tagging"]
            .map(|name| (name.to_owned(), Bytes::from("<Newer/>")));
        let bucket = Bucket::of(BucketFound { documents: documents.into(), ..BucketFound::default() });
        assert_eq!(lifecycle::stored(&bucket).err().map(|error| error.code), Some(S3ErrorCode::InternalError));
        assert_eq!(ownership::response(&bucket).err().map(|error| error.code), Some(S3ErrorCode::InternalError));
        assert_eq!(replication::stored(&bucket).err().map(|error| error.code), Some(S3ErrorCode::InternalError));
        assert_eq!(tagging::pairs(&bucket).err().map(|error| error.code), Some(S3ErrorCode::InternalError));
    }
}
