//! The commands of `cairn admin policy`.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use cairn_admin::explain::ExplainPolicy;
use cairn_admin::policy::{
    AttachPolicy, CreatePolicy, DeletePolicy, DetachPolicy, ListPolicies, PolicyInfo, PolicyLine, PolicyList,
    ShowPolicy, named_holder,
};
use cairn_model::admin::{GroupName, PolicyName, RoleName};
use cairn_policy::dialect_warnings;
use cairn_text::output::{OutputFormat, fields, table};
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command, value_parser};

use super::arguments::{
    account, account_argument, api_command, file_text, name_argument, option, optional, required, user, user_argument,
};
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
    let explain = api("explain", "Tells whether a request would be allowed, and which statement decides").args([
        Arg::new("action").value_name("ACTION").required(true).help("such as s3:GetObject"),
        Arg::new("resource").value_name("ARN").default_value("*").help("such as arn:aws:s3:::photos/cat.jpg"),
        option("context", "KEY=VALUE", "value of a condition key, such as aws:SourceIp=10.0.0.7")
            .action(ArgAction::Append),
    ]);
    Command::new("policy")
        .about("Manages the identity policies of an account, which give permissions to its users")
        .subcommand_required(true)
        .subcommand(named("create", "Makes a policy. Attach it to users afterwards").arg(document).arg(replace))
        .subcommand(api("list", "Lists the policies of an account"))
        .subcommand(named("show", "Shows a policy and its document"))
        .subcommand(named("delete", "Deletes a policy. It must be detached from all users, groups and roles"))
        .subcommand(with_holder(named("attach", "Attaches a policy to a user, group or role")))
        .subcommand(with_holder(named("detach", "Detaches a policy from a user, group or role")))
        .subcommand(with_holder(explain))
}

fn with_holder(command: Command) -> Command {
    command
        .arg(user_argument("user of the account"))
        .arg(option("group", "GROUP", "group of the account"))
        .arg(option("role", "ROLE", "role of the account"))
        .group(ArgGroup::new("holder").args(["user", "group", "role"]).required(true))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let account = account(matches)?;
    let name = || PolicyName::parse(required(matches, "name"));
    match verb {
        "create" => {
            let document = file_text(matches, "document")?.unwrap_or_default();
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
        _ => run_on_holder(client, output, verb, matches),
    }
}

fn run_on_holder(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let (account, user) = (account(matches)?, user(matches)?);
    let (group, role) = (optional(matches, "group", GroupName::parse)?, optional(matches, "role", RoleName::parse)?);
    if verb == "explain" {
        let pair = |text: &String| text.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned()));
        let context = matches.get_many("context").into_iter().flatten().map(pair).collect::<Option<_>>();
        let context = context.context("write --context KEY=VALUE")?;
        let [action, resource] = ["action", "resource"].map(|name| required(matches, name).to_owned());
        let answer = client.call(&ExplainPolicy { account, user, group, role, action, resource, context })?;
        return output
            .print(&answer, |answer| fields(&[(if answer.allowed { "allowed" } else { "denied" }, &answer.reason)]));
    }
    let name = PolicyName::parse(required(matches, "name"))?;
    let holder = named_holder(user.as_ref(), group.as_ref(), role.as_ref()).map(|(kind, name)| kind.entity(name))?;
    if verb == "attach" {
        let text = format!("policy '{name}' is attached to {holder}\n");
        return output.print(&client.call(&AttachPolicy { account, name, user, group, role })?, |_| text);
    }
    let text = format!("policy '{name}' is detached from {holder}\n");
    output.print(&client.call(&DetachPolicy { account, name, user, group, role })?, |_| text)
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
