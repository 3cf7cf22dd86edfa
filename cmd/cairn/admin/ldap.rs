//! The commands of `cairn admin ldap`.

use anyhow::Result;
use cairn_admin::key::ShownSecret;
use cairn_admin::ldap::{
    AttachLdapPolicy, DetachLdapPolicy, LdapEntry, LdapInfo, LdapSearch, SetLdap, ShowLdap, TestLdap, UnsetLdap,
};
use cairn_model::admin::PolicyName;
use cairn_s3::auth::SecretKey;
use cairn_text::output::{OutputFormat, fields};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{
    account, account_argument, api_command, file_text, name_argument, option, required, seconds_option,
};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let set = api_command("set", "Tests a directory, and replaces all settings with these").args([
        Arg::new("url")
            .value_name("URL")
            .required(true)
            .num_args(1..)
            .help("ldaps://HOST[:PORT], or ldap:// for StartTLS; one for each server"),
        account_argument().help("account in which the directory's users act [default: your own]"),
        option("authority", "FILE", "PEM file of the directory's certificate authority [default: the system's]"),
        Arg::new("plain").long("plain").action(ArgAction::SetTrue).help("send passwords to ldap:// without TLS"),
        option("bind-dn", "DN", "entry as which Cairn searches [default: anonymous]"),
        option("bind-password-file", "FILE", "file with the password of that entry; - reads standard input"),
        option("user-base", "DN", "entry below which the users are").required(true),
        option("user-filter", "FILTER", "finds a user; %s is the login name").default_value("(uid=%s)"),
        option("group-base", "DN", "entry below which the groups are [default: groups do not count]"),
        option("group-filter", "FILTER", "finds the groups of a user; %d is the user's DN")
            .default_value("(member=%d)")
            .requires("group-base"),
        seconds_option("recheck", "time after which the groups of a user are checked again").default_value("5min"),
    ]);
    let user = Arg::new("user").value_name("USER").help("login name of a user");
    let with_entry = |name, about| {
        api_command(name, about)
            .arg(name_argument("name of the policy"))
            .arg(option("dn", "DN", "distinguished name of a user or group").required(true))
    };
    let former = account_argument().help("account of the policy [default: the directory's]");
    Command::new("ldap")
        .about("Lets the users of an LDAP directory sign in")
        .subcommand_required(true)
        .subcommand(set)
        .subcommand(api_command("show", "Shows the settings and the attached policies"))
        .subcommand(api_command("test", "Asks the directory, and shows the groups and policies of a user").arg(user))
        .subcommand(with_entry("attach", "Attaches a policy to a user or group of the directory"))
        .subcommand(with_entry("detach", "Detaches a policy from a user or group of the directory").arg(former))
        .subcommand(api_command("unset", "Removes the directory, and ends the sessions of its users"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    match verb {
        "set" => output.print(&client.call(&settings(matches)?)?, info),
        "show" => output.print(&client.call(&ShowLdap {})?, info),
        "test" => output.print(&client.call(&TestLdap { user: matches.get_one("user").cloned() })?, entry),
        "attach" => {
            let (policy, dn) = (PolicyName::parse(required(matches, "name"))?, required(matches, "dn").to_owned());
            let text = format!("policy '{policy}' is attached to '{dn}'\n");
            output.print(&client.call(&AttachLdapPolicy { policy, dn })?, |_| text)
        }
        "detach" => {
            let (policy, dn) = (PolicyName::parse(required(matches, "name"))?, required(matches, "dn").to_owned());
            let text = format!("policy '{policy}' is detached from '{dn}'\n");
            output.print(&client.call(&DetachLdapPolicy { account: account(matches)?, policy, dn })?, |_| text)
        }
        "unset" => output.print(&client.call(&UnsetLdap {})?, |_| "the directory is removed\n".to_owned()),
        other => unreachable!("clap knows no admin ldap {other}"),
    }
}

fn settings(matches: &ArgMatches) -> Result<SetLdap> {
    let text = |name: &str| matches.get_one::<String>(name).cloned().unwrap_or_default();
    let password = file_text(matches, "bind-password-file")?.unwrap_or_default();
    Ok(SetLdap {
        account: account(matches)?,
        url: matches.get_many::<String>("url").into_iter().flatten().cloned().collect::<Vec<_>>().join(" "),
        plain: matches.get_flag("plain"),
        authority: file_text(matches, "authority")?.unwrap_or_default(),
        bind_dn: text("bind-dn"),
        bind_password: ShownSecret::new(SecretKey::new(password.trim_end_matches(['\r', '\n']).to_owned())),
        users: LdapSearch { base: text("user-base"), filter: text("user-filter") },
        groups: matches.get_one("group-base").cloned().map(|base| LdapSearch { base, filter: text("group-filter") }),
        recheck_seconds: *matches.get_one("recheck").expect("the option has a default"),
    })
}

fn info(info: &LdapInfo) -> String {
    let search = |search: &LdapSearch| format!("{} below {}", search.filter, search.base);
    let (users, groups) = (search(&info.users), info.groups.as_ref().map(search));
    let url = if info.plain { format!("{} without TLS", info.url) } else { info.url.clone() };
    let remark = |dn| if info.unreached.contains(dn) { " (no effect: below neither base)" } else { "" };
    let attached: Vec<_> =
        info.attached.iter().map(|(dn, names)| format!("{} to {dn}{}", names.join(", "), remark(dn))).collect();
    let mut lines = vec![
        ("url", url.as_str()),
        ("account", &info.account),
        ("bind dn", &info.bind_dn),
        ("users", &users),
        ("groups", groups.as_deref().unwrap_or("-")),
    ];
    lines.extend(attached.iter().map(|text| ("attached", text.as_str())));
    fields(&lines)
}

fn entry(entry: &LdapEntry) -> String {
    let mut lines = vec![("found", entry.dn.as_str())];
    lines.extend(entry.groups.iter().map(|dn| ("group", dn.as_str())));
    lines.extend(entry.policies.iter().map(|name| ("policy", name.as_str())));
    lines.extend(entry.outer_groups.iter().map(|dn| ("outer group", dn.as_str())));
    lines.extend(entry.outer_policies.iter().map(|name| ("only Deny of", name.as_str())));
    lines.extend(entry.ignored_references.iter().map(|url| ("ignored reference", url.as_str())));
    lines.extend(entry.failing_servers.iter().map(|text| ("failing server", text.as_str())));
    fields(&lines)
}
