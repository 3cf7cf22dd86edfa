//! Looks at the sources of the migrations that an earlier `finish` has ended. Their verdicts can be days old.

use anyhow::Result;
use cairn_admin::remote::ListRemotes;
use cairn_migration::admin::{FindLateWrites, LateWrites, MigrationLine};

use super::batch::{Failure, each, remote_of};
use crate::admin::signed_client::SignedClient;

/// Says that the verdict of a bucket is not that of this command.
pub(super) fn note(line: &MigrationLine) -> String {
    format!("{}: finished before this command, so the result is that of its last comparison", line.bucket)
}

/// Returns a failure for each of the `finished` migrations whose S3 source has newer objects, or cannot be asked.
pub(super) fn find(client: &SignedClient, finished: &[MigrationLine], left_behind: &[String]) -> Result<Vec<Failure>> {
    let remotes = client.call(&ListRemotes {})?.remotes;
    let is_asked = |line: &&MigrationLine| {
        remotes.iter().any(|remote| remote.kind == "s3" && remote.name == remote_of(line))
            && !left_behind.iter().any(|bucket| bucket == source_bucket(line))
    };
    let lines: Vec<_> = finished.iter().filter(is_asked).collect();
    let progress = |done| format!("looking for writes since the earlier finish: {done} of {} buckets", lines.len());
    let failures = each(&lines, &progress, &|line| {
        let reason = match count(client, &line.bucket) {
            Ok(LateWrites { keys: 0, .. }) => return None,
            Ok(late) => advice(line, &late),
            Err(error) => format!(
                "it is unknown whether the source was written after the migration had finished: {error:#}. Mend the \
                 address with `cairn admin remote set {0} --url URL`. If that server is gone for good, run `cairn \
                 admin remote remove {0}`",
                remote_of(line)
            ),
        };
        Some(Failure { bucket: line.source.clone(), reason })
    });
    Ok(failures.into_iter().flatten().collect())
}

pub(super) fn source_bucket(line: &MigrationLine) -> &str {
    line.source.split('/').nth(1).unwrap_or_default()
}

fn count(client: &SignedClient, bucket: &str) -> Result<LateWrites> {
    let mut sum = LateWrites { next: Some(Vec::new()), ..LateWrites::default() };
    while let Some(after) = sum.next {
        let part = client.call(&FindLateWrites { bucket: bucket.to_owned(), after })?;
        sum = LateWrites { keys: sum.keys + part.keys, first_key: sum.first_key.or(part.first_key), next: part.next };
    }
    Ok(sum)
}

fn advice(line: &MigrationLine, late: &LateWrites) -> String {
    let MigrationLine { bucket, prefix, source, .. } = line;
    let target = if prefix.is_empty() { bucket.clone() } else { format!("{bucket}/{prefix}") };
    let options = line.options.iter().filter(|option| !option.starts_with("--since"));
    let options: String = options.map(|option| format!(" {option}")).collect();
    format!(
        "keys that were written at the source after the migration had finished: {}, such as '{}'. Stop the program \
         that writes there, and fetch them with `cairn migrate start {source} {target}{options} --again --since {}`. If \
         Cairn itself replicates there, or these keys shall stay, add --leave-behind {}",
        late.keys,
        late.first_key.as_deref().unwrap_or_default(),
        line.ended.as_deref().unwrap_or_default(),
        source_bucket(line)
    )
}
