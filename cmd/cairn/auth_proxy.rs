//! `cairn auth-proxy`: the program that `rclone serve --auth-proxy` runs for a login.

use anyhow::Result;
use cairn_s3_client::rclone::Login;
use cairn_text::text_file;
use clap::{ArgMatches, Command};

use crate::admin::arguments::required;
use crate::s3_endpoint;

pub(crate) fn command() -> Command {
    Command::new("auth-proxy")
        .about("Checks a login for `rclone serve sftp` or `rclone serve ftp`, which run it as their --auth-proxy")
        .arg(s3_endpoint::argument())
}

pub(crate) fn run(matches: &ArgMatches) -> Result<()> {
    let (url, endpoint) = (required(matches, "endpoint"), s3_endpoint::parse(matches)?);
    let login = Login::parse(&text_file::read_standard_input()?)?;
    println!("{}", cairn_process::run_client(async |context| login.backend(&context, endpoint, url).await)?);
    Ok(())
}
