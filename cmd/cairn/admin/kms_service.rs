//! The commands of `cairn admin kms service`.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use cairn_admin::key::ShownSecret;
use cairn_admin::kms_service::{
    AddKmsService, CheckKmsService, KmsLogin, KmsServiceChecked, KmsServiceInfo, KmsServiceSettings, ListKmsServices,
    RemoveKmsService, SetKmsService,
};
use cairn_s3::auth::SecretKey;
use cairn_text::output::{OutputFormat, table};
use cairn_text::text_file;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{api_command, name_argument, required};
use super::signed_client::{SignedClient, variable};

const SECRET_HELP: &str = "\
The token, or the secret id of an AppRole, comes from CAIRN_KMS_SECRET, from the file that CAIRN_KMS_SECRET_FILE names,
or from standard input with --secret-stdin.";

pub(super) fn command() -> Command {
    let about = |name, about| api_command(name, about).arg(name_argument("name of the key service"));
    let add = about("add", "Adds the transit engine of a Vault or OpenBao, after a login there")
        .args(main_arguments().map(|argument| argument.required(true)));
    let set = about("set", "Changes a key service, after a test of the new settings")
        .args(main_arguments())
        .arg(flag("force", "store the settings without a test of the login and the keys"));
    Command::new("service")
        .about("Manages outside key services: Vault and OpenBao")
        .subcommand_required(true)
        .subcommands([add, set].map(|command| command.args(further_arguments()).after_help(SECRET_HELP)))
        .subcommand(api_command("list", "Lists the key services"))
        .subcommand(about("check", "Tests the login at a key service, and each key that uses the service"))
        .subcommand(about("remove", "Removes a key service that no key uses"))
}

fn flag(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).action(ArgAction::SetTrue).help(help)
}

fn option(name: &'static str, value: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).value_name(value).help(help)
}

fn main_arguments() -> [Arg; 2] {
    [
        option("url", "URL", "the server, such as https://vault.example.com:8200"),
        option("login", "METHOD", "how Cairn logs in").value_parser(["token", "approle", "kubernetes"]),
    ]
}

fn further_arguments() -> [Arg; 8] {
    [
        option("role", "ROLE", "role id of an AppRole, or role of a Kubernetes login").requires("login"),
        flag("secret-stdin", "take the token or secret id from standard input").requires("login"),
        option("login-mount", "PATH", "path of the login method, if it differs from its name").requires("login"),
        option("token-file", "FILE", "service-account token in Cairn's pods, if not at the usual path")
            .requires("login"),
        option("mount", "PATH", "path of the transit engine; a new service uses 'transit'"),
        option("namespace", "PATH", "namespace in the service; '' for none"),
        option("authority", "FILE", "PEM file of the server's certificate authority; '' for those of the system"),
        option("cache", "DURATION", "how long unwrapped keys are used, 1s to 5min; a new service uses 5min")
            .value_parser(|text: &str| cairn_config::duration(text, Duration::from_secs(1))),
    ]
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    if verb == "list" {
        return output.print(&client.call(&ListKmsServices {})?, |listed| list(&listed.services));
    }
    let name = required(matches, "name").to_owned();
    let one =
        |service: &KmsServiceInfo| list(std::slice::from_ref(service)) + &warning_line(service.warning.as_deref());
    match verb {
        "add" => output.print(&client.call(&AddKmsService { name, settings: settings(matches)? })?, one),
        "set" => {
            let request = SetKmsService { name, settings: settings(matches)?, force: matches.get_flag("force") };
            output.print(&client.call(&request)?, one)
        }
        "check" => {
            let checked = client.call(&CheckKmsService { name })?;
            output.print(&checked, report)?;
            ensure!(checked.refused_keys.is_empty(), "the objects of the refused keys cannot be read");
            Ok(())
        }
        "remove" => {
            let done = client.call(&RemoveKmsService { name: name.clone() })?;
            output.print(&done, |_| format!("key service '{name}' is removed\n"))
        }
        other => unreachable!("clap knows no admin kms service {other}"),
    }
}

fn settings(matches: &ArgMatches) -> Result<KmsServiceSettings> {
    let text = |name| matches.get_one::<String>(name).cloned();
    let read = |path: String| if path.is_empty() { Ok(path) } else { text_file::read(Path::new(&path)) };
    let login = |method: String| -> Result<KmsLogin> {
        let secret = (method != "kubernetes").then(|| secret(matches)).transpose()?;
        Ok(KmsLogin { method, mount: text("login-mount"), role: text("role"), secret, token_file: text("token-file") })
    };
    Ok(KmsServiceSettings {
        url: text("url"),
        mount: text("mount"),
        namespace: text("namespace"),
        authority: text("authority").map(read).transpose()?,
        cache_seconds: matches.get_one("cache").map(Duration::as_secs),
        login: text("login").map(login).transpose()?,
    })
}

fn secret(matches: &ArgMatches) -> Result<ShownSecret> {
    let text = match matches.get_flag("secret-stdin") {
        true => text_file::read_standard_input()?,
        false => variable("CAIRN_KMS_SECRET")?.context("set CAIRN_KMS_SECRET, or use --secret-stdin")?,
    };
    Ok(ShownSecret::new(SecretKey::new(text.trim().to_owned())))
}

fn report(checked: &KmsServiceChecked) -> String {
    let KmsServiceChecked { token_seconds, working_keys, refused_keys, warning } = checked;
    let mut lines = vec![format!("The login works. Working keys: {working_keys}. Refused: {}.", refused_keys.len())];
    lines.extend(token_seconds.map(|left| format!("The token has {} h {} min left.", left / 3_600, left / 60 % 60)));
    lines.extend_from_slice(refused_keys);
    lines.join("\n") + "\n" + &warning_line(warning.as_deref())
}

fn warning_line(warning: Option<&str>) -> String {
    warning.map(|warning| format!("Warning: {warning}.\n")).unwrap_or_default()
}

fn list(services: &[KmsServiceInfo]) -> String {
    let row = |service: &KmsServiceInfo| {
        let KmsServiceInfo { name, url, mount, namespace, login, cache_seconds, .. } = service;
        let engine = if namespace.is_empty() { mount.clone() } else { format!("{namespace}/{mount}") };
        [name.clone(), url.clone(), engine, login.clone(), format!("{cache_seconds}s")]
    };
    table(["NAME", "URL", "ENGINE", "LOGIN", "CACHE"], &services.iter().map(row).collect::<Vec<_>>())
}
