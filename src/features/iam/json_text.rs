//! Works on the text of a valid policy, where parsing would lose the positions or change the numbers.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Position {
    pub(crate) line: usize,
    pub(crate) column: usize,
}

/// Returns each character, and whether it belongs to a string.
fn characters(document: &str) -> impl Iterator<Item = (char, bool)> {
    let (mut is_inside, mut is_escaped) = (false, false);
    document.chars().map(move |sign| {
        is_inside ^= sign == '"' && !is_escaped;
        is_escaped = sign == '\\' && !is_escaped;
        (sign, is_inside)
    })
}

pub(crate) fn without_white_space(document: &str) -> String {
    characters(document)
        .filter(|(sign, is_text)| *is_text || !sign.is_ascii_whitespace())
        .map(|(sign, _)| sign)
        .collect()
}

/// Returns the positions of the two braces of a statement. Statements are the only objects on the second level.
pub(crate) fn statement_span(document: &str, index: usize) -> Vec<Position> {
    let (mut braces, mut depth, mut at) = (Vec::new(), 0, Position { line: 1, column: 0 });
    for character in characters(document) {
        at.column += 1;
        match character {
            ('\n', _) => at = Position { line: at.line + 1, column: 0 },
            ('{', false) => depth += 1,
            ('}', false) => depth -= 1,
            _ => {}
        }
        if matches!((character, depth), (('{', false), 2) | (('}', false), 1)) {
            braces.push(at);
        }
    }
    braces.into_iter().skip(2 * index).take(2).collect()
}

#[cfg(test)]
mod tests {
    use super::{Position, statement_span, without_white_space};

    #[test]
    fn braces_quotes_and_spaces_in_strings_stay_text() {
        let document = [r#"{"Statement": [{"Sid": "} \" {\\"},"#, r#" {"Condition": {}}]}"#].join("\n");
        assert_eq!(without_white_space(&document), r#"{"Statement":[{"Sid":"} \" {\\"},{"Condition":{}}]}"#);
        assert_eq!(statement_span(&document, 1), [2, 18].map(|column| Position { line: 2, column }));
    }
}
