//! Generates the manual's page of the command line from the help texts.

use clap::{Arg, Command};

use crate::cli::{command, role_named};

const PAGE: &str = "../../docs/reference/command-line.md";

const HEAD: &str = "\
# Command line

This page is generated from the help texts in `cmd/cairn`. `cairn COMMAND --help` prints the same facts.
The commands `minio` and `mc` are in [Coming from MinIO](../start/from-minio.md).
";

const TABLE_HEAD: &str = "\n| Argument | Meaning |\n|---|---|\n";

/// Longest line of prose in the manual.
const WIDTH_MAX: usize = 120;

/// A flag that this many commands have is described only once.
const COMMON_USES_MIN: usize = 20;

fn page() -> String {
    let cairn = command();
    let line = |one: &Command| format!("| [`cairn {0}`](#cairn-{0}) | {1} |\n", one.get_name(), cell(&about(one)));
    let contents: String = below(&cairn).map(line).collect();
    let mut all = all_rows(&cairn);
    all.sort();
    let common: String =
        all.chunk_by(String::eq).filter(|uses| uses.len() >= COMMON_USES_MIN).map(|uses| uses[0].as_str()).collect();
    let sections: String = below(&cairn).map(|one| section(one, "cairn", &common)).collect();
    format!("{HEAD}\n| Command | Purpose |\n|---|---|\n{contents}\n## Common flags\n{TABLE_HEAD}{common}{sections}")
}

fn below(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|below| !below.is_hide_set())
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|argument| !argument.is_hide_set())
}

fn all_rows(command: &Command) -> Vec<String> {
    arguments(command).map(row).chain(below(command).flat_map(all_rows)).collect()
}

fn about(command: &Command) -> String {
    command.get_about().map(ToString::to_string).unwrap_or_default()
}

/// Describes a command and its subcommands. `parent` is the full name of the command above it. `common` has the rows of
/// the common flags.
fn section(command: &Command, parent: &str, common: &str) -> String {
    let path = format!("{parent} {}", command.get_name());
    let after_help = command.get_after_help().expect("every command has an example").to_string();
    let (notes, example) = after_help.split_once("Example:").expect("every command has an example");
    let purpose = command.get_long_about().map_or_else(|| about(command), ToString::to_string);
    let mut text = format!("\n{} {path}\n", "#".repeat(path.split(' ').count()));
    text += &paragraph(&format!("{}.", purpose.trim_end_matches('.')));
    if !notes.is_empty() {
        text += &format!("\n```text\n{}\n```\n", notes.trim_end());
    }
    let (shared, own): (Vec<_>, Vec<_>) = arguments(command).partition(|argument| common.contains(&row(argument)));
    let rows: String = own.into_iter().map(row).collect();
    if parent == "cairn" && role_named(command.get_name()).is_some() {
        text +=
            &paragraph("Its flags are the [settings](settings.md) of this role. `--config FILE` reads them from TOML.");
    } else if !rows.is_empty() {
        text += &format!("{TABLE_HEAD}{rows}");
    }
    if !shared.is_empty() {
        let flags: Vec<_> = shared.into_iter().filter_map(Arg::get_long).collect();
        text += &paragraph(&format!("[Common flags](#common-flags): `--{}`.", flags.join("`, `--")));
    }
    if !command.has_subcommands() {
        text += &format!("\n```sh\n{}\n```\n", example.trim());
    }
    text + &below(command).map(|one| section(one, &path, common)).collect::<String>()
}

fn row(argument: &Arg) -> String {
    let takes_value = argument.get_action().takes_values();
    let value =
        argument.get_value_names().map_or_else(|| argument.get_id().as_str().to_uppercase(), |all| all.join(" "));
    let name = match argument.get_long() {
        Some(flag) if takes_value => format!("--{flag} {value}"),
        Some(flag) => format!("--{flag}"),
        None => value,
    };
    let choices: Vec<_> = argument.get_possible_values().iter().map(|one| one.get_name().to_owned()).collect();
    let defaults: Vec<_> = argument.get_default_values().iter().map(|one| one.to_string_lossy()).collect();
    let facts = [
        argument.get_help().map(ToString::to_string),
        argument.is_required_set().then(|| "required".to_owned()),
        (takes_value && !choices.is_empty()).then(|| format!("one of `{}`", choices.join("`, `"))),
        (!defaults.is_empty()).then(|| format!("default `{}`", defaults.join(","))),
        argument.get_env().map(|variable| format!("variable `{}`", variable.display())),
        argument.is_global_set().then(|| "for every subcommand".to_owned()),
    ];
    format!("| `{}` | {} |\n", cell(&name), cell(&facts.into_iter().flatten().collect::<Vec<_>>().join("; ")))
}

fn cell(text: &str) -> String {
    text.replace('|', "\\|").replace('\n', " ")
}

fn paragraph(text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < WIDTH_MAX => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    format!("\n{}\n", lines.join("\n"))
}

#[test]
fn the_manual_describes_every_command() {
    if std::env::var_os("CAIRN_REWRITE_GOLDEN").is_some() {
        std::fs::write(PAGE, page()).unwrap();
    }
    let is_current = std::fs::read_to_string(PAGE).unwrap() == page();
    assert!(is_current, "{PAGE} is out of date. Run this test with CAIRN_REWRITE_GOLDEN=1");
}
