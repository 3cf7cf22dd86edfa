//! Checks the S3 reference, `docs/reference/s3*.md`: every row of its tables must name a test that proves the claim,
//! and every S3 operation in `OPERATIONS` must have a row. The pages `oss*.md` are checked too, apart from
//! their explanatory tables, which have no column of tests.
//!
//! The last column of each table lists test files and test functions, each in backticks. A bare file name (`test_x.py`)
//! refers to `tests/clients` or its folder `oss`; a path (`chaos/test_x.py`, `src/…/x.rs`) is relative to the checkout.
//! Every row must name at least one file, and every named file and function must exist.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::verdict;
use crate::places::Places;

const FOLDER: &str = "docs/reference";
const SUITES: &str = "tests/clients";
const LAST_COLUMN: &str = "Shown by";

/// The operations that the pages must mention, because applications may rely on them.
const OPERATIONS: &[&str] = &[
    "ListBuckets",
    "CreateBucket",
    "HeadBucket",
    "DeleteBucket",
    "GetBucketLocation",
    "ListObjects",
    "ListObjectsV2",
    "ListObjectVersions",
    "DeleteObjects",
    "PostObject",
    "GetBucketAcl",
    "PutBucketAcl",
    "GetBucketPolicy",
    "PutBucketPolicy",
    "DeleteBucketPolicy",
    "GetBucketPolicyStatus",
    "GetBucketCors",
    "PutBucketCors",
    "DeleteBucketCors",
    "GetBucketWebsite",
    "PutBucketWebsite",
    "DeleteBucketWebsite",
    "GetBucketLifecycleConfiguration",
    "PutBucketLifecycleConfiguration",
    "DeleteBucketLifecycle",
    "GetBucketInventoryConfiguration",
    "PutBucketInventoryConfiguration",
    "DeleteBucketInventoryConfiguration",
    "ListBucketInventoryConfigurations",
    "GetBucketVersioning",
    "PutBucketVersioning",
    "GetBucketReplication",
    "PutBucketReplication",
    "DeleteBucketReplication",
    "GetBucketNotificationConfiguration",
    "PutBucketNotificationConfiguration",
    "GetBucketLogging",
    "PutBucketLogging",
    "PostBucketLogging",
    "GetBucketTagging",
    "PutBucketTagging",
    "DeleteBucketTagging",
    "GetBucketEncryption",
    "PutBucketEncryption",
    "DeleteBucketEncryption",
    "GetObjectLockConfiguration",
    "PutObjectLockConfiguration",
    "GetBucketOwnershipControls",
    "PutBucketOwnershipControls",
    "DeleteBucketOwnershipControls",
    "GetPublicAccessBlock",
    "PutPublicAccessBlock",
    "DeletePublicAccessBlock",
    "PutObject",
    "GetObject",
    "HeadObject",
    "DeleteObject",
    "CopyObject",
    "OPTIONS",
    "GetObjectAcl",
    "PutObjectAcl",
    "GetObjectTagging",
    "PutObjectTagging",
    "DeleteObjectTagging",
    "GetObjectRetention",
    "PutObjectRetention",
    "GetObjectLegalHold",
    "PutObjectLegalHold",
    "GetObjectAttributes",
    "RestoreObject",
    "SelectObjectContent",
    "CreateMultipartUpload",
    "UploadPart",
    "UploadPartCopy",
    "CompleteMultipartUpload",
    "AbortMultipartUpload",
    "GetPart",
    "ListParts",
    "ListMultipartUploads",
    "ListTagsForResource",
    "TagResource",
    "UntagResource",
    "GetCallerIdentity",
];

pub(crate) fn check(places: &Places) -> Result<()> {
    verdict(&faults_of_pages(&places.checkout)?)
}

fn faults_of_pages(checkout: &Path) -> Result<Vec<String>> {
    let mut faults = Vec::new();
    let mut texts = Vec::new();
    for page in pages(checkout)? {
        let text = fs::read_to_string(checkout.join(&page)).with_context(|| format!("cannot read {page}"))?;
        faults.extend(faults_in(&page, checkout, &text));
        texts.push(text);
    }
    let whole = texts.join("\n\n");
    faults.extend(missing_operations(&whole).map(|name| format!("{FOLDER}/s3*.md: no table has a line for {name}")));
    Ok(faults)
}

/// Returns the sorted paths of the S3 and OSS pages, relative to the checkout.
fn pages(checkout: &Path) -> Result<Vec<String>> {
    let mut pages = Vec::new();
    for entry in checkout.join(FOLDER).read_dir().with_context(|| format!("cannot list {FOLDER}"))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if (name.starts_with("s3") || name.starts_with("oss")) && name.ends_with(".md") {
            pages.push(format!("{FOLDER}/{name}"));
        }
    }
    pages.sort();
    Ok(pages)
}

fn faults_in(page: &str, checkout: &Path, text: &str) -> Vec<String> {
    let mut faults = Vec::new();
    let is_explanatory = |line: &Line| page.contains("/oss") && !line.header.iter().any(|name| name == LAST_COLUMN);
    for line in table_lines(text).into_iter().filter(|line| !is_explanatory(line)) {
        let place = format!("{page}:{}", line.number);
        match line.claim() {
            Ok(claim) => faults.extend(claim.faults(checkout).into_iter().map(|fault| format!("{place}: {fault}"))),
            Err(fault) => faults.push(format!("{place}: {fault}")),
        }
    }
    faults
}

fn missing_operations(text: &str) -> impl Iterator<Item = &'static str> {
    let subjects: Vec<String> = table_lines(text).iter().filter_map(|line| line.cells.first().cloned()).collect();
    let is_mentioned = move |name: &str| subjects.iter().any(|subject| words(subject).any(|word| word == name));
    OPERATIONS.iter().copied().filter(move |name| !is_mentioned(name))
}

fn words(subject: &str) -> impl Iterator<Item = &str> {
    subject.split(|character: char| !character.is_ascii_alphanumeric())
}

/// A data row of a Markdown table, together with the table's header.
struct Line {
    number: usize,
    header: Vec<String>,
    cells: Vec<String>,
}

impl Line {
    fn claim(&self) -> Result<Claim, String> {
        if self.header.last().is_none_or(|name| name != LAST_COLUMN) {
            return Err(format!("the last column of the table must be \"{LAST_COLUMN}\""));
        }
        if self.cells.len() != self.header.len() {
            return Err(format!(
                "the line has {} cells, but the table has {} columns",
                self.cells.len(),
                self.header.len()
            ));
        }
        let shown_by = self.cells.last().map_or("", String::as_str);
        Ok(Claim::parse(shown_by))
    }
}

/// Returns the data rows of all tables in the document.
fn table_lines(text: &str) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut header: Option<Vec<String>> = None;
    for (index, line) in text.lines().enumerate() {
        let Some(inside) = line.trim().strip_prefix('|') else {
            header = None;
            continue;
        };
        let cells = cells(inside);
        match &header {
            None => header = Some(cells),
            Some(_) if cells.iter().all(|cell| is_rule(cell)) => {}
            Some(header) => lines.push(Line { number: index + 1, header: header.clone(), cells }),
        }
    }
    lines
}

fn cells(inside: &str) -> Vec<String> {
    inside.strip_suffix('|').unwrap_or(inside).split('|').map(|cell| cell.trim().to_owned()).collect()
}

/// Returns whether a cell belongs to the line under a table's header, such as `|---|---|`.
fn is_rule(cell: &str) -> bool {
    !cell.is_empty() && cell.chars().all(|character| matches!(character, '-' | ':'))
}

/// The test files and test functions that a line names.
struct Claim {
    files: Vec<String>,
    functions: Vec<String>,
}

impl Claim {
    /// Extracts the names enclosed in backticks, and separates file names from function names.
    fn parse(cell: &str) -> Self {
        let names = cell.split('`').skip(1).step_by(2).map(str::to_owned);
        let (files, functions) = names.partition(|name| name.ends_with(".py") || name.ends_with(".rs"));
        Self { files, functions }
    }

    fn faults(&self, checkout: &Path) -> Vec<String> {
        if self.files.is_empty() {
            return vec!["the line names no test file".to_owned()];
        }
        let mut faults = Vec::new();
        let mut sources = String::new();
        for file in &self.files {
            match fs::read_to_string(path_of(checkout, file)) {
                Ok(source) => sources.push_str(&source),
                Err(_) => faults.push(format!("there is no {file}")),
            }
        }
        let unknown = self.functions.iter().filter(|name| !defines(&sources, name));
        faults.extend(unknown.map(|name| format!("{} has no {name}", self.files.join(", "))));
        faults
    }
}

fn path_of(checkout: &Path, file: &str) -> PathBuf {
    if file.contains('/') {
        checkout.join(file)
    } else if file.starts_with("test_oss_") {
        checkout.join(SUITES).join("oss").join(file)
    } else {
        checkout.join(SUITES).join(file)
    }
}

/// Returns whether the sources define a function of this name, in Python or in Rust.
fn defines(sources: &str, name: &str) -> bool {
    let is_definition = |line: &str| {
        let rest = line.trim_start();
        let rest = rest.strip_prefix("async ").unwrap_or(rest);
        let name_on = rest.strip_prefix("def ").or_else(|| rest.strip_prefix("fn "));
        name_on.and_then(|rest| rest.strip_prefix(name)).is_some_and(|rest| rest.starts_with('('))
    };
    sources.lines().any(is_definition)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "docs/reference/s3.md";
    const HEADER: &str = "| Operation | State | Shown by |\n|---|---|---|\n";

    /// Makes a checkout with one Python and one Rust test file.
    fn checkout() -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join(SUITES)).unwrap();
        fs::create_dir_all(root.path().join("src")).unwrap();
        fs::write(root.path().join(SUITES).join("test_a.py"), "def test_it_works(s3):\n    pass\n").unwrap();
        fs::write(root.path().join("src/b.rs"), "    #[test]\n    fn it_holds() {}\n").unwrap();
        root
    }

    fn faults_of(line: &str) -> Vec<String> {
        faults_in(PAGE, checkout().path(), &format!("# Title\n\n{HEADER}{line}\n\nafter\n"))
    }

    #[test]
    fn a_line_that_names_existing_tests_passes() {
        for shown in ["`test_a.py`", "`test_a.py` `test_it_works`", "`src/b.rs` `it_holds`", "`test_a.py`, `src/b.rs`"]
        {
            assert_eq!(faults_of(&format!("| GetObject | full | {shown} |")), Vec::<String>::new(), "{shown}");
        }
    }

    #[test]
    fn a_line_that_names_no_test_is_a_fault() {
        for shown in ["", "by hand", "test_a.py", "`test_it_works`"] {
            let faults = faults_of(&format!("| GetObject | full | {shown} |"));
            assert_eq!(faults, ["docs/reference/s3.md:5: the line names no test file"], "{shown}");
        }
    }

    #[test]
    fn a_name_that_does_not_exist_is_a_fault() {
        for (shown, fault) in [
            ("`test_b.py`", "there is no test_b.py"),
            ("`test_a.py`, `src/c.rs`", "there is no src/c.rs"),
            ("`test_a.py` `test_it_work`", "test_a.py has no test_it_work"),
            ("`test_a.py` `it_holds`", "test_a.py has no it_holds"),
        ] {
            assert_eq!(faults_of(&format!("| GetObject | full | {shown} |")), [format!("{PAGE}:5: {fault}")]);
        }
    }

    #[test]
    fn a_line_with_a_cell_too_few_or_too_many_is_a_fault() {
        assert_eq!(faults_of("| GetObject | `test_a.py` |").len(), 1);
        assert_eq!(faults_of("| GetObject | full | | `test_a.py` |").len(), 1);
    }

    #[test]
    fn every_row_fails_if_the_table_has_no_shown_by_column() {
        let text = "| Operation | State |\n|---|---|\n| GetObject | `test_a.py` |\n| PutObject | `test_a.py` |\n";
        assert_eq!(faults_in(PAGE, checkout().path(), text).len(), 2);
    }

    #[test]
    fn an_operation_without_a_line_is_missing() {
        let text =
            format!("{HEADER}| GetObject with `partNumber` | | |\n| PutBucketWebsite, DeleteBucketWebsite | | |\n");
        let missing: Vec<_> = missing_operations(&text).collect();
        assert_eq!(missing.len(), OPERATIONS.len() - 3);
        assert!(missing.contains(&"GetObjectAcl"), "a name inside a longer one does not count");
    }

    #[test]
    fn every_s3_page_is_checked_and_any_of_them_may_list_an_operation() {
        let root = checkout();
        let folder = root.path().join(FOLDER);
        fs::create_dir_all(&folder).unwrap();
        let (first, others) = OPERATIONS.split_first().unwrap();
        fs::write(folder.join("s3.md"), format!("{HEADER}| {} | full | `test_a.py` |", others.join(", "))).unwrap();
        fs::write(folder.join("s3-new.md"), format!("{HEADER}| {first} | full | |")).unwrap();
        fs::write(folder.join("security.md"), format!("{HEADER}| no claim | | |")).unwrap();
        assert_eq!(faults_of_pages(root.path()).unwrap(), ["docs/reference/s3-new.md:3: the line names no test file"]);
    }

    #[test]
    fn the_pages_of_the_checkout_pass() {
        check(&Places::find().unwrap()).unwrap();
    }
}
