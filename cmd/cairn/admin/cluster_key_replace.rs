//! `cairn admin cluster-key replace`: lists what is lost with the cluster key, asks, and installs a new key.

use std::fs::File;
use std::io::{BufWriter, IsTerminal as _, Write as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use cairn_cluster::{cluster_key_argument, given_cluster_key};
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::credentials;
use cairn_metadata::MetadataClient;
use cairn_node::cluster_key::losses::{self, Losses};
use cairn_node::cluster_key::replace::Replacement;
use cairn_runtime::files;
use cairn_text::output::{OutputFormat, fields, print_text, printable, printable_lines};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::arguments::{data, json_argument, option, output};
use super::root_key::{data_argument, is_offline};

/// The text names this many things of each kind. The JSON names all.
const NAMES_SHOWN_MAX: usize = 50;

pub(super) fn command() -> Command {
    let key_file = "file from which the processes will read the new key, which is made if it is missing. Leave it out \
                    if `cairn server` keeps the key on its disks";
    let versions = "write the name of each lost version to this new file";
    Command::new("replace")
        .about("Installs a new cluster key after a loss. First lists what is lost with the old key, and asks")
        .arg(data_argument())
        .arg(cairn_cluster::metadata_argument().required(false))
        .arg(cairn_cluster::certificates_argument().required(false))
        .arg(cluster_key_argument().help(key_file))
        .arg(option("list-objects", "FILE", versions).value_parser(value_parser!(PathBuf)))
        .arg(Arg::new("yes").long("yes").action(ArgAction::SetTrue).help("do not ask, for scripts"))
        .arg(json_argument())
}

pub(super) fn run(matches: &ArgMatches) -> Result<()> {
    let source = given_cluster_key(matches)?;
    let is_offline = is_offline(matches)?;
    ensure!(is_offline || source.is_some(), "name the file for the new key with --cluster-key-file");
    let place = match &source {
        Some(ClusterKeySource::File(file)) => file.display().to_string(),
        Some(_) => "CAIRN_CLUSTER_KEY".to_owned(),
        None => "the file cluster-key of each data directory".to_owned(),
    };
    cairn_process::run_client(async |context| {
        if !is_offline {
            let client = cairn_cluster::Contacts::of(matches)?.client(&context).await?;
            return replace(&client, Replacement::check(&client, &[], source).await?, &place, matches).await;
        }
        let data = data(matches)?;
        let nodes = cairn_node::RunningMembers::default();
        let work = async {
            let examined = cairn_node::examine(&data).await?;
            let client = cairn_node::open_metadata(&context, &data, &nodes).await?;
            replace(&client, Replacement::check(&client, &examined, source).await?, &place, matches).await
        };
        let result = work.await;
        nodes.stop().await;
        result
    })
}

async fn replace(client: &MetadataClient, replacement: Replacement, place: &str, matches: &ArgMatches) -> Result<()> {
    let losses = list_losses(client, &replacement, matches.get_one("list-objects")).await?;
    let output = output(matches);
    let list = printable_lines(&describe(&replacement, &losses, place));
    match output {
        OutputFormat::Text => print_text(&list)?,
        OutputFormat::Json => eprint!("{list}"),
    }
    if !matches.get_flag("yes") {
        // The metadata members in this process must go on while the operator reads.
        files::blocking(async { ask() }).await??;
    }
    let pair = credentials::generate(&client.context().entropy);
    let shown = serde_json::json!({
        "lost_key": replacement.lost_id(),
        "new_key": replacement.new_id(),
        "losses": losses,
        "access_key": pair.access_key,
        "secret_key": pair.secret_key,
    });
    let done =
        format!("\nthe cluster key is {} now. It is in {place}: copy it to a safe place\n", replacement.new_id());
    for id in replacement.perform(&pair).await? {
        eprintln!("access key {id} stays unusable even with the lost key: the root account had too many keys");
    }
    output.print(&shown, |_| {
        done + "the root account has a new key pair:\n"
            + &fields(&[("access key", &pair.access_key), ("secret key", &pair.secret_key)])
            + "start the server, or give the key to all gateways and replicators. Then take a new backup\n"
    })
}

async fn list_losses(client: &MetadataClient, replacement: &Replacement, file: Option<&PathBuf>) -> Result<Losses> {
    let create = |path: &PathBuf| {
        File::create_new(path)
            .with_context(|| format!("cannot create {}: --list-objects needs a new file", path.display()))
            .map(BufWriter::new)
    };
    let mut file = file.map(create).transpose()?;
    let mut note = |name: String| -> Result<()> {
        Ok(file.as_mut().map_or(Ok(()), |file| writeln!(file, "{}", printable(&name)))?)
    };
    let losses = losses::list(client, &replacement.cluster.root_account, &mut note).await?;
    file.as_mut().map(BufWriter::flush).transpose().context("cannot write the list of objects")?;
    Ok(losses)
}

fn describe(replacement: &Replacement, losses: &Losses, place: &str) -> String {
    let mut text = format!("without cluster key {}, these are lost:\n", replacement.lost_id());
    let encrypted: u64 = losses.buckets.iter().map(|bucket| bucket.encrypted).sum();
    let on_tiers: u64 = losses.buckets.iter().map(|bucket| bucket.on_tiers).sum();
    text += &format!("  encrypted objects (SSE-S3, SSE-KMS): {encrypted}\n  objects on tiers: {on_tiers}\n");
    for bucket in &losses.buckets {
        let counts = format!("{} encrypted, {} on tiers", bucket.encrypted, bucket.on_tiers);
        text += &format!("    bucket {} of account {}: {counts}\n", bucket.bucket, bucket.account);
    }
    for (kind, names) in [
        ("access keys", &losses.access_keys),
        ("KMS keys", &losses.kms_keys),
        ("links with regions", &losses.links),
        ("secrets of tiers", &losses.tiers),
        ("secrets of remotes", &losses.remotes),
        ("secrets of key services", &losses.key_services),
        ("secrets of LDAP and of the console's providers", &losses.sign_ins),
        ("settings of event targets", &losses.targets),
    ] {
        text += &format!("  {kind}: {}\n", names.len());
        text.extend(names.iter().take(NAMES_SHOWN_MAX).map(|name| format!("    {name}\n")));
        if names.len() > NAMES_SHOWN_MAX {
            text += &format!("    and {} more\n", names.len() - NAMES_SHOWN_MAX);
        }
    }
    text += "  all sessions, unfinished encrypted uploads, the secret URLs of migrations, and the key for callbacks\n  \
             all backups of the metadata that were made with this key\n";
    text += &format!("objects that stay readable: {}\n", losses.readable_versions);
    for key in &replacement.found_earlier {
        text += &format!("the earlier key {key} was found: the objects and secrets of its time stay readable too\n");
    }
    for directory in &replacement.missing_disks {
        text += &format!("{} has no disk now. If that disk exists, look there for the key\n", directory.display());
    }
    if replacement.uses_disks() {
        text += "if the server has the setting cluster-key-file or cluster-key, stop here: this command has not looked \
                 there. Repeat it with --cluster-key-file or CAIRN_CLUSTER_KEY\n";
    }
    if replacement.finishes_upgrade {
        text +=
            "a new key needs a finished upgrade, so this command finishes it: older releases cannot start any more\n";
    }
    text +=
        "no object is deleted. If the lost key turns up, `cairn admin cluster-key add` makes all of this readable\n";
    text + &format!("the new key will be in {place}\n")
}

fn ask() -> Result<()> {
    ensure!(std::io::stdin().is_terminal(), "nothing was changed: run the command in a terminal, or add --yes");
    eprint!("type \"replace\" to install a new cluster key: ");
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    ensure!(answer.trim() == "replace", "nothing was changed");
    Ok(())
}
