//! Checks the Markdown documents: their links, widths and sizes, the index, the paths that they name, and the pages
//! that other files name.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::verdict;
use crate::places::Places;
use crate::tree;

const FOLDERS: &[&str] = &["docs", "deploy", "tests", "chaos", "src", "cmd", "proto", "xtask", ".ci", ".github"];

/// Folders that tools fill.
const SKIPPED_FOLDERS: &[&str] = &["node_modules", "target", "__pycache__"];

const INDEX: &str = "docs/README.md";

/// Longest line of prose, in characters. Tables and code may be wider.
const WIDTH_MAX: usize = 120;

/// Largest page that is written by hand. A longer page has more than one topic.
const PAGE_BYTES_MAX: usize = 15_000;

/// Most links that a reader follows from the index to any page.
const LINKS_FROM_INDEX_MAX: usize = 2;

/// A generated page has these words in its first [`HEAD_LINES`] lines.
const GENERATED: &str = "This page is generated";
const HEAD_LINES: usize = 5;

/// Runs all checks of the documents.
pub(crate) fn check(places: &Places) -> Result<()> {
    verdict(&faults_in(&places.checkout)?)
}

fn faults_in(checkout: &Path) -> Result<Vec<String>> {
    let indexed = pages_near(&checkout.join(INDEX))?;
    let mut all = Vec::new();
    for file in files_of(checkout)? {
        let name = file.strip_prefix(checkout)?;
        // The tests of the checks name pages that do not exist.
        if name.starts_with("xtask/src/checks") {
            continue;
        }
        let bytes = tree::read(&file)?;
        let text = String::from_utf8_lossy(&bytes);
        let mut faults: Vec<_> =
            named_pages(&text).filter_map(|page| link_fault(&checkout.join("README.md"), page)).collect();
        if is_page(&file) {
            faults.extend(page_faults(&file, &text));
            let missing = named_paths(&text).filter(|path| !checkout.join(path).exists());
            faults.extend(missing.map(|path| format!("there is no file or folder {path}")));
            if name.starts_with("docs") && !indexed.contains(&file.canonicalize()?) {
                faults.push(format!("the page is not within {LINKS_FROM_INDEX_MAX} links of {INDEX}"));
            }
        }
        all.extend(faults.iter().map(|fault| format!("{}: {fault}", name.display())));
    }
    Ok(all)
}

fn page_faults(page: &Path, text: &str) -> Vec<String> {
    let mut faults: Vec<_> = links(text).iter().filter_map(|link| link_fault(page, link)).collect();
    faults.extend(wide_lines(text).map(|line| format!("line {line} is longer than {WIDTH_MAX}")));
    let is_generated = text.lines().take(HEAD_LINES).any(|line| line.contains(GENERATED));
    if text.len() > PAGE_BYTES_MAX && !is_generated {
        faults.push(format!("the page has {} bytes, more than {PAGE_BYTES_MAX}: split it by topic", text.len()));
    }
    faults
}

/// Returns why a link on `page` leads nowhere, or `None` for a good link.
fn link_fault(page: &Path, link: &str) -> Option<String> {
    let file = linked_file(page, link)?;
    if !file.exists() {
        return Some(format!("there is no file for {link}"));
    }
    let (_, anchor) = link.split_once('#').filter(|_| is_page(&file))?;
    let has_anchor = fs::read_to_string(&file).is_ok_and(|text| anchors(&text).contains(anchor));
    (!has_anchor).then(|| format!("there is no heading for {link}"))
}

/// Returns the file that a link on `page` names, or `None` if the link leaves the repository.
fn linked_file(page: &Path, link: &str) -> Option<PathBuf> {
    if link.contains("://") || link.starts_with("mailto:") {
        return None;
    }
    let path = link.split_once('#').map_or(link, |(path, _)| path);
    Some(if path.is_empty() { page.to_owned() } else { page.with_file_name(path) })
}

/// Returns the canonical paths of the pages within [`LINKS_FROM_INDEX_MAX`] links of `index`.
fn pages_near(index: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut reached = BTreeSet::from([index.canonicalize().with_context(|| format!("cannot find {INDEX}"))?]);
    for _ in 0..LINKS_FROM_INDEX_MAX {
        for page in reached.clone() {
            let links = links(&fs::read_to_string(&page)?);
            let files = links.iter().filter_map(|link| linked_file(&page, link)?.canonicalize().ok());
            reached.extend(files.filter(|file| is_page(file)));
        }
    }
    Ok(reached)
}

/// Returns the files at the top of the checkout, and all files below [`FOLDERS`].
fn files_of(checkout: &Path) -> Result<BTreeSet<PathBuf>> {
    let has_name = |path: &Path, names: &[&str]| names.iter().any(|name| path.ends_with(name));
    let mut waiting = tree::list(checkout)?;
    waiting.retain(|path| path.is_file() || has_name(path, FOLDERS));
    let mut files = BTreeSet::new();
    while let Some(path) = waiting.pop() {
        if path.is_file() {
            files.insert(path);
        } else if path.is_dir() && !has_name(&path, SKIPPED_FOLDERS) {
            waiting.extend(tree::list(&path)?);
        }
    }
    Ok(files)
}

fn is_page(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "md")
}

/// Returns each path of the form `docs/….md` in a text, with its anchor. Skips the paths of other projects, which are
/// part of a URL or are written as `project:docs/….md`.
fn named_pages(text: &str) -> impl Iterator<Item = &str> {
    let is_separator = |character: char| !character.is_ascii_alphanumeric() && !"/.-_#:".contains(character);
    let words = text.lines().filter(|line| line.contains("docs/")).flat_map(move |line| line.split(is_separator));
    let paths = words.filter_map(|word| word.split(':').next()).map(|path| path.trim_matches(['.', '/', '#']));
    paths.filter(|path| path.starts_with("docs/") && path.contains(".md"))
}

/// Returns each path below one of [`FOLDERS`] with which a piece of inline code begins. Of a pattern such as
/// `src/data/*.rs`, returns the folder.
fn named_paths(text: &str) -> impl Iterator<Item = &str> {
    let code = lines_outside_code(text).flat_map(|(_, line)| line.split('`').skip(1).step_by(2));
    let words = code.filter_map(|piece| piece.split([' ', ':', '#']).next());
    let paths = words.filter(|word| word.split_once('/').is_some_and(|(first, _)| FOLDERS.contains(&first)));
    paths.map(|path| match path.split_once(['*', '{']) {
        Some((start, _)) => start.rsplit_once('/').map_or(start, |(folder, _)| folder),
        None => path,
    })
}

/// Returns the anchors that GitHub gives to the headings of a page. The second heading "Limits" gets `limits-1`.
fn anchors(text: &str) -> BTreeSet<String> {
    let headings = lines_outside_code(text).filter_map(|(_, line)| line.strip_prefix('#'));
    let mut anchors = BTreeSet::new();
    for title in headings.filter_map(|heading| heading.trim_start_matches('#').strip_prefix(' ')) {
        let mut plain = title.trim().to_lowercase().replace(' ', "-");
        plain.retain(|character| character.is_alphanumeric() || matches!(character, '-' | '_'));
        let (mut anchor, mut repeats) = (plain.clone(), 0);
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{plain}-{repeats}");
        }
    }
    anchors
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the faults of a checkout with these files. The index is empty unless it is among them.
    fn faults_of(files: &[(&str, &str)]) -> Vec<String> {
        let checkout = tempfile::tempdir().unwrap();
        for (name, text) in [(INDEX, "")].iter().chain(files) {
            let file = checkout.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        faults_in(checkout.path()).unwrap()
    }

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
        let page = "[a](there.md#part) [b](https://example.org/) [c](missing.md)";
        let faults = faults_of(&[("page.md", page), ("there.md", "# Part")]);
        assert_eq!(faults, ["page.md: there is no file for missing.md"]);
    }

    #[test]
    fn a_link_to_a_missing_anchor_is_a_fault() {
        let page = "# Top\n[a](#top) [b](#part) [c](there.md#top) [d](code.rs#L1)";
        let faults = faults_of(&[("page.md", page), ("there.md", "# Part"), ("code.rs", "")]);
        assert_eq!(faults, ["page.md: there is no heading for #part", "page.md: there is no heading for there.md#top"]);
    }

    #[test]
    fn anchors_drop_punctuation_and_number_repeated_headings() {
        let text = "# The `.tar.gz`, well-known\n## Limits\n```sh\n# comment\n```\n### Limits\n#1 is prose\n";
        assert_eq!(Vec::from_iter(anchors(text)), ["limits", "limits-1", "the-targz-well-known"]);
    }

    #[test]
    fn pages_are_recognised_in_sentences_and_paths_but_not_in_other_projects() {
        let text = "See docs/a.md. (`docs/b/c.md#d-e`), \"../../docs/f.md\" docs/g.md:5: docs/*.md docs/h/ \
                    https://example.org/docs/i.md garage:docs/j.md";
        assert_eq!(named_pages(text).collect::<Vec<_>>(), ["docs/a.md", "docs/b/c.md#d-e", "docs/f.md", "docs/g.md"]);
    }

    #[test]
    fn a_missing_page_or_anchor_in_code_is_a_fault() {
        let faults = faults_of(&[
            (INDEX, "# Top"),
            ("deploy/alerts.yml", "url: docs/README.md#top\nurl: docs/README.md#gone"),
            ("src/a/lib.rs", "//! See `docs/gone.md`."),
            ("tests/node_modules/a.js", "// docs/theirs.md"),
        ]);
        assert_eq!(
            faults,
            [
                "deploy/alerts.yml: there is no heading for docs/README.md#gone",
                "src/a/lib.rs: there is no file for docs/gone.md"
            ]
        );
    }

    #[test]
    fn a_missing_path_in_a_page_is_a_fault() {
        let page = "`src/a/lib.rs:5` `src/a/test_*.py` `photos/a.jpg` `kubectl logs deploy/a` src/b `src/gone/*.rs`\n\
                    | `src/a/gone.rs` |";
        assert_eq!(
            faults_of(&[("page.md", page), ("src/a/lib.rs", "")]),
            ["page.md: there is no file or folder src/gone", "page.md: there is no file or folder src/a/gone.rs"]
        );
    }

    #[test]
    fn only_a_page_that_begins_by_saying_it_is_generated_may_be_large() {
        let full = "\n".repeat(PAGE_BYTES_MAX);
        let count = |text: &str| faults_of(&[(INDEX, text)]).len();
        assert_eq!(count(&full), 0);
        assert_eq!(count(&format!("{full}x")), 1);
        assert_eq!(count(&format!("# Title\n\n{GENERATED}.{full}")), 0);
        assert_eq!(count(&format!("{full}{GENERATED}.")), 1);
    }

    #[test]
    fn a_page_three_links_from_the_index_is_a_fault() {
        let faults = faults_of(&[
            (INDEX, "[1](a/one.md)"),
            ("docs/a/one.md", "[2](../two.md#two)"),
            ("docs/two.md", "# Two\n[3](three.md)"),
            ("docs/three.md", ""),
        ]);
        assert_eq!(faults, ["docs/three.md: the page is not within 2 links of docs/README.md"]);
    }

    #[test]
    fn the_links_in_released_alerts_lead_to_their_runbooks() {
        // The anchors in `alerts.yml` of release 0.1.0, which stays installed in Prometheus after an upgrade.
        let released = [
            "cairnaccesslogloseslines",
            "cairncertificateexpires",
            "cairnclockdrifts",
            "cairndiskdamage",
            "cairndiskfenced",
            "cairndiskmissing",
            "cairndisknearlyfull",
            "cairnlimitreached",
            "cairnmetadatadevicefull",
            "cairnmetadatamemberfailed",
            "cairnnodedown",
            "cairnnogateway",
            "cairnprocessdown",
            "cairnredundancynotrestored",
            "cairnreplicationlate",
            "cairnrequestsfail",
            "cairnrestoreunfinished",
            "cairnshardwithoutleader",
            "cairnstatusunknown",
            "cairntaskpanicked",
            "cairnupgradeunfinished",
        ];
        let text = fs::read_to_string(Places::find().unwrap().checkout.join("docs/operations.md")).unwrap();
        for anchor in released {
            assert!(anchors(&text).contains(anchor), "{anchor}");
            assert!(links(&text).contains(&format!("operate/runbooks.md#{anchor}")), "{anchor}");
        }
    }

    #[test]
    fn the_documents_of_the_checkout_pass() {
        check(&Places::find().unwrap()).unwrap();
    }
}
