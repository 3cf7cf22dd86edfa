//! Arguments that several admin commands share.

use std::io::{BufRead as _, IsTerminal as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use anyhow::{Result, bail};
use cairn_cluster::{certificates_argument, metadata_argument};
use cairn_model::admin::{AccountReference, InvalidName, UserName};
use cairn_text::output::OutputFormat;
use cairn_text::text_file;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use nix::sys::termios::{self, LocalFlags, SetArg, SpecialCharacterIndices};

pub(super) fn endpoint_argument() -> Arg {
    let help = "URL of the admin listener of a gateway or `cairn server`. With --certificates, `status` \
        works with any process";
    Arg::new("endpoint")
        .long("endpoint")
        .alias("admin-endpoint")
        .env("CAIRN_ADMIN_ENDPOINT")
        .default_value("http://127.0.0.1:9002")
        .help(help)
}

pub(super) fn json_argument() -> Arg {
    Arg::new("json").long("json").action(ArgAction::SetTrue).help("print JSON, for programs")
}

/// Returns a command that sends requests to an admin listener.
pub(crate) fn api_command(name: &'static str, about: &'static str) -> Command {
    let ca_file = Arg::new("ca-file")
        .long("ca-file")
        .env("CAIRN_ADMIN_CA_FILE")
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .help("PEM file of the certificate authorities to trust for an https:// endpoint [default: the system's]");
    Command::new(name).about(about).args([
        endpoint_argument(),
        ca_file,
        certificates_argument().required(false),
        metadata_argument()
            .required(false)
            .help("with --certificates: metadata nodes to ask for the revoked certificates"),
        json_argument(),
    ])
}

pub(super) fn name_argument(help: &'static str) -> Arg {
    Arg::new("name").value_name("NAME").required(true).help(help)
}

pub(crate) fn account_argument() -> Arg {
    Arg::new("account")
        .long("account")
        .value_name("ACCOUNT")
        .help("name, e-mail address, 12-digit id or canonical id of the account [default: your own]")
}

pub(super) fn user_argument(help: &'static str) -> Arg {
    Arg::new("user").long("user").value_name("USER").help(help)
}

pub(crate) fn option(name: &'static str, value: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).value_name(value).help(help)
}

/// Returns an option whose value is a number of seconds, written like `2h`.
pub(super) fn seconds_option(name: &'static str, help: &'static str) -> Arg {
    let parse = |text: &str| cairn_config::duration(text, std::time::Duration::ZERO).map(|time| time.as_secs());
    option(name, "DURATION", help).value_parser(parse)
}

pub(super) fn path_argument() -> Arg {
    option("path", "PATH", "path before the name in the ARN, such as /team/").default_value("/")
}

/// Returns the text of the file that an option names. `-` is standard input, and an empty name gives an empty text.
pub(super) fn file_text(matches: &ArgMatches, name: &str) -> Result<Option<String>> {
    let read = |file: &std::ffi::OsStr| match file.to_str() {
        Some("") => Ok(String::new()),
        Some("-") => text_file::read_standard_input(),
        _ => text_file::read(file.as_ref()),
    };
    matches.get_raw(name).and_then(Iterator::last).map(read).transpose()
}

pub(super) fn lose_argument() -> Arg {
    let lose = Arg::new("lose").long("lose").value_name("BLOBS").default_value("0").value_parser(value_parser!(u64));
    lose.help("accept the loss of this number of blobs")
}

pub(super) fn narrower_argument() -> Arg {
    let narrower = Arg::new("narrower").long("narrower").action(ArgAction::SetTrue);
    narrower.help("if too few disks or nodes are left, encode all data again with fewer fragments")
}

pub(crate) fn required<'a>(matches: &'a ArgMatches, name: &str) -> &'a str {
    matches.get_one::<String>(name).expect("clap requires the argument")
}

/// Returns the value of `--account`, if it is given.
pub(crate) fn account(matches: &ArgMatches) -> Result<Option<AccountReference>> {
    Ok(optional(matches, "account", AccountReference::parse)?)
}

/// Returns the value of `--user`, if it is given.
pub(super) fn user(matches: &ArgMatches) -> Result<Option<UserName>> {
    Ok(optional(matches, "user", UserName::parse)?)
}

/// Returns the directories in the argument `--data`.
pub(super) fn data(matches: &ArgMatches) -> Result<Vec<PathBuf>> {
    let given: Vec<String> = matches.get_many("data").into_iter().flatten().cloned().collect();
    let data = cairn_config::directories(&given)?;
    refuse_root(&data)?;
    Ok(data)
}

/// Fails if this command runs as the Unix user root and a directory belongs to another user. The server runs as the
/// owner of the directory, and could not open files that root has created.
fn refuse_root(data: &[PathBuf]) -> Result<()> {
    for directory in data {
        let uid = directory.metadata().map_or(0, |metadata| metadata.uid());
        if uid != 0 && nix::unistd::geteuid().is_root() {
            bail!("{} belongs to uid {uid}: run this command as that user, not as root", directory.display());
        }
    }
    Ok(())
}

pub(super) fn output(matches: &ArgMatches) -> OutputFormat {
    if matches.get_flag("json") { OutputFormat::Json } else { OutputFormat::Text }
}

pub(super) fn optional<T>(
    matches: &ArgMatches,
    name: &str,
    parse: impl FnOnce(&str) -> Result<T, InvalidName>,
) -> Result<Option<T>, InvalidName> {
    matches.get_one::<String>(name).map(|text| parse(text)).transpose()
}

/// Fails unless the operator types `word`. `purpose` completes the question, as in "take the tier".
pub(crate) fn ask_for(word: &str, purpose: &str) -> Result<()> {
    anyhow::ensure!(std::io::stdin().is_terminal(), "nothing was changed: run the command in a terminal, or add --yes");
    anyhow::ensure!(ask_line(&format!("type \"{word}\" to {purpose}"))? == word, "nothing was changed");
    Ok(())
}

/// Returns the line that the operator types.
pub(crate) fn ask_line(question: &str) -> Result<String> {
    eprint!("{question}: ");
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    Ok(answer.trim().to_owned())
}

/// Returns a line that the terminal does not show. Ctrl-C ends the line in place of the process, because a signal
/// would leave the terminal without its echo.
pub(crate) fn ask_unseen(question: &str) -> Result<String> {
    let stdin = std::io::stdin();
    let usual = termios::tcgetattr(&stdin)?;
    let mut silent = usual.clone();
    silent.local_flags.remove(LocalFlags::ECHO | LocalFlags::ISIG);
    silent.control_chars[SpecialCharacterIndices::VEOL as usize] =
        usual.control_chars[SpecialCharacterIndices::VINTR as usize];
    termios::tcsetattr(&stdin, SetArg::TCSANOW, &silent)?;
    eprint!("{question}: ");
    // A terminal gives one line for each read.
    let mut input = stdin.lock();
    let line = input.fill_buf().map(|line| (line.len(), String::from_utf8_lossy(line).into_owned()));
    termios::tcsetattr(&stdin, SetArg::TCSANOW, &usual)?;
    eprintln!();
    let (length, line) = line?;
    input.consume(length);
    anyhow::ensure!(line.ends_with('\n') && !line.trim().is_empty(), "nothing was changed");
    Ok(line.trim().to_owned())
}
