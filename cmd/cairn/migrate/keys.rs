//! `cairn migrate keys`: names the keys that the source leaves out of its listings.

use std::path::Path;

use anyhow::{Error, Result};
use cairn_migration::admin::NameMigrationKeys;
use cairn_text::output::OutputFormat;
use cairn_text::text_file;
use clap::{Arg, ArgMatches, Command};

use crate::admin::arguments::{api_command, required};
use crate::admin::signed_client::SignedClient;

const HOW_TO_FIND: &str = r#"MinIO serves the key a/b, but lists it only while there is no key a.
To find such keys, run this command in the bucket's folder on one drive of each erasure set.
It only reads names. Put all its output into FILE:

  find . -name xl.meta | sed 's|^\./||; s|xl\.meta$||' | LC_ALL=C sort |
    awk 'top != "" && index($0, top) == 1 { sub("/$", ""); print; next } { top = $0 }'"#;

pub(super) fn command() -> Command {
    api_command("keys", "Names keys that the source serves but does not list, so that they are copied and proved")
        .before_long_help(HOW_TO_FIND)
        .args([
            Arg::new("bucket")
                .value_name("BUCKET")
                .required(true)
                .help("NAME or NAMESPACE:NAME of the bucket in Cairn"),
            Arg::new("file")
                .value_name("FILE")
                .required(true)
                .help("one key of the source's bucket on each line. Replaces an earlier list, whose copies stay"),
        ])
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let text = text_file::read(Path::new(required(matches, "file")))?;
    let keys = text.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect();
    let order = NameMigrationKeys { bucket: required(matches, "bucket").to_owned(), keys };
    order.check_size().map_err(Error::msg)?;
    output.print(&client.call(&order)?, super::status::text)
}
