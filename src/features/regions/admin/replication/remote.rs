//! Implements `cairn admin replication enable` for a bucket on a remote. Such a bucket takes no part in a failover.

use cairn_catalog::rows::{BucketAddress, SOURCE_DOCUMENT};
use cairn_model::Model;
use cairn_model::admin::AdminError;
use cairn_model::buckets::Migration;
use cairn_replication::remote::{self, Prepared};
use cairn_replication::rules::{Rule, Rules};
use cairn_replication::site::LocalBucket;
use cairn_replication::status::{RouteState, RouteStatus};
use cairn_runtime::boxed;
use cairn_types::ConfigVersion;
use cairn_types::record::Record;

use super::enable::describe_skipped_replicas;
use super::{BackupFacts, ReplicationEnabled, ReplicationMode, RouteChoice};
use crate::pairs::places::{BucketReference, Pair};
use crate::pairs::rules::{RuleOptions, add_rule, new_rule};

/// Returns the destination if `choice` has the form `REMOTE/BUCKET`. The name of a region has no slash.
#[boxed]
pub(super) async fn destination(model: &Model, choice: &RouteChoice) -> Result<Option<BucketAddress>, AdminError> {
    let Some(to) = &choice.region else { return Ok(None) };
    let Some((name, bucket)) = to.split_once('/') else {
        if model.replication().regions.named(to).await?.is_none() && model.remotes().get(to).await.is_ok() {
            return Err(AdminError::Refused(format!("'{to}' is a remote: name its bucket, as in --to {to}/BUCKET")));
        }
        return Ok(None);
    };
    if choice.other_bucket.is_some() {
        return Err(AdminError::Protected("--to REMOTE/BUCKET names the bucket already: leave --bucket out"));
    }
    if bucket.contains('/') {
        let reason =
            format!("{bucket:?} is not a valid bucket name: the copies keep their keys, so --to takes no prefix");
        return Err(AdminError::Refused(reason));
    }
    model.remotes().bucket(name, bucket).await.map_err(|error| AdminError::Refused(error.to_string()))?;
    Ok(Some(remote::address(name, bucket)))
}

#[boxed]
pub(super) async fn enable(
    model: &Model,
    source: &LocalBucket,
    there: &BucketAddress,
    mode: ReplicationMode,
    options: &RuleOptions,
) -> Result<ReplicationEnabled, AdminError> {
    if mode != ReplicationMode::OneWay {
        return Err(AdminError::Protected("--two-way and --one-writer need a linked region, not a remote"));
    }
    // Refuse bad options before anything has changed.
    let rule = new_rule(model, source, there, options).await?;
    let mut rules = Rules::of_documents(&source.documents).unwrap_or_default();
    let earlier_options = options_of(&rules, there);
    rules.add(rule.clone()).map_err(|error| AdminError::Refused(error.message.to_string()))?;
    let from = migrates_from(source);
    if let Some(obstacle) =
        remote::obstacle_to_rule(model.replication(), source, from.as_ref(), there, &rule.prefixes).await?
    {
        return Err(AdminError::Refused(obstacle));
    }
    let Prepared { created, drops_locks, replaces_objects, has_versioning, encrypts } =
        remote::prepare(model.replication(), source, there, options.delete_markers && !options.deletes).await?;
    let sends_markers = options.delete_markers || options.deletes;
    add_rule(model, source, rule).await?;
    Ok(ReplicationEnabled {
        source: BucketReference::of(model, &source.address).await?,
        destination: BucketReference::of(model, there).await?,
        created,
        two_way: false,
        one_writer: false,
        existing: options.existing,
        owner_problem: None,
        skipped_replicas: describe_skipped_replicas(model, Pair { here: &source.address, there }).await?,
        replaces_kms_keys: false,
        drops_locks,
        replaces_objects,
        backup: Some(BackupFacts { sends_markers, has_versioning, encrypts }),
        earlier_options: earlier_options.filter(|earlier| Some(earlier) != options_of(&rules, there).as_ref()),
    })
}

/// Returns the options of the enabled rules for a bucket on a remote, as flags; `None` if there is no such rule.
pub(super) fn options_of(rules: &Rules, there: &BucketAddress) -> Option<String> {
    let chosen =
        rules.rules.iter().filter(|rule| rule.destination == *there && rule.is_to_remote() && rule.s3.is_enabled());
    chosen.map(flags_of).reduce(|all, next| format!("{all}; {next}"))
}

fn flags_of(rule: &Rule) -> String {
    let filter = rule.own_filter(ConfigVersion::default());
    let switches = [
        rule.options.write_back.is_some().then_some("--write-back"),
        filter.existing.then_some("--existing"),
        filter.removals.then_some("--deletes"),
        (filter.markers && !filter.removals).then_some("--delete-markers"),
    ];
    let prefixes = filter.prefixes.iter().map(|prefix| format!("--prefix {prefix:?}"));
    let flags: Vec<_> = switches.into_iter().flatten().map(str::to_owned).chain(prefixes).collect();
    if flags.is_empty() { "none".to_owned() } else { flags.join(" ") }
}

/// Drops a proof from before a backfill, or before a comparison that has found differences. That proof may be about a
/// narrower rule, or about a bucket that the remote has lost since.
pub(super) fn drop_outdated_proof(status: &mut RouteStatus) {
    if status.state == RouteState::Backfill || status.proven_equal_at_ms < status.compared_at_ms {
        status.proven_equal_at_ms = None;
    }
}

fn migrates_from(bucket: &LocalBucket) -> Option<BucketAddress> {
    let migration = Migration::decode(bucket.document(SOURCE_DOCUMENT)?.clone()).ok()?;
    migration.source.as_s3().map(|from| remote::address(&from.remote, &from.bucket))
}
