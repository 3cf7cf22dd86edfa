//! The commands of `cairn admin key`.

use anyhow::Result;
use cairn_admin::key::{CreateKey, DeleteKey, KeyCreated, KeyInfo, KeyList, ListKeys, SetKeyState, ShownSecret};
use cairn_admin::key_import::{ImportKey, KeyImported};
use cairn_model::admin::EnabledState;
use cairn_s3::auth::SecretKey;
use cairn_text::output::{OutputFormat, fields, table};
use clap::{ArgMatches, Command};

use super::arguments::{account, account_argument, api_command, name_argument, required, user, user_argument};
use super::signed_client::{GivenPair, SignedClient, pair_from_environment};

const CREATE_HELP: &str = "\
Makes an access key. A generated secret key is shown only now.

For a fixed key pair, set CAIRN_NEW_ACCESS_KEY and CAIRN_NEW_SECRET_KEY. CAIRN_NEW_ACCESS_KEY_FILE and
CAIRN_NEW_SECRET_KEY_FILE name files that contain the values instead. The command can then be repeated.";

pub(super) fn command() -> Command {
    let of_user = |name, about| {
        let user = user_argument("user of the account [default: the account itself]");
        api_command(name, about).arg(account_argument()).arg(user)
    };
    let about = |name, about| api_command(name, about).arg(name_argument("id of the access key"));
    Command::new("key")
        .about("Manages access keys. Each account and user may have two active keys")
        .subcommand_required(true)
        .subcommand(
            of_user(
                "create",
                "Makes an access key, or takes the pair in CAIRN_NEW_ACCESS_KEY and CAIRN_NEW_SECRET_KEY",
            )
            .long_about(CREATE_HELP),
        )
        .subcommand(of_user("list", "Lists access keys"))
        .subcommand(about("disable", "Disables an access key, within 5 seconds"))
        .subcommand(about("enable", "Lets an access key work again"))
        .subcommand(about("delete", "Deletes an access key. It stops working within 5 seconds"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let id = || required(matches, "name").to_owned();
    match verb {
        "create" => create(client, output, matches),
        "list" => output.print(&client.call(&ListKeys { account: account(matches)?, user: user(matches)? })?, list),
        "disable" => {
            output.print(&client.call(&SetKeyState { access_key: id(), state: EnabledState::Disabled })?, info)
        }
        "enable" => output.print(&client.call(&SetKeyState { access_key: id(), state: EnabledState::Active })?, info),
        "delete" => {
            let text = format!("access key '{}' is deleted\n", id());
            output.print(&client.call(&DeleteKey { access_key: id() })?, |_| text)
        }
        other => unreachable!("clap knows no admin key {other}"),
    }
}

fn create(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let (account, user) = (account(matches)?, user(matches)?);
    let Some(GivenPair { access_key, secret_key }) = pair_from_environment("NEW")? else {
        return output.print(&client.call(&CreateKey { account, user })?, created);
    };
    let secret_key = ShownSecret::new(SecretKey::new(secret_key));
    output.print(&client.call(&ImportKey { account, user, access_key, secret_key })?, imported)
}

fn imported(key: &KeyImported) -> String {
    let result = if key.is_new { "The key pair is stored.\n" } else { "The key pair exists already.\n" };
    fields(&[
        ("account id", &key.account_id),
        ("user", key.user_name.as_deref().unwrap_or("-")),
        ("access key", &key.access_key),
    ]) + result
}

fn created(key: &KeyCreated) -> String {
    fields(&[
        ("account id", &key.account_id),
        ("user", key.user_name.as_deref().unwrap_or("-")),
        ("access key", &key.access_key),
        ("secret key", key.secret_key.expose()),
    ]) + "The secret key is not shown again.\n"
}

fn state(key: &KeyInfo) -> String {
    let kind = if key.service_account { " service account" } else { "" };
    let end = key.expires.as_ref().map(|time| format!(" with expiry {time}")).unwrap_or_default();
    format!("{}{kind}{end}", key.state.word())
}

fn info(key: &KeyInfo) -> String {
    fields(&[
        ("access key", &key.access_key),
        ("user", key.user_name.as_deref().unwrap_or("-")),
        ("state", &state(key)),
        ("created", &key.created),
    ])
}

fn list(list: &KeyList) -> String {
    let row = |key: &KeyInfo| [key.access_key.clone(), state(key), key.created.clone()];
    table(["ACCESS KEY", "STATE", "CREATED"], &list.keys.iter().map(row).collect::<Vec<_>>())
}
