//! Stores the rules of a bucket, and keeps the readers of its feed in step with them.
//!
//! # Crash
//! New readers are added before the document is set. Unused readers are removed after it is set. So a stored rule
//! always has its reader. A crash can leave a reader without a rule; the replicator removes such a reader.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_catalog::command::{AddReader, RemoveReader, SetBucketDocument};
use cairn_catalog::format::WIDE_NAMES_FORMAT;
use cairn_catalog::query::{BucketFound, FindBucket};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketSettings, GapCause, ReaderId, VersioningMode};
use cairn_metadata::{MetadataClient, MetadataError, WriterSession, set_bucket_document};
use cairn_runtime::{Instant, OnExit};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::planted::Bug;
use cairn_types::{BucketId, BucketName, ConfigVersion, ErrorKind, HasKind, ShardId};
use futures::future::try_join_all;

use super::{DOCUMENT, Rules, UnreadableRules};
use crate::limits::{PLANTED_READER_DELAY, RULES_CHANGE_ATTEMPTS_MAX};
use crate::reports::known_marks;

/// The bucket configuration on which the new rules are based.
#[derive(Clone, Copy)]
pub struct BaseConfiguration<'a> {
    pub id: BucketId,
    pub config_version: ConfigVersion,
    pub documents: &'a [(String, Bytes)],
}

/// Why the rules of a bucket were not changed.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
pub enum RulesError {
    #[error("{}", .0.message)]
    Invalid(S3Error),
    #[error(transparent)]
    Unreadable(#[from] UnreadableRules),
    #[error(transparent)]
    Metadata(#[from] MetadataError),
}

impl HasKind for RulesError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Invalid(_) => ErrorKind::Invalid,
            Self::Unreadable(error) => error.kind(),
            Self::Metadata(error) => error.kind(),
        }
    }
}

impl<'a> BaseConfiguration<'a> {
    pub fn of(found: &'a BucketFound) -> Self {
        Self { id: found.bucket, config_version: found.row.config_version, documents: &found.documents }
    }
}

/// Checks that a bucket with these settings may have rules for a bucket of this cluster or of a region.
///
/// # Errors
/// `InvalidRequest`
pub fn check_source(settings: &BucketSettings) -> Result<(), S3Error> {
    if settings.versioning == VersioningMode::Enabled {
        return Ok(());
    }
    let message = "Versioning must be 'Enabled' on the bucket to apply a replication configuration";
    Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
}

/// Reads the rules of a bucket, applies `edit` and stores the result. Begins again if somebody else changes the bucket
/// meanwhile, so `edit` may run several times.
pub async fn change(
    session: &WriterSession,
    bucket: BucketId,
    deadline: Instant,
    edit: impl Fn(&mut Rules) -> Result<(), S3Error>,
) -> Result<(), RulesError> {
    let mut attempts = 0;
    loop {
        attempts += 1;
        let query = FindBucket { bucket, ..FindBucket::default() };
        let found = session.client().query(cairn_metadata::Route::ROOT, query, deadline).await?;
        let mut rules = Rules::of_documents(&found.documents)?;
        edit(&mut rules).map_err(RulesError::Invalid)?;
        if rules.rules.iter().any(|rule| !rule.is_to_remote()) {
            check_source(&found.row.settings).map_err(RulesError::Invalid)?;
        }
        if !rules.is_empty() {
            rules.configuration().check().map_err(RulesError::Invalid)?;
        }
        match store(session, BaseConfiguration::of(&found), rules, deadline).await {
            Err(MetadataError::Refused(Refusal::ConfigurationChanged(_))) if attempts < RULES_CHANGE_ATTEMPTS_MAX => {}
            outcome => return Ok(outcome?),
        }
    }
}

/// Refuses a destination with a wide name during an upgrade. An earlier release could read none of the rules.
async fn require_readable_names(
    client: &MetadataClient,
    rules: &Rules,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let has_wide_name = rules.rules.iter().any(|rule| BucketName::parse_narrow(&rule.destination.name).is_err());
    if has_wide_name && client.format(ShardId::ROOT, deadline).await?.format < WIDE_NAMES_FORMAT {
        return Err(MetadataError::Refused(Refusal::FormatNotReached(WIDE_NAMES_FORMAT)));
    }
    Ok(())
}

/// Replaces the rules of a bucket. Empty rules remove the document. When this function succeeds, the rules apply to
/// every later write.
///
/// # Errors
/// `Refusal::ConfigurationChanged` if `bucket` is outdated.
pub async fn store(
    session: &WriterSession,
    bucket: BaseConfiguration<'_>,
    mut rules: Rules,
    deadline: Instant,
) -> Result<(), MetadataError> {
    // Setting the rules again is the way to repair a document that cannot be read.
    let earlier = Rules::of_documents(bucket.documents).unwrap_or_default();
    let since = bucket.config_version.next();
    let backfills = rules.succeed(&earlier, since);
    rules.date_routes(&earlier, session.client().context().clock.wall());
    require_readable_names(session.client(), &rules, deadline).await?;
    let routes = rules.routes();
    let mut marks = BTreeMap::new();
    // A cluster's recovery mark changes whenever its metadata is recovered. A reader with outdated marks causes a
    // comparison. Only the readers of new destinations get the present marks. If an earlier destination lacks its
    // reader, a recovery has lost that reader, so the comparison is needed.
    for route in routes.iter().filter(|route| earlier.routes().iter().all(|old| old.reader != route.reader)) {
        marks.insert(route.reader, known_marks(session.client(), route.destination.cluster, deadline).await?);
    }
    let readers = routes.iter().map(|route| AddReader {
        marks: marks.get(&route.reader).copied().unwrap_or_default(),
        bucket: bucket.id,
        destination: route.destination.clone(),
        added_under: bucket.config_version,
        gap: backfills.contains(&route.destination).then_some(GapCause::Backfill),
        ..AddReader::default()
    });
    add_readers(session.client(), readers.collect(), deadline).await?;
    let document = SetBucketDocument {
        bucket: bucket.id,
        expected: bucket.config_version,
        sub_resource: DOCUMENT.to_owned(),
        document: (!rules.is_empty()).then(|| rules.encode()),
        ..SetBucketDocument::default()
    };
    set_bucket_document(session, document, deadline).await?;
    let used: BTreeSet<ReaderId> = routes.iter().map(|route| route.reader).collect();
    for route in earlier.routes().into_iter().filter(|route| !used.contains(&route.reader)) {
        let removal = RemoveReader { bucket: bucket.id, reader: route.reader, unused_in: since };
        if let Err(error) = session.client().remove_reader(removal, deadline).await {
            tracing::debug!(%error, bucket = %bucket.id, "an unused reader is left for the replicator to remove");
        }
    }
    Ok(())
}

async fn add_readers(client: &MetadataClient, readers: Vec<AddReader>, deadline: Instant) -> Result<(), MetadataError> {
    if Bug::WriteMissedAfterEnable.is_planted() {
        add_readers_too_late(client.clone(), readers, deadline);
        return Ok(());
    }
    try_join_all(readers.into_iter().map(|reader| client.add_reader(reader, deadline))).await.map(drop)
}

/// Implements [`Bug::WriteMissedAfterEnable`], a deliberate bug for tests: the readers are added only after the client
/// has got its answer.
fn add_readers_too_late(client: MetadataClient, readers: Vec<AddReader>, deadline: Instant) {
    let context = client.context().clone();
    context.tasks.spawn("late readers", OnExit::Ignore, async move {
        client.context().clock.sleep(PLANTED_READER_DELAY).await;
        for reader in readers {
            let _ = client.add_reader(reader, deadline).await;
        }
    });
}
