//! Finds the command that a mistaken command line probably means, such as `cairn admin status` for `cairn status`.
//!
//! A guess is only named and never run, because it might be a command that deletes.

use cairn_directories::shell_file::quoted;
use clap::Command;

/// Words that people use for one another. A word may stand in several groups.
const SYNONYMS: [&[&str]; 14] = [
    &["add", "create", "new", "make", "set"],
    &["delete", "remove", "rm", "del", "unset"],
    &["list", "ls", "status"],
    &["show", "info", "get", "describe", "status"],
    &["status", "health", "check"],
    &["server", "serve", "start", "run", "up"],
    &["target", "webhook", "event", "notification", "notify"],
    &["domain", "website", "site"],
    &["disk", "drive"],
    &["key", "access-key", "accesskey", "svcacct"],
    &["lifecycle", "ilm"],
    &["provider", "oidc", "idp", "sso"],
    &["migrate", "migration", "import"],
    &["trace", "log", "top"],
];
const S3_WORDS: [&str; 11] = ["ls", "cp", "mv", "rm", "mb", "rb", "sync", "put", "get", "upload", "s3"];
const S3_HINT: &str = "buckets and objects need an S3 client, such as `aws s3`, or the console";
const GUESSES_MAX: usize = 3;

/// Returns advice for `words`, the refused command line without the program's name.
pub(crate) fn hint(cairn: &Command, words: &[String]) -> Option<String> {
    let typed: Vec<&str> = words.iter().map(String::as_str).take_while(|word| !word.starts_with('-')).collect();
    let mut reached = cairn;
    let mut known = 0;
    while let Some(below) = typed.get(known).and_then(|word| reached.find_subcommand(word)) {
        reached = below;
        known += 1;
    }
    match typed[..] {
        [role @ ("server" | "storage" | "metadata"), _, ..] => {
            let flags: Vec<_> = typed[1..].iter().map(|directory| format!("--data {}", quoted(directory))).collect();
            Some(format!("a directory needs a flag: `cairn {role} {}`", flags.join(" ")))
        }
        ["version"] => Some("try `cairn --version`".to_owned()),
        ["cluster", "status"] => Some("try `cairn admin status`".to_owned()),
        ["stop" | "down"] | ["cluster", "stop" | "down"] => {
            Some("press Ctrl-C where it runs, or send it SIGTERM".to_owned())
        }
        [word, ..] if S3_WORDS.contains(&word) => Some(S3_HINT.to_owned()),
        ["admin", "bucket", "create" | "add" | "delete" | "remove", ..] => Some(S3_HINT.to_owned()),
        _ if known < typed.len() && reached.has_subcommands() => nearest(cairn, &typed, known),
        _ => None,
    }
}

/// Names the shortest commands that contain as many of the typed words as possible. The first `known` words are right.
fn nearest(cairn: &Command, typed: &[&str], known: usize) -> Option<String> {
    let all = paths(cairn);
    (known + 1..=typed.len()).rev().find_map(|count| {
        let mut found: Vec<_> = all.iter().filter(|path| covers(path, &typed[..count])).collect();
        let distance = |path: &Vec<&str>| (!path.last().is_some_and(|last| typed.contains(last)), path.len());
        let least = found.iter().copied().map(distance).min()?;
        found.retain(|path| distance(path) == least);
        let commands: Vec<_> =
            found.iter().take(GUESSES_MAX).map(|path| format!("`cairn {}`", path.join(" "))).collect();
        Some(format!("try {}", commands.join(" or ")))
    })
}

/// Returns whether each typed word means another word of `path`. The order is free, as in `cairn admin list users`.
fn covers(path: &[&str], typed: &[&str]) -> bool {
    let mut unused = path.to_vec();
    typed.iter().all(|word| unused.iter().position(|name| means(word, name)).map(|at| unused.remove(at)).is_some())
}

fn means(word: &str, name: &str) -> bool {
    let singular =
        word.strip_suffix("ies").map_or_else(|| word.trim_end_matches('s').to_owned(), |stem| format!("{stem}y"));
    [word, &singular]
        .iter()
        .any(|word| *word == name || SYNONYMS.iter().any(|group| group.contains(word) && group.contains(&name)))
}

/// Lists all commands below `command`, each as its words.
fn paths(command: &Command) -> Vec<Vec<&str>> {
    let mut all = Vec::new();
    for below in command.get_subcommands().filter(|below| !below.is_hide_set()) {
        all.push(vec![below.get_name()]);
        all.extend(paths(below).into_iter().map(|rest| [vec![below.get_name()], rest].concat()));
    }
    all
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_usual_guess_is_answered_with_the_real_command() {
        let cairn = crate::cli::command();
        let hint = |line: &str| super::hint(&cairn, &line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        for (guess, command) in [
            ("status --json", "admin status"),
            ("server ./data", "server --data ./data"),
            ("serve", "server"),
            ("cluster status", "admin status"),
            ("admin backup today.bak", "admin metadata backup"),
            ("admin webhook add", "admin target add"),
            ("admin user add ann", "admin user create"),
            ("user add ann", "admin user create"),
            ("admin list users", "admin user list"),
            ("admin policies", "admin policy"),
        ] {
            let hint = hint(guess).unwrap();
            assert_eq!(hint.split('`').nth(1), Some(format!("cairn {command}").as_str()), "{guess}: {hint}");
        }
        for line in ["frobnicate", "admin status extra", "admin user create ann bob", "admin"] {
            assert_eq!(hint(line), None, "{line}");
        }
    }
}
