//! The patterns with which an operator leaves keys out of a migration.
//!
//! A pattern must match the whole key in this bucket. `*` stands for any characters, also for `/`. Every other
//! character stands for itself. A pattern that ends in `/` names a folder, so `tmp/` means `tmp/*`.

use super::Migration;

/// Patterns of one migration. Each key of each pass and request is compared with all of them.
const EXCLUSIONS_MAX: usize = 100;

/// Bytes of all patterns together. Every lookup of the bucket reads them.
const EXCLUSION_BYTES_MAX: usize = 8 << 10;

impl Migration {
    /// Returns whether a key of this bucket is left out. Such a key has nothing to do with the source.
    pub fn excludes(&self, key: &[u8]) -> bool {
        self.exclusion_of(key).is_some()
    }

    /// Returns the first pattern that leaves a key of this bucket out.
    pub fn exclusion_of(&self, key: &[u8]) -> Option<&str> {
        self.exclude.iter().map(String::as_str).find(|pattern| matches(pattern, key))
    }
}

/// Returns the patterns, sorted and without repeats, or says which rule they break.
pub fn checked_exclusions(mut patterns: Vec<String>) -> Result<Vec<String>, String> {
    patterns.sort();
    patterns.dedup();
    let bytes: usize = patterns.iter().map(String::len).sum();
    if patterns.len() > EXCLUSIONS_MAX || bytes > EXCLUSION_BYTES_MAX {
        return Err(format!(
            "--exclude takes at most {EXCLUSIONS_MAX} patterns with {EXCLUSION_BYTES_MAX} bytes in all: use * to join \
             some, as in 'logs/*.tmp'"
        ));
    }
    match patterns.iter().find(|pattern| pattern.bytes().all(|byte| byte == b'*')) {
        Some(pattern) if pattern.is_empty() => Err("--exclude needs a pattern, such as 'logs/*.tmp'".to_owned()),
        Some(pattern) => Err(format!("--exclude '{pattern}' would leave out every key")),
        None => Ok(patterns),
    }
}

fn matches(pattern: &str, key: &[u8]) -> bool {
    let mut pieces = pattern.split('*').chain(pattern.ends_with('/').then_some("")).map(str::as_bytes);
    let Some(rest) = pieces.next().and_then(|first| key.strip_prefix(first)) else { return false };
    let Some(last) = pieces.next_back() else { return rest.is_empty() };
    let Some(middle) = rest.strip_suffix(last) else { return false };
    pieces.filter(|piece| !piece.is_empty()).try_fold(middle, behind).is_some()
}

/// Returns the bytes behind the first `piece` in `text`.
fn behind<'a>(text: &'a [u8], piece: &[u8]) -> Option<&'a [u8]> {
    let at = text.windows(piece.len()).position(|window| window == piece)?;
    Some(&text[at + piece.len()..])
}

#[cfg(test)]
mod tests {
    use super::{EXCLUSION_BYTES_MAX, EXCLUSIONS_MAX, checked_exclusions, matches};

    #[test]
    fn a_pattern_matches_whole_keys() {
        for (pattern, key, expected) in [
            ("a", "a", true),
            ("a", "ab", false),
            ("a", "b/a", false),
            ("tmp/", "tmp/", true),
            ("tmp/", "tmp/a/b", true),
            ("tmp/", "a/tmp/b", false),
            ("*/tmp/", "a/tmp/b", true),
            ("*.log", "a/b.log", true),
            ("*.log", "a.log.gz", false),
            ("*.log", "a.LOG", false),
            ("a*a", "a", false),
            ("a**b*c", "abc", true),
            ("a*b*c", "acb", false),
            ("a?[b]", "a?[b]", true),
            ("a?", "ab", false),
        ] {
            assert_eq!(matches(pattern, key.as_bytes()), expected, "{pattern} {key}");
        }
        assert!(matches("caf*", b"caf\xe9"));
    }

    #[test]
    fn patterns_are_bounded_and_must_leave_some_key() {
        let owned = |patterns: &[&str]| Vec::from_iter(patterns.iter().map(|pattern| (*pattern).to_owned()));
        assert_eq!(checked_exclusions(owned(&["b", "a", "b"])), Ok(owned(&["a", "b"])));
        let many = (0..=EXCLUSIONS_MAX).map(|number| number.to_string()).collect();
        for patterns in [owned(&[""]), owned(&["**"]), vec!["a".repeat(EXCLUSION_BYTES_MAX + 1)], many] {
            assert!(checked_exclusions(patterns).is_err());
        }
    }
}
