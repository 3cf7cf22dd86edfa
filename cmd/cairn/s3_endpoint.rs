//! The flag `--endpoint` of the commands that are clients of the S3 port.

use anyhow::{Context as _, Result};
use cairn_http_client::{Endpoint, Origin, Trust};
use clap::{Arg, ArgMatches};

use crate::admin::arguments::{option, required};

pub(crate) fn argument() -> Arg {
    option("endpoint", "URL", "URL of the S3 port. To trust a private authority, set SSL_CERT_FILE")
        .env("CAIRN_S3_ENDPOINT")
        .default_value("http://127.0.0.1:9000")
}

pub(crate) fn parse(matches: &ArgMatches) -> Result<Endpoint> {
    let url = required(matches, "endpoint");
    let origin = url.parse().ok().filter(|url: &http::Uri| url.path() == "/").and_then(|url| Origin::of(&url).ok());
    let origin = origin.with_context(|| format!("the endpoint {url:?} is not a URL such as https://s3.example.org"))?;
    Ok(Endpoint::new(origin, &Trust::SystemAnd(Vec::new()))?)
}
