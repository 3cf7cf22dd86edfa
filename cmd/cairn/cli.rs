//! Parses the command line and calls the role or command that it names.

use std::path::PathBuf;

use anyhow::{Result, bail};
use cairn_bench::BenchArguments;
use cairn_config::{Role, keys_of};
use cairn_text::output::printable;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, value_parser};

use crate::examples::with_examples;
use crate::{admin, auth_proxy, compartment, completions, guesses, migrate, rehearsal};

/// The flags that most people need, under their headings. The help of a role shows them first.
const COMMON_FLAGS: [(&str, &[&str]); 4] = [
    ("Data", &["data", "config", "region", "memory"]),
    ("Addresses", &["listen", "console-listen", "admin-listen", "website-listen", "public-url"]),
    ("TLS", &["tls-certificate", "tls-key"]),
    ("Logs", &["log-level"]),
];

pub(crate) fn run() -> Result<()> {
    let matches = command().try_get_matches().or_else(|_| command().try_get_matches_from(with_joined_switches()));
    let matches = matches.unwrap_or_else(|error| with_guess(error).exit());
    match matches.subcommand().expect("clap requires a subcommand") {
        ("config", matches) => config_command(matches),
        ("cluster", matches) => cairn_cluster::run(matches),
        ("admin", matches) => admin::run(matches),
        ("migrate", matches) => migrate::run(matches),
        ("compartment", matches) => compartment::run(matches),
        ("auth-proxy", matches) => auth_proxy::run(matches),
        ("bench", matches) => cairn_bench::run(BenchArguments::from_arg_matches(matches)?),
        ("kubernetes", matches) => cairn_kubernetes::run(matches),
        ("completions", matches) => completions::run(matches, command()),
        (role, matches) => {
            let role = role_named(role).expect("every other subcommand is a role");
            cairn_process::run(role, &resolve(role, matches)?, rehearsal::ordered(matches))
        }
    }
}

/// Adds the command that the user probably means. That guess replaces clap's own, which compares only spellings.
fn with_guess(mut error: clap::Error) -> clap::Error {
    let words: Vec<String> = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    let is_unknown = matches!(error.kind(), ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument);
    if let Some(hint) = is_unknown.then(|| guesses::hint(&command(), &words)).flatten() {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![printable(&hint).into()]));
    }
    error
}

/// Returns the command line with `--jetstream=true` for `--jetstream true`. The value of such a switch is optional, so
/// the parser takes the next word for the name of the target.
fn with_joined_switches() -> Vec<std::ffi::OsString> {
    let mut words: Vec<std::ffi::OsString> = Vec::new();
    for word in std::env::args_os() {
        match words.last_mut().filter(|last| *last == "--jetstream" || *last == "--minio-envelope") {
            Some(switch) if word == "true" || word == "false" => switch.extend(["=".into(), word]),
            _ => words.push(word),
        }
    }
    words
}

/// Describes the whole command line to clap.
pub(crate) fn command() -> Command {
    let command = Command::new("cairn")
        .about("S3-compatible object storage as a cluster")
        .version(env!("CARGO_PKG_VERSION"))
        .subcommand_required(true)
        .arg_required_else_help(true)
        .subcommands(Role::ALL.map(role_command))
        .subcommand(config_subcommand())
        .subcommand(cairn_cluster::command())
        .subcommand(admin::command())
        .subcommand(migrate::command())
        .subcommand(compartment::command())
        .subcommand(auth_proxy::command())
        .subcommand(cairn_kubernetes::command())
        .subcommand(BenchArguments::augment_args(Command::new("bench")))
        .subcommand(completions::command());
    with_examples(command, "cairn")
}

fn role_command(role: Role) -> Command {
    let about = match role {
        Role::Server => "Runs a whole cluster in this process, and makes the cluster on the first start",
        Role::Metadata => "Runs a metadata node. A new one waits for `cairn cluster init`",
        Role::Storage => "Runs a storage node, which keeps the fragments of objects on its disks",
        Role::Gateway => "Runs a gateway, which serves S3",
        Role::Replicator => {
            "Runs a replicator, for replication, events, journals, lifecycle rules, inventories, tiers and migrations"
        }
    };
    let keys = keys_of(role).filter(|key| key.has_flag(role));
    let flags = match role {
        Role::Server => vec![rehearsal::flag(), rehearsal::cloned_machine_flag()],
        Role::Metadata => vec![rehearsal::flag()],
        Role::Storage | Role::Gateway | Role::Replicator => Vec::new(),
    };
    let settings = keys.map(|key| {
        // The help names the environment variable, but clap does not read it. `cairn_config::resolve` reads it, and is thus
        // the only place that decides whether a flag, a variable or the file wins.
        let help = match key.default {
            Some(default) if !default.is_empty() => {
                format!("{} ({}) [env {}, default {default}]", key.purpose, key.value, key.variable())
            }
            _ => format!("{} ({}) [env {}]", key.purpose, key.value, key.variable()),
        };
        let is_hidden = key.secret || key.successor.is_some();
        Arg::new(key.name).long(key.name).value_name("VALUE").help(help).hide(is_hidden).action(ArgAction::Append)
    });
    Command::new(role.name()).about(about).args(in_groups(settings.chain([file_argument()]).chain(flags).collect()))
}

/// Gives each flag its heading, and moves the common flags to the front.
fn in_groups(mut flags: Vec<Arg>) -> Vec<Arg> {
    let mut grouped = Vec::new();
    for (heading, names) in COMMON_FLAGS {
        for name in names {
            let place = flags.iter().position(|flag| flag.get_id() == name);
            grouped.extend(place.map(|place| flags.remove(place).help_heading(heading)));
        }
    }
    grouped.extend(flags.into_iter().map(|flag| flag.help_heading("Other options")));
    grouped
}

fn file_argument() -> Arg {
    Arg::new("config")
        .long("config")
        .value_name("FILE")
        .env("CAIRN_CONFIG")
        .help("TOML file with the configuration of the role")
        .value_parser(value_parser!(PathBuf))
}

fn config_subcommand() -> Command {
    let role = || Arg::new("role").value_name("ROLE").required(true).value_parser(Role::ALL.map(Role::name));
    Command::new("config")
        .about("Checks and prints configurations without running a role")
        .subcommand_required(true)
        .subcommand(
            Command::new("check").about("Lists every error of a configuration").arg(role()).arg(file_argument()),
        )
        .subcommand(
            Command::new("print")
                .about("Prints the values that the role would run with, and the source of each; never prints secrets")
                .arg(role())
                .arg(file_argument())
                .arg(
                    Arg::new("redacted")
                        .long("redacted")
                        .action(ArgAction::SetTrue)
                        .help("has no effect: secrets are always redacted"),
                ),
        )
        .subcommand(
            Command::new("reference").about("Prints the description of every key, as in docs/reference/settings.md"),
        )
        .subcommand(
            Command::new("metrics").about("Prints the description of every metric, as in docs/reference/metrics.md"),
        )
}

pub(crate) fn role_named(name: &str) -> Option<Role> {
    Role::ALL.into_iter().find(|role| role.name() == name)
}

/// Collects a role's settings from the flags, the environment and the configuration file.
fn resolve(role: Role, matches: &ArgMatches) -> Result<cairn_config::Resolved> {
    let flags = keys_of(role)
        .filter_map(|key| {
            // Use `try_get_many`, because `config check` and `config print` do not define these flags.
            let values = matches.try_get_many::<String>(key.name).ok().flatten()?;
            Some((key.name, values.cloned().collect()))
        })
        .collect();
    let file = matches.get_one::<PathBuf>("config");
    Ok(cairn_config::resolve(role, flags, file.map(PathBuf::as_path))?)
}

fn config_command(matches: &ArgMatches) -> Result<()> {
    let (verb, matches) = matches.subcommand().expect("clap requires a subcommand");
    if verb == "metrics" {
        print!("{}", cairn_telemetry::metrics::reference());
        return Ok(());
    }
    if verb == "reference" {
        print!("{}", cairn_config::reference());
        return Ok(());
    }
    let role = matches.get_one::<String>("role").and_then(|name| role_named(name));
    let Some(role) = role else { bail!("there is no role of this name") };
    let resolved = resolve(role, matches)?;
    if verb == "print" {
        print!("{}", cairn_config::print(role, &resolved));
        return Ok(());
    }
    for warning in cairn_config::warnings(role, &resolved) {
        eprintln!("warning: {warning}");
    }
    cairn_config::check(role, &resolved)?;
    println!("the configuration of {} is valid", role.name());
    Ok(())
}

#[cfg(test)]
mod tests {
    use cairn_config::misspelt_variable;
    use clap::Command;

    #[test]
    fn keys_and_the_variables_of_commands_and_of_kubernetes_get_no_warning() {
        fn variables_of(command: &Command) -> Vec<String> {
            let own = command.get_arguments().filter_map(|argument| Some(argument.get_env()?.to_str()?.to_owned()));
            own.chain(command.get_subcommands().flat_map(variables_of)).collect()
        }
        let mut names = variables_of(&crate::cli::command());
        for service in ["CAIRN", "CAIRN_METADATA", "CAIRN_ADMIN"] {
            names.extend(["PORT", "SERVICE_HOST", "PORT_9000_TCP"].map(|suffix| format!("{service}_{suffix}")));
        }
        names.extend(["CAIRN_ACCESS_LOG", "CAIRN_ADMIN_SECRET_KEY", "CAIRN_HOME", "AIRN_DATA"].map(str::to_owned));
        for name in names {
            assert_eq!(misspelt_variable(&name), None);
        }
    }
}
