//! Turns the words of `start` and `plan` into buckets and migration documents.

use std::sync::Arc;

use cairn_catalog::format::{MIGRATION_FORMAT, WIDE_NAMES_FORMAT};
use cairn_catalog::query::NamedAccount;
use cairn_catalog::rows::MigrationId;
use cairn_model::Model;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Entity};
use cairn_model::buckets::{Bucket, Ending, Migration, QualifiedName};
use cairn_remotes::{CallError, RemoteError, RemoteKind};
use cairn_runtime::boxed;
use cairn_s3::header::parse_iso_date;
use cairn_sources::SourceAddress;
use cairn_types::{CanonicalId, ObjectKey, UnixMillis};
use serde::{Deserialize, Serialize};

use crate::buckets::find;
use crate::walk::shown;

pub(super) const AFTER_FINISH: &str =
    "keys that clients have deleted in Cairn come back, and keys that the source has changed since are conflicts";

/// Says which objects move, and where to.
#[derive(Serialize, Deserialize, Clone, Default)]
#[serde(deny_unknown_fields)]
pub struct Selection {
    /// `REMOTE` for all of its buckets, `REMOTE/BUCKET/PREFIX`, `AZURE_REMOTE/PREFIX` or the absolute path of a folder.
    /// A prefix is optional.
    pub source: String,
    /// Whether `source` is the absolute path or the URL of a list of URLs.
    #[serde(default)]
    pub urls: bool,
    /// `BUCKET` or `BUCKET/PREFIX`. The default is the bucket and the prefix of an S3 source.
    pub target: Option<String>,
    /// Leaves out the versions before this date or time, such as `2024-05-01T10:00:00Z`.
    pub since: Option<String>,
    #[serde(default)]
    pub latest_only: bool,
    #[serde(default)]
    pub acls: bool,
    /// Leaves out the keys that match one of these patterns in the target. `*` stands for any characters.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    /// The owner of the buckets. The default is the caller's account.
    pub account: Option<AccountReference>,
}

/// A bucket, and the migration that `start` would give it.
pub(crate) struct Chosen {
    pub(crate) name: QualifiedName,
    pub(crate) owner: CanonicalId,
    /// `None` if the bucket does not exist yet.
    pub(crate) bucket: Option<Arc<Bucket>>,
    pub(crate) migration: Migration,
    /// The ended migration that the new one continues.
    pub(crate) earlier: Option<Migration>,
}

impl Chosen {
    /// Returns a note for each choice that is valid, but probably a slip.
    pub(crate) fn doubts(&self) -> Vec<String> {
        let Migration { source_prefix: from, prefix: to, since, started, .. } = &self.migration;
        let lacks_slash = !from.is_empty() && !to.is_empty() && from.ends_with('/') != to.ends_with('/');
        let is_outside = |pattern: &&String| {
            let start = pattern.split('*').next().unwrap_or_default();
            !start.starts_with(to) && !to.starts_with(start)
        };
        let idle = self.migration.exclude.iter().find(is_outside);
        let doubts = [
            super::exclusions::write_back_warning(&self.migration),
            idle.map(|pattern| format!("--exclude {pattern} matches nothing, because all keys here begin with {to}")),
            lacks_slash.then(|| format!("only one prefix ends in /, so the key {from}x becomes {to}x")),
            from.contains('*').then(|| format!("* is no wildcard: only keys that begin with {from} are copied")),
            (*since > Some(*started)).then(|| "--since lies in the future, so it leaves out every version".to_owned()),
            self.effect_of_last_migration().map(str::to_owned),
        ];
        doubts.into_iter().flatten().map(|doubt| format!("{}: {doubt}", self.name.name.as_str())).collect()
    }

    /// Returns the migration between the same places that is under way.
    pub(crate) fn running(&self) -> Option<Arc<Migration>> {
        let present = self.bucket.as_ref()?.migration()?;
        let is_open = present.ending.is_none() && present.restore.is_none();
        (is_open && has_same_places(present, &self.migration)).then(|| Arc::clone(present))
    }

    /// Returns the bucket's ended migration, unless another one has begun.
    pub(super) fn last_migration(&self) -> Option<Migration> {
        self.bucket.as_ref().filter(|bucket| bucket.migration().is_none())?.ended_migration()
    }

    fn effect_of_last_migration(&self) -> Option<&'static str> {
        self.last_migration().map(|_| match &self.earlier {
            Some(earlier) if earlier.ending == Some(Ending::Finished) => AFTER_FINISH,
            Some(_) => "the writes and deletes of clients during the cancelled migration still win over the source",
            None => {
                "the bucket had a migration before. Keys that clients have deleted come back if this source has them"
            }
        })
    }

    /// Returns a note if the source's bucket needs another endpoint. AWS and OSS list the buckets of all regions.
    #[boxed]
    pub(crate) async fn other_region(&self, model: &Model) -> Option<String> {
        let SourceAddress::S3(address) = &self.migration.source else { return None };
        // The next call to the bucket reports any other error.
        let bucket = model.remotes().bucket(&address.remote, &address.bucket).await.ok()?;
        let error = bucket.document("versioning").await.err().filter(CallError::is_in_other_region)?;
        Some(format!("{}: left out, because it lies in another region: {error}", address.bucket))
    }
}

impl Selection {
    /// Describes the selection for the log. The URL of a list can hold a secret.
    pub(crate) fn about(&self) -> String {
        let source = if self.urls || self.source.contains("://") { "a list of URLs" } else { &self.source };
        let target = self.target.as_deref().unwrap_or("the same names");
        shown(format!("{source} to {}", if target.contains("://") { "a URL" } else { target }).as_bytes())
    }

    pub fn names_all_buckets(&self) -> bool {
        self.target.is_none() && split(&self.source).1.is_empty()
    }

    #[boxed]
    pub(crate) async fn resolve(&self, by: &Administrator) -> Result<Vec<Chosen>, AdminError> {
        by.require_format(MIGRATION_FORMAT, "migrations").await?;
        let (account, context) = (by.account(self.account.as_ref()).await?, by.model.context());
        let (since, (sources, source_prefix)) = (self.since()?, self.sources(by).await?);
        let exclude = super::exclusions::checked(by, self.exclude.clone()).await?;
        let (mut chosen, now) = (Vec::new(), context.clock.wall());
        for source in sources {
            let (name, prefix) = match (&self.target, &source) {
                (Some(target), _) => split(target),
                (None, SourceAddress::S3(address)) => (address.bucket.as_str(), source_prefix),
                (None, _) => return Err(AdminError::Invalid(format!("name the bucket into which {source} is copied"))),
            };
            let (name, prefix) = (qualified(name, &account)?, checked_prefix(prefix)?);
            let bucket = find(&by.model, &name).await?;
            // The shared namespace gets a new wide name only from the source, such as `photos_segments`.
            let is_new_and_wide = bucket.is_none() && account.row.namespace.is_empty() && !name.name.is_narrow();
            if is_new_and_wide && !self.may_keep_wide_name(by, &source).await {
                return Err(invalid_name(name.name.as_str()));
            }
            if bucket.as_ref().is_some_and(|bucket| bucket.access.owner != account.id) {
                return Err(AdminError::Refused(format!(
                    "the bucket '{}' belongs to another account: name its owner with --account, or another target",
                    name.name.as_str()
                )));
            }
            let mut migration = Migration {
                id: MigrationId { number: context.entropy.u64().max(1) },
                source,
                source_prefix: checked_prefix(source_prefix)?,
                prefix,
                since,
                latest_only: self.latest_only,
                acls: self.acls,
                exclude: exclude.clone(),
                started: now,
                first_started: now,
                ..Migration::default()
            };
            let ended = bucket.as_ref().and_then(|bucket| bucket.ended_migration());
            let earlier = ended.filter(|old| old.restore.is_none() && continues(&migration, old));
            if let Some(old) = &earlier {
                inherit(&mut migration, old);
            }
            let mut one = Chosen { name, owner: account.id.clone(), bucket, migration, earlier };
            // A start is still a repeat after `set --exclude` has added patterns.
            if let Some(running) = one.running().filter(|running| exclude.iter().all(|it| running.exclude.contains(it)))
            {
                one.migration.exclude.clone_from(&running.exclude);
            }
            chosen.push(one);
        }
        Ok(chosen)
    }

    /// Returns whether the target takes its name from a bucket that exists at `source`, and the cluster can store it.
    async fn may_keep_wide_name(&self, by: &Administrator, source: &SourceAddress) -> bool {
        let (None, SourceAddress::S3(address)) = (&self.target, source) else { return false };
        if by.require_format(WIDE_NAMES_FORMAT, "wide bucket names").await.is_err() {
            return false;
        }
        let Ok(bucket) = by.model.remotes().bucket(&address.remote, &address.bucket).await else { return false };
        self.names_all_buckets() || bucket.document("versioning").await.is_ok()
    }

    /// Returns the sources, and the prefix within each.
    async fn sources(&self, by: &Administrator) -> Result<(Vec<SourceAddress>, &str), AdminError> {
        let invalid = |text: &str| AdminError::Invalid(text.to_owned());
        if self.urls {
            return Ok((vec![by.model.sources().url_list(&self.source).map_err(AdminError::Invalid)?], ""));
        }
        if self.source.starts_with('/') {
            return Ok((vec![SourceAddress::folder(&self.source).map_err(AdminError::Invalid)?], ""));
        }
        let (name, path) = split(&self.source);
        if name.ends_with(':') {
            return Err(invalid("a source is no URL: add its server with `cairn admin remote add`, or use --urls"));
        }
        let remote = by.model.remotes().get(name).await.map_err(|error| match error {
            RemoteError::Unknown(name) => AdminError::Invalid(format!(
                "there is no {}: add it with `cairn admin remote add`, or begin a folder with / or ./",
                Entity::Named("remote", name)
            )),
            other => unusable(other),
        })?;
        match split(path) {
            _ if remote.row.kind == RemoteKind::Azure => Ok((vec![SourceAddress::Azure(name.to_owned())], path)),
            _ if self.names_all_buckets() => {
                let listed = remote.server().map_err(unusable)?.list_buckets().await;
                let refused = |error| AdminError::Refused(format!("cannot list the buckets of {name}: {error}"));
                Ok((listed.map_err(refused)?.iter().map(|bucket| SourceAddress::s3(name, bucket)).collect(), ""))
            }
            ("", _) => Err(invalid("name the bucket at the source, as in old/photos")),
            (bucket, prefix) => Ok((vec![SourceAddress::s3(name, bucket)], prefix)),
        }
    }

    fn since(&self) -> Result<Option<UnixMillis>, AdminError> {
        let Some(text) = &self.since else { return Ok(None) };
        let time = parse_iso_date(text).or_else(|| parse_iso_date(&format!("{text}T00:00:00Z")));
        let rule = || format!("{text:?} is not a date such as 2024-05-01, or a time such as 2024-05-01T10:00:00Z");
        time.map(Some).ok_or_else(|| AdminError::Invalid(rule()))
    }
}

/// Returns whether `new` goes on with the work of `old`, so that the writes of clients since then still count as such.
fn continues(new: &Migration, old: &Migration) -> bool {
    let overlaps = new.prefix.starts_with(&old.prefix) || old.prefix.starts_with(&new.prefix);
    new.source.is_same_place(&old.source)
        && key_mapping(new) == key_mapping(old)
        && (overlaps || old.ending == Some(Ending::Cancelled))
}

/// Returns both prefixes without their common end. `a/x/` to `b/x/` maps keys as `a/` to `b/` does.
fn key_mapping(migration: &Migration) -> [&[u8]; 2] {
    let [from, to] = [migration.source_prefix.as_bytes(), migration.prefix.as_bytes()];
    let common = from.iter().rev().zip(to.iter().rev()).take_while(|(one, other)| one == other).count();
    [from, to].map(|prefix| &prefix[..prefix.len() - common])
}

/// With the id, `new` owns the copies of `old`, which then follow the source. After a finish they must not, because the
/// source may have been emptied on purpose.
fn inherit(new: &mut Migration, old: &Migration) {
    new.first_started = old.first_started;
    if old.ending == Some(Ending::Cancelled) {
        new.id = old.id;
    }
}

pub(super) fn has_same_places(one: &Migration, other: &Migration) -> bool {
    one.source.is_same_place(&other.source) && one.source_prefix == other.source_prefix && one.prefix == other.prefix
}

fn split(path: &str) -> (&str, &str) {
    path.split_once('/').unwrap_or((path, ""))
}

fn qualified(name: &str, account: &NamedAccount) -> Result<QualifiedName, AdminError> {
    let namespace = format!("{}:", account.row.namespace);
    QualifiedName::parse(&format!("{namespace}{}", name.strip_prefix(&namespace).unwrap_or(name)))
        .ok_or_else(|| invalid_name(name))
}

fn invalid_name(name: &str) -> AdminError {
    AdminError::Invalid(format!("{name:?} is no valid name for a bucket of this account: name another target"))
}

fn checked_prefix(prefix: &str) -> Result<String, AdminError> {
    match ObjectKey::parse(prefix.to_owned()) {
        Err(error) if !prefix.is_empty() => Err(AdminError::Invalid(format!("a prefix is not valid: {error}"))),
        _ => Ok(prefix.to_owned()),
    }
}

pub(super) fn unusable(error: RemoteError) -> AdminError {
    match error {
        RemoteError::Unknown(name) => AdminError::NotFound(Entity::Named("remote", name)),
        RemoteError::Metadata(error) => error.into(),
        other => AdminError::Refused(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::{Ending, Migration, SourceAddress, continues};

    #[test]
    fn a_migration_continues_an_earlier_one_that_maps_keys_alike() {
        let of = |[bucket, from, to]: [&str; 3]| Migration {
            source: SourceAddress::s3("old", bucket),
            source_prefix: from.to_owned(),
            prefix: to.to_owned(),
            ..Migration::default()
        };
        for (new, expected) in [
            (["b", "in/x/", "out/x/"], [true, true]),
            (["b", "in/", "out/"], [true, true]),
            (["b", "in/x/y", "out/x/y"], [true, true]),
            (["b", "in/z/", "out/z/"], [true, false]),
            (["b", "in/", "out/x/"], [false, false]),
            (["b", "", ""], [false, false]),
            (["other", "in/x/", "out/x/"], [false, false]),
        ] {
            let after =
                |ending| continues(&of(new), &Migration { ending: Some(ending), ..of(["b", "in/x/", "out/x/"]) });
            assert_eq!([Ending::Cancelled, Ending::Finished].map(after), expected, "{new:?}");
        }
    }
}
