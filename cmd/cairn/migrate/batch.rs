//! Gives one order to many buckets. The failure of one bucket does not stop the others.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Instant;

use anyhow::{Result, bail, ensure};
use cairn_migration::admin::{MigrationLine, MigrationList, ShowMigrations};
use cairn_text::output::{OutputFormat, printable};
use clap::{Arg, ArgMatches, Command};
use serde::Serialize;

use super::wait::PROGRESS_PAUSE;
use super::{flag, status};
use crate::admin::arguments::option;
use crate::admin::signed_client::SignedClient;

/// Calls in flight. The server's own start of all buckets works on as many.
const CALLS_AT_ONCE: usize = 8;

/// The answer of a command with `--all`. Its JSON is that of the command for one bucket, with `failures`.
#[derive(Serialize, Default)]
pub(super) struct Batch {
    #[serde(flatten)]
    pub(super) list: MigrationList,
    pub(super) failures: Vec<Failure>,
}

#[derive(Serialize)]
pub(super) struct Failure {
    /// A bucket in Cairn, `REMOTE/BUCKET` for one that only the source has, or `REMOTE`.
    pub(super) bucket: String,
    /// Says what has happened, and what to do.
    pub(super) reason: String,
}

/// Lets a command that has the argument `bucket` take `--all` in its place.
pub(super) fn with_all(command: Command) -> Command {
    let all = flag("all", "every bucket with a migration. A bucket that fails does not stop the others");
    let remote = option("remote", "REMOTE", "with --all: only the migrations from this remote");
    command
        .mut_arg("bucket", |bucket: Arg| match bucket.is_required_set() {
            true => bucket.required(false).required_unless_present("all"),
            false => bucket,
        })
        .args([all.conflicts_with("bucket"), remote.requires("all").conflicts_with("bucket")])
}

/// Returns the migrations that the command names, also the ended ones.
pub(super) fn named(client: &SignedClient, matches: &ArgMatches) -> Result<MigrationList> {
    let mut list = client.call(&ShowMigrations { bucket: matches.get_one("bucket").cloned() })?;
    if let Some(remote) = matches.get_one::<String>("remote") {
        list.migrations.retain(|line| remote_of(line) == remote);
        ensure!(!list.migrations.is_empty(), "no bucket has a migration from the remote '{remote}'");
    }
    Ok(list)
}

/// Returns the source up to its first slash. That is empty for a folder, and ends in a colon for a URL.
pub(super) fn remote_of(line: &MigrationLine) -> &str {
    line.source.split('/').next().unwrap_or_default()
}

pub(super) fn open_buckets(lines: &[MigrationLine]) -> Vec<String> {
    lines.iter().filter(|line| !line.state.has_ended()).map(|line| line.bucket.clone()).collect()
}

/// Does `work` for several items at once, and returns the results in their order. `progress` gets the number of
/// finished items, and returns a line for standard error.
pub(super) fn each<I: Sync, T: Send>(
    items: &[I],
    progress: &dyn Fn(usize) -> String,
    work: &(dyn Fn(&I) -> T + Sync),
) -> Vec<T> {
    let next = &AtomicUsize::new(0);
    let (sender, receiver) = sync_channel(CALLS_AT_ONCE);
    let mut results = Vec::new();
    std::thread::scope(|scope| {
        for sender in vec![sender; CALLS_AT_ONCE.min(items.len())] {
            scope.spawn(move || {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    if items.get(at).is_none_or(|item| sender.send((at, work(item))).is_err()) {
                        return;
                    }
                }
            });
        }
        let mut shown = Instant::now();
        loop {
            match receiver.recv_timeout(PROGRESS_PAUSE.saturating_sub(shown.elapsed())) {
                Ok(result) => results.push(result),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            if shown.elapsed() >= PROGRESS_PAUSE {
                eprintln!("{}", progress(results.len()));
                shown = Instant::now();
            }
        }
    });
    results.sort_by_key(|(at, _)| *at);
    results.into_iter().map(|(_, result)| result).collect()
}

impl Batch {
    pub(super) fn order(buckets: &[String], order: &(dyn Fn(&String) -> Result<MigrationList> + Sync)) -> Self {
        let progress = |done| format!("{done} of {} buckets have answered", buckets.len());
        let mut batch = Self::default();
        for (bucket, answer) in buckets.iter().zip(each(buckets, &progress, order)) {
            match answer {
                Ok(list) => {
                    batch.list.migrations.extend(list.migrations);
                    batch.list.notes.extend(list.notes);
                }
                Err(error) => batch.fail(bucket, format!("{error:#}")),
            }
        }
        batch
    }

    pub(super) fn fail(&mut self, bucket: &str, reason: String) {
        self.failures.push(Failure { bucket: bucket.to_owned(), reason });
    }

    /// Notes a failure for each migration for which `reason` returns one.
    pub(super) fn judge(&mut self, reason: impl Fn(&MigrationLine) -> Option<String>) {
        let failure = |line: &MigrationLine| Some(Failure { bucket: line.bucket.clone(), reason: reason(line)? });
        self.failures.extend(self.list.migrations.iter().filter_map(failure));
    }

    /// Adds the migrations of `lines` that the batch lacks, such as those that have refused their order.
    pub(super) fn complete(&mut self, mut lines: Vec<MigrationLine>) {
        lines.retain(|line| self.list.migrations.iter().all(|present| present.bucket != line.bucket));
        self.list.migrations.extend(lines);
        self.list.migrations.sort_by(|one, other| one.bucket.cmp(&other.bucket));
    }

    /// Prints the table of the migrations, and then the failures.
    pub(super) fn report(&self, output: OutputFormat, summary: &str) -> Result<()> {
        let is_silent = self.list.migrations.is_empty() && !self.failures.is_empty();
        // A problem that a failure quotes is printed only there.
        let is_quoted = |problem: &String| self.failures.iter().any(|failure| failure.reason.contains(problem));
        let short = |line: &MigrationLine| MigrationLine {
            problem: line.problem.clone().filter(|problem| !is_quoted(problem)),
            ..line.clone()
        };
        let migrations = self.list.migrations.iter().map(short).collect();
        let list = MigrationList { migrations, notes: self.list.notes.clone() };
        output.print(self, |_| if is_silent { String::new() } else { status::text(&list) })?;
        conclude(&self.failures, summary)
    }
}

/// Prints the failures, and fails if there are any. `summary` comes before their names, as in "not started".
pub(super) fn conclude(failures: &[Failure], summary: &str) -> Result<()> {
    let mut names = Vec::new();
    for Failure { bucket, reason } in failures {
        eprintln!("{}", printable(&format!("{bucket}: {}", reason.trim_start_matches(&format!("{bucket}: ")))));
        names.push(bucket.as_str());
    }
    names.sort_unstable();
    names.dedup();
    if names.is_empty() { Ok(()) } else { bail!("{summary}: {}", names.join(", ")) }
}

/// Texts about buckets. An equal text is shown once, with all its buckets.
#[derive(Default)]
pub(super) struct Remarks(Vec<(String, Vec<String>)>);

impl Remarks {
    pub(super) fn add(&mut self, bucket: &str, texts: impl IntoIterator<Item = String>) {
        for text in texts {
            match self.0.iter_mut().find(|(known, _)| *known == text) {
                Some((_, buckets)) => buckets.push(bucket.to_owned()),
                None => self.0.push((text, vec![bucket.to_owned()])),
            }
        }
    }

    /// Returns a line for each text, which begins with `margin`. `total` is the number of buckets in the command.
    pub(super) fn text(&self, margin: &str, total: usize) -> String {
        let line = |(text, buckets): &(String, Vec<String>)| {
            let line = match &buckets[..] {
                [bucket] => format!("{bucket}: {text}"),
                all if all.len() == total => format!("all {total} buckets: {text}"),
                some => format!("{}: {text}", some.join(", ")),
            };
            format!("{margin}{}\n", printable(&line))
        };
        self.0.iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{Remarks, each};

    #[test]
    fn results_keep_the_order_of_their_items() {
        for count in [0, 1, 100] {
            let items = Vec::from_iter(0..count);
            assert_eq!(each(&items, &|_| String::new(), &|item| -item), Vec::from_iter((0..count).map(|item| -item)));
        }
    }

    #[test]
    fn an_equal_text_is_shown_once() {
        let mut remarks = Remarks::default();
        for (bucket, texts) in [("a", &["x", "y", "z"][..]), ("b", &["x", "y"]), ("c", &["x"])] {
            remarks.add(bucket, texts.iter().map(|text| (*text).to_owned()));
        }
        assert_eq!(remarks.text("- ", 3), "- all 3 buckets: x\n- a, b: y\n- a: z\n");
    }
}
