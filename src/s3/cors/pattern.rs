//! Patterns with at most one `*`, which stands for any text.

/// A pattern for an origin or a header.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Pattern(String);

impl Pattern {
    /// Reads a pattern. `None` for more than one `*`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        if text.matches('*').count() > 1 { None } else { Some(Self(text.to_owned())) }
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the pattern is `*` and matches everything.
    pub(super) fn is_any(&self) -> bool {
        self.0 == "*"
    }

    /// Returns whether the pattern matches `text`. The comparison is case-sensitive.
    pub(super) fn fits(&self, text: &str) -> bool {
        self.fits_by(text, |one, other| one == other)
    }

    /// Returns whether the pattern matches a header's name, ignoring case.
    pub(super) fn fits_header(&self, text: &str) -> bool {
        self.fits_by(text, <[u8]>::eq_ignore_ascii_case)
    }

    fn fits_by(&self, text: &str, is_same: impl Fn(&[u8], &[u8]) -> bool) -> bool {
        let text = text.as_bytes();
        let Some((before, after)) = self.0.split_once('*') else { return is_same(self.0.as_bytes(), text) };
        let (before, after) = (before.as_bytes(), after.as_bytes());
        let ends = text.split_at_checked(before.len()).and_then(|(start, rest)| {
            let end = rest.get(rest.len().checked_sub(after.len())?..)?;
            Some((start, end))
        });
        ends.is_some_and(|(start, end)| is_same(before, start) && is_same(after, end))
    }
}
