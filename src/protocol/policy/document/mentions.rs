//! Finds the principals in the text of a policy, so that one can be replaced while every other byte stays.

use std::ops::Range;

/// One value of `Principal` or `NotPrincipal`.
pub(super) struct Mention {
    pub(super) text: String,
    /// Whether the value is in the `Principal` of a `Deny`.
    pub(super) is_denied: bool,
    /// The place of the JSON string, with its quotes.
    span: Range<usize>,
}

/// Returns the values that can name a user or role. The document need not be valid.
pub(super) fn mentions(document: &str) -> Vec<Mention> {
    let mut found: Vec<Mention> = Vec::new();
    // The present key of each open object. Statements are the only objects on the second level.
    let mut keys: Vec<String> = Vec::new();
    // `Effect` can follow `Principal`, so `is_denied` is settled at the end of the statement.
    let mut settled = 0;
    let mut is_deny = false;
    let mut at = 0;
    while let Some(byte) = document.as_bytes().get(at) {
        let start = at;
        at += 1;
        match byte {
            b'{' => keys.push(String::new()),
            b'}' if keys.len() == 2 => {
                keys.pop();
                found[settled..].iter_mut().for_each(|mention| mention.is_denied &= is_deny);
                settled = found.len();
            }
            b'}' => drop(keys.pop()),
            b'"' => {
                let mut strings = serde_json::Deserializer::from_str(&document[start..]).into_iter::<String>();
                let Some(Ok(text)) = strings.next() else { break };
                at = start + strings.byte_offset();
                match &mut keys[..] {
                    [.., key] if document[at..].trim_start().starts_with(':') => *key = text,
                    [_, element] if element == "Effect" => is_deny = text == "Deny",
                    [_, element, kinds @ ..]
                        if matches!(element.as_str(), "Principal" | "NotPrincipal")
                            && kinds.iter().all(|kind| kind == "AWS" || kind == "RAM") =>
                    {
                        found.push(Mention { text, is_denied: element == "Principal", span: start..at });
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }
    found
}

/// Replaces each mention for which `new_text` returns a text.
pub(super) fn replace_mentions(document: &str, mut new_text: impl FnMut(&Mention) -> Option<String>) -> String {
    let mut replaced = String::with_capacity(document.len());
    let mut copied = 0;
    for mention in mentions(document) {
        if let Some(text) = new_text(&mention) {
            replaced.push_str(&document[copied..mention.span.start]);
            replaced.push_str(&serde_json::Value::String(text).to_string());
            copied = mention.span.end;
        }
    }
    replaced + &document[copied..]
}

#[cfg(test)]
mod tests {
    use super::{mentions, replace_mentions};

    const DOCUMENT: &str = r#"{"Statement": [
        {"Sid": "a \" }", "Princip\u0061l" : {"AWS": ["\u0061", "b"], "Service": "a"}, "Effect": "Deny"},
        {"Effect": "Deny", "NotPrincipal": ["a"], "Condition": {"Principal": {"AWS": "a"}}},
        {"Effect": "Allow", "Principal": {"RAM": "c"}}]}"#;

    #[test]
    fn only_principals_are_found_however_they_are_escaped() {
        let found: Vec<_> = mentions(DOCUMENT).into_iter().map(|it| format!("{} {}", it.text, it.is_denied)).collect();
        assert_eq!(found, ["a true", "b true", "a false", "c false"]);
        let replaced = replace_mentions(DOCUMENT, |mention| (mention.text == "a").then(|| "\"".to_owned()));
        assert_eq!(replaced, DOCUMENT.replace(r#""\u0061""#, r#""\"""#).replace(r#"["a"]"#, r#"["\""]"#));
    }

    #[test]
    fn a_damaged_document_is_left_as_it_is() {
        for end in 0..DOCUMENT.len() {
            for part in [&DOCUMENT[..end], &DOCUMENT[end..]] {
                assert_eq!(replace_mentions(part, |_| None), part);
            }
        }
    }
}
