//! Keeps the dialect of a request out of the code that serves operations and decides access.

use std::fs;
use std::path::Path;

use anyhow::Result;

use super::verdict;
use crate::places::Places;

/// `src/protocol/policy` has dialects of its own, which are the languages of policies. It cannot use `src/protocol/s3`.
const ALLOWED: &[&str] = &["src/protocol/s3", "src/gateway/pipeline", "src/protocol/policy"];

pub(crate) fn check(places: &Places) -> Result<()> {
    let mut faults = Vec::new();
    for folder in ["src", "cmd"] {
        collect(&places.checkout.join(folder), &mut faults)?;
    }
    verdict(&faults)
}

fn collect(path: &Path, faults: &mut Vec<String>) -> Result<()> {
    if path.is_dir() && !ALLOWED.iter().any(|allowed| path.ends_with(allowed)) {
        for entry in path.read_dir()? {
            collect(&entry?.path(), faults)?;
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") && names_dialect(&fs::read_to_string(path)?) {
        faults.push(format!("{}: names the dialect. Make the difference a field of the operation", path.display()));
    }
    Ok(())
}

fn names_dialect(source: &str) -> bool {
    ["s3::dialect", "dialect::Dialect", "head.dialect", "head().dialect"].iter().any(|name| source.contains(name))
}

#[cfg(test)]
mod tests {
    use super::names_dialect;

    #[test]
    fn the_type_and_the_field_are_found_but_not_the_word() {
        assert!(names_dialect("use cairn_s3::{S3Error, dialect::Dialect};"));
        assert!(names_dialect("exchange.facts.head().dialect == Default::default()"));
        assert!(!names_dialect("/// Returns the answer in the dialect of the request."));
    }
}
