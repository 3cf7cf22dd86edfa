//! The commands of `cairn admin role`.

use anyhow::Result;
use cairn_admin::role::{CreateRole, DeleteRole, ListRoles, MarkRole, RevokeRole, RoleInfo, RoleMark, ShowRole};
use cairn_model::admin::{RoleName, UserPath};
use cairn_text::output::OutputFormat;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{
    account, account_argument, api_command, file_text, name_argument, option, path_argument, required, seconds_option,
};
use super::group::{holder_fields, holder_table};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let api = |name, about| api_command(name, about).arg(account_argument());
    let named = |name, about| api(name, about).arg(name_argument("name of the role"));
    let create = named("create", "Makes a role. Attach a policy to it afterwards").args([
        option("trust", "FILE", "JSON policy that says who may assume the role; - reads standard input").required(true),
        seconds_option("longest-session", "from 1h to 12h [default: 1h]"),
        path_argument(),
        Arg::new("replace").long("replace").action(ArgAction::SetTrue).help("change the role if it exists"),
    ]);
    let mark = Arg::new("mark").value_name("MARK").required(true).value_parser(["admin", "viewer", "none"]);
    let mark = mark.help("a viewer sees the cluster, its usage and all identities, and changes nothing");
    Command::new("role")
        .about("Manages the roles of an account, which callers assume for a limited time")
        .subcommand_required(true)
        .subcommand(create)
        .subcommand(api("list", "Lists the roles of an account"))
        .subcommand(named("show", "Shows a role and its trust policy"))
        .subcommand(named("mark", "Lets the sessions of a role administer or view the cluster").arg(mark))
        .subcommand(named("revoke", "Ends all sessions of a role. Trusted callers can begin new ones"))
        .subcommand(named("delete", "Deletes a role, and ends its sessions"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let account = account(matches)?;
    if verb == "list" {
        return output.print(&client.call(&ListRoles { account })?, |list| holder_table(&list.roles));
    }
    let name = RoleName::parse(required(matches, "name"))?;
    match verb {
        "create" => {
            let create = CreateRole {
                account,
                name,
                path: UserPath::parse(required(matches, "path"))?,
                trust: file_text(matches, "trust")?,
                session_seconds_max: matches.get_one("longest-session").copied(),
                replace: matches.get_flag("replace"),
            };
            output.print(&client.call(&create)?, info)
        }
        "show" => output.print(&client.call(&ShowRole { account, name })?, |role| {
            format!("{}\n{}\n", info(role), role.trust.trim_end())
        }),
        "mark" => {
            let mark =
                [RoleMark::Admin, RoleMark::Viewer].into_iter().find(|mark| mark.word() == required(matches, "mark"));
            output.print(&client.call(&MarkRole { account, name, mark })?, info)
        }
        "revoke" => {
            let text = format!("the sessions of role '{name}' end within 5 seconds\n");
            output.print(&client.call(&RevokeRole { account, name })?, |_| text)
        }
        "delete" => {
            let text = format!("role '{name}' is deleted\n");
            output.print(&client.call(&DeleteRole { account, name })?, |_| text)
        }
        other => unreachable!("clap knows no admin role {other}"),
    }
}

fn info(info: &RoleInfo) -> String {
    holder_fields(
        &info.role,
        &[
            ("boundary", &info.boundary),
            ("session", &format!("up to {} s", info.session_seconds_max)),
            ("mark", info.role.mark.map_or("none", RoleMark::word)),
        ],
    )
}
