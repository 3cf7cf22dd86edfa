//! Accepts the spellings of flags that programs in Go take, such as MinIO's `minio` and `mc`.

use std::ffi::OsString;

use clap::{Arg, Command};

/// Rewrites a command line for `command`: `-json` and `--json=true` become `--json`, and `--json=false` is dropped.
/// Words after `--` stay as they are.
pub(super) fn respell(command: &Command, mut words: Vec<OsString>) -> Vec<OsString> {
    let end = words.iter().position(|word| word.to_str() == Some("--")).unwrap_or(words.len());
    let operands = words.split_off(end);
    words.into_iter().filter_map(|word| respell_word(command, word)).chain(operands).collect()
}

fn respell_word(command: &Command, word: OsString) -> Option<OsString> {
    let Some(flag) = word.to_str().and_then(|word| word.strip_prefix('-')) else { return Some(word) };
    let flag = flag.strip_prefix('-').unwrap_or(flag);
    let (name, value) = flag.split_once('=').unwrap_or((flag, "true"));
    let Some(argument) = find_flag(command, name) else { return Some(word) };
    if argument.get_action().takes_values() {
        return Some(format!("--{flag}").into());
    }
    match value.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" => Some(format!("--{name}").into()),
        "false" | "f" | "0" => None,
        _ => Some(word),
    }
}

/// Finds a long flag in `command` or in any of its subcommands.
fn find_flag<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let own = command.get_arguments().find(|argument| {
        argument.get_long().into_iter().chain(argument.get_all_aliases().unwrap_or_default()).any(|long| long == name)
    });
    own.or_else(|| command.get_subcommands().find_map(|inner| find_flag(inner, name)))
}
