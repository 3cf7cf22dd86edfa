//! The commands of `cairn admin account`.

use anyhow::Result;
use cairn_admin::account::{
    AccountCreated, AccountInfo, AccountList, BlockSwitches, CreateAccount, DeleteAccount, ListAccounts,
    SetAccountState, SetDefaultCompartment, SetPublicAccessBlock, SetSignatures, ShowAccount,
};
use cairn_admin::public_key::ShowCompartmentId;
use cairn_model::admin::{AccountName, AccountReference, Email, EnabledState, NamespaceName};
use cairn_text::output::{OutputFormat, fields, table};
use cairn_types::s3::PublicAccessBlock;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{account, account_argument, api_command, name_argument, required};
use super::signed_client::SignedClient;
use crate::compartment;

const ACCOUNT_HELP: &str = "name, e-mail address, 12-digit id or canonical id";

pub(super) fn command() -> Command {
    let swift = Arg::new("swift")
        .long("swift")
        .action(ArgAction::SetTrue)
        .help("set the default of Swift's API instead of that of S3 and OSS");
    let email = Arg::new("email")
        .long("email")
        .value_name("E-MAIL")
        .required(true)
        .help("e-mail address of the account; no other account may have it");
    let create = api_command("create", "Makes an account and its first access key. The secret key is shown only now")
        .arg(name_argument("name of the account; clients see it as the owner of its objects"))
        .arg(email);
    let about = |name, about| api_command(name, about).arg(name_argument(ACCOUNT_HELP));
    let namespace = Arg::new("namespace")
        .long("namespace")
        .value_name("N")
        .help("gives the account bucket names of its own; other accounts write N:BUCKET");
    let only = Arg::new("only")
        .long("only")
        .value_name("SWITCH")
        .value_delimiter(',')
        .action(ArgAction::Append)
        .value_parser(["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"])
        .help("turns these switches on and the others off; without this flag, all four are on");
    let signatures = Arg::new("signatures")
        .value_name("SIGNATURES")
        .required(true)
        .value_parser(["oss-only", "both"])
        .help("oss-only refuses S3's version 2, and so lets all V1 forms and URLs work; version 4 always works");
    Command::new("account")
        .about("Manages accounts, which own buckets and objects")
        .subcommand_required(true)
        .subcommand(create.arg(namespace))
        .subcommand(api_command("list", "Lists accounts"))
        .subcommand(about("show", "Shows an account"))
        .subcommand(about("disable", "Closes the buckets of an account and disables all its keys, within 5 seconds"))
        .subcommand(about("enable", "Lets the buckets and keys of an account work again"))
        .subcommand(
            about("set-compartment", "Chooses the compartment of an account's new buckets")
                .arg(compartment::path_argument())
                .arg(swift),
        )
        .subcommand(
            api_command("compartment-id", "Prints the id by which OCI's clients name a compartment")
                .args([compartment::path_argument(), account_argument()]),
        )
        .subcommand(
            about("set-signatures", "Chooses between OSS's signature V1 alone, and V1 beside S3's version 2")
                .arg(signatures),
        )
        .subcommand(about("block-public-access", "Sets a public access block for all buckets of an account").arg(only))
        .subcommand(about("unblock-public-access", "Removes an account's public access block. Buckets keep their own"))
        .subcommand(about("delete", "Deletes an account. It must have no users and no buckets"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    match verb {
        "create" => {
            let name = AccountName::parse(required(matches, "name"))?;
            let email = Email::parse(required(matches, "email"))?;
            let namespace =
                matches.get_one::<String>("namespace").map(|text| NamespaceName::parse(text)).transpose()?;
            output.print(&client.call(&CreateAccount { name, email, namespace })?, created)
        }
        "list" => output.print(&all(client)?, list),
        "show" => output.print(&client.call(&ShowAccount { account: account_reference(matches)? })?, info),
        "disable" => set(client, output, matches, EnabledState::Disabled),
        "enable" => set(client, output, matches, EnabledState::Active),
        "set-compartment" => {
            let (account, compartment) = (account_reference(matches)?, required(matches, "path").to_owned());
            let swift = matches.get_flag("swift");
            output.print(&client.call(&SetDefaultCompartment { account, compartment, swift })?, info)
        }
        "compartment-id" => {
            let show = ShowCompartmentId { account: account(matches)?, compartment: required(matches, "path").into() };
            output.print(&client.call(&show)?, |id| format!("{}\n", id.compartment_id))
        }
        "set-signatures" => {
            let oss_only = required(matches, "signatures") == "oss-only";
            output.print(&client.call(&SetSignatures { account: account_reference(matches)?, oss_only })?, info)
        }
        "block-public-access" | "unblock-public-access" => {
            let block = (verb == "block-public-access").then(|| switches(matches));
            output.print(&client.call(&SetPublicAccessBlock { account: account_reference(matches)?, block })?, info)
        }
        "delete" => {
            let account = account_reference(matches)?;
            let text = format!("account '{account}' is deleted\n");
            output.print(&client.call(&DeleteAccount { account })?, |_| text)
        }
        other => unreachable!("clap knows no admin account {other}"),
    }
}

fn account_reference(matches: &ArgMatches) -> Result<AccountReference> {
    Ok(AccountReference::parse(required(matches, "name"))?)
}

fn switches(matches: &ArgMatches) -> BlockSwitches {
    let is_on = |name: &str| matches.get_many::<String>("only").is_none_or(|mut only| only.any(|given| given == name));
    BlockSwitches {
        block_public_acls: is_on("BlockPublicAcls"),
        ignore_public_acls: is_on("IgnorePublicAcls"),
        block_public_policy: is_on("BlockPublicPolicy"),
        restrict_public_buckets: is_on("RestrictPublicBuckets"),
    }
}

fn set(client: &SignedClient, output: OutputFormat, matches: &ArgMatches, state: EnabledState) -> Result<()> {
    output.print(&client.call(&SetAccountState { account: account_reference(matches)?, state })?, info)
}

/// Fetches all accounts, page by page.
fn all(client: &SignedClient) -> Result<AccountList> {
    let mut list = AccountList { accounts: Vec::new(), more: true };
    while list.more {
        let after = list.accounts.last().map(|account: &AccountInfo| account.display_name.clone());
        let page = client.call(&ListAccounts { after: after.unwrap_or_default() })?;
        list.accounts.extend(page.accounts);
        list.more = page.more;
    }
    Ok(list)
}

fn created(account: &AccountCreated) -> String {
    fields(&[
        ("name", &account.display_name),
        ("e-mail", &account.email),
        ("account id", &account.account_id),
        ("canonical id", &account.canonical_id),
        ("access key", &account.access_key),
        ("secret key", account.secret_key.expose()),
    ]) + "The secret key is not shown again.\n"
}

fn info(account: &AccountInfo) -> String {
    let block = account.public_access_block.map(PublicAccessBlock::from).unwrap_or_default().names().join(", ");
    fields(&[
        ("name", &account.display_name),
        ("e-mail", &account.email),
        ("namespace", account.namespace.as_deref().unwrap_or("-")),
        ("compartment", account.default_compartment.as_deref().unwrap_or("/")),
        ("for Swift", account.swift_compartment.as_deref().unwrap_or("/")),
        ("account id", &account.account_id),
        ("canonical id", &account.canonical_id),
        ("state", account.state.word()),
        ("public block", if block.is_empty() { "-" } else { &block }),
        ("signatures", if account.oss_only { "oss-only" } else { "both" }),
        ("administrator", if account.administrator { "yes" } else { "no" }),
        ("created", &account.created),
    ])
}

fn list(list: &AccountList) -> String {
    let row = |account: &AccountInfo| {
        let state = account.state.word().to_owned();
        [account.display_name.clone(), account.account_id.clone(), state, account.email.clone()]
    };
    table(["NAME", "ACCOUNT ID", "STATE", "E-MAIL"], &list.accounts.iter().map(row).collect::<Vec<_>>())
}
