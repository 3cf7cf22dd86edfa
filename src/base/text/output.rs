//! Prints answers: JSON for programs, aligned text for people.

use std::fmt;
use std::io::{self, Write as _};

use anyhow::{Context as _, Result};
use serde::Serialize;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OutputFormat {
    /// JSON on a single line.
    Json,
    Text,
}

impl OutputFormat {
    /// Prints an answer. `text` formats it for people.
    pub fn print<A: Serialize>(self, answer: &A, text: impl FnOnce(&A) -> String) -> Result<()> {
        match self {
            Self::Json => print_text(&(serde_json::to_string(answer).context("cannot write the answer")? + "\n")),
            Self::Text => print_text(&text(answer)),
        }
    }
}

/// The reader of the standard output has left, as `head` does. The program ends without a message.
#[derive(Debug)]
pub struct ReaderLeft;

impl fmt::Display for ReaderLeft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the standard output is closed")
    }
}

impl std::error::Error for ReaderLeft {}

/// Prints the [`printable_lines`] of `text`. Returns an error where `print!` would panic.
pub fn print_text(text: &str) -> Result<()> {
    match io::stdout().write_all(printable_lines(text).as_bytes()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Err(ReaderLeft.into()),
        written => written.context("cannot write to the standard output"),
    }
}

/// Escapes the characters in `text` that could control a terminal, begin a line or reorder one. Use it for a key, and
/// for any other text that comes from a client or from another server.
pub fn printable(text: &str) -> String {
    let escape = |letter: char| if is_unsafe(letter) { letter.escape_default().to_string() } else { letter.into() };
    text.chars().map(escape).collect()
}

/// Like [`printable`], but keeps line ends and tabs. It writes JSON's escapes, so a JSON document keeps its meaning.
pub fn printable_lines(text: &str) -> String {
    let escape = |(at, letter): (usize, char)| {
        let is_layout = matches!(letter, '\n' | '\t') || text[at..].starts_with("\r\n");
        if is_unsafe(letter) && !is_layout { format!("\\u{:04x}", u32::from(letter)) } else { letter.into() }
    };
    text.char_indices().map(escape).collect()
}

/// Returns whether `letter` is a control character, one of Unicode's line ends, or changes the direction of writing.
fn is_unsafe(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Formats bytes as GiB with one decimal place.
pub fn gib(bytes: u64) -> String {
    format!("{:.1}", bytes as f64 / cairn_types::GIB as f64)
}

/// Formats one line per field, with aligned values.
pub fn fields(fields: &[(&str, &str)]) -> String {
    let width = fields.iter().map(|(name, _)| name.len()).max().unwrap_or_default();
    fields.iter().map(|(name, value)| format!("{name:width$}  {}\n", printable(value))).collect()
}

/// Formats aligned columns under a line of titles.
pub fn table<const COLUMNS: usize>(titles: [&str; COLUMNS], rows: &[[String; COLUMNS]]) -> String {
    let rows: Vec<_> = rows.iter().map(|row| row.each_ref().map(|cell| printable(cell))).collect();
    let mut widths = titles.map(str::len);
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    let line = |cells: [&str; COLUMNS]| {
        let cells = cells.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        format!("{}\n", cells.collect::<Vec<_>>().join("  ").trim_end())
    };
    let rows = rows.iter().map(|row| line(row.each_ref().map(String::as_str)));
    [line(titles)].into_iter().chain(rows).collect()
}

#[cfg(test)]
mod tests {
    use super::{fields, printable, printable_lines, table};

    #[test]
    fn text_of_others_cannot_control_the_terminal_or_add_a_line() {
        let key = "ü\u{1b}[31m\n\u{9b}\u{202e}";
        let escaped = r"ü\u{1b}[31m\n\u{9b}\u{202e}";
        assert_eq!(printable(key), escaped);
        assert_eq!(table(["key"], &[[key.to_owned()]]), format!("key\n{escaped}\n"));
        assert_eq!(fields(&[("key", key)]), format!("key  {escaped}\n"));
        let json = printable_lines(&serde_json::to_string(key).unwrap());
        assert_eq!(json, r#""ü\u001b[31m\n\u009b\u202e""#);
        assert_eq!(printable_lines("a\r\n\tb\rc"), "a\r\n\tb\\u000dc");
    }

    #[test]
    fn values_are_aligned_in_columns() {
        assert_eq!(fields(&[("name", "a"), ("account id", "1")]), "name        a\naccount id  1\n");
        let rows = [["alice".to_owned(), "active".to_owned()], ["b".to_owned(), String::new()]];
        assert_eq!(table(["name", "state"], &rows), "name   state\nalice  active\nb\n");
    }
}
