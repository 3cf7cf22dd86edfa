//! `cairn compartment`: a bucket's owner runs these commands, so they use the S3 port and not the admin port.

use anyhow::{Context as _, Result, anyhow, ensure};
use cairn_s3::configuration::Compartment;
use cairn_s3_client::{Call, Keys, S3Client};
use clap::{Arg, ArgMatches, Command};
use http::Method;

use crate::admin::arguments::required;
use crate::s3_endpoint;

const KEY_HELP: &str = "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a key of the account that owns the bucket.";

pub(crate) fn command() -> Command {
    let verb = |name: &'static str, about: &'static str| {
        let bucket = Arg::new("bucket").value_name("BUCKET").required(true).help("name of the bucket");
        Command::new(name).about(about).args([bucket, s3_endpoint::argument()])
    };
    Command::new("compartment")
        .about("Sorts buckets into compartments, which policies can test")
        .after_help(KEY_HELP)
        .subcommand_required(true)
        .subcommand(verb("show", "Prints the compartment of a bucket"))
        .subcommand(
            verb("move", "Moves a bucket to another compartment. Needs the account's own key").arg(path_argument()),
        )
}

pub(crate) fn path_argument() -> Arg {
    Arg::new("path").value_name("PATH").required(true).help("a compartment such as /finance/eu, or /")
}

pub(crate) fn run(matches: &ArgMatches) -> Result<()> {
    let (verb, matches) = matches.subcommand().expect("clap requires a subcommand");
    let bucket = required(matches, "bucket");
    ensure!(!bucket.is_empty() && !bucket.contains('/'), "{bucket:?} is not the name of a bucket");
    let variable = |name: &str| std::env::var(name).ok().with_context(|| format!("{name} is missing. {KEY_HELP}"));
    let keys = Keys { access_key: variable("AWS_ACCESS_KEY_ID")?, secret_key: variable("AWS_SECRET_ACCESS_KEY")? };
    let call = |method: Method| Call::new(method, bucket).query("compartment", "");
    cairn_process::run_client(async |context| {
        let client = S3Client::new(&context, s3_endpoint::parse(matches)?, Some(keys));
        if verb == "show" {
            let document = client.text(call(Method::GET)).await?;
            let compartment =
                Compartment::parse(document.as_bytes()).ok().context("the answer names no compartment")?;
            println!("{}", compartment.path());
        } else {
            let target =
                Compartment::from_path(required(matches, "path")).map_err(|error| anyhow!("{}", error.message))?;
            client.send(call(Method::PUT).body(target.to_xml())).await?;
            println!("bucket '{bucket}' is in {}", target.path());
        }
        Ok(())
    })
}
