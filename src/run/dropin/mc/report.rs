//! Prints the results of `mc`: as lines of text, or with `--json` as one JSON object for each line. The objects have
//! the field names of the real `mc`. Keys and the answers of servers are other people's text, so every line is escaped.

use std::fmt::Display;
use std::io::{self, Write as _};
use std::sync::OnceLock;

use anyhow::Result;
use cairn_text::output::{OutputFormat, printable, printable_lines};
use serde_json::{Value, json};

static FORMAT: OnceLock<OutputFormat> = OnceLock::new();

/// Chooses the format for the rest of the process.
pub(super) fn choose(format: OutputFormat) {
    FORMAT.get_or_init(|| format);
}

pub(super) fn is_json() -> bool {
    FORMAT.get() == Some(&OutputFormat::Json)
}

/// Prints a result as `text`, or as the object `fields`.
pub(super) fn success(text: impl Display, fields: Value) -> Result<()> {
    if is_json() { silent_success(fields) } else { line(text) }
}

/// Prints a result that has no text.
pub(super) fn silent_success(mut fields: Value) -> Result<()> {
    fields["status"] = "success".into();
    if is_json() { document(&fields.to_string()) } else { Ok(()) }
}

/// Prints an error that ends the command.
pub(super) fn fatal(error: &anyhow::Error) {
    failure_of_kind(error, "fatal");
}

/// Prints an error after which the command goes on.
pub(super) fn failure(error: &anyhow::Error) {
    failure_of_kind(error, "error");
}

fn failure_of_kind(error: &anyhow::Error, kind: &str) {
    let cause = json!({"message": error.root_cause().to_string()});
    let fields = json!({"status": "error", "error": {"message": format!("{error:#}"), "cause": cause, "type": kind}});
    if !is_json() || document(&fields.to_string()).is_err() {
        remark(format_args!("{error:#}"));
    }
}

/// Prints a line to standard error.
pub(super) fn remark(text: impl Display) {
    eprintln!("mc: {}", printable(&text.to_string()));
}

pub(super) fn line(text: impl Display) -> Result<()> {
    write(&printable(&text.to_string()))
}

/// Prints a JSON document, whatever the format is.
pub(super) fn document(json: &str) -> Result<()> {
    write(&printable_lines(json))
}

/// A closed pipe, as in `mc ls | grep -q`, is not an error.
fn write(line: &str) -> Result<()> {
    match writeln!(io::stdout(), "{line}") {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => Ok(written?),
    }
}
