//! The commands of `cairn admin provider`.

use anyhow::Result;
use cairn_admin::key::ShownSecret;
use cairn_admin::provider::{
    DeleteProvider, ListProviders, ProviderInfo, SetConsoleProvider, SetProvider, UnsetConsoleProvider,
};
use cairn_s3::auth::SecretKey;
use cairn_text::output::{OutputFormat, fields};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{account, account_argument, api_command, file_text, option, required};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let api = |name, about| api_command(name, about).arg(account_argument());
    let url = Arg::new("url").value_name("URL").required(true).help("the issuer, exactly as in the tokens' claim iss");
    let set = api("set", "Adds a provider, or changes the settings that you name").args([
        url.clone(),
        option("client-id", "ID", "accepted audience of tokens; repeat it for several").action(ArgAction::Append),
        option("authority", "FILE", "PEM file of the provider's certificate authority; '' for those of the system"),
        option("default-role", "ROLE", "role for sign-ins that name none; '' removes it"),
    ]);
    let set_console = api("set-console", "Puts a provider on the console's sign-in page").args([
        url.clone(),
        option("client-id", "ID", "the console's client id at the provider").required(true),
        option("client-secret-file", "FILE", "file with the client's secret, if it has one; - reads standard input"),
        option("role", "ROLE", "repeat it for several: a person gets the first role that trusts the person's token")
            .action(ArgAction::Append)
            .required(true),
        option("label", "TEXT", "the provider's name on the page"),
    ]);
    Command::new("provider")
        .about("Manages the OpenID Connect providers whose tokens can assume an account's roles")
        .subcommand_required(true)
        .subcommand(set)
        .subcommand(set_console)
        .subcommand(api_command("unset-console", "Takes a provider off the console's sign-in page").arg(url.clone()))
        .subcommand(api("list", "Lists the providers of an account"))
        .subcommand(api("delete", "Deletes a provider. `cairn admin role revoke` ends its sessions").arg(url))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let url = || required(matches, "url").to_owned();
    if verb == "unset-console" {
        let text = format!("provider '{}' is off the sign-in page\n", url());
        return output.print(&client.call(&UnsetConsoleProvider { url: url() })?, |_| text);
    }
    let account = account(matches)?;
    match verb {
        "set" => {
            let set = SetProvider {
                account,
                url: url(),
                client_ids: matches.get_many("client-id").map(|ids| ids.cloned().collect()),
                authority: file_text(matches, "authority")?,
                default_role: matches.get_one("default-role").cloned(),
            };
            output.print(&client.call(&set)?, info)
        }
        "set-console" => {
            let secret = file_text(matches, "client-secret-file")?;
            let set = SetConsoleProvider {
                account,
                url: url(),
                client_id: required(matches, "client-id").to_owned(),
                client_secret: secret.map(|text| ShownSecret::new(SecretKey::new(text.trim().to_owned()))),
                label: matches.get_one("label").cloned(),
                roles: matches.get_many("role").into_iter().flatten().cloned().collect(),
            };
            output.print(&client.call(&set)?, info)
        }
        "list" => output.print(&client.call(&ListProviders { account })?, |list| {
            list.providers.iter().map(info).collect::<Vec<_>>().join("\n")
        }),
        "delete" => output.print(&client.call(&DeleteProvider { account, url: url() })?, |_| {
            format!("provider '{}' is deleted\n", url())
        }),
        other => unreachable!("clap knows no admin provider {other}"),
    }
}

fn info(provider: &ProviderInfo) -> String {
    let console = provider.console_roles.join(", ");
    fields(&[
        ("url", &provider.url),
        ("arn", &provider.arn),
        ("client ids", &provider.client_ids.join(", ")),
        ("authority", if provider.has_authority { "private" } else { "the system's" }),
        ("addresses", if provider.ignores_outbound_allow { "any" } else { "only those in outbound-allow" }),
        ("default role", provider.default_role.as_deref().unwrap_or("-")),
        ("console", if console.is_empty() { "-" } else { &console }),
    ])
}
