//! The commands of `cairn admin group`.

use anyhow::Result;
use cairn_admin::group::{CreateGroup, DeleteGroup, GroupInfo, HolderLine, ListGroups, SetMembership, ShowGroup};
use cairn_model::admin::{GroupName, UserName, UserPath};
use cairn_text::output::{OutputFormat, fields, table};
use clap::{ArgMatches, Command};

use super::arguments::{account, account_argument, api_command, name_argument, path_argument, required, user_argument};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let api = |name, about| api_command(name, about).arg(account_argument());
    let named = |name, about| api(name, about).arg(name_argument("name of the group"));
    let with_user = |name, about| named(name, about).arg(user_argument("user of the account").required(true));
    Command::new("group")
        .about("Manages the groups of an account, whose policies apply to their members")
        .subcommand_required(true)
        .subcommand(named("create", "Makes a group").arg(path_argument()))
        .subcommand(api("list", "Lists the groups of an account"))
        .subcommand(named("show", "Shows a group and its members"))
        .subcommand(with_user("add", "Adds a user to a group"))
        .subcommand(with_user("remove", "Removes a user from a group"))
        .subcommand(named("delete", "Deletes a group. It must have no members"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let account = account(matches)?;
    if verb == "list" {
        return output.print(&client.call(&ListGroups { account })?, |list| holder_table(&list.groups));
    }
    let name = GroupName::parse(required(matches, "name"))?;
    let info = |info: &GroupInfo| holder_fields(&info.group, &[("members", &info.members.join(", "))]);
    match verb {
        "create" => {
            let path = UserPath::parse(required(matches, "path"))?;
            output.print(&client.call(&CreateGroup { account, name, path })?, info)
        }
        "show" => output.print(&client.call(&ShowGroup { account, name })?, info),
        "add" | "remove" => {
            let (user, is_member) = (UserName::parse(required(matches, "user"))?, verb == "add");
            let text = format!("user '{user}' is {} group '{name}'\n", if is_member { "in" } else { "not in" });
            output.print(&client.call(&SetMembership { account, name, user, is_member })?, |_| text)
        }
        "delete" => {
            let text = format!("group '{name}' is deleted\n");
            output.print(&client.call(&DeleteGroup { account, name })?, |_| text)
        }
        other => unreachable!("clap knows no admin group {other}"),
    }
}

pub(super) fn holder_fields(holder: &HolderLine, more: &[(&str, &str)]) -> String {
    let [policies, inline] = [&holder.policies, &holder.inline_policies].map(|names| names.join(", "));
    let own = [("name", holder.name.as_str()), ("arn", &holder.arn), ("policies", &policies), ("inline", &inline)];
    let lines = [&own, more, &[("created", &holder.created)]].concat();
    fields(&lines.into_iter().filter(|(_, text)| !text.is_empty()).collect::<Vec<_>>())
}

pub(super) fn holder_table(holders: &[HolderLine]) -> String {
    let row =
        |holder: &HolderLine| [holder.name.clone(), holder.policies.join(", "), holder.inline_policies.join(", ")];
    table(["NAME", "POLICIES", "INLINE"], &holders.iter().map(row).collect::<Vec<_>>())
}
