//! `cairn admin bucket`: shows the buckets of all accounts.

use anyhow::Result;
use cairn_admin::bucket::{BucketInfo, BucketList, ListBuckets};
use cairn_text::output::{OutputFormat, table};
use clap::{ArgMatches, Command};

use super::arguments::{account, account_argument, api_command};
use super::signed_client::SignedClient;
use super::usage::size_text;

pub(super) fn command() -> Command {
    let only = account_argument().help("lists only the buckets of this account");
    Command::new("bucket")
        .about("Shows the buckets of all accounts")
        .subcommand_required(true)
        .subcommand(api_command("list", "Lists buckets with their owner, objects and size").arg(only))
}

pub(super) fn list(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let account = account(matches)?;
    let mut all = BucketList { buckets: Vec::new(), next: None };
    loop {
        let page = client.call(&ListBuckets { account: account.clone(), after: all.next.take() })?;
        all.buckets.extend(page.buckets);
        all.next = page.next;
        if all.next.is_none() {
            return output.print(&all, text);
        }
    }
}

fn text(list: &BucketList) -> String {
    let row = |bucket: &BucketInfo| {
        let unfinished =
            if bucket.unfinished_uploads == 0 { "-".to_owned() } else { size_text(bucket.unfinished_bytes) };
        let objects = bucket.objects.to_string();
        [
            bucket.name.clone(),
            bucket.account.clone(),
            objects,
            size_text(bucket.bytes),
            unfinished,
            bucket.created.clone(),
        ]
    };
    let titles = ["NAME", "ACCOUNT", "OBJECTS", "SIZE", "OF THAT UNFINISHED", "CREATED"];
    table(titles, &list.buckets.iter().map(row).collect::<Vec<_>>())
}
