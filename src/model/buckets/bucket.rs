//! A bucket with its configuration, decoded for use by requests.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cairn_catalog::query::BucketFound;
use cairn_catalog::rows::{BucketSettings, BucketState, ObjectMeta, VersioningMode};
use cairn_objects::BucketView;
use cairn_policy::BucketAccess;
use cairn_replication::homes::{WRITER_DOCUMENT, WriterDocument};
use cairn_replication::rules::{self, ReplicationRoute, Rules};
use cairn_s3::configuration::{Payer, VersioningConfiguration, VersioningExclusions};
use cairn_s3::cors::CorsConfiguration;
use cairn_s3::encryption::BucketEncryption;
use cairn_s3::lifecycle::{self, Lifecycle, LifecycleConfiguration, RemovalNotice, Standing, Subject};
use cairn_s3::lock::{DefaultRetention, ObjectLockConfiguration};
use cairn_s3::logging::{self, LoggingConfiguration};
use cairn_s3::notification::{self, DatedRule, EventFilter, NotificationRules};
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::oss::process_settings::{ProcessSettings, StyledKey};
use cairn_s3::oss::style::Styles;
use cairn_s3::referer::RefererRules;
use cairn_s3::website::{OssWebsite, Website};
use cairn_types::record::Record;
use cairn_types::s3::PublicAccessBlock;
use cairn_types::{BucketId, ConfigVersion, ObjectKey, UnixMillis, VersionId};

use super::access::{Compiled, Unreadable};
use super::logging::Logging;
use super::upstream::Upstream;
use crate::AccountStanding;

/// Name of the bucket document that says that a client has watched the bucket's events.
pub const WATCHED_DOCUMENT: &str = "watched";

/// A bucket as the root shard returned it.
#[derive(Clone, PartialEq, Debug)]
pub struct Bucket {
    pub id: BucketId,
    /// The owner and the compiled access configuration.
    pub access: BucketAccess,
    /// The standing of the owner. `Bucket::of` leaves it empty, and `Accounts::apply_to` fills it in.
    account: AccountStanding,
    /// The public access block without that of the account.
    own_block: PublicAccessBlock,
    pub payer: Payer,
    /// The part of the configuration that cannot be read. If there is one, all access is refused.
    pub fault: Option<Unreadable>,
    pub region: String,
    pub created: UnixMillis,
    pub config_version: ConfigVersion,
    pub settings: BucketSettings,
    /// The default encryption of new objects. If it cannot be read, all writes are refused.
    pub encryption: Result<BucketEncryption, Unreadable>,
    /// The default retention of new objects. If it cannot be read, all writes are refused.
    pub retention: Result<Option<DefaultRetention>, Unreadable>,
    /// Says which region takes client writes. If it cannot be read, all writes are refused.
    pub writer: Result<WriterDocument, Unreadable>,
    /// The object keys that are excluded from versioning. If the stored list cannot be read, no key is excluded.
    exclusions: Option<Arc<VersioningExclusions>>,
    /// If the stored document cannot be read, nothing is logged, and the job `log-targets` names the bucket.
    logging: Option<Box<Logging>>,
    /// If the stored document cannot be read, every object counts as a protected original.
    process_settings: Option<Box<ProcessSettings>>,
    /// Set if the bucket has a migration or an origin.
    pub upstream: Option<Box<Upstream>>,
    /// The stored configuration documents, each with the name of its sub-resource, such as `cors`.
    pub documents: Vec<(String, Bytes)>,
    /// Whether the bucket is being deleted.
    pub is_closing: bool,
    /// The CORS rules, parsed on first use.
    cors: OnceLock<Option<CorsConfiguration>>,
    /// The website, parsed on first use.
    website: OnceLock<Result<Option<Website>, Unreadable>>,
    /// The referer rules, parsed on first use.
    referer_rules: OnceLock<Result<Option<RefererRules>, Unreadable>>,
    /// The present notification rules, decoded on first use.
    notification_rules: OnceLock<Vec<(EventFilter, DatedRule)>>,
    /// The replication rules by destination, decoded on first use.
    routes: OnceLock<Vec<ReplicationRoute>>,
    /// The lifecycle rules, compiled on first use.
    lifecycle: OnceLock<Result<Option<Lifecycle>, Unreadable>>,
}

impl Bucket {
    pub fn of(found: BucketFound) -> Self {
        let BucketFound { bucket, row, documents, .. } = found;
        let encryption = encryption_of(&documents);
        let retention = retention_of(&row.settings, &documents);
        for error in [encryption.as_ref().err(), retention.as_ref().err()].into_iter().flatten() {
            let (error, bucket) = (error.to_string(), row.name.as_str());
            tracing::error!(
                error,
                bucket,
                "writes to a bucket are refused, because this configuration cannot be read; set it again"
            );
        }
        let Compiled { access, payer, fault } = Compiled::of(&row, &documents);
        Self {
            id: bucket,
            account: AccountStanding::default(),
            own_block: access.public_access_block,
            access,
            payer,
            fault,
            region: row.region,
            created: row.created,
            config_version: row.config_version,
            settings: row.settings,
            encryption,
            retention,
            writer: writer_of(&documents),
            exclusions: exclusions_of(&documents),
            logging: logging_of(&documents),
            process_settings: process_settings_of(&documents),
            upstream: Upstream::of(&documents),
            documents,
            is_closing: row.state == BucketState::Deleting,
            cors: OnceLock::new(),
            website: OnceLock::new(),
            referer_rules: OnceLock::new(),
            notification_rules: OnceLock::new(),
            routes: OnceLock::new(),
            lifecycle: OnceLock::new(),
        }
    }

    /// Returns the bucket with the settings of its owner's account.
    pub(crate) fn under(mut self, account: &AccountStanding) -> Self {
        self.access.owner_number = account.number();
        self.access.public_access_block = self.own_block.union(account.public_access_block());
        Self { account: account.clone(), ..self }
    }

    #[inline]
    pub fn account(&self) -> &AccountStanding {
        &self.account
    }

    /// Returns the attributes of the bucket that are needed to call shards and `cairn-objects`.
    pub fn view(&self) -> BucketView {
        BucketView {
            id: self.id,
            config_version: self.config_version,
            versioning: self.settings.versioning,
            exclusions: self.exclusions.clone(),
            object_lock: self.settings.object_lock,
            requester: None,
            checked: Vec::new(),
        }
    }

    /// Returns the version id to show to the client; `None` if the bucket never had versioning.
    pub fn shown_id(&self, id: VersionId) -> Option<VersionId> {
        match self.settings.versioning {
            VersioningMode::Off => None,
            VersioningMode::Enabled | VersioningMode::Suspended | VersioningMode::Excluded => Some(id),
        }
    }

    /// Returns the version id to show to the client after an upload. Returns `None` if versioning is off or suspended,
    /// or if the bucket excludes the object's key from versioning.
    pub fn shown_new_id(&self, id: VersionId) -> Option<VersionId> {
        match self.settings.versioning {
            VersioningMode::Off | VersioningMode::Suspended | VersioningMode::Excluded => None,
            VersioningMode::Enabled => Some(id).filter(|id| *id != VersionId::Null),
        }
    }

    /// Returns whether the bucket has CORS rules, even if they cannot be read.
    #[inline]
    pub fn has_cors_rules(&self) -> bool {
        self.document(BucketConfiguration::Cors.parameter()).is_some()
    }

    /// Returns the website, if there is one.
    pub fn website(&self) -> Result<Option<&Website>, &Unreadable> {
        let read = || {
            let parsed = self.document(BucketConfiguration::Website.parameter()).map(|xml| Website::parse(xml));
            parsed.transpose().map_err(|error| Unreadable::new("website configuration", &error.message))
        };
        self.website.get_or_init(read).as_ref().map(Option::as_ref)
    }

    /// Returns the website, if it was configured with OSS's document.
    pub fn oss_website(&self) -> Option<&OssWebsite> {
        if let Ok(Some(Website::Oss(site))) = self.website() { Some(site) } else { None }
    }

    pub fn has_mirror_rules(&self) -> bool {
        self.oss_website().is_some_and(|site| site.mirrors().next().is_some())
    }

    pub fn referer_rules(&self) -> Result<Option<&RefererRules>, &Unreadable> {
        let read = || {
            let parsed = self.document(BucketConfiguration::Referer.parameter()).map(|xml| RefererRules::parse(xml));
            parsed.transpose().map_err(|error| Unreadable::new("referer configuration", &error.message))
        };
        self.referer_rules.get_or_init(read).as_ref().map(Option::as_ref)
    }

    #[inline]
    pub fn process_settings(&self) -> Option<&ProcessSettings> {
        self.process_settings.as_deref()
    }

    /// Splits a key that ends in a separator and the name of one of the bucket's styles.
    pub fn styled_key(&self, key: &ObjectKey) -> Option<StyledKey> {
        let settings = self.process_settings()?;
        let styles = Styles::decode(self.document(BucketConfiguration::Style.parameter())?.clone()).ok()?;
        settings.split(key, |name| styles.by_name.contains_key(name))
    }

    /// Returns the CORS rules, if there are any.
    pub fn cors(&self) -> Option<&CorsConfiguration> {
        let read = || {
            let document = self.document(BucketConfiguration::Cors.parameter())?;
            CorsConfiguration::from_stored(document)
                .inspect_err(|error| {
                    tracing::error!(
                        error = error.to_string(),
                        bucket = self.access.names().name.as_str(),
                        "the CORS rules of a bucket cannot be read, so no other origin is allowed; set them again"
                    );
                })
                .ok()
        };
        self.cors.get_or_init(read).as_ref()
    }

    #[inline]
    pub fn has_replication_rules(&self) -> bool {
        self.document(rules::DOCUMENT).is_some()
    }

    /// Returns whether a change must name its request, because the bucket's feed may have a reader.
    #[inline]
    pub fn records_requesters(&self) -> bool {
        let names = [rules::DOCUMENT, notification::DOCUMENT, WATCHED_DOCUMENT];
        self.has_journal() || self.documents.iter().any(|(name, _)| names.contains(&name.as_str()))
    }

    /// Returns whether a rule or a watcher may get the bucket's events.
    pub fn may_send_events(&self) -> bool {
        self.document(notification::DOCUMENT).is_some() || self.document(WATCHED_DOCUMENT).is_some()
    }

    /// Returns the present notification rules. Unreadable rules count as absent, so that objects stay readable.
    pub fn notification_rules(&self) -> &[(EventFilter, DatedRule)] {
        self.notification_rules.get_or_init(|| {
            let rules = NotificationRules::decode(self.document(notification::DOCUMENT).cloned().unwrap_or_default());
            rules.unwrap_or_default().present().map(|dated| (dated.rule.filter(), dated.clone())).collect()
        })
    }

    /// Returns the enabled replication rules by destination. Unreadable rules count as absent, so that objects stay
    /// readable. The objects then show no replication status.
    pub fn routes(&self) -> &[ReplicationRoute] {
        self.routes.get_or_init(|| match Rules::of_documents(&self.documents) {
            Ok(rules) => rules.routes(),
            Err(error) => {
                let bucket = self.access.names().name.as_str();
                tracing::error!(%error, bucket, "a bucket is not replicated, because its rules cannot be read");
                Vec::new()
            }
        })
    }

    /// Returns whether the bucket has lifecycle rules, even if they cannot be read.
    #[inline]
    pub fn has_lifecycle_rules(&self) -> bool {
        self.document(lifecycle::DOCUMENT).is_some()
    }

    /// Returns the lifecycle rules, if there are any. Requests treat unreadable rules as absent; the walk reports them.
    pub fn lifecycle(&self) -> Result<Option<&Lifecycle>, &Unreadable> {
        self.lifecycle.get_or_init(|| lifecycle_of(&self.documents)).as_ref().map(Option::as_ref)
    }

    #[inline]
    pub fn logging(&self) -> Option<&Logging> {
        self.logging.as_deref()
    }

    /// Returns the logging configuration if it asks for access logs.
    #[inline]
    pub fn access_logging(&self) -> Option<&LoggingConfiguration> {
        self.logging().filter(|logging| logging.journal.is_none()).map(|logging| &logging.configuration)
    }

    #[inline]
    pub fn has_journal(&self) -> bool {
        self.logging().is_some_and(|logging| logging.journal.is_some())
    }

    /// Returns when the current version of `key` expires, as `x-amz-expiration` shows it.
    pub fn expiration(&self, key: &str, modified: UnixMillis, size: u64, meta: &ObjectMeta) -> Option<RemovalNotice> {
        let content = Some(super::subject::content_of(size, meta));
        self.lifecycle().ok()??.notice(&Subject { key, standing: Standing::Current, since: modified, content })
    }

    /// Returns when an incomplete upload is aborted, as `x-amz-abort-date` shows it.
    pub fn upload_abort(&self, key: &str, initiated: UnixMillis) -> Option<RemovalNotice> {
        self.lifecycle().ok()??.notice(&Subject { key, standing: Standing::Upload, since: initiated, content: None })
    }

    /// Returns the stored document of a sub-resource, such as `cors`.
    #[inline]
    pub fn document(&self, name: &str) -> Option<&Bytes> {
        document_of(&self.documents, name)
    }
}

fn document_of<'a>(documents: &'a [(String, Bytes)], name: &str) -> Option<&'a Bytes> {
    documents.iter().find(|(known, _)| known == name).map(|(_, document)| document)
}

fn encryption_of(documents: &[(String, Bytes)]) -> Result<BucketEncryption, Unreadable> {
    match document_of(documents, BucketConfiguration::Encryption.parameter()) {
        None => Ok(BucketEncryption::default()),
        Some(document) => BucketEncryption::parse(document)
            .map_err(|error| Unreadable::new("encryption configuration", &error.message)),
    }
}

fn lifecycle_of(documents: &[(String, Bytes)]) -> Result<Option<Lifecycle>, Unreadable> {
    let Some(document) = document_of(documents, lifecycle::DOCUMENT) else { return Ok(None) };
    match LifecycleConfiguration::from_stored(document) {
        Ok(configuration) => Ok(Some(Lifecycle::new(&configuration))),
        Err(error) => Err(Unreadable::new("lifecycle configuration", &error.message)),
    }
}

fn process_settings_of(documents: &[(String, Bytes)]) -> Option<Box<ProcessSettings>> {
    let (_, document) = documents.iter().find(|(name, _)| name == BucketConfiguration::Process.parameter())?;
    Some(Box::new(ProcessSettings::parse(document).unwrap_or_else(|_| ProcessSettings::protecting_everything())))
}

fn logging_of(documents: &[(String, Bytes)]) -> Option<Box<Logging>> {
    Logging::decode(document_of(documents, logging::DOCUMENT)?.clone()).ok().map(Box::new)
}

fn writer_of(documents: &[(String, Bytes)]) -> Result<WriterDocument, Unreadable> {
    let document = document_of(documents, WRITER_DOCUMENT).cloned().unwrap_or_default();
    WriterDocument::decode(document).map_err(|error| Unreadable::new("writing region", &error))
}

fn exclusions_of(documents: &[(String, Bytes)]) -> Option<Arc<VersioningExclusions>> {
    let document = document_of(documents, BucketConfiguration::Versioning.parameter())?;
    Some(Arc::new(VersioningConfiguration::parse(document).ok()?.exclusions))
}

fn retention_of(
    settings: &BucketSettings,
    documents: &[(String, Bytes)],
) -> Result<Option<DefaultRetention>, Unreadable> {
    match document_of(documents, BucketConfiguration::ObjectLock.parameter()) {
        Some(document) if settings.object_lock => match ObjectLockConfiguration::parse(document) {
            Ok(configuration) => Ok(configuration.default_retention),
            Err(error) => Err(Unreadable::new("object lock configuration", &error.message)),
        },
        Some(_) | None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cairn_catalog::query::BucketFound;
    use cairn_catalog::rows::{BucketRow, BucketSettings};
    use cairn_s3::encryption::{BucketEncryption, DefaultEncryption};

    use super::Bucket;

    fn bucket(documents: &[(&str, String)]) -> Bucket {
        let settings = BucketSettings { object_lock: true, ..BucketSettings::default() };
        let row = BucketRow { settings, ..BucketRow::default() };
        let documents = documents.iter().map(|(name, text)| ((*name).to_owned(), Bytes::from(text.clone()))).collect();
        Bucket::of(BucketFound { row, documents, ..BucketFound::default() })
    }

    #[test]
    fn unreadable_lifecycle_rules_are_reported_and_stop_no_request() {
        let broken = bucket(&[("lifecycle", "<Newer/>".to_owned())]);
        assert!(broken.has_lifecycle_rules() && broken.lifecycle().is_err());
        assert_eq!(broken.upload_abort("key", super::UnixMillis(1)), None);
        assert_eq!(broken.fault, None);
    }

    #[test]
    fn unreadable_defaults_for_new_objects_are_not_ignored() {
        let unruled = bucket(&[]);
        assert_eq!((unruled.encryption, unruled.retention), (Ok(BucketEncryption::default()), Ok(None)));
        let broken = bucket(&[("encryption", "<Newer/>".to_owned()), ("object-lock", "<Newer/>".to_owned())]);
        assert!(broken.encryption.is_err() && broken.retention.is_err());
        let rule = BucketEncryption { default: Some(DefaultEncryption::Managed), ..BucketEncryption::default() };
        assert_eq!(bucket(&[("encryption", rule.to_xml())]).encryption, Ok(rule));
    }
}
