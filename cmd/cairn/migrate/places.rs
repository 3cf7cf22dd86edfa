//! The arguments with which `start` and `plan` choose their objects.

use anyhow::{Context as _, Result};
use cairn_migration::admin::Selection;
use clap::{Arg, ArgAction, ArgMatches};

use super::flag;
use crate::admin::arguments::{account, account_argument, option, required};

pub(super) fn arguments() -> Vec<Arg> {
    vec![
        Arg::new("source")
            .value_name("SOURCE")
            .required(true)
            .help("REMOTE for all its buckets, REMOTE/BUCKET[/PREFIX], AZURE_REMOTE[/PREFIX], or a /FOLDER"),
        Arg::new("target").value_name("TARGET").help("BUCKET[/PREFIX] in Cairn [default: as at the source]"),
        flag("urls", "SOURCE is the path or the URL of a list of URLs"),
        option("since", "TIME", "leave out versions before this time, such as 2024-05-01 or 2024-05-01T10:00:00Z"),
        flag("latest-only", "leave out old versions and deleted keys"),
        flag("acls", "also copy ACLs"),
        exclude_argument(),
        account_argument().help("name, e-mail address or id of the account that owns the buckets [default: your own]"),
    ]
}

pub(super) fn selection(matches: &ArgMatches) -> Result<Selection> {
    let (mut source, urls) = (required(matches, "source").to_owned(), matches.get_flag("urls"));
    if source.starts_with('.') || urls && !source.contains("://") {
        source = std::path::absolute(&source).context("cannot make the path absolute")?.to_string_lossy().into_owned();
    }
    Ok(Selection { source, urls, target: matches.get_one("target").cloned(), ..options(matches)? })
}

/// Returns a selection without a source and a target.
pub(super) fn options(matches: &ArgMatches) -> Result<Selection> {
    Ok(Selection {
        since: matches.get_one("since").cloned(),
        latest_only: matches.get_flag("latest-only"),
        acls: matches.get_flag("acls"),
        exclude: patterns(matches, "exclude"),
        account: account(matches)?,
        ..Selection::default()
    })
}

fn exclude_argument() -> Arg {
    let help = "leave out the keys that match, as they are named in Cairn: '*.tmp', 'logs/' or a whole key. * stands \
                for any characters, also /. Can be repeated";
    option("exclude", "PATTERN", help).action(ArgAction::Append)
}

/// Returns the arguments with which `set` changes the exclusions.
pub(super) fn exclusion_arguments() -> [Arg; 2] {
    let include = option("include", "PATTERN", "take back a pattern of --exclude. Can be repeated");
    [exclude_argument(), include.action(ArgAction::Append)]
}

pub(super) fn patterns(matches: &ArgMatches, name: &str) -> Vec<String> {
    matches.get_many(name).into_iter().flatten().cloned().collect()
}
