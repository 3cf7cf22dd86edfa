//! `cairn admin cluster-key`: shows and rotates the key that encrypts the cluster's secrets.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use cairn_admin_listener::{
    AddClusterKey, AdvanceKeyRotation, BeginKeyRotation, CancelKeyRotation, ClusterKeyLine, ClusterKeyPage,
    ClusterKeyState, EndOldSessions, ShowClusterKey,
};
use cairn_directories::cluster_key::{ClusterKeySource, ensure_cluster_key};
use cairn_text::output::{OutputFormat, printable, table};
use cairn_types::UnixMillis;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::arguments::{api_command, option, seconds_option};
use super::signed_client::SignedClient;
use super::{cluster_key_replace, signed};

/// Pause between two steps of a rotation.
const STEP_PAUSE: Duration = Duration::from_millis(500);

pub(super) fn command() -> Command {
    let new_key = "file of the new key, which is made if it is missing. You then put that key into the key file or \
                   setting of each process. Without this flag, the process that answers writes its own key file";
    let skip_stopped = Arg::new("skip-stopped")
        .long("skip-stopped")
        .action(ArgAction::SetTrue)
        .help("go on without stopped gateways and replicators. They need the new key before they can start");
    let rotate = api_command("rotate", "Changes the cluster key while clients work. Repeat it after an interruption")
        .arg(option("new-key-file", "FILE", new_key).value_parser(value_parser!(PathBuf)))
        .arg(seconds_option("wait", "how long to wait until all processes have the new key").default_value("45s"))
        .arg(skip_stopped);
    let file = Arg::new("file").value_name("FILE").required(true).value_parser(value_parser!(PathBuf));
    Command::new("cluster-key")
        .about("Changes the key that encrypts all secrets, or replaces a lost one")
        .subcommand_required(true)
        .subcommand(api_command("show", "Lists the ids of the present and the earlier cluster keys"))
        .subcommand(rotate)
        .subcommand(api_command("cancel", "Ends a rotation that has not switched to its new key yet"))
        .subcommand(api_command(
            "end-sessions",
            "Ends the sessions under earlier cluster keys, which a thief can forge",
        ))
        .subcommand(
            api_command("add", "Gives the cluster a key for reading, such as a lost key that has turned up")
                .arg(file.help("file with one or more keys"))
                .arg(
                    Arg::new("unknown")
                        .long("unknown")
                        .action(ArgAction::SetTrue)
                        .help("also add keys of which the cluster has no record"),
                ),
        )
        .subcommand(cluster_key_replace::command())
}

pub(super) fn run(matches: &ArgMatches) -> Result<()> {
    let (verb, matches) = matches.subcommand().expect("clap requires a subcommand");
    if verb == "replace" {
        return cluster_key_replace::run(matches);
    }
    signed(matches, |client, output| match verb {
        "show" => output.print(&client.call(&ShowClusterKey {})?, describe),
        "rotate" => rotate(client, output, matches),
        "cancel" => output.print(&client.call(&CancelKeyRotation {})?, describe),
        "end-sessions" => output.print(&client.call(&EndOldSessions {})?, |_| {
            "within 5 seconds, all gateways refuse the sessions from before the last rotation\n".to_owned()
        }),
        "add" => add(client, output, matches),
        other => unreachable!("clap knows no admin cluster-key {other}"),
    })
}

fn add(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let source = ClusterKeySource::File(matches.get_one::<PathBuf>("file").expect("clap requires it").clone());
    let keys = source.read(&cairn_runtime::production::system_entropy())?.held();
    let mut page = client.call(&ShowClusterKey {})?;
    let mut has_fitting_key = false;
    for key in keys.all() {
        let state = page.keys.iter().find(|known| known.id == key.to_string()).map(|known| known.state);
        let is_added = state.map_or_else(|| matches.get_flag("unknown"), |state| state == ClusterKeyState::Lost);
        if is_added {
            page = client.call(&AddClusterKey { key: key.text().to_string() })?;
        }
        has_fitting_key |= is_added || state.is_some();
        match (state, is_added) {
            (Some(_), true) => eprintln!("key {key} was lost, and is usable again"),
            (Some(_), false) => eprintln!("key {key} was usable already"),
            (None, true) => eprintln!("key {key} is added"),
            (None, false) => eprintln!("this cluster has no record of key {key}. To add it anyway, use --unknown"),
        }
    }
    ensure!(has_fitting_key, "the file has no key of this cluster, and nothing was changed");
    output.print(&page, describe)
}

fn rotate(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let new_file = matches.get_one::<PathBuf>("new-key-file");
    let mut new_key = None;
    if let Some(file) = new_file {
        ensure_cluster_key(file, &cairn_runtime::production::system_entropy())?;
        new_key = Some(ClusterKeySource::File(file.clone()).text()?.to_string());
    }
    let begun = client.call(&BeginKeyRotation { new_key })?;
    let id = begun.id_of(ClusterKeyState::Announced).or_else(|| begun.id_of(ClusterKeyState::Present));
    let id = id.context("the answer names no key")?;
    if !begun.is_rotating {
        return output.print(&begun, |page| {
            format!(
                "nothing was changed: key {id} is the cluster key already. For another rotation, name a file that does \
                 not exist\n\n{}",
                describe(page)
            )
        });
    }
    let order = AdvanceKeyRotation { id: id.to_owned(), skips_stopped: matches.get_flag("skip-stopped") };
    let wait = Duration::from_secs(*matches.get_one("wait").expect("it has a default"));
    let began = Instant::now();
    eprintln!("the new key is {id}: waiting until every process has it");
    loop {
        let page = client.call(&order)?;
        let has_switched = page.id_of(ClusterKeyState::Present) == Some(id);
        if has_switched && !page.is_rotating {
            return output.print(&page, |page| completed(page, id));
        }
        if !has_switched && page.id_of(ClusterKeyState::Announced) != Some(id) {
            bail!("the rotation to key {id} was cancelled");
        }
        if began.elapsed() >= wait && !page.waiting_for.is_empty() {
            let waiting = printable(&page.waiting_for.join(", "));
            if has_switched {
                bail!("the cluster has switched to key {id}, but {waiting}. Run this command again");
            }
            let place = match new_file {
                Some(file) => file.display().to_string(),
                None => "the key file of the process that has begun the rotation".to_owned(),
            };
            bail!(
                "the rotation waits, and clients are not affected: {waiting}.\nThe new key {id} is in {place}. Put it \
                 into the key file of each gateway and replicator, or into the setting cluster-key with a restart. \
                 Keep a copy of the old key. Then run this command again, with --skip-stopped if a stopped process \
                 need not report"
            );
        }
        std::thread::sleep(STEP_PAUSE);
    }
}

fn completed(page: &ClusterKeyPage, id: &str) -> String {
    let mut text = format!("the cluster key is {id} now, and all processes encrypt with it\n");
    if let Some(file) = page.files.first() {
        text += &format!("copy the new key to a safe place: it is in {}\n", printable(file));
    }
    text += "no object was rewritten: the new key wraps the old keys, which stay for reading\n\
             old backups need the old key, so keep your copy. If Cairn has written a key file, the old key is also \
             beside it, in a file ending in .kept\n\
             take a new backup now. If the old key was stolen, run `cairn admin cluster-key end-sessions`, and \
             change all access keys and other stored secrets\n\n";
    text + &describe(page)
}

fn describe(page: &ClusterKeyPage) -> String {
    let row = |key: &ClusterKeyLine| {
        let state = match key.state {
            ClusterKeyState::Present => "present",
            ClusterKeyState::Announced => "announced",
            ClusterKeyState::Earlier => "earlier",
            ClusterKeyState::Lost => "lost",
        };
        let retired = key.retired.map(|time| UnixMillis(time).to_string()).unwrap_or_default();
        [key.id.clone(), state.to_owned(), key.backup_mark.clone().unwrap_or_default(), retired]
    };
    let mut text = table(["KEY", "STATE", "BACKUP MARK", "USED UNTIL"], &page.keys.iter().map(row).collect::<Vec<_>>());
    if page.is_rotating {
        text += "a rotation is under way: `cairn admin cluster-key rotate` completes it\n";
    }
    text.extend(page.waiting_for.iter().map(|reason| format!("  {}\n", printable(reason))));
    text
}
