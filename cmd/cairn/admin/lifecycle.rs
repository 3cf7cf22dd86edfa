//! `cairn admin lifecycle`: shows what lifecycle rules would do.

use std::io::IsTerminal;
use std::path::Path;

use anyhow::{Context as _, Result, anyhow};
use cairn_lifecycle::preview::{LifecyclePreview, PreviewLifecycle};
use cairn_s3::header::parse_iso_date;
use cairn_text::output::{OutputFormat, table};
use cairn_text::text_file;
use cairn_types::UnixMillis;
use clap::{Arg, ArgMatches, Command};

use super::arguments::{api_command, required};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let bucket = Arg::new("bucket").value_name("BUCKET").required(true);
    let rules = Arg::new("rules").long("rules").value_name("FILE");
    let at = Arg::new("at").long("at").value_name("DATE");
    Command::new("lifecycle").about("Shows what lifecycle rules would do").subcommand_required(true).subcommand(
        api_command("preview", "Counts the versions that each rule would remove or move, and changes nothing").args([
            bucket.help("name of the bucket; NAMESPACE:BUCKET if it has a namespace"),
            rules.help("rules to try instead of the bucket's own, as XML or awscli's JSON; - reads standard input"),
            at.help("count what is due at this time instead of now: 2030-01-31 (UTC) or 2030-01-31T12:00:00Z"),
        ]),
    )
}

pub(super) fn preview(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let mut call = PreviewLifecycle {
        bucket: required(matches, "bucket").to_owned(),
        rules: matches.get_one::<String>("rules").map(|path| read_rules(path)).transpose()?,
        at: matches.get_one::<String>("at").map(|text| parse_time(text)).transpose()?,
        after: None,
    };
    let mut preview = client.call(&call)?;
    let shows_progress = preview.next.is_some() && std::io::stderr().is_terminal();
    while preview.next.is_some() {
        (call.at, call.after) = (Some(preview.at), preview.next.take());
        preview.extend(client.call(&call)?);
        if shows_progress {
            eprint!("\r{} examined{}", preview.examined, if preview.next.is_some() { "" } else { "\n" });
        }
    }
    output.print(&preview, text_of)
}

fn read_rules(path: &str) -> Result<String> {
    let text = if path == "-" { text_file::read_standard_input()? } else { text_file::read(Path::new(path))? };
    PreviewLifecycle::pack_rules(&text).map_err(|reason| anyhow!("{path}: {reason}"))
}

fn parse_time(text: &str) -> Result<u64> {
    let time = parse_iso_date(text).or_else(|| parse_iso_date(&format!("{text}T00:00:00Z")));
    Ok(time.with_context(|| format!("--at: {text:?} is not a date, such as 2030-01-31 or 2030-01-31T12:00:00Z"))?.0)
}

fn text_of(preview: &LifecyclePreview) -> String {
    let mut rows = Vec::new();
    for rule in &preview.rules {
        if rule.actions.is_empty() {
            rows.push([rule.id.as_str(), "-", "0", "0", "-"].map(str::to_owned));
        }
        for (name, action) in &rule.actions {
            let (count, bytes) = (action.count.to_string(), action.bytes.to_string());
            rows.push([rule.id.clone(), name.clone(), count, bytes, action.first_keys.join(", ")]);
        }
    }
    format!(
        "{}\nDue at {}, among {} versions and uploads. Nothing was changed.\n",
        table(["RULE", "ACTION", "COUNT", "BYTES", "FIRST KEYS"], &rows),
        UnixMillis(preview.at),
        preview.examined
    )
}
