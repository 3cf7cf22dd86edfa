//! `cairn admin trace`: prints the requests of all gateways as they end.

use std::time::Duration;

use anyhow::Result;
use cairn_activity::{TraceFilter, TraceLine, TraceReader};
use cairn_admin_listener::{ReadTrace, StartTrace};
use cairn_text::output::{OutputFormat, printable};
use clap::{Arg, ArgMatches, Command};
use serde_json::json;

use super::arguments::api_command;
use super::signed_client::SignedClient;

/// Pause after a short page, so that a slow trickle of requests does not cost one call each.
const PAUSE: Duration = Duration::from_millis(100);
const SHORT_PAGE_LINES: usize = 100;

pub(super) fn command() -> Command {
    let filter = |name, value, help| Arg::new(name).long(name).value_name(value).help(help);
    api_command("trace", "Shows the requests of all gateways as they end, until you press Ctrl-C").args([
        filter("bucket", "BUCKET", "only requests to this bucket: NAME or NAMESPACE:NAME"),
        filter("key", "PREFIX", "only requests for keys that begin with this text"),
        filter("user", "USER", "only requests of this user, session, account or access key, or of `anonymous`"),
        filter("status", "STATUS", "only answers with a status such as 403, a class such as 5xx, or `errors`"),
    ])
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let text = |name| matches.get_one::<String>(name).cloned();
    let filter = TraceFilter {
        bucket: text("bucket"),
        key: text("key"),
        user: text("user"),
        status: text("status"),
        slower_than_us: None,
    };
    let start = StartTrace { filter };
    let mut page = client.call(&start)?;
    eprintln!("The trace has started. Press Ctrl-C to end it.");
    let mut reader = TraceReader::default();
    loop {
        page.lines.iter().try_for_each(|line| output.print(line, line_text))?;
        for remark in reader.advance(&page) {
            let document = json!({ "remark": remark, "dropped": reader.dropped });
            output.print(&document, |_| format!("-- {}\n", printable(&remark)))?;
        }
        if page.lines.len() < SHORT_PAGE_LINES {
            std::thread::sleep(PAUSE);
        }
        page = match reader.place.clone() {
            Some((trace, from)) => client.call(&ReadTrace { trace, from })?,
            None => client.call(&start)?,
        };
    }
}

/// The text that a client chooses freely comes last, so that it cannot pose as another column.
fn line_text(line: &TraceLine) -> String {
    let TraceLine { time, gateway, status, operation, client, received_bytes, sent_bytes, .. } = line;
    let outcome = line.error_code.as_deref().or_else(|| (!line.complete).then_some("incomplete"));
    let outcome = outcome.map(|outcome| format!(" {outcome}")).unwrap_or_default();
    let namespace = line.namespace.as_ref().map(|namespace| format!("{namespace}:")).unwrap_or_default();
    let target = match (&line.bucket, &line.key) {
        (Some(bucket), Some(key)) => format!("{namespace}{bucket}/{key}"),
        (Some(bucket), None) => format!("{namespace}{bucket}"),
        (None, _) => line.path.clone(),
    };
    let milliseconds = line.last_byte_us as f64 / 1e3;
    let caller = line.caller();
    let text = format!(
        "{time}  {gateway}  {status}{outcome}  {operation}  {milliseconds:.1} ms  in {received_bytes} B  \
         out {sent_bytes} B  {client}  {caller}  {target}"
    );
    printable(&text) + "\n"
}
