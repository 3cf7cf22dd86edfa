//! `cairn migrate plan`: shows what `start` would do.

use std::io::IsTerminal;

use anyhow::Result;
use cairn_migration::plan::{BucketPlan, Concern, MigrationPlan, PlanMigration};
use cairn_text::output::{OutputFormat, printable, table};
use clap::{ArgMatches, Command};

use super::{flag, limit_arguments, places};
use crate::admin::arguments::api_command;
use crate::admin::signed_client::SignedClient;

pub(super) const CLOSING: &str = "\
A listing does not show SSE-C objects, objects that the remote's key may not read, or metadata above Cairn's limits.
The migration sets these aside. Incomplete multipart uploads are not copied.
Nothing was changed.
";

pub(super) fn command() -> Command {
    api_command("plan", "Counts what `start` would copy, names what cannot be kept, and changes nothing")
        .args(places::arguments())
        .arg(flag("write-back", "accepted as in `start`, without effect on the plan"))
        .arg(flag("again", "accepted as in `start`, without effect on the plan"))
        .args(limit_arguments())
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let mut call = PlanMigration {
        selection: places::selection(matches)?,
        requests_per_second: matches.get_one("requests").copied(),
        from: None,
    };
    let mut plan = client.call(&call)?;
    while plan.next.is_some() {
        call.from = plan.next.take();
        plan.extend(client.call(&call)?);
        if std::io::stderr().is_terminal() {
            let listed: u64 = plan.buckets.iter().map(|bucket| bucket.versions + bucket.left_out).sum();
            eprint!("\r{listed} versions listed{}", if plan.next.is_some() { "" } else { "\n" });
        }
    }
    if matches.get_flag("write-back") {
        plan.notes.push("With --write-back, a delete in Cairn also deletes at the source.".to_owned());
    }
    output.print(&plan, text)
}

fn text(plan: &MigrationPlan) -> String {
    let row = |source: String, target: String, buckets: &[BucketPlan]| {
        let sum = |count: fn(&BucketPlan) -> u64| buckets.iter().map(count).fold(0, u64::saturating_add).to_string();
        [
            source,
            target,
            sum(|one| one.keys),
            sum(|one| one.versions),
            sum(|one| one.delete_markers),
            sum(|one| one.bytes),
        ]
    };
    let mut rows = Vec::new();
    for bucket in &plan.buckets {
        let target = printable(&bucket.target) + if bucket.target_exists { "" } else { " (new)" };
        rows.push(row(printable(&bucket.source), target, std::slice::from_ref(bucket)));
    }
    if rows.len() > 1 {
        rows.push(row("total".to_owned(), String::new(), &plan.buckets));
    }
    let left_out = plan.notes.iter().map(|note| format!("\n{}\n", printable(note)));
    let notes: String = plan.buckets.iter().map(notes).chain(left_out).collect();
    let notes =
        notes + &super::verify::reservations(plan.buckets.iter().map(|one| (&one.target[..], &one.reservations[..])));
    format!("{}{notes}\n{CLOSING}", table(["SOURCE", "TARGET", "KEYS", "VERSIONS", "DELETE MARKERS", "BYTES"], &rows))
}

fn notes(bucket: &BucketPlan) -> String {
    let mut notes = remarks(bucket);
    notes.extend(bucket.effects.iter().map(|effect| format!("cannot be undone: {}", effect.text)));
    if notes.is_empty() {
        String::new()
    } else {
        format!("\n{}:\n  {}\n", printable(&bucket.source), notes.join("\n  "))
    }
}

pub(super) fn remarks(bucket: &BucketPlan) -> Vec<String> {
    let mut notes: Vec<_> = bucket.settings.iter().map(ToString::to_string).collect();
    notes.extend((bucket.left_out > 0).then(|| format!("versions that the options leave out: {}", bucket.left_out)));
    let is_whole = bucket.left_out == 0 && bucket.source.matches('/').count() == 1;
    let nothing = if is_whole { "the source has no object" } else { super::status::NOTHING_SELECTED };
    notes.extend((bucket.versions == 0).then(|| nothing.to_owned()));
    for (concern, affected) in &bucket.concerns {
        let meaning = match concern {
            Concern::InvalidKey => "versions that are set aside, because Cairn refuses their key",
            Concern::Unreadable => "links and other entries that cannot be read, and are set aside",
            Concern::Archived => "archived versions, which are set aside unless they are restored",
            Concern::UnknownClass => "versions of an unknown class, which get the default class",
            Concern::OtherId => "versions that get another id, because requests could not name theirs",
            Concern::UnknownSize => "objects of unknown size, which BYTES does not include",
            Concern::InTarget => "keys that the target has already, whose objects there stay current",
        };
        notes.push(format!("{meaning}: {} ({})", affected.count, affected.first_keys.join(", ")));
    }
    notes.extend(bucket.obstacle.iter().map(|obstacle| format!("`start` would be refused: {obstacle}")));
    notes
}
