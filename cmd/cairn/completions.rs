//! `cairn completions`: prints a script with which a shell completes the commands and flags of `cairn`.

use std::io::Write;

use anyhow::{Context, Result};
use clap::{Arg, ArgMatches, Command, value_parser};
use clap_complete::Shell;

pub(crate) fn command() -> Command {
    let shell = Arg::new("shell").value_name("SHELL").required(true).value_parser(value_parser!(Shell));
    Command::new("completions")
        .about("Prints a script with which a shell completes the commands of cairn")
        .arg(shell.help("the shell that will load the script"))
}

/// Prints the script for the command line `program`.
pub(crate) fn run(matches: &ArgMatches, program: Command) -> Result<()> {
    let shell = *matches.get_one::<Shell>("shell").expect("clap requires a shell");
    std::io::stdout().write_all(&script(shell, program)).context("cannot print the script")
}

/// Generates the script in memory, because `clap_complete` panics if a write fails.
fn script(shell: Shell, mut program: Command) -> Vec<u8> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut program, "cairn", &mut script);
    script
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum;
    use clap_complete::Shell;

    use super::script;
    use crate::cli::command;

    #[test]
    fn the_script_of_every_shell_has_the_flags_of_subcommands() {
        for shell in Shell::value_variants() {
            let script = String::from_utf8(script(*shell, command())).unwrap();
            assert!(script.contains("first-port"), "{shell}");
        }
    }

    #[test]
    fn bash_completes_commands_and_flags() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, script(Shell::Bash, command())).unwrap();
        // Does what bash does on Tab: calls the function with the program, the last word and the word before it.
        let press_tab = r#"source "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
            _cairn cairn "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[@]}""#;
        for (typed, completed) in [
            ("cairn clu", "cluster"),
            ("cairn cluster up --fir", "--first-port"),
            ("cairn admin root-key --dat", "--data"),
        ] {
            let mut bash = std::process::Command::new("bash");
            let done = bash.args(["-c", press_tab]).arg(file.path()).args(typed.split(' ')).output().unwrap();
            assert_eq!(String::from_utf8_lossy(&done.stdout).trim(), completed, "{done:?}");
        }
    }
}
