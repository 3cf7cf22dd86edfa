//! Cuts a query into tokens. A token is a piece of the query's text, and its first character tells its kind.

use super::Name;
use crate::error::{Fault, Result, SelectError, excerpt};
use crate::limits::EXPRESSION_BYTES_MAX;

/// Words that are names only in quotes or after a dot.
const RESERVED: &str = "AND AS BETWEEN CASE DISTINCT ELSE END ESCAPE FROM GROUP HAVING IN IS JOIN LIKE LIMIT NOT OR \
                        ORDER SELECT THEN UNION WHEN WHERE";

pub(crate) fn count_tokens(mut query: &str) -> Result<usize> {
    if query.len() > EXPRESSION_BYTES_MAX {
        return Err(Fault::ExpressionTooLong.because("The SQL expression is longer than 256 KiB."));
    }
    std::iter::from_fn(|| cut(&mut query).transpose()).try_fold(0, |count, token| token.map(|_| count + 1))
}

/// Removes the first token from `rest`, with the space and the comments before it.
fn cut<'a>(rest: &mut &'a str) -> Result<Option<&'a str>> {
    let unclosed = |text| Fault::Syntax.because(format!("The quote or comment at {} is not closed.", excerpt(text)));
    loop {
        let text = rest.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}');
        let Some(first) = text.chars().next() else { return Ok(None) };
        let length = match text.as_bytes() {
            [b'-', b'-', ..] => {
                *rest = text.split_once('\n').map_or("", |(_, after)| after);
                continue;
            }
            [b'/', b'*', ..] => {
                *rest = text[2..].split_once("*/").ok_or_else(|| unclosed(text))?.1;
                continue;
            }
            [b'\'' | b'"' | b'`', ..] => quoted_length(text, first).ok_or_else(|| unclosed(text))?,
            [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => number_length(text.as_bytes()),
            [b'<' | b'>' | b'!', b'=', ..] | [b'<', b'>', ..] | [b'|', b'|', ..] => 2,
            _ if begins_word(first) => {
                text.find(|letter: char| !begins_word(letter) && !letter.is_numeric()).unwrap_or(text.len())
            }
            _ => first.len_utf8(),
        };
        *rest = &text[length..];
        return Ok(Some(&text[..length]));
    }
}

fn begins_word(letter: char) -> bool {
    letter.is_alphabetic() || matches!(letter, '_' | '$')
}

fn quoted_length(text: &str, quote: char) -> Option<usize> {
    let mut length = 0;
    // A doubled quote looks like the end of one text and the beginning of the next.
    while text[length..].starts_with(quote) {
        length += text[length + 1..].find(quote)? + 2;
    }
    Some(length)
}

fn number_length(text: &[u8]) -> usize {
    let continues =
        |pair: &&[u8]| matches!(pair, [b'e' | b'E', b'+' | b'-'] | [_, b'.']) || pair[1].is_ascii_alphanumeric();
    1 + text.windows(2).take_while(continues).count()
}

pub(super) struct Tokens<'a> {
    pub(super) all: Vec<&'a str>,
    pub(super) next: usize,
}

impl<'a> Tokens<'a> {
    pub(super) fn of(mut query: &'a str) -> Result<Self> {
        Ok(Self { all: std::iter::from_fn(|| cut(&mut query).transpose()).collect::<Result<_>>()?, next: 0 })
    }

    /// Returns a coming token; an empty one after the end.
    pub(super) fn peek(&self, ahead: usize) -> &'a str {
        self.all.get(self.next + ahead).copied().unwrap_or_default()
    }

    /// Takes the next token if `parse` accepts it.
    pub(super) fn take_with<T>(&mut self, parse: impl FnOnce(&'a str) -> Option<T>) -> Option<T> {
        parse(self.peek(0)).inspect(|_| self.next += 1)
    }

    pub(super) fn take(&mut self, word: &str) -> bool {
        self.take_with(|token| token.eq_ignore_ascii_case(word).then_some(())).is_some()
    }

    pub(super) fn take_one_of<T: Copy>(&mut self, choices: &[(&str, T)]) -> Option<T> {
        choices.iter().find(|(word, _)| self.take(word)).map(|(_, meaning)| *meaning)
    }

    pub(super) fn take_quoted(&mut self, quote: &str) -> Option<String> {
        self.take_with(|token| Some(token.strip_prefix(quote)?.strip_suffix(quote)?.replace(&quote.repeat(2), quote)))
    }

    pub(super) fn take_name(&mut self) -> Option<Name> {
        let is_reserved = RESERVED.split(' ').any(|word| word.eq_ignore_ascii_case(self.peek(0)));
        if is_reserved { None } else { self.require_name().ok() }
    }

    /// Takes a name where nothing else can stand, so that reserved words are names too.
    pub(super) fn require_name(&mut self) -> Result<Name> {
        if let Some(text) = self.take_quoted("\"") {
            return Ok(Name { text, is_quoted: true });
        }
        let word = self.take_with(|token| token.starts_with(begins_word).then_some(token));
        word.map(|word| Name { text: word.into(), is_quoted: false }).ok_or_else(|| self.unexpected("a name"))
    }

    pub(super) fn require_count(&mut self) -> Result<u64> {
        self.take_with(|token| token.parse().ok()).ok_or_else(|| self.unexpected("a whole number"))
    }

    pub(super) fn require(&mut self, word: &str) -> Result<()> {
        if self.take(word) { Ok(()) } else { Err(self.unexpected(&format!("'{word}'"))) }
    }

    pub(super) fn unexpected(&self, expected: &str) -> SelectError {
        let found = if self.peek(0).is_empty() { "the end of the query".into() } else { excerpt(self.peek(0)) };
        let place = self.next.checked_sub(1).map(|before| format!(" after {}", excerpt(self.all[before])));
        Fault::Syntax.because(format!("Expected {expected}{}, but found {found}.", place.unwrap_or_default()))
    }
}
