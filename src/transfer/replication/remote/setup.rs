//! Prepares and checks a bucket on a remote, and writes the rules of migrations.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_catalog::command::OpenGap;
use cairn_catalog::rows::{BucketAddress, GapCause, MigrationId, VersioningMode};
use cairn_metadata::{OutsidePermit, Partner};
use cairn_remotes::xml::Element;
use cairn_remotes::{BucketIdentity, Call, CallError, Fault, ListQuery, RemoteBucket, Retry, Writing};
use cairn_runtime::boxed;
use cairn_s3::xml::XmlWriter;
use cairn_types::BucketId;

use super::{address, failed, remote_of};
use crate::Replication;
use crate::rules::{self, NewRule, ReplicationRoute, RulesError, WriteBack};
use crate::site::{LocalBucket, SiteError, reason};

/// The rule that sends the changes of clients to the source of a migration.
#[derive(Clone, Debug)]
pub struct WriteBackRule {
    pub remote: String,
    /// The bucket's name at the source.
    pub bucket: String,
    pub migration: MigrationId,
    pub local_prefix: String,
    pub remote_prefix: String,
}

/// Adds a write-back rule, which covers every later change. A repeat changes nothing.
///
/// # Errors
/// `Invalid` if the bucket has another rule for that destination.
#[boxed]
pub async fn add_write_back(
    replication: &Replication,
    bucket: BucketId,
    rule: &WriteBackRule,
) -> Result<(), RulesError> {
    let WriteBackRule { remote, bucket: name, migration, local_prefix, remote_prefix } = rule.clone();
    let new = NewRule {
        destination: address(&remote, &name),
        prefixes: vec![local_prefix.clone()],
        removals: true,
        write_back: Some(WriteBack { migration, local_prefix, remote_prefix, ..WriteBack::default() }),
        ..NewRule::default()
    };
    rules::change(replication.session(), bucket, replication.deadline(), |rules| rules.add(new.clone())).await
}

/// Returns the names of the buckets that have an enabled rule for a remote.
#[boxed]
pub async fn buckets_sending_to(replication: &Replication, remote: &str) -> Result<Vec<String>, SiteError> {
    let routes = routes_to(replication, &|destination| remote_of(destination) == Some(remote)).await?;
    let names: BTreeSet<_> = routes.iter().map(|(bucket, _)| bucket.address.name.clone()).collect();
    Ok(names.into_iter().collect())
}

/// Returns the routes of all buckets to the wanted destinations.
pub(super) async fn routes_to(
    replication: &Replication,
    is_wanted: &(dyn Fn(&BucketAddress) -> bool + Sync),
) -> Result<Vec<(Arc<LocalBucket>, Arc<ReplicationRoute>)>, SiteError> {
    let (client, mut seen, mut routes) = (replication.metadata(), BTreeSet::new(), Vec::new());
    for shard in client.data_shards(replication.deadline()).await? {
        for reader in client.readers_in(shard, None, replication.deadline()).await? {
            if is_wanted(&reader.row.destination)
                && seen.insert((reader.bucket, reader.id))
                && let Some(bucket) = replication.bucket_by_id(reader.bucket).await?
                && let Some(route) = bucket.route_to(&reader.row.destination).cloned()
            {
                routes.push((bucket, route));
            }
        }
    }
    Ok(routes)
}

/// Orders a comparison for each route to a remote that may have become another server.
#[boxed]
pub async fn resync_remote(replication: &Replication, remote: &str) -> Result<(), SiteError> {
    resync(replication, &|destination| remote_of(destination) == Some(remote)).await
}

async fn resync(
    replication: &Replication,
    is_wanted: &(dyn Fn(&BucketAddress) -> bool + Sync),
) -> Result<(), SiteError> {
    for (bucket, route) in routes_to(replication, is_wanted).await? {
        let gap =
            OpenGap { bucket: bucket.view.id, reader: route.reader, cause: GapCause::Resync, ..OpenGap::default() };
        replication.metadata().open_gap(gap, replication.deadline()).await?;
    }
    Ok(())
}

pub struct Prepared {
    pub created: bool,
    /// Whether the source has object lock and the destination lacks it.
    pub drops_locks: bool,
    /// Whether a new destination has objects, and no versioning that would keep them.
    pub replaces_objects: bool,
    pub has_versioning: bool,
    /// Whether the destination has a default encryption; `None` if it does not show that setting.
    pub encrypts: Option<bool>,
}

/// Creates the destination if it is missing, and turns its versioning on if `source` has versioning. A rule that
/// sends only delete markers `needs_markers`, because without versioning a delete would destroy the copy. The routes
/// that already lead to a missing destination send their versions again.
#[boxed]
pub async fn prepare(
    replication: &Replication,
    source: &LocalBucket,
    destination: &BucketAddress,
    needs_markers: bool,
) -> Result<Prepared, SiteError> {
    let (bucket, settings) = (client_of(replication, destination).await?, &source.row.settings);
    let permit = replication.metadata().permit_outside(&Partner::Remote, replication.deadline()).await?;
    let created = !exists(replication, destination).await?;
    if created {
        let creation = match create(&bucket, &permit, settings.object_lock).await {
            Err(error) if settings.object_lock && error.is_not_implemented() => create(&bucket, &permit, false).await,
            result => result,
        };
        creation.map_err(|error| failed(reason::DST_BUCKET_NOT_FOUND, &error))?;
    }
    require_other_bucket(&bucket, source).await?;
    let needs_versions = needs_markers
        || settings.versioning == VersioningMode::Enabled
        || (created && settings.versioning != VersioningMode::Off);
    if needs_versions && !has_versioning(&bucket).await? {
        let mut xml = XmlWriter::new("VersioningConfiguration");
        xml.text("Status", "Enabled");
        let call = Call::change(&permit, Writing::PutVersioning, "").body_with_md5(xml.finish().into());
        bucket.send(&call).await.map_err(|error| failed(reason::DST_BUCKET_UNVERSIONED, &error))?;
    }
    if created {
        resync(replication, &|other| other == destination).await?;
    }
    let has_versioning = has_versioning(&bucket).await.unwrap_or(false);
    if needs_markers && !has_versioning {
        let message = "--delete-markers needs versioning at the remote, or each delete would destroy its copy";
        return Err(SiteError::refused(reason::DST_BUCKET_UNVERSIONED, message));
    }
    let first = ListQuery { max: 1, ..ListQuery::default() };
    let replaces_objects = !created
        && source.route_to(destination).is_none()
        && bucket.list(first, None).await.is_ok_and(|page| !page.entries.is_empty())
        && !has_versioning;
    let encryption = bucket.document("encryption").await.ok();
    let encrypts = encryption.map(|document| document.is_some_and(|text| text.contains("SSEAlgorithm")));
    let drops_locks = settings.object_lock && !has_locks(&bucket).await?;
    Ok(Prepared { created, drops_locks, replaces_objects, has_versioning, encrypts })
}

async fn create(bucket: &RemoteBucket, permit: &OutsidePermit, has_lock: bool) -> Result<(), CallError> {
    let mut call = Call::change(permit, Writing::CreateBucket, "");
    if has_lock {
        call = call.header("x-amz-bucket-object-lock-enabled", "true");
    }
    // AWS refuses to be told its default region, and demands every other one.
    if bucket.region() != "us-east-1" {
        let mut xml = XmlWriter::new("CreateBucketConfiguration");
        xml.text("LocationConstraint", &bucket.region());
        call = call.body_with_md5(xml.finish().into());
    }
    match bucket.send(&call).await {
        Err(error) if !error.has_code("BucketAlreadyOwnedByYou") => Err(error),
        _ => Ok(()),
    }
}

/// Checks that `source` can replicate to `destination` as it is.
#[boxed]
pub(crate) async fn check_destination(
    replication: &Replication,
    source: &BucketAddress,
    destination: &BucketAddress,
) -> Result<(), SiteError> {
    let source = replication.bucket(source).await?.ok_or(SiteError::SourceChanged)?;
    let bucket = client_of(replication, destination).await?;
    if !exists(replication, destination).await? {
        return Err(SiteError::refused(reason::DST_BUCKET_NOT_FOUND, "Destination bucket must exist."));
    }
    if source.view.versioning == VersioningMode::Enabled && !has_versioning(&bucket).await? {
        return Err(SiteError::refused(
            reason::DST_BUCKET_UNVERSIONED,
            "Destination bucket must have versioning enabled.",
        ));
    }
    require_other_bucket(&bucket, &source).await
}

pub(super) async fn require_other_bucket(bucket: &RemoteBucket, source: &LocalBucket) -> Result<(), SiteError> {
    if bucket.identity().await.map_err(|error| SiteError::unavailable(&error))? == Some(identity_of(source)) {
        let message = "Destination bucket cannot be the same as the source bucket.";
        return Err(SiteError::refused(reason::DST_PUT_NOT_PERMITTED, message));
    }
    Ok(())
}

pub(super) fn identity_of(bucket: &LocalBucket) -> BucketIdentity {
    BucketIdentity { cluster: bucket.address.cluster, bucket: bucket.view.id }
}

/// Asks with a GET, because only an answer with a body tells a missing bucket from a proxy's page.
#[boxed]
pub(crate) async fn exists(replication: &Replication, destination: &BucketAddress) -> Result<bool, SiteError> {
    let bucket = client_of(replication, destination).await?.with_retry(Retry::UnlessThrottled);
    match bucket.document("versioning").await {
        Err(error) if error.has_code("NoSuchBucket") => Ok(false),
        Err(error) if error.fault() != Fault::Refused => Err(SiteError::unavailable(&error)),
        _ => Ok(true),
    }
}

pub(super) async fn client_of(
    replication: &Replication,
    destination: &BucketAddress,
) -> Result<RemoteBucket, SiteError> {
    Ok(replication.remotes.bucket(remote_of(destination).unwrap_or_default(), &destination.name).await?)
}

pub(super) async fn has_versioning(bucket: &RemoteBucket) -> Result<bool, SiteError> {
    Ok(setting(bucket, "versioning").await?.value("Status") == Some("Enabled"))
}

pub(super) async fn has_locks(bucket: &RemoteBucket) -> Result<bool, SiteError> {
    Ok(setting(bucket, "object-lock").await?.value("ObjectLockEnabled") == Some("Enabled"))
}

async fn setting(bucket: &RemoteBucket, name: &str) -> Result<Element, SiteError> {
    let text = bucket.document(name).await;
    let text = text.map_err(|error| SiteError::Unavailable(format!("the remote's ?{name} cannot be read: {error}")))?;
    Ok(text.and_then(|text| Element::parse(&text)).unwrap_or_default())
}
