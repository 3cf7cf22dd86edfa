//! The commands of `cairn admin replication`. A *route* is the replication from one source bucket to one destination
//! bucket.

use std::collections::BTreeSet;
use std::mem;

use anyhow::{Result, bail};
use cairn_regions::admin::replication::{
    AcceptReplication, BackupFacts, ChangeReplication, Direction, EnableReplication, ListDirections,
    ListReplicationFailures, ListedDirection, ReplicationEnabled, ReplicationFailure, ReplicationFailureList,
    ReplicationMode, RouteAction, RouteChoice, RouteInfo, RouteList, ShowReplication, VerifyIdentities,
    VerifyReplication,
};
use cairn_regions::admin::{BucketReference, RuleOptions};
use cairn_replication::compare::{ComparisonOptions, Difference, Progress, Tally};
use cairn_replication::coverage::{
    FETCH_BACK_REMEDY, SKIPPED_REPLICAS_REMEDY, SkippedReplicas, explain_different_bodies,
};
use cairn_text::output::{OutputFormat, fields, printable, table};
use cairn_types::{MIB, UnixMillis};
use clap::{Arg, ArgAction, ArgMatches, Command};
use serde::Serialize;

use super::arguments::{api_command, required};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let to = || Arg::new("region").long("to").value_name("REGION");
    let other = || Arg::new("other").long("bucket").value_name("BUCKET");
    let of_routes = |name, about| {
        api_command(name, about).args([
            bucket_argument().required(true),
            to().help("only the replication with this region, or to this REMOTE/BUCKET"),
            other().help("only the replication with this other bucket; :BUCKET for the one without a namespace"),
        ])
    };
    let enable = api_command("enable", "Replicates a bucket. Creates the other bucket, and turns needed versioning on")
        .args([
            bucket_argument().required(true),
            to().required_unless_present("other")
                .help("the linked region of the other bucket, or REMOTE/BUCKET [default: this cluster]"),
            other().help("name of the other bucket [default: the same name]"),
            flag("existing", "also replicate the versions that exist already"),
            flag("two-way", "let both buckets take writes, and replicate them to each other"),
            flag("one-writer", "replicate both ways, but let the other region refuse writes until a failover")
                .conflicts_with("two-way"),
            flag("deletes", "also replicate deletes by version id. A remote then also gets plain deletes"),
            flag("delete-markers", "send plain deletes to a remote as delete markers, which destroy no copy"),
            Arg::new("prefix")
                .long("prefix")
                .value_name("PREFIX")
                .action(ArgAction::Append)
                .help("replicate only keys with this prefix; may be given up to ten times"),
        ]);
    let accept = api_command(
        "accept",
        "Lets another region pair its bucket with an existing bucket, in both directions",
    )
    .args([
        bucket_argument().required(true),
        Arg::new("region")
            .long("from")
            .value_name("REGION")
            .required(true)
            .help("the linked region; with --revoke, also the cluster id of a removed one"),
        other().help("name of the bucket in that region; :BUCKET if it has no namespace [default: the same name]"),
        flag("revoke", "undo `accept`, and end the failover. Rules stay, unless that region created the bucket"),
    ]);
    let verify = of_routes("verify", "Compares a bucket with its replicas, and exits with status 1 if they differ")
        .args([
            flag("deep", "also read and compare all bodies"),
            flag("repair", "send the versions that are missing or outdated; with --deep, also replace lost bodies"),
            flag("fetch-back", "also copy the versions to this bucket that are only at the destination")
                .requires("repair"),
        ]);
    Command::new("replication")
        .about("Manages the replication of buckets")
        .subcommand_required(true)
        .subcommand(enable)
        .subcommand(accept)
        .subcommand(api_command("status", "Shows how far behind the destinations are").arg(bucket_argument()))
        .subcommand(verify)
        .subcommand(of_routes("failures", "Lists the versions that were set aside, with the reason"))
        .subcommand(of_routes("pause", "Stops sending. Changes are still recorded, and are sent after `resume`"))
        .subcommand(of_routes("resume", "Sends again after `pause`"))
        .subcommand(of_routes(
            "resync",
            "Compares the bucket with its destination, and repairs the destination, in the background",
        ))
        .subcommand(of_routes("disable", "Removes the rules of this bucket. The destination keeps its replicas"))
}

fn bucket_argument() -> Arg {
    Arg::new("bucket").value_name("BUCKET").help("a bucket of this cluster; NAMESPACE:BUCKET if it has a namespace")
}

fn flag(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).action(ArgAction::SetTrue).help(help)
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let optional = |name| matches.get_one::<String>(name).cloned();
    if verb == "status" {
        return output.print(&all_routes(client, optional("bucket"))?, routes_text);
    }
    let bucket = required(matches, "bucket").to_owned();
    let routes = RouteChoice { bucket, region: optional("region"), other_bucket: optional("other") };
    let action = match verb {
        "enable" => {
            let deletes = matches.get_flag("deletes");
            return output.print(&client.call(&enabling(routes, matches))?, |enabled| enabled_text(enabled, deletes));
        }
        "accept" => {
            let allow = !matches.get_flag("revoke");
            let text = format!("The replication of {routes} is {}.\n", if allow { "accepted" } else { "refused" });
            return output.print(&client.call(&AcceptReplication { route: routes, allow })?, |_| text);
        }
        "verify" => {
            let [deep, repair, fetch_back] = ["deep", "repair", "fetch-back"].map(|name| matches.get_flag(name));
            let verified = verify(client, routes, ComparisonOptions { deep, repair, fetch_back })?;
            let limit = if deep { "not tested: whether the KMS keys of each side still open the bodies\n" } else { "" };
            output.print(&verified, |verified| format!("{limit}{}", verified_text(verified)))?;
            return if verified.equal { Ok(()) } else { bail!("the bucket and its replicas differ") };
        }
        "failures" => return output.print(&all_failures(client, &routes)?, failures_text),
        "pause" => RouteAction::Pause,
        "resume" => RouteAction::Resume,
        "resync" => RouteAction::Resync,
        "disable" => {
            // Only the text needs the earlier routes, so a failure here must not stop the command.
            let before = all_routes(client, Some(routes.bucket.clone())).unwrap_or_default();
            let after = client.call(&ChangeReplication { routes: routes.clone(), action: RouteAction::Disable })?;
            let is_gone = |old: &&RouteInfo| after.routes.iter().all(|kept| kept.destination != old.destination);
            let stopped: Vec<_> = before.routes.iter().filter(is_gone).collect();
            return output.print(&after, |after| disabled_text(&routes, &stopped, after));
        }
        other => unreachable!("clap knows no admin replication {other}"),
    };
    output.print(&client.call(&ChangeReplication { routes, action })?, routes_text)
}

fn enabling(route: RouteChoice, matches: &ArgMatches) -> EnableReplication {
    let mode = match () {
        () if matches.get_flag("one-writer") => ReplicationMode::OneWriter,
        () if matches.get_flag("two-way") => ReplicationMode::TwoWay,
        () => ReplicationMode::OneWay,
    };
    let options = RuleOptions {
        existing: matches.get_flag("existing"),
        prefixes: matches.get_many("prefix").into_iter().flatten().cloned().collect(),
        deletes: matches.get_flag("deletes"),
        delete_markers: matches.get_flag("delete-markers"),
    };
    EnableReplication { route, mode, options }
}

fn enabled_text(enabled: &ReplicationEnabled, deletes: bool) -> String {
    let ReplicationEnabled { source, destination, .. } = enabled;
    let lines = [
        enabled.created.then(|| format!("Created the bucket {destination}.")),
        Some(format!("Replicating {source} to {destination}{}.", if enabled.two_way { ", and back" } else { "" })),
        enabled.earlier_options.as_ref().map(|earlier| {
            format!("Warning: the options of this command replace those of the earlier rule: {}.", printable(earlier))
        }),
        enabled.one_writer.then(|| "Only this region takes writes until a failover.".to_owned()),
        (enabled.one_writer && !deletes).then(|| {
            "Warning: a version that is deleted by its id stays in the other region, and can be the latest again after \
             a failover. To replicate such deletes, add --deletes."
                .to_owned()
        }),
        (!enabled.existing)
            .then(|| "Versions that exist already are left out. To send them, add --existing.".to_owned()),
        destination.remote.is_some().then(|| deletes_text(enabled.backup, deletes).to_owned()),
        destination.remote.is_some().then(|| encryption_text(enabled)),
        enabled
            .drops_locks
            .then(|| format!("Warning: {destination} has no object lock, so the copies are not locked.")),
        enabled.replaces_objects.then(|| {
            format!("Warning: {destination} has objects and no versioning. A copy replaces an older object of its key.")
        }),
        enabled.owner_problem.as_ref().map(|problem| format!("Warning: {problem}.")),
        (enabled.skipped_replicas.as_ref()).map(|what| format!("Not replicated: {what}; {SKIPPED_REPLICAS_REMEDY}.")),
        enabled.replaces_kms_keys.then(|| {
            format!(
                "The bucket {destination} has another owner, so replicas of objects with a KMS key get that owner's \
                 key `default`. They stay readable if you disable or delete the original key. Objects with a transit \
                 key are set aside, unless that owner may use the key."
            )
        }),
        Some(format!("To watch it, run: cairn admin replication status {}", source.bucket)),
    ];
    lines.into_iter().flatten().map(|line| line + "\n").collect()
}

/// Says what a delete does at a remote. An older server sends no facts, and ignores `--delete-markers`.
fn deletes_text(backup: Option<BackupFacts>, deletes: bool) -> &'static str {
    match backup {
        Some(BackupFacts { has_versioning: false, .. }) if deletes => {
            "Each delete also destroys the copy at the remote, so a restore cannot undo it."
        }
        _ if deletes => {
            "A delete by version id also destroys the copy at the remote. To send only delete markers, use \
             --delete-markers in place of --deletes."
        }
        Some(BackupFacts { sends_markers: true, .. }) => {
            "A delete becomes a delete marker at the remote, which keeps every version. Deletes by version id are not \
             sent."
        }
        _ => {
            "Deleted objects stay at the remote, so a restore brings them back. To mark them as deleted there, add \
             --delete-markers. To delete them there too, add --deletes."
        }
    }
}

fn encryption_text(ReplicationEnabled { destination, backup, .. }: &ReplicationEnabled) -> String {
    let there = match backup.and_then(|backup| backup.encrypts) {
        Some(true) => "encrypts them with its own default key",
        Some(false) => "has no default encryption",
        None => "does not show whether it encrypts them",
    };
    format!(
        "Objects with SSE-S3 or SSE-KMS arrive as plain text, and {destination} {there}. Objects with SSE-C are not \
         sent."
    )
}

fn disabled_text(routes: &RouteChoice, stopped: &[&RouteInfo], left: &RouteList) -> String {
    if !stopped.is_empty() && stopped.iter().all(|route| route.destination.remote.is_some()) {
        let line = |RouteInfo { source, destination, .. }: &RouteInfo| {
            format!("Stopped the replication of {source}. {destination} keeps its copies, and gets no more changes.\n")
        };
        return stopped.iter().copied().map(line).collect();
    }
    let warning = |other: &BucketReference| {
        // Both commands name this bucket, with a colon even if it has no namespace. Otherwise they could hit a third
        // bucket.
        let here = if routes.bucket.contains(':') { routes.bucket.clone() } else { format!(":{}", routes.bucket) };
        let there = &other.bucket;
        let by_id = left.cluster.as_ref().map(|id| format!("If it has removed the link, REGION is {id}.\n"));
        let by_id = by_id.unwrap_or_default();
        format!(
            "{other} may still be paired and refuse writes, because its region has not confirmed the change.\n\
             If that region still runs, end the pair there, unless you have done so.\n\
             REGION is its name for this cluster.\n{by_id}  \
             cairn admin replication disable {there} --to REGION --bucket {here}\n\
             If that command finds no replication, run:\n  \
             cairn admin replication accept {there} --from REGION --bucket {here} --revoke\n"
        )
    };
    let outcome = match left.still_paired.as_slice() {
        [] => "Both buckets take writes now, and a failover no longer moves them.\n\
               Run `disable` for the other bucket too if it has a rule for the way back, or if its region is away.\n"
            .to_owned(),
        others => others.iter().map(warning).collect(),
    };
    format!("Stopped the replication of {routes}. The other bucket keeps its replicas.\n{outcome}")
}

pub(super) fn all_routes(client: &SignedClient, bucket: Option<String>) -> Result<RouteList> {
    let mut list = client.call(&ShowReplication { bucket: bucket.clone(), after: None })?;
    while let after @ Some(_) = list.next {
        let page = client.call(&ShowReplication { bucket: bucket.clone(), after })?;
        list.routes.extend(page.routes);
        list.next = page.next;
    }
    list.routes.sort_by(|one, other| one.source.bucket.cmp(&other.source.bucket));
    Ok(list)
}

fn routes_text(list: &RouteList) -> String {
    if list.routes.is_empty() {
        return "No rule replicates from here.\n".to_owned();
    }
    list.routes.iter().map(route_text).collect::<Vec<_>>().join("\n")
}

fn route_text(RouteInfo { source, destination, options, status }: &RouteInfo) -> String {
    let mib = |bytes: u64| format!("{:.1} MiB", bytes as f64 / MIB as f64);
    let time = |millis: Option<u64>| millis.map_or_else(|| "never".to_owned(), |millis| UnixMillis(millis).to_string());
    let reason = status.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    let hint = format!(" (see `cairn admin replication failures {}`)", source.bucket);
    let options = options.as_ref().map(|options| format!(" (options: {})", printable(options))).unwrap_or_default();
    fields(&[
        ("replication", &format!("{source} to {destination}{options}")),
        ("state", &format!("{}{reason}", status.state)),
        ("lag", &format!("{:.1} s, {} versions, {}", status.lag_seconds, status.lag_versions, mib(status.lag_bytes))),
        ("rate", &format!("{:.1} versions/s, {}/s", status.versions_per_second, mib(status.bytes_per_second as u64))),
        ("caught up in", &status.catch_up_seconds.map_or_else(|| "-".to_owned(), |seconds| format!("{seconds:.0} s"))),
        ("set aside", &format!("{}{}", status.set_aside, if status.set_aside > 0 { &hint } else { "" })),
        ("last resync", &time(status.compared_at_ms)),
        ("proven equal", &time(status.proven_equal_at_ms)),
    ])
}

fn all_failures(client: &SignedClient, routes: &RouteChoice) -> Result<ReplicationFailureList> {
    let mut list = client.call(&ListReplicationFailures { routes: routes.clone(), after: None })?;
    while let after @ Some(_) = list.next.take() {
        let page = client.call(&ListReplicationFailures { routes: routes.clone(), after })?;
        list.failures.extend(page.failures);
        list.next = page.next;
    }
    Ok(list)
}

fn failures_text(list: &ReplicationFailureList) -> String {
    if list.failures.is_empty() {
        return "Nothing is set aside.\n".to_owned();
    }
    let row = |failure: &ReplicationFailure| {
        let ReplicationFailure { destination, key, version_id, reason, attempts, next_try, .. } = failure.clone();
        [destination.to_string(), printable(&key), version_id, printable(&reason), attempts.to_string(), next_try]
    };
    let rows: Vec<_> = list.failures.iter().map(row).collect();
    let explain = |failure: &ReplicationFailure| printable(&format!("{}: {}", failure.reason, failure.explanation));
    let explanations: BTreeSet<_> = list.failures.iter().map(explain).collect();
    let table = table(["DESTINATION", "KEY", "VERSION", "REASON", "ATTEMPTS", "NEXT TRY"], &rows);
    format!("{table}\n{}\n", Vec::from_iter(explanations).join("\n"))
}

/// The result of `verify`.
#[derive(Serialize)]
struct Verified {
    equal: bool,
    directions: Vec<VerifiedDirection>,
    /// The differences between the regions in the carried accounts (those that exist in both regions), including their
    /// users, keys and policies.
    identities: Vec<String>,
}

#[derive(Serialize)]
struct VerifiedDirection {
    #[serde(flatten)]
    direction: Direction,
    #[serde(flatten)]
    tally: Tally,
    /// Descriptions of the kinds of versions that the replication rules do not select. Such versions are not compared.
    left_out: Vec<String>,
}

fn verify(client: &SignedClient, routes: RouteChoice, options: ComparisonOptions) -> Result<Verified> {
    let mut directions = Vec::new();
    for ListedDirection { direction, mut left_out } in client.call(&ListDirections { routes: routes.clone() })? {
        if let Some(tally) = compare(client, &direction, options)? {
            let (counted, is_complete) = (tally.skipped_replicas.unwrap_or(0), tally.skipped_replicas.is_some());
            left_out.extend(SkippedReplicas { counted, is_complete }.words());
            directions.push(VerifiedDirection { direction, tally, left_out });
        }
    }
    if directions.is_empty() {
        bail!("there is no replication of {routes}: see `cairn admin replication status`");
    }
    let identities = client.call(&VerifyIdentities { routes, repair: options.repair })?;
    let equal = identities.is_empty() && directions.iter().all(|verified| verified.tally.is_equal());
    Ok(Verified { equal, directions, identities })
}

/// Compares the source and the destination of one direction of replication. Each request compares a portion of the
/// versions, and returns the progress from which the next request continues. Returns `None` if no rule replicates in
/// this direction.
fn compare(client: &SignedClient, direction: &Direction, options: ComparisonOptions) -> Result<Option<Tally>> {
    let (mut progress, mut differences) = (Progress::default(), Vec::new());
    while !progress.is_done {
        let Some(next) = client.call(&VerifyReplication { direction: direction.clone(), options, progress })? else {
            return Ok(None);
        };
        progress = next;
        differences.extend(mem::take(&mut progress.tally.differences));
    }
    Ok(Some(Tally { differences, ..progress.tally }))
}

fn verified_text(verified: &Verified) -> String {
    let directions = verified.directions.iter().map(direction_text);
    let identities = verified.identities.iter().map(|difference| format!("identity: {}\n", printable(difference)));
    let in_flight: u64 = verified.directions.iter().map(|verified| verified.tally.in_flight).sum();
    let is_partial = verified.directions.iter().any(|VerifiedDirection { tally, left_out, .. }| {
        !left_out.is_empty() || tally.noted > 0 || tally.left_out.is_some_and(|count| count > 0)
    });
    let equal = if is_partial { "equal within the rules" } else { "equal" };
    let has_way_back = |to: &Direction| {
        let mut directions = verified.directions.iter().map(|verified| &verified.direction);
        directions.any(|back| back.source == to.destination && back.destination == to.source)
    };
    let one_way = verified.directions.iter().map(|verified| &verified.direction).filter(|to| !has_way_back(to));
    let own_writes = one_way.map(|to| format!("not compared: any versions that clients wrote to {}\n", to.destination));
    let verdict = match (verified.equal, in_flight) {
        (true, 0) => format!("{equal}\n"),
        (true, _) => format!("{equal}, apart from {in_flight} changes in flight\n"),
        (false, _) => "not equal\n".to_owned(),
    };
    directions.chain(own_writes).chain(identities).chain([verdict]).collect()
}

fn direction_text(VerifiedDirection { direction, tally, left_out }: &VerifiedDirection) -> String {
    let (Direction { source, destination }, Tally { versions, in_flight, unequal, repaired, .. }) = (direction, tally);
    let mut text = format!(
        "{source} to {destination}: {versions} versions, {in_flight} in flight, {unequal} unequal, \
         {repaired} repaired\n"
    );
    text.extend(left_out.iter().map(|kind| format!("not replicated: {kind}\n")));
    if let Some(count @ 1..) = tally.left_out {
        text += &format!("not replicated: {count} versions that no rule selects\n");
    }
    if tally.changed_latest > 0 {
        text +=
            &format!("removed in only one bucket, and not behind a newer version: {} versions\n", tally.changed_latest);
    }
    if tally.extra > 0 {
        text += &format!("{} versions are only at the destination: {FETCH_BACK_REMEDY}\n", tally.extra);
    }
    if tally.unread_different_bodies > 0 {
        text += &format!("not compared: {}\n", explain_different_bodies(tally.unread_different_bodies));
    }
    if let Some(manifests) = &tally.manifests {
        text += &format!("not tested: {}\n", printable(&manifests.words()));
    }
    let row = |difference: &Difference| {
        let remark = if difference.repaired { "repaired" } else { difference.reason.as_deref().unwrap_or_default() };
        [&difference.key, &difference.version_id, difference.kind.words(), remark].map(printable)
    };
    if !tally.differences.is_empty() {
        text += &table(["KEY", "VERSION", "FINDING", ""], &tally.differences.iter().map(row).collect::<Vec<_>>());
    }
    // The server lists only the first differences, but counts all. Say how many are missing from the table.
    match unequal.saturating_add(tally.noted).saturating_sub(tally.differences.len() as u64) {
        0 => text,
        unnamed => format!("{text}and {unnamed} more\n"),
    }
}
