//! The commands of `cairn admin user`.

use anyhow::Result;
use cairn_admin::user::{CreateUser, DeleteUser, ListUsers, ShowUser, UserInfo, UserList};
use cairn_model::admin::{UserName, UserPath};
use cairn_text::output::{OutputFormat, fields, table};
use clap::{ArgMatches, Command};

use super::arguments::{account, account_argument, api_command, name_argument, path_argument, required};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let api = |name, about| api_command(name, about).arg(account_argument());
    let about = |name, about| api(name, about).arg(name_argument("name of the user"));
    Command::new("user")
        .about("Manages the users of an account")
        .subcommand_required(true)
        .subcommand(
            about("create", "Makes a user. Attach a policy to it: without one it has no permissions")
                .arg(path_argument()),
        )
        .subcommand(api("list", "Lists the users of an account"))
        .subcommand(about("show", "Shows a user"))
        .subcommand(about("delete", "Deletes a user. It must have no access keys"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let account = account(matches)?;
    let name = || UserName::parse(required(matches, "name"));
    match verb {
        "create" => {
            let path = UserPath::parse(required(matches, "path"))?;
            output.print(&client.call(&CreateUser { account, name: name()?, path })?, info)
        }
        "list" => {
            let mut all = UserList { users: Vec::new(), more: true };
            while all.more {
                let after = all.users.last().map(|user: &UserInfo| user.user_name.clone()).unwrap_or_default();
                let page = client.call(&ListUsers { account: account.clone(), after })?;
                all.users.extend(page.users);
                all.more = page.more;
            }
            output.print(&all, list)
        }
        "show" => output.print(&client.call(&ShowUser { account, name: name()? })?, info),
        "delete" => {
            let name = name()?;
            let text = format!("user '{name}' is deleted\n");
            output.print(&client.call(&DeleteUser { account, name })?, |_| text)
        }
        other => unreachable!("clap knows no admin user {other}"),
    }
}

fn info(user: &UserInfo) -> String {
    let [policies, groups, inline] =
        [&user.policies, &user.groups, &user.inline_policies].map(|names| names.join(", "));
    let mut lines = vec![
        ("name", user.user_name.as_str()),
        ("arn", &user.arn),
        ("user id", &user.user_id),
        ("account id", &user.account_id),
        ("policies", &policies),
        ("created", &user.created),
    ];
    let state = if user.disabled { "disabled" } else { "" };
    let more = [("groups", groups.as_str()), ("inline", &inline), ("boundary", &user.boundary), ("state", state)];
    lines.extend(more.into_iter().filter(|(_, text)| !text.is_empty()));
    fields(&lines)
}

fn list(list: &UserList) -> String {
    let row = |user: &UserInfo| [user.user_name.clone(), user.path.clone(), user.policies.join(", ")];
    table(["NAME", "PATH", "POLICIES"], &list.users.iter().map(row).collect::<Vec<_>>())
}
