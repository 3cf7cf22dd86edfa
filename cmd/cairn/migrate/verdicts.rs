//! Shows the proofs of many buckets at once, and runs `cairn migrate verify --all`.

use anyhow::{Result, ensure};
use cairn_admin::remote::ListRemotes;
use cairn_migration::admin::{MigrationLine, MigrationState};
use cairn_migration::hidden::{HiddenCopies, HiddenFate};
use cairn_migration::verify::{Summary, VerifyMigration};
use cairn_text::output::{OutputFormat, printable, table};
use clap::ArgMatches;

use super::batch::{self, Batch, conclude, remote_of};
use super::status::{self, rounded, state_word};
use super::{is_restore, verify, wait};
use crate::admin::signed_client::SignedClient;

/// Returns the place in `--report`. With `--all`, each bucket gets a folder there.
pub(super) fn report_place(matches: &ArgMatches, bucket: &str) -> Option<String> {
    let place = matches.get_one::<String>("report")?;
    let name = bucket.rsplit(':').next().unwrap_or(bucket);
    Some(if matches.get_flag("all") { format!("{}/{name}", place.trim_end_matches('/')) } else { place.clone() })
}

pub(super) fn verify_all(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let remotes = client.call(&ListRemotes {})?.remotes;
    let has_source = |line: &MigrationLine| {
        let name = remote_of(line);
        name.is_empty() || name.ends_with(':') || remotes.iter().any(|remote| remote.name == name)
    };
    let mut lines = batch::named(client, matches)?.migrations;
    lines.retain(|line| line.state != MigrationState::Cancelled && !is_restore(line) && has_source(line));
    ensure!(!lines.is_empty(), "no bucket has a migration whose source could be compared");
    let buckets: Vec<_> = lines.into_iter().map(|line| line.bucket).collect();
    let deep = matches.get_flag("deep");
    let mut batch = Batch::order(&buckets, &|bucket| {
        client.call(&VerifyMigration { bucket: bucket.clone(), deep, report: report_place(matches, bucket) })
    });
    batch.list = wait::for_verdict(client, batch.list)?;
    batch.judge(|line| match &line.proof {
        None => Some(format!("the comparison has no result. {}", status::brief(line))),
        Some(proof) if deep && !proof.deep => {
            Some("a comparison without --deep has taken the place of this one: try again".to_owned())
        }
        Some(proof) => {
            (!proof.equal).then(|| format!("the bucket and its source are not equal: s3://{}", proof.report))
        }
    });
    output.print(&batch, text)?;
    conclude(&batch.failures, "not proved equal")
}

/// Returns a row for each bucket, the details of those that have failed, and each reservation once.
pub(super) fn text(batch: &Batch) -> String {
    let lines = &batch.list.migrations;
    let has_failed = |line: &MigrationLine| batch.failures.iter().any(|failure| failure.bucket == line.bucket);
    // The earlier verdict of a bucket that has refused its order says nothing about the present.
    let proofs: Vec<_> = lines
        .iter()
        .map(|line| {
            let is_telling = |proof: &&Summary| !has_failed(line) || !proof.equal || line.needs_hidden_choice;
            line.proof.as_ref().filter(|proof| line.state.has_ended() || is_telling(proof))
        })
        .collect();
    let row = |(line, proof): (&MigrationLine, &Option<&Summary>)| {
        let cell = |text: fn(&Summary) -> String| proof.map_or_else(|| "-".to_owned(), text);
        [
            line.bucket.clone(),
            state_word(line.state),
            cell(result_cell),
            cell(|proof| proof.versions.to_string()),
            cell(|proof| rounded(proof.bytes)),
            cell(hidden_cell),
        ]
    };
    let rows: Vec<_> = lines.iter().zip(&proofs).map(row).collect();
    let mut text = table(["BUCKET", "STATE", "RESULT", "VERSIONS", "BYTES", "HIDDEN COPIES"], &rows);
    let proved = lines.iter().zip(&proofs).filter_map(|(line, proof)| Some((line, (*proof)?)));
    for (line, proof) in proved.clone().filter(|(line, proof)| has_failed(line) && !proof.equal) {
        text += &format!("\n{}:\n{}", printable(&line.bucket), verify::text_without_reservations(proof));
    }
    text += &verify::reservations(proved.map(|(line, proof)| (&line.bucket[..], &proof.reservations[..])));
    text + &status::notes(&batch.list) + "`cairn migrate status BUCKET` names the report of a bucket.\n"
}

fn result_cell(proof: &Summary) -> String {
    match proof.left_out {
        0 => proof.verdict(),
        left_out => format!("{} ({left_out} left out)", proof.verdict()),
    }
}

pub(super) fn hidden_cell(proof: &Summary) -> String {
    let hidden = proof.hidden;
    let fate = match hidden.fate {
        _ if hidden.versions == 0 => return "-".to_owned(),
        HiddenFate::Hidden => "not freed".to_owned(),
        HiddenFate::Freed if hidden.freed_versions >= hidden.versions => "freed".to_owned(),
        HiddenFate::Freed => format!("{} freed", hidden.freed_versions),
        HiddenFate::Kept => "kept".to_owned(),
    };
    let copies = HiddenCopies { keys: hidden.keys, versions: hidden.versions, bytes: hidden.bytes };
    format!("{}: {fate}", status::hidden_amount(copies))
}
