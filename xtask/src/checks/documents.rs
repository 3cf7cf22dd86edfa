//! Checks the Markdown documents for broken links and overlong lines.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::verdict;
use crate::places::Places;

const FOLDERS: &[&str] = &["docs", "deploy", "tests", "chaos", "src", "cmd"];

/// Longest line of prose, in characters. Tables and code may be wider.
const WIDTH_MAX: usize = 120;

/// Follows every relative link of every Markdown file.
pub(crate) fn check_links(places: &Places) -> Result<()> {
    check(places, |document, text| {
        let broken = links(text).into_iter().filter(|link| !leads_somewhere(document, link));
        broken.map(|link| format!("there is no file for the link {link}")).collect()
    })
}

/// Looks for lines of prose that are too long.
pub(crate) fn check_widths(places: &Places) -> Result<()> {
    check(places, |_, text| wide_lines(text).map(|line| format!("line {line} is longer than {WIDTH_MAX}")).collect())
}

fn check(places: &Places, faults_of: impl Fn(&Path, &str) -> Vec<String>) -> Result<()> {
    let mut documents = documents_in(&places.checkout, Depth::ThisFolder)?;
    for folder in FOLDERS {
        documents.extend(documents_in(&places.checkout.join(folder), Depth::All)?);
    }
    let mut faults = Vec::new();
    for document in &documents {
        let text = fs::read_to_string(document)?;
        faults.extend(faults_of(document, &text).iter().map(|fault| format!("{}: {fault}", document.display())));
    }
    verdict(&faults)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Depth {
    ThisFolder,
    All,
}

fn documents_in(directory: &Path, depth: Depth) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    if !directory.is_dir() {
        return Ok(found);
    }
    for entry in directory.read_dir()? {
        let path = entry?.path();
        if path.is_dir() && depth == Depth::All {
            found.extend(documents_in(&path, depth)?);
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(path);
        }
    }
    Ok(found)
}

/// Returns the lines outside code blocks, numbered from 1.
fn lines_outside_code(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut in_code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        in_code ^= is_fence;
        !is_fence && !in_code
    })
}

/// Returns the line numbers of overlong prose lines. Skips lines without spaces, such as a long link, because they
/// cannot be wrapped.
fn wide_lines(text: &str) -> impl Iterator<Item = usize> {
    let is_table = |line: &str| line.trim_start().starts_with('|');
    let is_wide = move |line: &str| line.chars().count() > WIDTH_MAX && !is_table(line) && line.trim().contains(' ');
    lines_outside_code(text).filter(move |(_, line)| is_wide(line)).map(|(number, _)| number)
}

/// Returns the targets of `[text](target)` outside code.
fn links(text: &str) -> Vec<String> {
    // After splitting at backticks, the pieces alternate between prose and inline code. Keep only the prose.
    let prose = lines_outside_code(text).flat_map(|(_, line)| line.split('`').step_by(2));
    prose.flat_map(targets).collect()
}

fn targets(prose: &str) -> impl Iterator<Item = String> {
    prose.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(target, _)| target.to_owned())
}

fn leads_somewhere(document: &Path, link: &str) -> bool {
    let is_elsewhere = link.contains("://") || link.starts_with("mailto:") || link.starts_with('#');
    let file = link.split('#').next().unwrap_or(link);
    let folder = document.parent().unwrap_or_else(|| Path::new("."));
    is_elsewhere || folder.join(file).exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_found_outside_code_only() {
        let text = "see [a](a.md) and [b](b.md#part)\n```\n[c](c.md)\n```\nnot `[d](d.md)` but [e](e.md)\n";
        assert_eq!(links(text), ["a.md", "b.md#part", "e.md"]);
    }

    #[test]
    fn the_width_limit_applies_to_prose_but_not_to_tables_or_code() {
        let long = "word ".repeat(30);
        let text = format!("short\n{long}\n| {long} |\n```\n{long}\n```\n{}\n", "x".repeat(200));
        assert_eq!(wide_lines(&text).collect::<Vec<_>>(), [2]);
    }

    #[test]
    fn a_link_to_a_missing_file_is_a_fault() {
        let folder = tempfile::tempdir().unwrap();
        let document = folder.path().join("page.md");
        fs::write(folder.path().join("there.md"), "").unwrap();
        assert!(leads_somewhere(&document, "there.md#part"));
        assert!(leads_somewhere(&document, "https://example.org/"));
        assert!(!leads_somewhere(&document, "missing.md"));
    }

    #[test]
    fn the_documents_of_the_checkout_pass() {
        check_links(&Places::find().unwrap()).unwrap();
        check_widths(&Places::find().unwrap()).unwrap();
    }
}
