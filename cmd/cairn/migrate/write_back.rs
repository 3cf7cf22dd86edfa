//! `cairn migrate write-back`: ends the hold of a write-back.

use anyhow::Result;
use cairn_migration::admin::{SettleWriteBack, ShowMigrations};
use cairn_replication::remote::HeldOrder;
use cairn_text::output::{OutputFormat, printable};
use clap::{Arg, ArgGroup, ArgMatches, Command};

use super::{flag, status};
use crate::admin::arguments::{api_command, ask_for, required};
use crate::admin::signed_client::SignedClient;

pub(super) fn command() -> Command {
    api_command("write-back", "Sends or drops the changes that a write-back holds to protect the source")
        .arg(
            Arg::new("bucket")
                .value_name("BUCKET")
                .required(true)
                .help("NAME or NAMESPACE:NAME of the bucket in Cairn"),
        )
        .arg(flag("send-held", "delete or overwrite the objects at the source too"))
        .arg(flag("drop-held", "never send the held changes, so that the source keeps its objects"))
        .group(ArgGroup::new("held").args(["send-held", "drop-held"]).required(true))
        .arg(flag("yes", "do not ask"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let bucket = required(matches, "bucket").to_owned();
    let held = if matches.get_flag("send-held") { HeldOrder::Send } else { HeldOrder::Drop };
    if held == HeldOrder::Send && !matches.get_flag("yes") {
        for line in client.call(&ShowMigrations { bucket: Some(bucket.clone()) })?.migrations {
            let reason = line.write_back_status.filter(|status| status.is_held).and_then(|status| status.reason);
            eprintln!("{}", printable(reason.as_deref().unwrap_or("the status shows no held change")));
            eprintln!("The objects are deleted or overwritten at {}. This cannot be undone.", printable(&line.source));
        }
        ask_for("send", "send the held changes")?;
    }
    output.print(&client.call(&SettleWriteBack { bucket, held })?, status::text)
}
