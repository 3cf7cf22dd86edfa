//! `cairn admin domain`: gives host names to buckets.

use anyhow::Result;
use cairn_admin::domain::{AddDomain, DomainInfo, DomainState, ListDomains, RemoveDomain};
use cairn_model::admin::HostName;
use cairn_text::output::{OutputFormat, table};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{api_command, option, required};
use super::signed_client::SignedClient;

const NO_WEBSITE_PORT: &str = "S3 port only: this gateway has no website port (website-listen)";

pub(super) fn command() -> Command {
    let host = Arg::new("host").value_name("HOST").required(true).help("a host name, such as www.example.org");
    let add = api_command("add", "Makes a host name lead to a bucket, on the website port and on the S3 port").args([
        host.clone(),
        option("bucket", "BUCKET", "name of the bucket; NAMESPACE:BUCKET if it has a namespace").required(true),
        Arg::new("replace").long("replace").action(ArgAction::SetTrue).help("take the name from its present bucket"),
    ]);
    Command::new("domain").about("Gives host names to buckets").subcommand_required(true).subcommands([
        add,
        api_command("list", "Lists the domains and their buckets"),
        api_command("remove", "Removes a domain").arg(host),
    ])
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    if verb == "list" {
        return output.print(&client.call(&ListDomains {})?, |list| {
            table(["HOST", "BUCKET", "STATE"], &list.domains.iter().map(row).collect::<Vec<_>>())
        });
    }
    let host = HostName::parse(required(matches, "host"))?;
    if verb == "remove" {
        let done = client.call(&RemoveDomain { host: host.clone() })?;
        return output.print(&done, |_| format!("domain '{host}' is removed\n"));
    }
    let add = AddDomain { host, bucket: required(matches, "bucket").to_owned(), replace: matches.get_flag("replace") };
    output.print(&client.call(&add)?, |added| {
        let limit = if added.website_port == Some(false) { format!("{NO_WEBSITE_PORT}\n") } else { String::new() };
        format!("domain '{}' leads to bucket '{}'\n{limit}", added.host, added.bucket)
    })
}

fn row(domain: &DomainInfo) -> [String; 3] {
    let state = match domain.state {
        DomainState::Active if domain.website_port == Some(false) => NO_WEBSITE_PORT,
        DomainState::Active => "active",
        DomainState::BucketDeleted => "the bucket is deleted",
        DomainState::OtherOwner => "another account has the bucket's name",
    };
    [domain.host.clone(), domain.bucket.clone(), state.to_owned()]
}
