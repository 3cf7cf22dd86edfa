//! The commands of `cairn admin remote`.

use anyhow::{Context as _, Result, bail};
use cairn_admin::key::ShownSecret;
use cairn_admin::remote::{AddRemote, CheckRemote, ListRemotes, RemoteInfo, RemoteSettings, RemoveRemote, SetRemote};
use cairn_admin::tier::TierKey;
use cairn_s3::auth::SecretKey;
use cairn_text::output::{OutputFormat, table};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{api_command, file_text, name_argument, option, required};
use super::signed_client::{GivenPair, SignedClient, pair_from_environment, variable};

const KEY_HELP: &str = "\
Without --key-file, the key pair comes from CAIRN_REMOTE_ACCESS_KEY and CAIRN_REMOTE_SECRET_KEY, and a SAS URL from
CAIRN_REMOTE_SAS_URL. Each variable may have _FILE at the end of its name, and then names a file with the value.";

pub(super) fn command() -> Command {
    let about = |name, about| api_command(name, about).arg(name_argument("name of the remote"));
    let with_settings = |command: Command| {
        // Here `--endpoint` is another name of `--url`.
        let command = command.mut_arg("endpoint", |admin| admin.alias(None).long("admin-endpoint"));
        command.args(setting_arguments()).after_help(KEY_HELP)
    };
    let add = with_settings(about("add", "Adds an S3 server or an Azure container as a remote, after a listing there"))
        .mut_arg("remote-endpoint", |endpoint| endpoint.required_unless_present("azure"));
    let set = with_settings(about("set", "Changes the endpoint, key or limits of a remote, also while it is in use"))
        .arg(flag("new-key", "take the key pair in CAIRN_REMOTE_ACCESS_KEY and CAIRN_REMOTE_SECRET_KEY"));
    Command::new("remote")
        .about("Manages remotes: other servers from which buckets migrate, or to which they replicate")
        .subcommand_required(true)
        .subcommands([add, set, api_command("list", "Lists the remotes")])
        .subcommand(about("check", "Tests the endpoint and the key of a remote").arg(bucket_argument()))
        .subcommand(about("remove", "Removes a remote that nothing uses"))
}

fn flag(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).action(ArgAction::SetTrue).help(help)
}

fn bucket_argument() -> Arg {
    option("bucket", "BUCKET[/PREFIX]", "test the key with this listing, instead of the list of buckets")
}

pub(crate) fn setting_arguments() -> [Arg; 11] {
    [
        option("remote-endpoint", "URL", "the S3 server, such as https://minio:9000").long("url").alias("endpoint"),
        flag("azure", "take the SAS URL of an Azure container, instead of an endpoint and a key pair")
            .conflicts_with_all(["remote-endpoint", "addressing"]),
        option("key-file", "FILE", "access key and secret key on two lines, or the SAS URL; - for standard input"),
        option(
            "credentials-file",
            "PATH",
            "file on the servers with temporary keys, which they read again; no key pair",
        )
        .conflicts_with_all(["key-file", "azure"]),
        bucket_argument(),
        option("region", "REGION", "region in the signatures, if the server does not name it"),
        option("authority", "FILE", "PEM file of the server's certificate authority; '' for those of the system"),
        option("addressing", "STYLE", "where requests name the bucket [default: whichever works]")
            .value_parser(["path", "host"]),
        option("listing", "STYLE", "how the server lists objects; folders is for SeaweedFS [default: found]")
            .value_parser(["v2", "v1", "folders"]),
        option("bandwidth", "SIZE", "bytes per second for replication to the remote, such as 50MiB, or `none`")
            .value_parser(|text: &str| if text == "none" { Ok(0) } else { cairn_config::size(text, 0, u64::MAX) }),
        option("requests", "NUMBER", "requests per second for replication to the remote, or `none`")
            .value_parser(|text: &str| if text == "none" { Ok(0) } else { text.parse::<u64>() }),
    ]
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    if verb == "list" {
        return output.print(&client.call(&ListRemotes {})?, |listed| list(&listed.remotes));
    }
    let name = required(matches, "name").to_owned();
    let one = |remote: &RemoteInfo| list(std::slice::from_ref(remote));
    match verb {
        "add" => match client.call(&AddRemote { name, settings: settings_with_secret(matches)? }) {
            Err(error) if error.to_string().ends_with("exists already") => {
                bail!("{error}: change it with `cairn admin remote set`")
            }
            added => output.print(&added?, one),
        },
        "set" => {
            let has_secret =
                matches.get_flag("new-key") || matches.get_flag("azure") || matches.contains_id("key-file");
            let settings = if has_secret { settings_with_secret(matches)? } else { settings(matches)? };
            output.print(&client.call(&SetRemote { name, settings })?, one)
        }
        "check" => {
            let checked = client.call(&CheckRemote { name, bucket: matches.get_one("bucket").cloned() })?;
            output.print(&checked, |remote| one(remote) + "The server answers, and accepts the key.\n")
        }
        "remove" => {
            let done = client.call(&RemoveRemote { name: name.clone() })?;
            output.print(&done, |_| format!("remote '{name}' is removed\n"))
        }
        other => unreachable!("clap knows no admin remote {other}"),
    }
}

pub(crate) fn settings(matches: &ArgMatches) -> Result<RemoteSettings> {
    let text = |name| matches.get_one::<String>(name).cloned();
    Ok(RemoteSettings {
        endpoint: text("remote-endpoint"),
        key: None,
        credentials_file: text("credentials-file"),
        sas_url: None,
        bucket: text("bucket"),
        region: text("region"),
        authority: file_text(matches, "authority")?,
        virtual_hosted: text("addressing").map(|style| style == "host"),
        listing: text("listing"),
        bytes_per_second: matches.get_one("bandwidth").copied(),
        requests_per_second: matches.get_one("requests").copied(),
    })
}

fn settings_with_secret(matches: &ArgMatches) -> Result<RemoteSettings> {
    if matches.contains_id("credentials-file") {
        return settings(matches);
    }
    if matches.get_flag("azure") {
        let file = file_text(matches, "key-file")?;
        let url = if file.is_some() { file } else { variable("CAIRN_REMOTE_SAS_URL")? };
        let url = url.context("give the container's SAS URL with --key-file, or in CAIRN_REMOTE_SAS_URL")?;
        return Ok(RemoteSettings { sas_url: Some(hidden(url.trim().to_owned())), ..settings(matches)? });
    }
    let key = given_key(matches)?.context(
        "give the remote's key pair with --key-file, or in CAIRN_REMOTE_ACCESS_KEY and CAIRN_REMOTE_SECRET_KEY",
    )?;
    Ok(RemoteSettings { key: Some(key), ..settings(matches)? })
}

/// Returns the key pair in `--key-file`, or else in the environment.
pub(crate) fn given_key(matches: &ArgMatches) -> Result<Option<TierKey>> {
    let pair = match file_text(matches, "key-file")? {
        Some(text) => Some(GivenPair::of_lines(&text).context(
            "the key file must have two lines: the access key, then the secret key. A SAS URL needs --azure",
        )?),
        None => pair_from_environment("REMOTE")?,
    };
    Ok(pair.map(|GivenPair { access_key, secret_key }| TierKey { access_key, secret_key: hidden(secret_key) }))
}

fn hidden(secret: String) -> ShownSecret {
    ShownSecret::new(SecretKey::new(secret))
}

fn list(remotes: &[RemoteInfo]) -> String {
    let row = |remote: &RemoteInfo| {
        let of_s3 = |text: &str| if remote.kind == "s3" { text } else { "-" }.to_owned();
        let limit = |rate, text: fn(u64) -> String| if rate == 0 { "-".to_owned() } else { text(rate) + "/s" };
        [
            remote.name.clone(),
            remote.kind.clone(),
            remote.endpoint.clone(),
            of_s3(&remote.region),
            of_s3(if remote.virtual_hosted { "host" } else { "path" }),
            of_s3(&remote.listing),
            limit(remote.bytes_per_second, cairn_config::size_text),
            limit(remote.requests_per_second, |rate| rate.to_string()),
        ]
    };
    let titles = ["NAME", "KIND", "ENDPOINT", "REGION", "ADDRESSING", "LISTING", "BANDWIDTH", "REQUESTS"];
    let notes = remotes.iter().flat_map(|remote| &remote.notes).map(|note| format!("{note}.\n"));
    std::iter::once(table(titles, &remotes.iter().map(row).collect::<Vec<_>>())).chain(notes).collect()
}
