//! Reads the types of requests and answers, with their comments, from source files as rustfmt lays them out.

use std::collections::BTreeMap;
use std::fs;
use std::mem::take;
use std::path::Path;

pub(super) struct Declaration {
    pub(super) comment: String,
    pub(super) shape: Shape,
}

pub(super) enum Shape {
    Object(Vec<Field>),
    Choice(Vec<Variant>),
    /// A use of `checked_name!`.
    Text {
        rule: String,
    },
}

pub(super) struct Field {
    pub(super) name: String,
    pub(super) rust_type: String,
    pub(super) comment: String,
    pub(super) is_optional: bool,
    pub(super) is_flattened: bool,
}

pub(super) struct Variant {
    /// The name in JSON.
    pub(super) name: String,
    pub(super) rust_type: Option<String>,
    pub(super) comment: String,
}

/// A line of code, with the comment and the attributes above it.
#[derive(Default)]
struct Line {
    comment: Vec<String>,
    attributes: String,
    code: String,
}

/// The lines of all public types that derive `Serialize`, by name.
#[derive(Default)]
pub(super) struct Declarations(BTreeMap<String, Vec<Vec<Line>>>);

impl Declarations {
    pub(super) fn read(folders: &[&str]) -> Self {
        let mut all = Self::default();
        folders.iter().for_each(|folder| all.add_path(Path::new(folder)));
        all
    }

    pub(super) fn get(&self, name: &str) -> Declaration {
        let Some([lines]) = self.0.get(name).map(Vec::as_slice) else {
            panic!("`FOLDERS` must have exactly one public type {name} that derives `Serialize`")
        };
        let (head, members) = (&lines[0], lines[1..].iter());
        let shape = if head.code.starts_with("pub struct") {
            let sent = members.filter(|line| !line.attributes.contains("serde(skip)"));
            Shape::Object(sent.map(|line| field(line, &head.attributes)).collect())
        } else if head.code.starts_with("pub enum") {
            Shape::Choice(members.map(|line| variant(line, &head.attributes)).collect())
        } else {
            Shape::Text { rule: head.code.split('"').nth(1).expect("a checked name has a rule").to_owned() }
        };
        Declaration { comment: head.comment.join("\n"), shape }
    }

    fn add_path(&mut self, path: &Path) {
        if path.is_dir() {
            fs::read_dir(path).expect("a folder").for_each(|entry| self.add_path(&entry.expect("an entry").path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            self.add_source(&fs::read_to_string(path).expect("a source file"));
        }
    }

    fn add_source(&mut self, source: &str) {
        let mut lines = lines_of(source).into_iter();
        while let Some(mut head) = lines.next() {
            let words_before_name = if head.code == "checked_name! {" {
                head = lines.next().expect("the macro has arguments");
                0
            } else if head.code.starts_with("pub ") && head.attributes.contains("Serialize") {
                2
            } else {
                continue;
            };
            let name = head.code.split([' ', ',', ';']).nth(words_before_name).expect("a name").to_owned();
            let mut all = vec![head];
            if all[0].code.ends_with('{') {
                all.extend(lines.by_ref().take_while(|line| line.code != "}"));
            }
            self.0.entry(name).or_default().push(all);
        }
    }
}

fn lines_of(source: &str) -> Vec<Line> {
    let (mut lines, mut next) = (Vec::new(), Line::default());
    for text in source.lines().map(str::trim) {
        if let Some(comment) = text.strip_prefix("///") {
            next.comment.push(comment.trim().to_owned());
        } else if text.starts_with("#[") {
            next.attributes += text;
        } else if !text.is_empty() && !text.starts_with("//") {
            lines.push(Line { code: text.trim_end_matches(',').to_owned(), ..take(&mut next) });
        }
    }
    lines
}

fn field(line: &Line, type_attributes: &str) -> Field {
    let attributes = [type_attributes, &line.attributes].concat();
    assert!(!attributes.contains("rename"), "the page cannot show the renamed field {}", line.code);
    let (name, rust_type) = line.code.split_once(": ").expect("a field has a type");
    Field {
        name: name.rsplit(' ').next().expect("a name").to_owned(),
        rust_type: rust_type.to_owned(),
        comment: line.comment.join("\n"),
        is_optional: attributes.contains("default") || rust_type.starts_with("Option<"),
        is_flattened: attributes.contains("flatten"),
    }
}

fn variant(line: &Line, type_attributes: &str) -> Variant {
    assert!(!line.code.contains('{'), "the page cannot show the fields of the variant {}", line.code);
    let separator = match type_attributes.split('"').nth(1) {
        Some("kebab-case") => '-',
        Some("snake_case") => '_',
        _ => panic!("the enum of {} needs `rename_all`, in kebab-case or snake_case", line.code),
    };
    let content = line.code.strip_suffix(')').and_then(|code| code.split_once('('));
    let mut name = String::new();
    for letter in content.map_or(&line.code[..], |(name, _)| name).chars() {
        name.extend((letter.is_uppercase() && !name.is_empty()).then_some(separator));
        name.push(letter.to_ascii_lowercase());
    }
    Variant { name, rust_type: content.map(|(_, content)| content.to_owned()), comment: line.comment.join("\n") }
}
