//! The failover commands of `cairn admin region`. To *carry* an account is to make it exist in two linked regions.
//! Accounts and buckets can move from one region to the other in two ways. A *handover* is a planned move, and loses
//! nothing. A *takeover* is the move after a region is lost.

use anyhow::Result;
use cairn_model::admin::AccountReference;
use cairn_regions::admin::failover::{
    CancelHandover, CarryAccounts, HandOver, HandedOver, HomeLine, HomeList, ListStranded, ShowHomes, StrandedLine,
    StrandedList, TakeOver, TookOver, Undelivered,
};
use cairn_text::output::{OutputFormat, fields, table};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::arguments::{api_command, required};
use super::signed_client::SignedClient;

pub(super) fn commands() -> [Command; 5] {
    let region = Arg::new("region").value_name("REGION").required(true).help("name of the other region");
    let command = |name, about| api_command(name, about).arg(region.clone());
    let accounts = Arg::new("accounts")
        .long("accounts")
        .value_name("ACCOUNT,…")
        .value_delimiter(',')
        .action(ArgAction::Append)
        .required(true)
        .help("accounts of this region");
    let wait = Arg::new("wait")
        .long("wait")
        .value_name("SECONDS")
        .default_value("60")
        .value_parser(value_parser!(u32))
        .help("give up if the last writes are not delivered within this time");
    let accept = Arg::new("accept")
        .long("accept")
        .value_name("VERSIONS")
        .value_parser(value_parser!(u64))
        .help("hand over although the regions differ in up to this many versions");
    let cancel = Arg::new("cancel")
        .long("cancel")
        .action(ArgAction::SetTrue)
        .help("cancel an interrupted handover, so that this region accepts writes again");
    [
        command("carry", "Lets accounts of this region work in a linked region too").arg(accounts),
        command("homes", "Shows the home region of each carried account, and the writing region of each bucket"),
        command("handover", "Moves writes and carried accounts to a linked region, without a loss")
            .args([wait, accept, cancel]),
        command("takeover", "Takes over the writes and the carried accounts of a lost region"),
        command("stranded", "Lists the versions that a lost region delivered after the takeover"),
    ]
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let region = required(matches, "region").to_owned();
    match verb {
        "carry" => {
            let names = matches.get_many::<String>("accounts").into_iter().flatten();
            let accounts = names.map(|name| AccountReference::parse(name)).collect::<Result<_, _>>()?;
            output.print(&client.call(&CarryAccounts { region, accounts })?, homes)
        }
        "homes" => output.print(&client.call(&ShowHomes { region })?, homes),
        "handover" if matches.get_flag("cancel") => {
            let note = format!("No handover is open. To reverse a completed handover, run `handover` in {region}.\n");
            output.print(&client.call(&CancelHandover { region })?, |list| homes(list) + &note)
        }
        "handover" => {
            let wait_seconds = *matches.get_one("wait").expect("the argument has a default");
            let accept = matches.get_one("accept").copied();
            output.print(&client.call(&HandOver { region, wait_seconds, accept })?, handed_over)
        }
        "takeover" => output.print(&client.call(&TakeOver { region })?, took_over),
        "stranded" => output.print(&all_stranded(client, &region)?, |list| stranded(list, &region)),
        other => unreachable!("clap knows no admin region {other}"),
    }
}

/// Fetches all stranded versions, page by page. These are versions that the lost region accepted, but delivered only
/// after this region had taken over.
fn all_stranded(client: &SignedClient, region: &str) -> Result<StrandedList> {
    let mut list =
        StrandedList { versions: Vec::new(), next: Some(String::new()), takeover: None, region_is_away: false };
    while let Some(after) = list.next.take() {
        let page = client.call(&ListStranded { region: region.to_owned(), after })?;
        list.versions.extend(page.versions);
        list = StrandedList { versions: list.versions, ..page };
    }
    Ok(list)
}

fn homes(list: &HomeList) -> String {
    let row = |kind: &str, line: &HomeLine| {
        [kind.to_owned(), line.name.clone(), line.region.clone().unwrap_or_else(|| "this region".to_owned())]
    };
    let accounts = list.accounts.iter().map(|line| row("account", line));
    let detached = list.detached.iter().map(|name| ["account", name.as_str(), "no longer carried"].map(str::to_owned));
    let rows: Vec<_> = accounts.chain(detached).chain(list.buckets.iter().map(|line| row("bucket", line))).collect();
    let frozen = "This region is frozen by a handover. If it was interrupted, run `handover` again to finish it, \
                  or `handover --cancel` to cancel it.\n";
    table(["KIND", "NAME", "HOME"], &rows)
        + &list.undelivered.as_ref().map(announcement).unwrap_or_default()
        + &staying(&list.stays)
        + &left_behind(&list.left_behind)
        + if list.handing_over { frozen } else { "" }
}

/// Describes the other region's last report. The report counts the versions that were still waiting to be sent here.
fn announcement(last: &Undelivered) -> String {
    let Undelivered { versions, bytes, seconds, announced_seconds_ago, incomplete_buckets, incomplete } = last;
    let mut caveats: String = incomplete.iter().map(|bucket| format!("Warning: {bucket}.\n")).collect();
    match incomplete_buckets.map(|count| count.saturating_sub(incomplete.len() as u64)) {
        Some(0) => {}
        Some(more) => caveats += &format!("Warning: {more} more buckets are incomplete by an unknown amount.\n"),
        None => {
            caveats += "It is unknown whether a backfill or a comparison was unfinished: that report needs a finished \
                        upgrade to release 0.2.0.\n";
        }
    }
    let report = match versions {
        0 if caveats.is_empty() => "last announced no undelivered versions".to_owned(),
        0 => "may hold an unknown number of undelivered versions".to_owned(),
        _ => format!("last announced {versions} undelivered versions with {bytes} bytes, up to {seconds} s old"),
    };
    format!(
        "The other region {report}.\n{caveats}That report has not changed for {announced_seconds_ago} s. \
         `cairn admin region list` shows whether the region still answers.\n"
    )
}

fn staying(stays: &[String]) -> String {
    stays.iter().map(|data| format!("Not replicated, stays in this region: {data}\n")).collect()
}

/// Returns one warning for each bucket: it accepts writes in the region `place`, but no rule replicates them.
fn unreplicated(buckets: &[String], place: &str) -> String {
    let warn = |bucket| {
        format!(
            "Warning: bucket {bucket} has no rule in {place}, so its new versions are not replicated. Run \
             `cairn admin replication enable` with --existing in {place}.\n"
        )
    };
    buckets.iter().map(warn).collect()
}

fn regional(configurations: &[String]) -> String {
    configurations.iter().map(|name| format!("Applies only in this region: {name}\n")).collect()
}

fn left_behind(lines: &[String]) -> String {
    lines.iter().map(|line| format!("Left behind by a move: {line}\n")).collect()
}

fn unchecked(reservations: &[String]) -> String {
    reservations.iter().map(|text| format!("Not checked: {text}\n")).collect()
}

fn names(names: &[String]) -> String {
    if names.is_empty() { "-".to_owned() } else { names.join(", ") }
}

fn handed_over(done: &HandedOver) -> String {
    let region = &done.region;
    if done.accounts.is_empty() && done.buckets.is_empty() {
        let reason = match done.already_there.is_empty() {
            true => {
                "Prepare a failover with `cairn admin region carry` and `cairn admin replication enable`".to_owned()
            }
            false => format!("{region} already holds {}", names(&done.already_there)),
        };
        return format!("This region holds nothing that could move to {region}. {reason}.\n");
    }
    fields(&[
        ("accounts", &names(&done.accounts)),
        ("buckets", &names(&done.buckets)),
        ("versions compared", &done.versions.to_string()),
        ("writes refused for", &format!("{:.1} s", done.frozen_seconds)),
    ]) + &staying(&done.stays)
        + &unreplicated(&done.without_rule, region)
        + &regional(&done.regional_configurations)
        + &left_behind(&done.left_behind)
        + &unchecked(&done.reservations)
        + &done
            .accepted_versions
            .iter()
            .map(|version| format!("Accepted: {}\n", cairn_text::output::printable(version)))
            .collect::<String>()
        + &format!("{}. Send the clients to {region}.\n", outcome(done))
}

fn outcome(done: &HandedOver) -> String {
    let HandedOver { region, accepted, .. } = done;
    match (*accepted, done.leaves_data) {
        (0, false) => format!("Nothing was lost: {region} has every replicated version"),
        (0, true) => format!("The buckets have moved, but {region} lacks the data that stays in this region"),
        (_, false) => format!("The regions differ in {accepted} accepted versions"),
        (_, true) => format!("The regions differ in {accepted} accepted versions, and some data stays in this region"),
    }
}

fn took_over(done: &TookOver) -> String {
    let region = &done.region;
    let mut text = match done.accounts.is_empty() && done.buckets.is_empty() {
        true => format!("{region} holds nothing that could move to this region.\n"),
        false => {
            fields(&[("accounts", &names(&done.accounts)), ("buckets", &names(&done.buckets))])
                + "Lifecycle, inventory, notification and logging "
                + &format!("configurations that were set in {region} do not apply here.\n")
                + &regional(&done.regional_configurations)
                + &left_behind(&done.left_behind)
                + &unchecked(&done.reservations)
                + "This region takes the writes now. Send the clients here.\n"
        }
    };
    text += &unreplicated(&done.without_rule, "this region");
    text += &match &done.undelivered {
        Some(last) => announcement(last) + "Writes accepted there after that report may be missing here too.\n",
        None => format!("{region} has never announced its backlog, so it is unknown what is missing here.\n"),
    };
    text + &match done.region_knows {
        true => format!("{region} has answered, and refuses writes now.\n"),
        false => format!("{region} has not answered. If clients still reach it, it goes on taking their writes.\n"),
    }
}

fn stranded(list: &StrandedList, region: &str) -> String {
    let takeover =
        list.takeover.as_ref().map_or_else(|| "the takeover".to_owned(), |time| format!("the takeover at {time}"));
    let caveat = match list.region_is_away {
        true => format!("{region} does not answer, and may hold more.\n"),
        false => {
            "More may arrive until `cairn admin replication status` says \"in step\" in both regions.\n".to_owned()
        }
    };
    if list.versions.is_empty() {
        return format!("No version has arrived since {takeover}.\n{caveat}");
    }
    let row = |line: &StrandedLine| {
        let size = if line.delete_marker { "delete marker".to_owned() } else { line.size.to_string() };
        let latest = if line.latest { "yes" } else { "no" }.to_owned();
        let key = line.key.escape_debug().to_string();
        [line.bucket.clone(), key, line.version_id.clone(), line.written.clone(), size, latest]
    };
    table(["BUCKET", "KEY", "VERSION", "WRITTEN", "SIZE", "LATEST"], &list.versions.iter().map(row).collect::<Vec<_>>())
        + &format!("These versions arrived after {takeover}. Save the list: the next takeover replaces it.\n{caveat}")
}
