//! The commands of `cairn admin key`.

use std::io::IsTerminal as _;
use std::time::Duration;

use anyhow::Result;
use cairn_admin::key::{CreateKey, DeleteKey, KeyCreated, KeyInfo, KeyList, ListKeys, SetKeyState, ShownSecret};
use cairn_admin::key_import::{ImportKey, KeyImported};
use cairn_admin::key_survey::{KeyPage, ListAllKeys, OwnedKey};
use cairn_model::admin::EnabledState;
use cairn_s3::auth::SecretKey;
use cairn_s3::header::parse_iso_date;
use cairn_text::output::{OutputFormat, fields, table};
use cairn_types::UnixMillis;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{account, account_argument, api_command, name_argument, option, required, user, user_argument};
use super::signed_client::{GivenPair, SignedClient, pair_from_environment};

const CREATE_HELP: &str = "\
Makes an access key. A generated secret key is shown only now.

For a fixed key pair, set CAIRN_NEW_ACCESS_KEY and CAIRN_NEW_SECRET_KEY. CAIRN_NEW_ACCESS_KEY_FILE and
CAIRN_NEW_SECRET_KEY_FILE name files that contain the values instead. The command can then be repeated.";

const EXPIRES_HELP: &str = "when the key stops working: after a duration such as 90d, at the start of a day in UTC \
    such as 2030-01-31, or at a time such as 2030-01-31T12:00:00Z [default: never]";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Expiry {
    After(Duration),
    At(UnixMillis),
}

impl Expiry {
    /// A time in ISO 8601 has a year of four digits.
    const DURATION_MAX: Duration = Duration::from_secs(1_000 * 365 * 86_400);

    fn parse(text: &str) -> Result<Self, &'static str> {
        let time = parse_iso_date(text).or_else(|| parse_iso_date(&format!("{text}T00:00:00Z")));
        let duration = cairn_config::duration(text, Duration::ZERO).ok().filter(|time| *time <= Self::DURATION_MAX);
        let expiry = duration.map(Self::After).or_else(|| time.map(Self::At));
        expiry.ok_or(
            "write a duration such as 90d or 12h, a day such as 2030-01-31, or a time such as 2030-01-31T12:00:00Z",
        )
    }

    fn time(self, now: UnixMillis) -> UnixMillis {
        match self {
            Self::After(duration) => UnixMillis(now.0 + duration.as_secs() * 1_000),
            Self::At(time) => time,
        }
    }
}

pub(super) fn term_arguments() -> [Arg; 2] {
    [
        option("name", "NAME", "name by which people tell the key from others"),
        option("expires", "WHEN", EXPIRES_HELP).value_parser(Expiry::parse),
    ]
}

/// Returns the time of `--expires` in ISO 8601.
pub(super) fn expiry(client: &SignedClient, matches: &ArgMatches) -> Option<String> {
    matches.get_one::<Expiry>("expires").map(|expiry| expiry.time(client.clock.wall()).to_string())
}

pub(super) fn command() -> Command {
    let of_user = |name, about| {
        let user = user_argument("user of the account [default: the account itself]");
        api_command(name, about).arg(account_argument()).arg(user)
    };
    let about = |name, about| api_command(name, about).arg(name_argument("id of the access key"));
    let all = Arg::new("all").long("all").action(ArgAction::SetTrue).conflicts_with_all(["account", "user"]);
    let all = all.help("list the keys of all accounts and their users");
    Command::new("key")
        .about("Manages access keys. Each account and user may have two active keys")
        .subcommand_required(true)
        .subcommand(
            of_user(
                "create",
                "Makes an access key, or takes the pair in CAIRN_NEW_ACCESS_KEY and CAIRN_NEW_SECRET_KEY",
            )
            .long_about(CREATE_HELP)
            .args(term_arguments()),
        )
        .subcommand(of_user("list", "Lists access keys, with their expiry and their last use").arg(all))
        .subcommand(about("disable", "Disables an access key, within 5 seconds"))
        .subcommand(about("enable", "Lets an access key work again"))
        .subcommand(about("delete", "Deletes an access key. It stops working within 5 seconds"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let id = || required(matches, "name").to_owned();
    match verb {
        "create" => create(client, output, matches),
        "list" if matches.get_flag("all") => output.print(&all_keys(client)?, list_of_all),
        "list" => list_of_owner(client, output, matches),
        "disable" => disable(client, output, id()),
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
    let name = matches.get_one::<String>("name").cloned();
    let expires = expiry(client, matches);
    let Some(GivenPair { access_key, secret_key }) = pair_from_environment("NEW")? else {
        return output.print(&client.call(&CreateKey { account, user, name, expires })?, created);
    };
    let secret_key = ShownSecret::new(SecretKey::new(secret_key));
    output.print(&client.call(&ImportKey { account, user, access_key, secret_key, name, expires })?, imported)
}

fn disable(client: &SignedClient, output: OutputFormat, access_key: String) -> Result<()> {
    let key = client.call(&SetKeyState { access_key, state: EnabledState::Disabled })?;
    output.print(&key, info)?;
    if let Some(count) = key.other_active_keys {
        let keys = if count == 1 { "key" } else { "keys" };
        eprintln!("The owner still has {count} other active {keys}: see `cairn admin key list --all`.");
    }
    Ok(())
}

fn list_of_owner(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let request = ListKeys { account: account(matches)?, user: user(matches)? };
    output.print(&client.call(&request)?, list)?;
    if request.user.is_none() && std::io::stdout().is_terminal() {
        eprintln!("These are the account's own keys. With --all, the list has the keys of all accounts and users.");
    }
    Ok(())
}

fn all_keys(client: &SignedClient) -> Result<KeyPage> {
    let mut all = client.call(&ListAllKeys { after: None })?;
    while let Some(after) = all.next.take() {
        let page = client.call(&ListAllKeys { after: Some(after) })?;
        all.keys.extend(page.keys);
        all.next = page.next;
    }
    Ok(all)
}

/// Prints the fields that have a value.
fn present_fields(all: &[(&str, Option<&str>)]) -> String {
    fields(&all.iter().filter_map(|(name, value)| Some((*name, (*value)?))).collect::<Vec<_>>())
}

fn imported(key: &KeyImported) -> String {
    let result = if key.is_new { "The key pair is stored.\n" } else { "The key pair exists already.\n" };
    present_fields(&[
        ("account id", Some(&key.account_id)),
        ("user", Some(key.user_name.as_deref().unwrap_or("-"))),
        ("name", key.name.as_deref()),
        ("expires", key.expires.as_deref()),
        ("access key", Some(&key.access_key)),
    ]) + result
}

fn created(key: &KeyCreated) -> String {
    present_fields(&[
        ("account id", Some(&key.account_id)),
        ("user", Some(key.user_name.as_deref().unwrap_or("-"))),
        ("name", key.name.as_deref()),
        ("expires", key.expires.as_deref()),
        ("access key", Some(&key.access_key)),
        ("secret key", Some(key.secret_key.expose())),
    ]) + "The secret key is not shown again.\n"
}

fn state(key: &KeyInfo) -> String {
    if key.fingerprint.is_some() {
        return format!("{} public key", state_word(key));
    }
    if !key.service_account {
        return state_word(key).to_owned();
    }
    let end = key.expires.as_ref().map(|time| format!(" with expiry {time}")).unwrap_or_default();
    format!("{} service account{end}", state_word(key))
}

pub(super) fn state_word(key: &KeyInfo) -> &'static str {
    if key.expired { "expired" } else { key.state.word() }
}

pub(super) fn last_use(key: &KeyInfo) -> String {
    key.last_used.as_deref().unwrap_or(if key.never_used { "never" } else { "unknown" }).to_owned()
}

pub(super) fn or_dash(text: Option<&str>) -> String {
    text.unwrap_or("-").to_owned()
}

fn info(key: &KeyInfo) -> String {
    present_fields(&[
        ("access key", Some(&key.access_key)),
        ("user", Some(key.user_name.as_deref().unwrap_or("-"))),
        ("name", key.name.as_deref()),
        ("state", Some(&state(key))),
        ("created", Some(&key.created)),
        ("expires", key.expires.as_deref().filter(|_| !key.service_account)),
    ])
}

fn list(list: &KeyList) -> String {
    let row = |key: &KeyInfo| {
        let expires = or_dash(key.expires.as_deref());
        [key.access_key.clone(), state(key), key.created.clone(), expires, last_use(key), or_dash(key.name.as_deref())]
    };
    let titles = ["ACCESS KEY", "STATE", "CREATED", "EXPIRES", "LAST USE", "NAME"];
    table(titles, &list.keys.iter().map(row).collect::<Vec<_>>())
}

fn list_of_all(list: &KeyPage) -> String {
    let row = |OwnedKey { account, administrator, owner_disabled, key }: &OwnedKey| {
        let kind = match (administrator, key.service_account) {
            (true, _) => "administrator",
            (false, true) => "service-account",
            (false, false) if key.fingerprint.is_some() => "public-key",
            (false, false) => "key",
        };
        let is_held = *owner_disabled && !key.expired && key.state == EnabledState::Active;
        [
            key.access_key.clone(),
            account.clone(),
            or_dash(key.user_name.as_deref()),
            kind.to_owned(),
            if is_held { "owner-disabled" } else { state_word(key) }.to_owned(),
            or_dash(key.expires.as_deref()),
            last_use(key),
            or_dash(key.name.as_deref()),
        ]
    };
    let titles = ["ACCESS KEY", "ACCOUNT", "USER", "KIND", "STATE", "EXPIRES", "LAST USE", "NAME"];
    table(titles, &list.keys.iter().map(row).collect::<Vec<_>>())
}
