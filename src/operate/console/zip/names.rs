//! Gives each object a name that stays inside the folder into which the ZIP file is unpacked, on Unix and on Windows.

use std::collections::BTreeSet;
use std::ops::Bound;

pub(super) struct Names {
    /// The folders that directly hold an entry, each with its last slash.
    folders: BTreeSet<String>,
    files: BTreeSet<String>,
}

impl Names {
    pub(super) fn new<'a>(keys: impl Iterator<Item = &'a str>) -> Self {
        let folders = keys.filter_map(|key| Some(of_folder(&key[..=key.rfind('/')?]))).collect();
        Self { folders, files: BTreeSet::new() }
    }

    /// Returns a name that no other file or folder has. For example, the key `a` beside `a/b` becomes `a~1`.
    pub(super) fn of_file(&mut self, key: &str) -> String {
        let mut name = escape(key);
        while self.files.contains(&name) || self.is_folder(&name) {
            name += &format!("~{}", self.files.len() + 1);
        }
        self.files.insert(name.clone());
        name
    }

    fn is_folder(&self, name: &str) -> bool {
        let start = format!("{name}/");
        let mut later = self.folders.range::<str, _>((Bound::Included(start.as_str()), Bound::Unbounded));
        later.next().is_some_and(|folder| folder.starts_with(&start))
    }
}

pub(super) fn of_folder(key: &str) -> String {
    escape(key.strip_suffix('/').unwrap_or(key)) + "/"
}

/// Percent-encodes the characters that could lead elsewhere.
pub(super) fn escape(key: &str) -> String {
    let mut name = String::new();
    for part in key.split('/') {
        // Windows ignores dots and spaces at the end, so `.. ` is the parent too.
        let is_dots = part.chars().all(|sign| sign == '.' || sign == ' ');
        for sign in part.chars() {
            if is_dots || sign.is_ascii_control() || sign == '\\' || sign == ':' {
                name += &format!("%{:02X}", u32::from(sign));
            } else {
                name.push(sign);
            }
        }
        name += if part.is_empty() { "%2F/" } else { "/" };
    }
    name.pop();
    name
}

#[cfg(test)]
mod tests {
    use super::Names;

    #[test]
    fn names_stay_inside_the_folder_and_apart() {
        let cases = [
            ("a", "a~1"),
            ("a/b/c", "a/b/c"),
            ("%2E%2E/x", "%2E%2E/x"),
            ("../x", "%2E%2E/x~4"),
            ("/etc//x", "%2F/etc/%2F/x"),
            ("C:\\..\\x\n", "C%3A%5C..%5Cx%0A"),
            (".. /.ü", "%2E%2E%20/.ü"),
        ];
        let mut names = Names::new(cases.iter().map(|(key, _)| *key));
        assert_eq!(cases.map(|(key, _)| names.of_file(key)), cases.map(|(_, name)| name));
    }
}
