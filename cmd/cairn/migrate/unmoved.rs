//! Finds the buckets of a source that no migration covers, such as one that was created after the start.

use anyhow::{Result, ensure};
use cairn_admin::remote::ListRemotes;
use cairn_migration::admin::{ListSourceBuckets, MigrationState, ShowMigrations};
use clap::{Arg, ArgAction, ArgMatches};

use super::batch::{Failure, remote_of};
use super::is_restore;
use super::late_writes::source_bucket;
use crate::admin::arguments::option;
use crate::admin::signed_client::SignedClient;

pub(super) fn argument() -> Arg {
    option("leave-behind", "BUCKET", "a bucket of the source that shall not move; may be repeated")
        .action(ArgAction::Append)
}

pub(super) fn left_behind(matches: &ArgMatches) -> Vec<String> {
    matches.get_many("leave-behind").into_iter().flatten().cloned().collect()
}

/// Looks at every S3 remote from which a bucket migrates or has migrated, or only at the one in `--remote`.
pub(super) fn find(client: &SignedClient, matches: &ArgMatches, notes: &mut Vec<String>) -> Result<Vec<Failure>> {
    let mut lines = client.call(&ShowMigrations { bucket: None })?.migrations;
    lines.retain(|line| !is_restore(line));
    let only = matches.get_one::<String>("remote");
    let left_behind = left_behind(matches);
    let mut failures = Vec::new();
    for remote in client.call(&ListRemotes {})?.remotes {
        let name = remote.name;
        let is_source = remote.kind == "s3" && lines.iter().any(|line| remote_of(line) == name);
        if remote.kind == "s3" && !is_source && only.is_none() {
            notes.push(format!("no bucket has a migration from the remote {name}, so its buckets were not checked"));
        }
        if !is_source || only.is_some_and(|only| *only != name) {
            continue;
        }
        let listed = client.call(&ListSourceBuckets { remote: name.clone() }).and_then(|listed| {
            let mut moved = lines.iter().filter(|line| remote_of(line) == name).map(source_bucket);
            ensure!(
                moved.any(|moved| listed.buckets.iter().chain(&left_behind).any(|bucket| bucket == moved)),
                "the server lists none of the buckets that have moved, so its address may lead elsewhere. If you have \
                 deleted them, name one with --leave-behind"
            );
            Ok(listed)
        });
        match listed {
            Ok(listed) => {
                let count = listed.buckets.len();
                notes.push(format!(
                    "the key of {name} lists {count} bucket{}. A bucket that this key does not see, such as another \
                     user's, was not checked",
                    if count == 1 { "" } else { "s" }
                ));
                for bucket in listed.buckets.iter().filter(|bucket| !left_behind.contains(bucket)) {
                    let source = format!("{name}/{bucket}");
                    let cover = cover_of(&source, lines.iter().map(|line| (&*line.source, line.state)));
                    failures.extend(cover.gap().map(|gap| Failure {
                        reason: format!(
                            "{gap}, so the bucket has not moved. Run `cairn migrate start {source}`, or add \
                             --leave-behind {bucket}"
                        ),
                        bucket: source,
                    }));
                }
            }
            Err(error) => failures.push(Failure {
                reason: format!(
                    "it is unknown whether every bucket has moved: {error:#}. If that server is gone for good, run \
                     `cairn admin remote remove {name}`"
                ),
                bucket: name,
            }),
        }
    }
    Ok(failures)
}

/// Says how much of a source's bucket the migrations cover, from the least to the most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Cover {
    Nothing,
    Cancelled,
    Prefix,
    Whole,
}

impl Cover {
    fn gap(self) -> Option<&'static str> {
        match self {
            Self::Nothing => Some("it has no migration"),
            Self::Cancelled => Some("its migration was cancelled"),
            Self::Prefix => Some("only a prefix of it has a migration"),
            Self::Whole => None,
        }
    }
}

fn cover_of<'a>(bucket: &str, migrations: impl Iterator<Item = (&'a str, MigrationState)>) -> Cover {
    let cover = |(source, state): (&str, MigrationState)| match source.strip_prefix(bucket) {
        Some("") if state == MigrationState::Cancelled => Cover::Cancelled,
        Some("") => Cover::Whole,
        Some(rest) if rest.starts_with('/') && state != MigrationState::Cancelled => Cover::Prefix,
        _ => Cover::Nothing,
    };
    migrations.map(cover).max().unwrap_or(Cover::Nothing)
}

#[cfg(test)]
mod tests {
    use super::MigrationState::{Cancelled, Finished, Following};
    use super::{Cover, cover_of};

    #[test]
    fn only_a_migration_of_the_whole_bucket_covers_it() {
        for (migrations, expected) in [
            (&[][..], Cover::Nothing),
            (&[("old/photos-2", Finished), ("other/photos", Finished)], Cover::Nothing),
            (&[("old/photos", Cancelled)], Cover::Cancelled),
            (&[("old/photos/2024/", Finished)], Cover::Prefix),
            (&[("old/photos", Cancelled), ("old/photos", Following)], Cover::Whole),
        ] {
            assert_eq!(cover_of("old/photos", migrations.iter().copied()), expected);
        }
    }
}
