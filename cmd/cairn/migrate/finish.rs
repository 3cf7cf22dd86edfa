//! `cairn migrate finish`.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use cairn_migration::admin::{FinishMigration, MigrationLine, MigrationList, MigrationState};
use cairn_migration::hidden::{HiddenChoice, HiddenCopies};
use cairn_text::output::{OutputFormat, printable};
use clap::{ArgAction, ArgMatches, Command};

use super::batch::{self, Batch, conclude, open_buckets};
use super::consent::{self, Consent};
use super::{flag, is_restore, late_writes, order_command, status, unmoved, verdicts, verify, wait, with_warnings};
use crate::admin::arguments::{ask_line, option};
use crate::admin::signed_client::SignedClient;

const FORCE_EFFECT: &str = "--force detaches the source whatever the proof finds. Keys that have not arrived answer \
                            404 from then on. --accept takes only the findings of one report";

const CANNOT_KEEP: &str = "the server runs an older release, whose passes destroy the copies that the source no longer \
                           has. To keep them, run `cairn migrate cancel`, or upgrade the cluster first";

pub(super) fn command() -> Command {
    let accept = "accept exactly the findings of this report; with --all, once for each bucket";
    order_command("finish", "Runs a last pass, verifies, and detaches the source if both sides are equal").args([
        option("accept", "REPORT", accept).action(ArgAction::Append),
        flag("force", "detach the source in spite of all findings"),
        flag("keep-hidden", "keep the copies that the source no longer has, as ordinary objects"),
        consent::argument(
            "do not ask, and free the copies that the source no longer has, also if the migration is held already",
        ),
        unmoved::argument().requires("all").conflicts_with("bucket"),
        option("report", "BUCKET[/PREFIX]", "place of the report [default: cairn-reports-ACCOUNT_ID]"),
    ])
}

struct Finish<'a> {
    client: &'a SignedClient,
    matches: &'a ArgMatches,
    consent: Consent,
    /// Each bucket with the report whose findings are accepted.
    accepted: Vec<(String, String)>,
}

/// The operator's answer about the hidden copies that were listed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Answer {
    Free,
    Keep,
    Stop,
}

/// The hidden copies of one bucket that the command has printed.
#[derive(Clone, Copy, Default)]
struct Shown {
    versions: u64,
    /// Whether the migration is held.
    needs_choice: bool,
}

impl Shown {
    fn of(line: &MigrationLine) -> Self {
        Self { versions: shown_copies(line).versions, needs_choice: line.held_removals > 0 }
    }
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let takes_all = matches.get_flag("all");
    let mut lines = batch::named(client, matches)?.migrations;
    if takes_all {
        lines.retain(|line| line.state != MigrationState::Cancelled && !is_restore(line));
        ensure!(!lines.is_empty(), "no bucket has a migration: `cairn migrate from URL` starts one");
    }
    let finish = Finish { client, matches, consent: Consent::of(matches), accepted: accepted(matches, &lines)? };
    let finished: Vec<_> = lines.iter().filter(|line| line.state == MigrationState::Finished).cloned().collect();
    let mut batch = finish.detach(lines)?;
    batch.list.notes.extend(finished.iter().map(late_writes::note));
    let unwritten = wait::for_write_back(client, &mut batch.list.migrations)?;
    batch.list = with_warnings(batch.list);
    let refused: BTreeSet<_> = batch.failures.iter().map(|failure| failure.bucket.clone()).collect();
    batch.judge(|line| failure(line, unwritten.contains(&line.bucket)).filter(|_| !refused.contains(&line.bucket)));
    if !takes_all {
        return report_one(output, &batch, refused.is_empty());
    }
    // The source is asked last, so that a bucket counts that was created during the wait.
    let late = late_writes::find(client, &finished, &unmoved::left_behind(matches));
    for found in [late, unmoved::find(client, matches, &mut batch.list.notes)] {
        match found {
            Ok(failures) => batch.failures.extend(failures),
            Err(error) => batch.fail("the source", format!("it is unknown whether every bucket has moved: {error:#}")),
        }
    }
    output.print(&batch, verdicts::text)?;
    conclude(&batch.failures, "NOT EVERYTHING HAS MOVED, so keep the source")
}

fn report_one(output: OutputFormat, batch: &Batch, was_ordered: bool) -> Result<()> {
    if was_ordered {
        let line = batch.list.migrations.first().context("the answer lacks the migration")?;
        let proof = line.proof.as_ref().map(|proof| format!("{}\n", verify::text(proof))).unwrap_or_default();
        output.print(&batch.list, |list| proof + &status::text(list))?;
    }
    batch.failures.first().map_or(Ok(()), |failure| bail!("{}", failure.reason))
}

impl Finish<'_> {
    /// Orders the finish of all `lines` at once, and waits for their verdicts. At a terminal, it asks again and repeats
    /// the order if a last pass has found more hidden copies than the operator was shown.
    fn detach(&self, lines: Vec<MigrationLine>) -> Result<Batch> {
        let open = open_buckets(&lines);
        if self.matches.get_flag("force") && !open.is_empty() {
            self.consent.confirm(&format!("  {}: {FORCE_EFFECT}\n", open.join(", ")), "finish by force")?;
        }
        let takes_all = self.matches.get_flag("all");
        let mut due: Vec<_> = lines.iter().filter(|line| !takes_all || !line.state.has_ended()).cloned().collect();
        let mut answer = self.show_hidden(&due)?;
        ensure!(answer != Answer::Stop, "nothing was changed");
        let mut batch = Batch { list: MigrationList { migrations: lines, notes: Vec::new() }, failures: Vec::new() };
        while answer != Answer::Stop && !due.is_empty() {
            let mut round = self.order(&due, answer)?;
            due.clone_from(&round.list.migrations);
            due.retain(|line| line.needs_hidden_choice && self.asks());
            round.complete(batch.list.migrations);
            round.list.notes.extend(batch.list.notes);
            round.failures.extend(batch.failures);
            batch = round;
            if !due.is_empty() {
                eprintln!("The last pass has found more copies that the source no longer has.");
                answer = self.show_hidden(&due)?;
            }
        }
        Ok(batch)
    }

    fn asks(&self) -> bool {
        self.consent == Consent::AtTerminal && !self.matches.get_flag("keep-hidden")
    }

    /// Shows the number and the bytes of the hidden copies, and asks at a terminal.
    fn show_hidden(&self, lines: &[MigrationLine]) -> Result<Answer> {
        let has_hidden = |line: &&MigrationLine| line.hidden.versions > 0 || line.needs_hidden_choice;
        let lines: Vec<_> = lines.iter().filter(|line| !line.state.has_ended()).filter(has_hidden).collect();
        if !lines.is_empty() {
            eprintln!("Cairn has copies that the source no longer has:");
        }
        for line in &lines {
            let hold =
                if line.state == MigrationState::Held { ". HELD: was the source emptied by mistake?" } else { "" };
            eprintln!("  {}: {}{hold}", printable(&line.bucket), status::hidden_amount(shown_copies(line)));
        }
        if lines.is_empty() || !self.asks() {
            return Ok(Answer::Free);
        }
        eprintln!("\"free\" destroys them for good. \"keep\" makes them ordinary objects, which clients see.");
        Ok(match ask_line("type \"free\", \"keep\" or \"stop\"")?.as_str() {
            "free" => Answer::Free,
            "keep" => Answer::Keep,
            _ => Answer::Stop,
        })
    }

    fn order(&self, lines: &[MigrationLine], answer: Answer) -> Result<Batch> {
        let buckets: Vec<_> = lines.iter().map(|line| line.bucket.clone()).collect();
        let mut batch = Batch::order(&buckets, &|bucket| {
            let shown = lines.iter().find(|line| line.bucket == *bucket).map(Shown::of).unwrap_or_default();
            let order = FinishMigration {
                bucket: bucket.clone(),
                force: self.matches.get_flag("force"),
                report: verdicts::report_place(self.matches, bucket),
                accept: self.accepted.iter().find(|(owner, _)| owner == bucket).map(|(_, report)| report.clone()),
                hidden: choice(self.consent, self.matches.get_flag("keep-hidden"), answer, shown),
            };
            match self.client.call(&order) {
                // Release 0.2.0 has no hidden copies.
                Err(error) if error.to_string().contains("unknown field `hidden`") => {
                    ensure!(order.hidden != Some(HiddenChoice::Keep), "{CANNOT_KEEP}");
                    self.client.call(&FinishMigration { hidden: None, ..order })
                }
                answer => answer,
            }
        });
        if !open_buckets(&batch.list.migrations).is_empty() {
            let place = match self.matches.get_one::<String>("remote") {
                Some(remote) => format!("--all --remote {remote}"),
                None if self.matches.get_flag("all") => "--all".to_owned(),
                None => buckets[0].clone(),
            };
            eprintln!(
                "Ctrl-C ends only the waiting. `cairn migrate pause {place}` gives the attempt up, and another \
                 `finish` begins it anew."
            );
        }
        batch.list = wait::for_verdict(self.client, batch.list)?;
        Ok(batch)
    }
}

/// Returns the hidden copies of the last pass, or those of the proof after it if they are more.
fn shown_copies(line: &MigrationLine) -> HiddenCopies {
    let proved = line.proof.as_ref().map(|proof| proof.hidden).filter(|_| line.needs_hidden_choice);
    match proved.filter(|proved| proved.versions > line.hidden.versions) {
        Some(more) => HiddenCopies { keys: more.keys, versions: more.versions, bytes: more.bytes },
        None => line.hidden,
    }
}

/// An answer covers only the `shown` versions. So `--yes` does not cover a hold that only the last pass finds.
fn choice(consent: Consent, keeps_hidden: bool, answer: Answer, shown: Shown) -> Option<HiddenChoice> {
    match consent {
        _ if keeps_hidden => Some(HiddenChoice::Keep),
        Consent::Given => shown.needs_choice.then_some(HiddenChoice::FreeUpTo(shown.versions)),
        Consent::Absent => None,
        Consent::AtTerminal if answer == Answer::Keep && shown.versions > 0 => Some(HiddenChoice::Keep),
        Consent::AtTerminal => Some(HiddenChoice::FreeUpTo(shown.versions)),
    }
}

/// Finds the bucket of each report in `--accept`.
fn accepted(matches: &ArgMatches, lines: &[MigrationLine]) -> Result<Vec<(String, String)>> {
    let mut accepted: Vec<(String, String)> = Vec::new();
    for report in matches.get_many::<String>("accept").into_iter().flatten() {
        let place = report.trim_start_matches("s3://").trim_end_matches('/');
        let is_newest = |line: &&MigrationLine| {
            line.proof.as_ref().is_some_and(|proof| proof.report.trim_end_matches('/') == place)
        };
        // An older report lies in a folder that has its bucket's name.
        let is_in_folder = |line: &&MigrationLine| line.bucket.rsplit(':').next() == place.rsplit('/').nth(1);
        let line = match matches.get_flag("all") {
            true => lines.iter().find(is_newest).or_else(|| lines.iter().find(is_in_folder)),
            false => lines.first(),
        };
        let bucket = &line.with_context(|| format!("--accept {report}: this is the report of no migration"))?.bucket;
        ensure!(accepted.iter().all(|(other, _)| other != bucket), "--accept names two reports for {bucket}");
        accepted.push((bucket.clone(), report.clone()));
    }
    Ok(accepted)
}

/// Says why the migration is not finished, and what to do.
fn failure(line: &MigrationLine, is_unwritten: bool) -> Option<String> {
    let MigrationLine { bucket, source, state, .. } = line;
    Some(match &line.proof {
        _ if *state == MigrationState::Finished && !is_unwritten => return None,
        _ if *state == MigrationState::Finished => format!(
            "the migration is finished, but changes in {bucket} have not been written back, so clients cannot return \
             to {source}. `cairn admin replication status {bucket}` says why. Mend that or disable the rule, and \
             repeat `finish`"
        ),
        _ if line.needs_hidden_choice => format!(
            "the source no longer has {}, so the migration goes on. Repeat `finish` with --keep-hidden to keep these \
             copies, or with --yes to free them for good. If the source keeps deleting, stop its lifecycle rules, or \
             first run `cairn migrate resume {bucket} --allow-removals`",
            status::hidden_amount(shown_copies(line))
        ),
        Some(proof) if !state.has_ended() && !state.needs_resume() => format!(
            "the sides differ, so the migration goes on: mend the findings, or accept exactly these with `cairn \
             migrate finish {bucket} --accept s3://{}`",
            proof.report
        ),
        _ => {
            let problem = line.problem.as_ref().map(|problem| format!(": {problem}")).unwrap_or_default();
            format!("the migration is {} and was not finished{problem}", status::state_word(*state))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::{Answer, Consent, HiddenChoice, Shown};

    #[test]
    fn no_answer_frees_the_copies_of_a_hold_that_nobody_was_shown() {
        let held = Shown { versions: 3, needs_choice: true };
        assert_eq!(super::choice(Consent::Given, false, Answer::Free, held), Some(HiddenChoice::FreeUpTo(3)));
        let choice = |consent, keeps_hidden, answer, versions| {
            super::choice(consent, keeps_hidden, answer, Shown { versions, needs_choice: false })
        };
        assert_eq!(choice(Consent::Given, false, Answer::Free, 0), None);
        assert_eq!(choice(Consent::Given, true, Answer::Free, 3), Some(HiddenChoice::Keep));
        assert_eq!(choice(Consent::Absent, false, Answer::Free, 3), None);
        assert_eq!(choice(Consent::AtTerminal, false, Answer::Free, 3), Some(HiddenChoice::FreeUpTo(3)));
        assert_eq!(choice(Consent::AtTerminal, false, Answer::Keep, 3), Some(HiddenChoice::Keep));
        assert_eq!(choice(Consent::AtTerminal, false, Answer::Keep, 0), Some(HiddenChoice::FreeUpTo(0)));
    }
}
