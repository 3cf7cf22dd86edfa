//! Listings of containers, objects and versions.
//!
//! # Invariants
//! A listing has no flag for truncation, and clients stop at a short page. So an answer has `limit` entries unless the
//! listing has ended, however many calls that takes.

mod entry;
mod pages;

use std::collections::VecDeque;

use cairn_dialects::{Answer, Refusal};
use cairn_types::BucketName;
use http::StatusCode;

use self::entry::Entry;
use self::pages::{Pages, Position};
use crate::errors::malformed;
use crate::format::{self, Format};
use crate::limits::{LISTING_ENTRIES_MAX, REVERSED_ENTRIES_MAX};
use crate::request::{Query, Request};

#[derive(Clone, Copy)]
pub(crate) enum Listed<'a> {
    Containers,
    Objects(&'a BucketName),
    Versions(&'a BucketName),
}

/// The entries that a request asks for.
#[derive(PartialEq, Debug)]
struct Selection {
    prefix: String,
    delimiter: Option<String>,
    /// Whether the request has `path`, which shows the objects in one folder, and no common prefixes.
    is_folder: bool,
    /// The listing begins after this name.
    after: String,
    /// The listing ends before this name.
    before: Option<String>,
    limit: usize,
    is_reversed: bool,
}

impl Selection {
    fn parse(query: &Query) -> Result<Self, Refusal> {
        // Swift ignores a limit that is no number.
        let digits = query.nonempty("limit").filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()));
        let limit = digits.map_or(LISTING_ENTRIES_MAX, |digits| digits.parse().unwrap_or(usize::MAX));
        if limit > LISTING_ENTRIES_MAX {
            return Err(malformed(format!("Maximum limit is {LISTING_ENTRIES_MAX}")));
        }
        let is_reversed = query.is_true("reverse");
        let [after, before] = if is_reversed { ["end_marker", "marker"] } else { ["marker", "end_marker"] };
        let (prefix, delimiter) = match query.get("path") {
            Some("") => (String::new(), Some("/")),
            Some(path) => (format!("{}/", path.trim_end_matches('/')), Some("/")),
            None => (query.get("prefix").unwrap_or_default().to_owned(), query.nonempty("delimiter")),
        };
        Ok(Self {
            prefix,
            delimiter: delimiter.map(str::to_owned),
            is_folder: query.has("path"),
            // Clients append NUL to get the next possible name. No name has NUL, so the text before it selects the same.
            after: query.get(after).and_then(|name| name.split('\0').next()).unwrap_or_default().to_owned(),
            before: query.nonempty(before).map(str::to_owned),
            limit,
            is_reversed,
        })
    }

    fn has_ended_at(&self, name: &str) -> bool {
        self.before.as_deref().is_some_and(|before| name >= before)
    }
}

pub(crate) async fn answer(request: &Request<'_>, listed: Listed<'_>) -> Result<Answer, Refusal> {
    let format = Format::of(request)?;
    let selection = Selection::parse(&request.query)?;
    let version_marker = request.query.nonempty("version_marker").map(str::to_owned);
    if matches!(listed, Listed::Versions(_)) && (selection.is_reversed || selection.is_folder) {
        return Err(Refusal::not_implemented("A listing of versions with reverse or path"));
    }
    let start = Position { name: selection.after.clone(), version: version_marker };
    let pages = Pages { session: &request.session, listed, selection: &selection, format, passed_folders: 0.into() };
    let entries = collect(&pages, start).await?;
    if entries.is_empty() && format == Format::Plain {
        return Ok(without_entries(format));
    }
    let root = match listed {
        Listed::Containers => ["account", &request.account],
        Listed::Objects(name) | Listed::Versions(name) => ["container", name.as_str()],
    };
    let document = entry::document(format, root, entries);
    request.session.reserve_answer(document.len())?;
    let mut answer = format::document(StatusCode::OK, format.content_type(), document);
    answer.set("accept-ranges", "bytes");
    Ok(answer)
}

pub(crate) fn without_entries(format: Format) -> Answer {
    let mut answer = Answer::empty(StatusCode::NO_CONTENT);
    answer.set("content-type", format.content_type()).set("accept-ranges", "bytes");
    answer
}

/// Reads pages until the answer is full. Returns its entries, each as a piece of the document.
async fn collect(pages: &Pages<'_>, start: Position) -> Result<Vec<String>, Refusal> {
    let mut collected = Collected::new(pages.selection);
    let mut position = Some(start);
    while let Some(from) = position {
        let page = pages.read(&from, collected.wanted()).await?;
        position = page.next;
        for entry in page.entries {
            if !collected.add(&entry, pages.format)? {
                position = None;
                break;
            }
        }
        pages.session.reserve_answer(collected.bytes)?;
        position = position.filter(|_| collected.wanted() > 0);
    }
    Ok(collected.finish())
}

/// The entries of an answer so far. A reversed listing keeps the last `limit` entries of its whole range.
struct Collected<'s> {
    selection: &'s Selection,
    pieces: VecDeque<String>,
    bytes: usize,
    passed: usize,
    /// A page can begin with the common prefix that ended the page before.
    last_prefix: String,
}

impl<'s> Collected<'s> {
    fn new(selection: &'s Selection) -> Self {
        Self { selection, pieces: VecDeque::new(), bytes: 0, passed: 0, last_prefix: selection.after.clone() }
    }

    fn wanted(&self) -> usize {
        if self.selection.is_reversed { LISTING_ENTRIES_MAX } else { self.selection.limit - self.pieces.len() }
    }

    /// Returns `false` once the answer is complete.
    fn add(&mut self, entry: &Entry, format: Format) -> Result<bool, Refusal> {
        if self.wanted() == 0 || self.selection.has_ended_at(entry.name()) {
            return Ok(false);
        }
        if let Entry::Prefix(prefix) = entry {
            if *prefix == self.last_prefix {
                return Ok(true);
            }
            self.last_prefix.clone_from(prefix);
        }
        self.passed += 1;
        if self.passed > REVERSED_ENTRIES_MAX {
            let message = format!(
                "A reversed listing may span {REVERSED_ENTRIES_MAX} entries at most. Narrow it with prefix or end_marker."
            );
            return Err(Refusal::bad_request(message));
        }
        let piece = entry.piece(format);
        self.bytes += piece.len();
        self.pieces.push_back(piece);
        if self.pieces.len() > self.selection.limit {
            self.bytes -= self.pieces.pop_front().map_or(0, |oldest| oldest.len());
        }
        Ok(true)
    }

    fn finish(self) -> Vec<String> {
        if self.selection.is_reversed { self.pieces.into_iter().rev().collect() } else { self.pieces.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::{Collected, Entry, Selection};
    use crate::format::Format;
    use crate::request::Query;

    fn listed(query: &str, prefixes: &[&str]) -> String {
        let selection = Selection::parse(&Query::parse(Some(query)).expect("a query")).expect("a selection");
        let mut collected = Collected::new(&selection);
        for name in prefixes {
            if !collected.add(&Entry::Prefix((*name).to_owned()), Format::Plain).expect("few entries") {
                break;
            }
        }
        collected.finish().concat()
    }

    #[test]
    fn a_prefix_is_listed_once_and_not_again_after_its_marker() {
        assert_eq!(listed("marker=a/&limit=2", &["a/", "b/", "b/", "c/", "d/"]), "b/\nc/\n");
        assert_eq!(listed("end_marker=c/&limit=x", &["a/", "b/", "c/"]), "a/\nb/\n");
        assert_eq!(listed("limit=0", &["a/"]), "");
    }

    #[test]
    fn a_reversed_listing_begins_before_its_marker() {
        assert_eq!(listed("reverse=on&marker=d/&limit=2", &["a/", "b/", "c/", "d/"]), "c/\nb/\n");
    }

    #[test]
    fn a_limit_above_the_page_size_is_refused() {
        for query in ["limit=10001", "limit=99999999999999999999999"] {
            assert!(Selection::parse(&Query::parse(Some(query)).expect("a query")).is_err());
        }
    }
}
