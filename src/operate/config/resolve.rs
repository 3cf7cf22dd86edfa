//! Finds the value of each key in flags, environment, file and defaults. The values are still strings; `typed` parses
//! them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use super::key::{Count, Key, Role};
use super::keys::keys_of;

/// Where a value came from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Source {
    Flag,
    Environment,
    File,
    Default,
}

/// The value of each key that is set, with its source.
#[derive(Debug, Default)]
pub struct Resolved {
    values: BTreeMap<&'static str, (Vec<String>, Source)>,
}

impl Resolved {
    /// Like [`resolve`], but reads neither the environment nor a file.
    pub fn of_flags(role: Role, flags: Flags) -> Result<Self, Faults> {
        let mut faults = Faults::default();
        let resolved = resolve_from(role, flags, |_| None, None, &mut faults);
        faults.check().map(|()| resolved)
    }

    /// Returns all values of a key, or an empty slice if the key is not set.
    pub fn list(&self, key: &str) -> &[String] {
        self.values.get(key).map_or(&[], |(values, _)| values)
    }

    pub fn one(&self, key: &str) -> Option<&str> {
        self.list(key).first().map(String::as_str)
    }

    /// Returns whether a flag, a variable or the file sets this key.
    pub fn is_given(&self, key: &str) -> bool {
        self.with_source(key).is_some_and(|(_, source)| source != Source::Default)
    }

    /// Gives a key another default. A given value stays.
    pub fn replace_default(&mut self, key: &'static str, value: &str) {
        if !self.is_given(key) {
            self.values.insert(key, (vec![value.to_owned()], Source::Default));
        }
    }

    pub(crate) fn with_source(&self, key: &str) -> Option<(&[String], Source)> {
        self.values.get(key).map(|(values, source)| (values.as_slice(), *source))
    }
}

/// Values given on the command line.
pub type Flags = BTreeMap<&'static str, Vec<String>>;

/// All errors of a configuration, so that the operator can fix them in one go. The list is never empty when it is
/// returned as an `Err`.
#[derive(Debug, Default)]
pub struct Faults(Vec<String>);

impl Faults {
    pub fn add(&mut self, fault: impl Into<String>) {
        self.0.push(fault.into());
    }

    /// Returns the value on success. On failure, adds the error to the list, prefixed with `key`, and returns `None`.
    pub(crate) fn ok_or_add<T>(&mut self, key: &str, value: Result<T, String>) -> Option<T> {
        value.map_err(|fault| self.add(format!("{key}: {fault}"))).ok()
    }

    /// Returns the list as an error unless it is empty.
    pub fn check(self) -> Result<(), Self> {
        if self.0.is_empty() { Ok(()) } else { Err(self) }
    }

    #[cfg(test)]
    pub fn list(&self) -> &[String] {
        &self.0
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [one] => write!(f, "{one}"),
            many => {
                write!(f, "the configuration has {} errors:", many.len())?;
                many.iter().try_for_each(|fault| write!(f, "\n  {fault}"))
            }
        }
    }
}

impl std::error::Error for Faults {}

/// Finds the value of every key of `role`.
pub fn resolve(role: Role, flags: Flags, file: Option<&Path>) -> Result<Resolved, Faults> {
    let variable = |name: &str| std::env::var(name).ok();
    let mut faults = Faults::default();
    let text = file.and_then(|path| read(path, &mut faults));
    let resolved = resolve_from(role, flags, variable, text.as_deref(), &mut faults);
    faults.check()?;
    Ok(resolved)
}

fn read(path: &Path, faults: &mut Faults) -> Option<String> {
    cairn_text::text_file::read(path).map_err(|error| faults.add(format!("{error:#}"))).ok()
}

fn resolve_from(
    role: Role,
    mut flags: Flags,
    variable: impl Fn(&str) -> Option<String>,
    file: Option<&str>,
    faults: &mut Faults,
) -> Resolved {
    let mut from_file = file.map(|text| parse_file(role, text, faults)).unwrap_or_default();
    let mut resolved = Resolved::default();
    for key in keys_of(role) {
        let (values, source) = if let Some(given) = flags.remove(key.name) {
            (parse(key, &given), Source::Flag)
        } else if let Some(given) = variable(&key.variable()) {
            (parse(key, &[given]), Source::Environment)
        } else if let Some(values) = from_file.remove(key.name) {
            (Ok(values), Source::File)
        } else if let Some(default) = key.default {
            (Ok(vec![default.to_owned()]), Source::Default)
        } else {
            continue;
        };
        if let Some(values) = faults.ok_or_add(key.name, values) {
            resolved.values.insert(key.name, (values, source));
        }
    }
    resolved
}

/// Parses the strings that a flag, an environment variable or the file gives for `key`. Lists are split at commas.
fn parse(key: &Key, given: &[String]) -> Result<Vec<String>, String> {
    match (key.count, given) {
        (Count::Many, [one]) if key.may_be_empty && one.trim().is_empty() => Ok(Vec::new()),
        (Count::Many, texts) => list(texts),
        (Count::One, [one]) if one.is_empty() && !key.may_be_empty => Err("is empty".to_owned()),
        (Count::One, [one]) => Ok(vec![one.clone()]),
        (Count::One, _) => Err(format!("takes one value, not {}", given.len())),
    }
}

/// Splits each text at its commas, and returns all items.
pub(crate) fn list(texts: &[String]) -> Result<Vec<String>, String> {
    let mut items = Vec::new();
    for text in texts {
        let before = items.len();
        items.extend(text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned));
        if items.len() == before {
            return Err("is empty".to_owned());
        }
    }
    Ok(items)
}

fn parse_file(role: Role, text: &str, faults: &mut Faults) -> BTreeMap<&'static str, Vec<String>> {
    let table: toml::Table = match text.parse() {
        Ok(table) => table,
        Err(error) => {
            faults.add(format!("the configuration file is not valid TOML: {}", error.to_string().trim_end()));
            return BTreeMap::new();
        }
    };
    let mut values = BTreeMap::new();
    for (name, value) in &table {
        match keys_of(role).find(|key| key.name == name) {
            None => faults.add(unknown(role, name)),
            Some(key) => {
                if let Some(value) = faults.ok_or_add(name, texts(key, value)) {
                    values.insert(key.name, value);
                }
            }
        }
    }
    values
}

/// Returns the error message for a key that `role` does not have. If possible, the message names a role that has the
/// key, or suggests a similar key.
fn unknown(role: Role, name: &str) -> String {
    let elsewhere = Role::ALL.into_iter().find(|role| keys_of(*role).any(|key| key.name == name));
    if let Some(elsewhere) = elsewhere {
        return format!("{name}: {} does not use this key, {} does", role.name(), elsewhere.name());
    }
    match nearest(name, keys_of(role).filter(|key| key.successor.is_none()).map(|key| key.name)) {
        Some(near) => format!("{name}: unknown key; did you mean {near}?"),
        None => format!("{name}: unknown key"),
    }
}

fn texts(key: &Key, value: &toml::Value) -> Result<Vec<String>, String> {
    match (value, key.count) {
        (toml::Value::Array(items), Count::Many) => items.iter().map(text).collect(),
        (toml::Value::Array(_), Count::One) => Err("takes one value, not a list".to_owned()),
        (single, _) => parse(key, &[text(single)?]),
    }
}

fn text(value: &toml::Value) -> Result<String, String> {
    match value {
        toml::Value::String(text) => Ok(text.clone()),
        toml::Value::Integer(number) => Ok(number.to_string()),
        toml::Value::Float(number) => Ok(number.to_string()),
        toml::Value::Boolean(boolean) => Ok(boolean.to_string()),
        other => Err(format!("must be a text, a number or true or false, not a {}", other.type_str())),
    }
}

/// Returns the known name with the smallest edit distance to `unknown`, or `None` if more than half of the letters
/// differ.
fn nearest<'a>(unknown: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let unknown = unknown.replace('_', "-").to_lowercase();
    known
        .map(|name| (distance(&unknown, name), name))
        .min()
        .filter(|(changes, name)| *changes <= name.len().max(unknown.len()) / 2)
        .map(|(_, name)| name)
}

/// Returns the Levenshtein distance: the fewest insertions, deletions and substitutions that turn one string into the
/// other.
pub(super) fn distance(left: &str, right: &str) -> usize {
    let right: Vec<char> = right.chars().collect();
    let mut row: Vec<usize> = (0..=right.len()).collect();
    for (i, a) in left.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, b) in right.iter().enumerate() {
            let substituted = diagonal + usize::from(a != *b);
            diagonal = row[j + 1];
            row[j + 1] = substituted.min(diagonal + 1).min(row[j] + 1);
        }
    }
    row[right.len()]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::{Faults, Flags, Resolved, Role, Source, nearest, resolve_from};

    fn resolve_gateway(flags: Flags, variables: &[(&str, &str)], file: &str) -> (Resolved, Faults) {
        let variables: BTreeMap<&str, &str> = variables.iter().copied().collect();
        let mut faults = Faults::default();
        let variable = |name: &str| variables.get(name).map(|value| (*value).to_owned());
        let resolved = resolve_from(Role::Gateway, flags, variable, Some(file), &mut faults);
        (resolved, faults)
    }

    #[test]
    fn precedence_is_flag_then_environment_then_file_then_default() {
        let flags = Flags::from([("listen", vec!["1.1.1.1:1".to_owned()])]);
        let variables = [("CAIRN_LISTEN", "2.2.2.2:2"), ("CAIRN_ADMIN_LISTEN", "2.2.2.2:3")];
        let file = "listen = '3.3.3.3:3'\nadmin-listen = '3.3.3.3:4'\nlog-level = 'debug'";
        let (resolved, faults) = resolve_gateway(flags, &variables, file);
        assert!(faults.check().is_ok());
        assert_eq!(resolved.one("listen"), Some("1.1.1.1:1"));
        assert_eq!(resolved.one("admin-listen"), Some("2.2.2.2:3"));
        assert_eq!(resolved.one("log-level"), Some("debug"));
        assert_eq!(resolved.with_source("log-format"), Some((["text".to_owned()].as_slice(), Source::Default)));
    }

    #[test]
    fn all_faults_of_a_file_are_reported_at_once() {
        let (_, faults) = resolve_gateway(
            Flags::new(),
            &[],
            "lissten = 'x'\nlisten = {}\nsegment-size = '1GiB'\ncertificates = ['a']",
        );
        assert_eq!(
            faults.list(),
            [
                "certificates: takes one value, not a list",
                "lissten: unknown key; did you mean listen?",
                "listen: must be a text, a number or true or false, not a table",
                "segment-size: gateway does not use this key, server does",
            ]
        );
    }

    #[test]
    fn lists_come_from_arrays_and_from_commas() {
        let (resolved, _) = resolve_gateway(Flags::new(), &[], "metadata = ['a:1', 'b:2']");
        assert_eq!(resolved.list("metadata"), ["a:1", "b:2"]);
        let (resolved, _) = resolve_gateway(Flags::new(), &[], "metadata = 'a:1,b:2'");
        assert_eq!(resolved.list("metadata"), ["a:1", "b:2"]);
        let (resolved, _) = resolve_gateway(Flags::new(), &[("CAIRN_METADATA", "a:1, b:2")], "");
        assert_eq!(resolved.list("metadata"), ["a:1", "b:2"]);
        let flags = Flags::from([("metadata", vec!["a:1,b:2".to_owned(), "c:3".to_owned()])]);
        let (resolved, _) = resolve_gateway(flags, &[], "");
        assert_eq!(resolved.list("metadata"), ["a:1", "b:2", "c:3"]);
        let (resolved, _) = resolve_gateway(Flags::new(), &[], "metadata = ['a,b:1']");
        assert_eq!(resolved.list("metadata"), ["a,b:1"], "the items of an array are not split at commas");
    }

    #[test]
    fn an_empty_value_is_an_error_in_every_source() {
        let empty = |name| Flags::from([(name, vec![String::new()])]);
        for (flags, variables, file) in [
            (empty("metadata"), [].as_slice(), ""),
            (Flags::new(), [("CAIRN_METADATA", " ")].as_slice(), ""),
            (Flags::new(), [].as_slice(), "metadata = ''"),
        ] {
            assert_eq!(resolve_gateway(flags, variables, file).1.list(), ["metadata: is empty"]);
        }
        assert_eq!(resolve_gateway(empty("cluster-key-file"), &[], "").1.list(), ["cluster-key-file: is empty"]);
    }

    #[test]
    fn a_repeated_flag_for_a_single_value_is_an_error() {
        let flags = Flags::from([("certificates", vec!["a".to_owned(), "b".to_owned()])]);
        assert_eq!(resolve_gateway(flags, &[], "").1.list(), ["certificates: takes one value, not 2"]);
    }

    #[test]
    fn a_typo_finds_the_name_that_was_meant() {
        let known = ["listen", "admin-listen", "data", "domain"];
        assert_eq!(nearest("lissen", known.into_iter()), Some("listen"));
        assert_eq!(nearest("admin_listen", known.into_iter()), Some("admin-listen"));
        assert_eq!(nearest("zzzzzzzz", known.into_iter()), None);
    }
}
