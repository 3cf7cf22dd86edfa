//! `cairn admin quota`: bounds the data of buckets and accounts.

use anyhow::Result;
use cairn_admin::quota::{BoundInfo, QuotaInfo, SetQuota, ShowQuota, UnsetQuota};
use cairn_text::output::{OutputFormat, table};
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command, value_parser};

use super::arguments::{account, account_argument, api_command};
use super::signed_client::SignedClient;
use crate::migrate::status::rounded;

pub(super) fn command() -> Command {
    let count = |name| Arg::new(name).long(name).value_name("COUNT").value_parser(value_parser!(u64));
    let flag = |name| Arg::new(name).long(name).action(ArgAction::SetTrue);
    let bytes = Arg::new("bytes")
        .long("bytes")
        .value_name("SIZE")
        .value_parser(|text: &str| cairn_config::size(text, 0, u64::MAX));
    let set = verb("set", "Sets the given bounds of a bucket or an account, and keeps the others").args([
        bytes.help("largest size of all versions and open parts, such as 500GiB"),
        count("objects").help("largest number of versions and open uploads"),
        count("buckets").conflicts_with("bucket").help("largest number of buckets of the account"),
    ]);
    Command::new("quota").about("Bounds the data of buckets and accounts").subcommand_required(true).subcommands([
        set.group(ArgGroup::new("bounds").args(["bytes", "objects", "buckets"]).multiple(true).required(true)),
        verb("show", "Shows the quota of a bucket or an account, and how much of it is used"),
        verb("unset", "Removes the given bounds of a bucket or an account, or else all of them").args([
            flag("bytes").help("remove the bound on bytes"),
            flag("objects").help("remove the bound on objects"),
            flag("buckets").conflicts_with("bucket").help("remove the bound on buckets"),
        ]),
    ])
}

fn verb(name: &'static str, about: &'static str) -> Command {
    let bucket = Arg::new("bucket").long("bucket").value_name("BUCKET");
    api_command(name, about)
        .arg(bucket.help("name of the bucket; NAMESPACE:BUCKET if it has a namespace"))
        .arg(account_argument().help("name, e-mail address, 12-digit id or canonical id of the account"))
        .group(ArgGroup::new("holder").args(["bucket", "account"]).required(true))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let (bucket, account) = (matches.get_one::<String>("bucket").cloned(), account(matches)?);
    let bounds = ["bytes", "objects", "buckets"];
    let info = match verb {
        "set" => {
            let [bytes, objects, buckets] = bounds.map(|name| matches.get_one::<u64>(name).copied());
            client.call(&SetQuota { bucket, account, bytes, objects, buckets })?
        }
        "unset" => {
            let [bytes, objects, buckets] = bounds.map(|name| matches.get_flag(name));
            client.call(&UnsetQuota { bucket, account, bytes, objects, buckets })?
        }
        _ => client.call(&ShowQuota { bucket, account })?,
    };
    output.print(&info, text_of)
}

fn text_of(info: &QuotaInfo) -> String {
    let row = |name: &str, bound: &BoundInfo, in_words: String| {
        let percent = |quota| (u128::from(bound.used) * 100).checked_div(u128::from(quota)).unwrap_or(100);
        let shown = bound.quota.map(|quota| (quota.to_string(), format!("{} %", percent(quota))));
        let (quota, full) = shown.unwrap_or_else(|| ("-".to_owned(), "-".to_owned()));
        [name.to_owned(), bound.used.to_string(), quota, full, in_words]
    };
    // The rounded sizes come last, because scripts read the exact ones by their column.
    let sizes: Vec<_> = [Some(info.bytes.used), info.bytes.quota].into_iter().flatten().map(rounded).collect();
    let mut rows = vec![row("bytes", &info.bytes, sizes.join(" of ")), row("objects", &info.objects, String::new())];
    rows.extend(info.buckets.as_ref().map(|bound| row("buckets", bound, String::new())));
    table(["LIMIT", "USED", "QUOTA", "FULL", ""], &rows)
}
