//! `cairn migrate verify`: compares a bucket with its source.

use anyhow::{Context as _, Result, ensure};
use cairn_migration::verify::{Bodies, Reservation, Summary, VerifyMigration};
use cairn_text::output::{OutputFormat, fields, printable, table};
use clap::{Arg, ArgAction, ArgMatches, Command};

use crate::admin::arguments::{api_command, option, required};
use crate::admin::signed_client::SignedClient;

pub(super) fn command() -> Command {
    api_command("verify", "Compares a bucket with its source, writes a report, and fails unless both are equal").args([
        Arg::new("bucket")
            .value_name("BUCKET")
            .required(true)
            .help("name of the bucket; NAMESPACE:BUCKET if it has a namespace"),
        Arg::new("deep").long("deep").action(ArgAction::SetTrue).help("also read every body on both sides"),
        option(
            "report",
            "BUCKET[/PREFIX]",
            "where to write the report; by default the owner's bucket cairn-reports-ACCOUNT_ID",
        ),
    ])
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let order = VerifyMigration {
        bucket: required(matches, "bucket").to_owned(),
        deep: matches.get_flag("deep"),
        report: matches.get_one("report").cloned(),
    };
    let list = super::wait::for_proof(client, client.call(&order)?)?;
    let summary =
        list.migrations.first().and_then(|line| line.proof.as_ref()).context("the comparison has no result")?;
    ensure!(summary.deep || !order.deep, "a comparison without --deep has taken the place of this one: try again");
    output.print(&list, |_| text(summary))?;
    ensure!(summary.equal, "the bucket and its source are not equal");
    Ok(())
}

/// Buckets that a reservation names before it only counts the others.
const NAMED_BUCKETS_MAX: usize = 3;

pub(super) fn text(summary: &Summary) -> String {
    text_without_reservations(summary) + &reservations([(&summary.bucket[..], &summary.reservations[..])])
}

/// Prints each reservation once. If there are several buckets, the line says which of them it concerns.
pub(super) fn reservations<'a>(buckets: impl IntoIterator<Item = (&'a str, &'a [Reservation])>) -> String {
    let buckets: Vec<_> = buckets.into_iter().collect();
    let mut merged: Vec<(&str, Vec<String>)> = Vec::new();
    for (bucket, reservations) in &buckets {
        for Reservation { text, .. } in *reservations {
            match merged.iter_mut().find(|(known, _)| known == text) {
                Some((_, names)) => names.push(printable(bucket)),
                None => merged.push((text, vec![printable(bucket)])),
            }
        }
    }
    let line = |(text, names): &(&str, Vec<String>)| {
        let whose = match names.len() {
            _ if buckets.len() == 1 => String::new(),
            count if count == buckets.len() => "all buckets: ".to_owned(),
            count if count <= NAMED_BUCKETS_MAX => format!("{}: ", names.join(", ")),
            count => format!("{} and {} more: ", names[..NAMED_BUCKETS_MAX].join(", "), count - NAMED_BUCKETS_MAX),
        };
        format!("  {whose}{}\n", printable(text))
    };
    let lines: String = merged.iter().map(line).collect();
    if lines.is_empty() { lines } else { format!("\nReservations:\n{lines}") }
}

pub(super) fn text_without_reservations(summary: &Summary) -> String {
    let counts = [
        (summary.adjusted, "adjusted"),
        (summary.left_out, "left out"),
        (summary.missing, "missing"),
        (summary.different, "different"),
        (summary.extra, "extra"),
        (summary.conflicts, "in conflict"),
        (summary.set_aside, "set aside"),
    ];
    let others: String =
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!(", {count} {word}")).collect();
    let Bodies { read_again, checksum, size_only } = summary.bodies;
    let mut lines = vec![
        ("result", summary.verdict()),
        ("source", format!("{}: {} versions, {} bytes", printable(&summary.source), summary.versions, summary.bytes)),
        ("versions", format!("{} matching{others}", summary.matching)),
        ("bodies", format!("{read_again} read again, {checksum} by checksum, {size_only} by size only")),
        ("keys changed by clients", summary.changed_by_clients.to_string()),
    ];
    lines.extend((summary.hidden.versions > 0).then(|| ("hidden copies", super::verdicts::hidden_cell(summary))));
    lines.extend((!summary.ways.is_empty()).then(|| ("source asked by", printable(&summary.ways.join(", ")))));
    lines.extend(summary.settings.iter().map(|setting| ("setting", setting.to_string())));
    lines.push(("report", format!("s3://{}", printable(&summary.report))));
    let text = fields(&Vec::from_iter(lines.iter().map(|(name, value)| (*name, value.as_str()))))
        + &super::restore::kept_text(summary);
    if summary.findings.is_empty() {
        return text;
    }
    let rows: Vec<_> =
        summary.findings.iter().cloned().map(|one| [one.result, one.key, one.version_id, one.detail]).collect();
    format!(
        "{text}\nThe first findings (the report has all):\n{}",
        table(["RESULT", "KEY", "VERSION", "DETAIL"], &rows)
    )
}
