//! The commands of `cairn admin public-key`.

use anyhow::{Context as _, Result};
use cairn_admin::key::DeleteKey;
use cairn_admin::public_key::{AddPublicKey, ListPublicKeys, PublicKeyInfo, PublicKeyList};
use cairn_model::identity::{Fingerprint, PublicKey};
use cairn_text::output::{OutputFormat, table};
use clap::{Arg, ArgMatches, Command};

use super::arguments::{account, account_argument, api_command, file_text, user, user_argument};
use super::key::{expiry, last_use, or_dash, state_word, term_arguments};
use super::signed_client::SignedClient;

const ADD_HELP: &str = "\
Adds an RSA public key, and prints the lines for ~/.oci/config. The command can be repeated.

To make a key: openssl genrsa -out oci.pem 2048 && openssl rsa -in oci.pem -pubout -out oci-public.pem";

pub(super) fn command() -> Command {
    let of_user = |name, about| {
        let user = user_argument("user of the account [default: the account itself]");
        api_command(name, about).arg(account_argument()).arg(user)
    };
    let parse = |text: &str| Fingerprint::parse(text).ok_or("write 16 pairs of hexadecimal digits between colons");
    let fingerprint = Arg::new("fingerprint").value_name("FINGERPRINT").required(true).value_parser(parse);
    let fingerprint = fingerprint.help("fingerprint of the key, as `cairn admin public-key list` shows it");
    let file = Arg::new("file").value_name("FILE").required(true);
    let file = file.help("PEM file of the public key, with 2048 to 4096 bits; - is standard input");
    Command::new("public-key")
        .about("Manages the RSA public keys with which OCI's clients sign. Each account and user may have three")
        .subcommand_required(true)
        .subcommand(
            of_user("add", "Adds a public key, and prints the lines for ~/.oci/config")
                .long_about(ADD_HELP)
                .arg(file)
                .args(term_arguments()),
        )
        .subcommand(of_user("list", "Lists public keys, with their expiry and their last use"))
        .subcommand(of_user("show", "Prints the lines for ~/.oci/config").arg(fingerprint.clone()))
        .subcommand(of_user("delete", "Deletes a public key. It stops working within 5 seconds").arg(fingerprint))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    match verb {
        "add" => output.print(&add(client, matches)?, |key| key.config.clone()),
        "list" => output.print(&all(client, matches)?, list),
        "show" => output.print(&find(client, matches)?, |key| key.config.clone()),
        "delete" => {
            let PublicKeyInfo { fingerprint, key, .. } = find(client, matches)?;
            let done = client.call(&DeleteKey { access_key: key.access_key })?;
            output.print(&done, |_| format!("public key {fingerprint} is deleted\n"))
        }
        other => unreachable!("clap knows no admin public-key {other}"),
    }
}

fn add(client: &SignedClient, matches: &ArgMatches) -> Result<PublicKeyInfo> {
    let public_key = file_text(matches, "file")?.expect("clap requires it");
    // Check here too, so that a private key never leaves this machine.
    PublicKey::from_pem(&public_key)?;
    let name = matches.get_one::<String>("name").cloned();
    let expires = expiry(client, matches);
    client.call(&AddPublicKey { account: account(matches)?, user: user(matches)?, public_key, name, expires })
}

fn all(client: &SignedClient, matches: &ArgMatches) -> Result<PublicKeyList> {
    client.call(&ListPublicKeys { account: account(matches)?, user: user(matches)? })
}

fn find(client: &SignedClient, matches: &ArgMatches) -> Result<PublicKeyInfo> {
    let wanted = matches.get_one::<Fingerprint>("fingerprint").expect("clap requires it").to_string();
    let owner = user(matches)?.map_or_else(|| "the account itself".to_owned(), |name| format!("user '{name}'"));
    let found = all(client, matches)?.keys.into_iter().find(|key| key.fingerprint == wanted);
    found.with_context(|| format!("{owner} has no public key {wanted}: name its owner with --account and --user"))
}

fn list(list: &PublicKeyList) -> String {
    let row = |PublicKeyInfo { fingerprint, key, .. }: &PublicKeyInfo| {
        [
            fingerprint.clone(),
            key.access_key.clone(),
            state_word(key).to_owned(),
            or_dash(key.expires.as_deref()),
            last_use(key),
            or_dash(key.name.as_deref()),
        ]
    };
    let titles = ["FINGERPRINT", "ACCESS KEY", "STATE", "EXPIRES", "LAST USE", "NAME"];
    table(titles, &list.keys.iter().map(row).collect::<Vec<_>>())
}
