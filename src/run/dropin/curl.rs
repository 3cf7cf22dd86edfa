//! A small replacement for `curl`, for Cairn's MinIO-compatible container image. This `curl` has only the options that
//! are common in health checks and in scripts that wait for a server.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cairn_http_client::limits::TRANSFER_TIMEOUTS;
use cairn_http_client::{
    AnswerBody, ConnectError, Endpoint, HttpClient, HttpError, Origin, RequestBody, Reuse, Timeouts, Trust,
};
use cairn_process::run_client;
use cairn_runtime::Context;
use cairn_runtime::clock::Elapsed;
use cairn_runtime::pause::doubled;
use cairn_text::output::printable;
use clap::Parser;
use http::{Method, Request, Response, Uri, header};

// Exit statuses of the real curl. Every other failure ends with 1.
const CONNECTION_REFUSED: u8 = 7;
const HTTP_ERROR: u8 = 22;
const TIMED_OUT: u8 = 28;

const REDIRECTS_MAX: usize = 50;
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(512);
const STATUS_VARIABLE: &str = "%{http_code}";

/// Cairn's small curl, for health checks
#[derive(Parser)]
#[command(name = "curl", version, args_override_self = true)]
struct Curl {
    url: String,
    /// Fail if the status is 400 or higher
    #[arg(short, long)]
    fail: bool,
    /// Print no errors
    #[arg(short, long)]
    silent: bool,
    /// Print errors in spite of --silent
    #[arg(short = 'S', long, visible_short_alias = 'v', visible_alias = "verbose")]
    show_error: bool,
    /// Accept any certificate
    #[arg(short = 'k', long)]
    insecure: bool,
    /// Also trust the authorities in this file; by default CURL_CA_BUNDLE
    #[arg(long)]
    cacert: Vec<PathBuf>,
    /// Send HEAD, and print the headers
    #[arg(short = 'I', long)]
    head: bool,
    /// Print the headers before the body
    #[arg(short, long)]
    include: bool,
    /// Follow redirects
    #[arg(short = 'L', long)]
    location: bool,
    /// The method
    #[arg(short = 'X', long)]
    request: Option<Method>,
    /// Write to this file
    #[arg(short, long)]
    output: Option<PathBuf>,
    /// Print this text at the end; %{http_code} stands for the status
    #[arg(short, long, value_parser = template)]
    write_out: Option<String>,
    /// Seconds for each attempt
    #[arg(short, long, value_parser = seconds)]
    max_time: Option<Duration>,
    /// Seconds for connecting
    #[arg(long, value_parser = seconds)]
    connect_timeout: Option<Duration>,
    /// Number of further attempts after a timeout, or if the server is busy
    #[arg(long, default_value_t = 0)]
    retry: u32,
    /// Seconds between attempts; by default 1, 2, 4 and so on
    #[arg(long, value_parser = seconds)]
    retry_delay: Option<Duration>,
    /// Also retry if the connection is refused
    #[arg(long)]
    retry_connrefused: bool,
    /// Retry after any failure
    #[arg(long)]
    retry_all_errors: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("the server answers with status {0}")]
struct BadStatus(u16);

pub(super) fn run(command_line: Vec<OsString>) -> ExitCode {
    let mut curl = Curl::parse_from(command_line);
    if curl.cacert.is_empty() {
        curl.cacert.extend(std::env::var_os("CURL_CA_BUNDLE").map(PathBuf::from).filter(|file| file.is_file()));
    }
    let Err(error) = run_client(async |context| curl.fetch_with_retries(&context).await) else {
        return ExitCode::SUCCESS;
    };
    if curl.show_error || !curl.silent {
        eprintln!("curl: ({}) {}", exit_status(&error), printable(&format!("{error:#}")));
    }
    exit_status(&error).into()
}

impl Curl {
    async fn fetch_with_retries(&self, context: &Context) -> Result<()> {
        let mut retries = 0;
        loop {
            let result = match positive(self.max_time) {
                Some(limit) => {
                    context.clock.within(limit, self.fetch(context)).await.unwrap_or_else(|late| Err(late.into()))
                }
                None => self.fetch(context).await,
            };
            let status = match &result {
                Ok(status) => *status,
                Err(error) => error.downcast_ref().map_or(0, |BadStatus(status)| *status),
            };
            let is_temporary = matches!(status, 408 | 429 | 500 | 502..=504)
                || result.as_ref().is_err_and(|error| self.retries_after(error));
            if !is_temporary || retries == self.retry {
                let text = self.write_out.as_deref().unwrap_or_default();
                write!(io::stdout(), "{}", text.replace(STATUS_VARIABLE, &format!("{status:03}")))?;
                return result.map(drop);
            }
            let doubling = doubled(Duration::from_secs(1), retries, RETRY_PAUSE_MAX);
            context.clock.sleep(positive(self.retry_delay).unwrap_or(doubling)).await;
            retries += 1;
        }
    }

    fn retries_after(&self, error: &anyhow::Error) -> bool {
        let status = exit_status(error);
        self.retry_all_errors || status == TIMED_OUT || (self.retry_connrefused && status == CONNECTION_REFUSED)
    }

    /// Makes one attempt, and returns the HTTP status.
    async fn fetch(&self, context: &Context) -> Result<u16> {
        let trust = if self.insecure { Trust::Any } else { Trust::SystemAnd(self.cacert.clone()) };
        let connect = positive(self.connect_timeout).unwrap_or(TRANSFER_TIMEOUTS.connect);
        let timeouts = Timeouts { connect, ..TRANSFER_TIMEOUTS };
        let method = self.request.clone().unwrap_or(if self.head { Method::HEAD } else { Method::GET });
        let scheme = if self.url.contains("://") { "" } else { "http://" };
        let mut url: Uri = format!("{scheme}{}", self.url).parse().context("the URL is not valid")?;
        for _ in 0..=REDIRECTS_MAX {
            let client = HttpClient::new(context, Endpoint::new(Origin::of(&url)?, &trust)?, timeouts, Reuse::Never);
            let target = url.path_and_query().map_or("/", |target| target.as_str());
            let sent = client.send(Request::builder().method(&method).uri(target).body(RequestBody::empty())?).await;
            let answer = sent.with_context(|| format!("cannot reach {}", client.endpoint().address()))?;
            match answer.headers().get(header::LOCATION) {
                Some(next) if self.location && answer.status().is_redirection() => {
                    let (old, mut new) = (url.into_parts(), Uri::try_from(next.as_bytes())?.into_parts());
                    (new.scheme, new.authority) = (new.scheme.or(old.scheme), new.authority.or(old.authority));
                    url = Uri::from_parts(new)?;
                }
                _ => return self.print(answer).await,
            }
        }
        bail!("there are more than {REDIRECTS_MAX} redirects")
    }

    async fn print(&self, mut answer: Response<AnswerBody>) -> Result<u16> {
        let status = answer.status().as_u16();
        if self.fail && status >= 400 {
            bail!(BadStatus(status));
        }
        let mut output: Box<dyn Write> = match self.output.as_ref().filter(|path| path.as_os_str() != "-") {
            Some(path) => Box::new(File::create(path).with_context(|| format!("cannot write {}", path.display()))?),
            None => Box::new(io::stdout()),
        };
        if self.head || self.include {
            let mut head = format!("{:?} {}\r\n", answer.version(), answer.status());
            for (name, value) in answer.headers() {
                head += &format!("{name}: {}\r\n", printable(&String::from_utf8_lossy(value.as_bytes())));
            }
            output.write_all((head + "\r\n").as_bytes())?;
        }
        while let Some(piece) = answer.body_mut().next_piece().await? {
            output.write_all(&piece)?;
        }
        Ok(status)
    }
}

fn exit_status(error: &anyhow::Error) -> u8 {
    match error.downcast_ref() {
        Some(HttpError::NotSent { cause: ConnectError::Network(cause), .. })
            if cause.kind() == io::ErrorKind::ConnectionRefused =>
        {
            CONNECTION_REFUSED
        }
        Some(HttpError::NotSent { cause: ConnectError::TimedOut(_), .. } | HttpError::Stalled(_)) => TIMED_OUT,
        _ if error.is::<BadStatus>() => HTTP_ERROR,
        _ if error.is::<Elapsed>() => TIMED_OUT,
        _ => 1,
    }
}

fn seconds(text: &str) -> Result<Duration> {
    Ok(Duration::try_from_secs_f64(text.parse()?)?)
}

/// Treats 0 seconds as "not set", as the real curl does.
fn positive(time: Option<Duration>) -> Option<Duration> {
    time.filter(|time| !time.is_zero())
}

fn template(text: &str) -> Result<String> {
    if text.replace(STATUS_VARIABLE, "").contains("%{") {
        bail!("this curl knows only the variable {STATUS_VARIABLE}");
    }
    Ok(text.replace("\\n", "\n"))
}
