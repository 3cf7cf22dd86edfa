//! The commands of `cairn admin policy`.

use std::path::PathBuf;

use anyhow::Result;
use cairn_admin::policy::{
    AttachPolicy, CreatePolicy, DeletePolicy, DetachPolicy, ListPolicies, PolicyInfo, PolicyLine, PolicyList,
    ShowPolicy,
};
use cairn_model::admin::{PolicyName, UserName};
use cairn_policy::dialect_warnings;
use cairn_text::output::{OutputFormat, fields, table};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::arguments::{account, account_argument, api_command, name_argument, required, user_argument};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let document = Arg::new("document")
        .long("document")
        .value_name("FILE")
        .required(true)
        .value_parser(value_parser!(PathBuf))
        .help("JSON file with an IAM policy document; - reads standard input");
    let replace = Arg::new("replace")
        .long("replace")
        .action(ArgAction::SetTrue)
        .help("replace the policy of this name, if there is one");
    let api = |name, about| api_command(name, about).arg(account_argument());
    let named = |name, about| api(name, about).arg(name_argument("name of the policy"));
    let with_user = |name, text| named(name, text).arg(user_argument("user of the account").required(true));
    Command::new("policy")
        .about("Manages the identity policies of an account, which give permissions to its users")
        .subcommand_required(true)
        .subcommand(named("create", "Makes a policy. Attach it to users afterwards").arg(document).arg(replace))
        .subcommand(api("list", "Lists the policies of an account"))
        .subcommand(named("show", "Shows a policy and its document"))
        .subcommand(named("delete", "Deletes a policy. It must be detached from all users"))
        .subcommand(with_user("attach", "Attaches a policy to a user"))
        .subcommand(with_user("detach", "Detaches a policy from a user"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let account = account(matches)?;
    let name = || PolicyName::parse(required(matches, "name"));
    let user = || UserName::parse(required(matches, "user"));
    match verb {
        "create" => {
            let document = read(matches.get_one::<PathBuf>("document").expect("clap requires the document"))?;
            let replace = matches.get_flag("replace");
            let warnings = dialect_warnings(document.as_bytes());
            let created = client.call(&CreatePolicy { account, name: name()?, document, replace })?;
            warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
            output.print(&created, line)
        }
        "list" => {
            let mut all = PolicyList { policies: Vec::new(), more: true };
            while all.more {
                let after = all.policies.last().map(|policy: &PolicyLine| policy.policy_name.clone());
                let after = after.unwrap_or_default();
                let page = client.call(&ListPolicies { account: account.clone(), after })?;
                all.policies.extend(page.policies);
                all.more = page.more;
            }
            output.print(&all, list)
        }
        "show" => output.print(&client.call(&ShowPolicy { account, name: name()? })?, info),
        "delete" => {
            let name = name()?;
            let text = format!("policy '{name}' is deleted\n");
            output.print(&client.call(&DeletePolicy { account, name })?, |_| text)
        }
        "attach" => {
            let (name, user) = (name()?, user()?);
            let text = format!("policy '{name}' is attached to user '{user}'\n");
            output.print(&client.call(&AttachPolicy { account, name, user })?, |_| text)
        }
        "detach" => {
            let (name, user) = (name()?, user()?);
            let text = format!("policy '{name}' is detached from user '{user}'\n");
            output.print(&client.call(&DetachPolicy { account, name, user })?, |_| text)
        }
        other => unreachable!("clap knows no admin policy {other}"),
    }
}

fn read(file: &std::path::Path) -> Result<String> {
    match file.to_str() {
        Some("-") => cairn_text::text_file::read_standard_input(),
        _ => cairn_text::text_file::read(file),
    }
}

fn line(policy: &PolicyLine) -> String {
    let version = policy.version.to_string();
    fields(&[("name", &policy.policy_name), ("version", &version), ("created", &policy.created)])
}

fn info(policy: &PolicyInfo) -> String {
    format!("{}\n", policy.document.trim_end())
}

fn list(list: &PolicyList) -> String {
    let row = |policy: &PolicyLine| [policy.policy_name.clone(), policy.version.to_string(), policy.created.clone()];
    table(["NAME", "VERSION", "CREATED"], &list.policies.iter().map(row).collect::<Vec<_>>())
}
