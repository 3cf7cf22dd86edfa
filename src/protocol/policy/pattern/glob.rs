//! Matches text with the wildcards `*` and `?`.

/// A pattern in which `*` stands for any text and `?` for any single character.
///
/// # Limits
/// Matching never backtracks. The pieces between two `*` are searched from left to right, and the first match of a
/// piece is final. One step compares a character of the text with up to 64 characters of a piece. So a pattern of up
/// to 64 characters costs at most one step per character of the text, and a longer one proportionally more.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Glob {
    /// The part before the first `*`, or the whole pattern if there is none.
    head: Segment,
    /// The part after the first `*`, if there is one.
    rest: Option<Rest>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Rest {
    middle: Vec<Segment>,
    tail: Segment,
}

/// One element of a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PatternToken {
    /// Exactly this character.
    Char(char),
    /// Any single character.
    AnyChar,
    /// Any text, including the empty string.
    AnyText,
}

/// A part of a pattern without `*`.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Segment {
    Text(String),
    /// Characters, with `None` for a `?`.
    Mixed(Vec<Option<char>>),
}

/// Builds a pattern element by element.
#[derive(Default)]
pub(crate) struct GlobBuilder {
    /// The segments before each `*` so far.
    before: Vec<Segment>,
    last: Segment,
}

impl GlobBuilder {
    pub(crate) fn push(&mut self, token: PatternToken) {
        match (token, &mut self.last) {
            (PatternToken::AnyText, last) => self.before.push(std::mem::take(last)),
            (PatternToken::Char(char), Segment::Text(text)) => text.push(char),
            (PatternToken::Char(char), Segment::Mixed(chars)) => chars.push(Some(char)),
            (PatternToken::AnyChar, Segment::Mixed(chars)) => chars.push(None),
            (PatternToken::AnyChar, Segment::Text(text)) => {
                let chars = text.chars().map(Some).chain([None]).collect();
                self.last = Segment::Mixed(chars);
            }
        }
    }

    /// Adds text in which `*` and `?` are ordinary characters.
    pub(crate) fn push_text(&mut self, text: &str) {
        match &mut self.last {
            Segment::Text(last) => last.push_str(text),
            Segment::Mixed(chars) => chars.extend(text.chars().map(Some)),
        }
    }

    pub(crate) fn build(self) -> Glob {
        let mut segments = self.before.into_iter();
        let Some(head) = segments.next() else { return Glob { head: self.last, rest: None } };
        let middle = segments.filter(|segment| !segment.is_empty()).collect();
        Glob { head, rest: Some(Rest { middle, tail: self.last }) }
    }
}

impl Glob {
    /// Parses a pattern: `*` and `?` are wildcards.
    pub(crate) fn parse(text: &str) -> Self {
        let mut glob = GlobBuilder::default();
        for char in text.chars() {
            glob.push(match char {
                '*' => PatternToken::AnyText,
                '?' => PatternToken::AnyChar,
                char => PatternToken::Char(char),
            });
        }
        glob.build()
    }

    pub(crate) fn of(tokens: &[PatternToken]) -> Self {
        let mut glob = GlobBuilder::default();
        tokens.iter().for_each(|token| glob.push(*token));
        glob.build()
    }

    pub(crate) fn tokens(&self) -> Vec<PatternToken> {
        let mut tokens = self.head.tokens();
        for segment in self.rest.iter().flat_map(|rest| rest.middle.iter().chain([&rest.tail])) {
            tokens.push(PatternToken::AnyText);
            tokens.extend(segment.tokens());
        }
        tokens
    }

    /// Returns whether the pattern matches all of `text`.
    pub(crate) fn matches(&self, text: &str) -> bool {
        let Some(mut text) = self.head.after_start(text) else { return false };
        let Some(Rest { middle, tail }) = &self.rest else { return text.is_empty() };
        for segment in middle {
            match segment.after_first(text) {
                Some(after) => text = after,
                None => return false,
            }
        }
        tail.is_end_of(text)
    }

    /// Returns whether the pattern matches some text that begins with `prefix`.
    pub(crate) fn matches_some_with(&self, prefix: &str) -> bool {
        let head: Vec<_> = match &self.head {
            Segment::Text(text) => text.chars().map(Some).collect(),
            Segment::Mixed(chars) => chars.clone(),
        };
        let is_long_enough = self.rest.is_some() || head.len() >= prefix.chars().count();
        is_long_enough && head.into_iter().zip(prefix.chars()).all(|(wanted, found)| is_wanted(wanted, Some(found)))
    }

    /// Returns the text before the first wildcard.
    pub(crate) fn fixed_start(&self) -> String {
        match &self.head {
            Segment::Text(text) => text.clone(),
            Segment::Mixed(chars) => chars.iter().map_while(|char| *char).collect(),
        }
    }

    pub(crate) fn ends_with_star(&self) -> bool {
        self.rest.as_ref().is_some_and(|rest| rest.tail.is_empty())
    }

    /// Returns the pattern as literal text, or `None` if it has wildcards.
    pub(crate) fn as_fixed(&self) -> Option<&str> {
        match (&self.head, &self.rest) {
            (Segment::Text(text), None) => Some(text),
            _ => None,
        }
    }
}

impl Default for Segment {
    fn default() -> Self {
        Self::Text(String::new())
    }
}

impl Segment {
    fn tokens(&self) -> Vec<PatternToken> {
        match self {
            Self::Text(text) => text.chars().map(PatternToken::Char).collect(),
            Self::Mixed(chars) => {
                chars.iter().map(|char| char.map_or(PatternToken::AnyChar, PatternToken::Char)).collect()
            }
        }
    }

    fn is_empty(&self) -> bool {
        matches!(self, Self::Text(text) if text.is_empty())
    }

    /// Returns the rest of `text` if `text` begins with the segment.
    fn after_start<'t>(&self, text: &'t str) -> Option<&'t str> {
        match self {
            Self::Text(segment) => text.strip_prefix(segment.as_str()),
            Self::Mixed(chars) => {
                let mut rest = text.chars();
                chars.iter().all(|wanted| is_wanted(*wanted, rest.next())).then_some(rest.as_str())
            }
        }
    }

    fn is_end_of(&self, text: &str) -> bool {
        match self {
            Self::Text(segment) => text.ends_with(segment.as_str()),
            Self::Mixed(chars) => {
                let mut rest = text.chars();
                chars.iter().rev().all(|wanted| is_wanted(*wanted, rest.next_back()))
            }
        }
    }

    /// Returns the text after the leftmost match of the segment.
    fn after_first<'t>(&self, text: &'t str) -> Option<&'t str> {
        match self {
            Self::Text(segment) => text.find(segment.as_str()).map(|at| &text[at + segment.len()..]),
            Self::Mixed(chars) => after_first_mixed(chars, text),
        }
    }
}

fn is_wanted(wanted: Option<char>, found: Option<char>) -> bool {
    found.is_some_and(|found| wanted.is_none_or(|wanted| wanted == found))
}

/// Returns the text after the leftmost match of a segment that contains `?`. Uses the shift-and algorithm: bit `i` of
/// the state tells whether the first `i + 1` characters of the segment match the text up to the current character.
fn after_first_mixed<'t>(chars: &[Option<char>], text: &'t str) -> Option<&'t str> {
    let words = chars.len().div_ceil(64);
    let mut state = vec![0u64; words];
    let mut masks = std::collections::BTreeMap::<char, Vec<u64>>::new();
    let mut any = vec![0u64; words];
    for (index, wanted) in chars.iter().enumerate() {
        let mask = match wanted {
            None => &mut any,
            Some(char) => masks.entry(*char).or_insert_with(|| vec![0; words]),
        };
        mask[index / 64] |= 1 << (index % 64);
    }
    let mut rest = text.chars();
    while let Some(char) = rest.next() {
        let mask = masks.get(&char);
        let mut carry = 1;
        for (word, bits) in state.iter_mut().enumerate() {
            let (shifted, next) = (*bits << 1 | carry, *bits >> 63);
            *bits = shifted & (any[word] | mask.map_or(0, |mask| mask[word]));
            carry = next;
        }
        if state[words - 1] >> ((chars.len() - 1) % 64) & 1 == 1 {
            return Some(rest.as_str());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{prop_assert_eq, proptest};

    use super::Glob;

    /// Matches by trying all possibilities.
    fn naive(pattern: &[char], text: &[char]) -> bool {
        match (pattern.split_first(), text.split_first()) {
            (None, None) => true,
            (None, Some(_)) => false,
            (Some(('*', rest)), _) => (0..=text.len()).any(|skip| naive(rest, &text[skip..])),
            (Some(('?', rest)), Some((_, text))) => naive(rest, text),
            (Some((wanted, rest)), Some((found, text))) => wanted == found && naive(rest, text),
            (Some(_), None) => false,
        }
    }

    proptest! {
        #[test]
        fn matching_agrees_with_trying_all_possibilities(pattern in "[abä*?]{0,9}", text in "[abä]{0,12}") {
            let chars = |text: &str| text.chars().collect::<Vec<_>>();
            prop_assert_eq!(Glob::parse(&pattern).matches(&text), naive(&chars(&pattern), &chars(&text)));
        }

        #[test]
        fn long_segments_are_found(before in "[ab]{0,70}", after in "[ab]{0,70}", end in "[ab]{0,3}") {
            let wanted = format!("*{before}?{after}*");
            let text = format!("b{before}a{after}{end}");
            prop_assert_eq!(Glob::parse(&wanted).matches(&text), true);
        }
    }

    #[test]
    fn a_star_matches_slashes_and_the_empty_text() {
        let pattern = Glob::parse("home/*");
        assert!(pattern.matches("home/") && pattern.matches("home/a/b"));
        assert!(!pattern.matches("home") && !pattern.matches("xhome/a"));
        assert!(Glob::parse("*").matches("") && Glob::parse("**").matches(""));
        assert!(!Glob::parse("?").matches("") && Glob::parse("?").matches("ä"));
    }

    #[test]
    fn hostile_patterns_cause_no_backtracking() {
        let pattern = format!("{}b", "*a?".repeat(600));
        let text = "a".repeat(1_024);
        // Backtracking would take exponential time here.
        assert!(!Glob::parse(&pattern).matches(&text));
        assert!(!Glob::parse(&format!("*{}?b*", "a".repeat(1_000))).matches(&text));
    }
}
