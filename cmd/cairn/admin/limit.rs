//! `cairn admin limit`: bounds the requests and bytes per second of accounts.

use anyhow::Result;
use cairn_admin::limit::{AccountLimit, LimitList, SetLimit, ShowLimits};
use cairn_config::{size, size_text};
use cairn_model::limits::BYTES_PER_SECOND_MIN;
use cairn_text::output::{OutputFormat, table};
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command, value_parser};

use super::arguments::{account, account_argument, api_command};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let account =
        || account_argument().required(true).help("name, e-mail address, 12-digit id or canonical id of the account");
    let flag = |name: &'static str, help: &'static str| Arg::new(name).long(name).help(help);
    let set = api_command("set", "Limits an account over all gateways. A rate that is not named stays as it is")
        .arg(account())
        .arg(flag("requests", "requests per second").value_name("NUMBER").value_parser(value_parser!(u64).range(1..)))
        .arg(
            flag("bytes", "bytes per second of uploads and downloads together, such as 100MiB")
                .value_name("SIZE")
                .value_parser(|text: &str| size(text, BYTES_PER_SECOND_MIN, u64::MAX)),
        )
        .group(ArgGroup::new("rate").args(["requests", "bytes"]).multiple(true).required(true));
    let unset = api_command("unset", "Removes the limits of an account")
        .arg(account())
        .arg(flag("requests", "remove only the limit of requests").action(ArgAction::SetTrue))
        .arg(flag("bytes", "remove only the limit of bytes").action(ArgAction::SetTrue));
    let show = api_command("show", "Shows the accounts that have a limit")
        .arg(account_argument().help("show only this account"));
    Command::new("limit")
        .about("Limits the requests and bytes per second of accounts")
        .subcommand_required(true)
        .subcommands([set, show, unset])
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let account = account(matches)?;
    if verb == "show" {
        return output.print(&client.call(&ShowLimits { account })?, |list: &LimitList| text(&list.limits));
    }
    let rate = |name| match verb {
        "set" => matches.get_one::<u64>(name).copied(),
        _ => (matches.get_flag(name) || matches.get_flag("requests") == matches.get_flag("bytes")).then_some(0),
    };
    let account = account.expect("clap requires the argument");
    let limit =
        client.call(&SetLimit { account, requests_per_second: rate("requests"), bytes_per_second: rate("bytes") })?;
    output.print(&limit, |limit| text(std::slice::from_ref(limit)))
}

fn text(limits: &[AccountLimit]) -> String {
    let none = || "-".to_owned();
    let row = |limit: &AccountLimit| {
        let requests = limit.requests_per_second.map_or_else(none, |rate| rate.to_string());
        [limit.account.clone(), limit.account_id.clone(), requests, limit.bytes_per_second.map_or_else(none, size_text)]
    };
    table(["ACCOUNT", "ID", "REQUESTS/S", "BYTES/S"], &limits.iter().map(row).collect::<Vec<_>>())
}
