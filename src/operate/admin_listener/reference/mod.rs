//! Makes `docs/reference/admin-api.md` from the table, and tests that the page is up to date.

#![allow(clippy::disallowed_methods, reason = "reads files of the repository; nothing is simulated here")]

use std::any::type_name;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use cairn_model::admin::{LISTED_MAX, PATH_PREFIX, REQUEST_BYTES_MAX, REQUEST_WAIT_MAX, SERVICE};

use self::declarations::{Declaration, Declarations, Shape};
use crate::route::{AdminOperation, Route};
use crate::table::ROUTES;

mod declarations;

const PAGE: &str = "../../../docs/reference/admin-api.md";

/// The folders that declare the types of requests and answers.
const FOLDERS: [&str; 10] = [
    ".",
    "../admin",
    "../../features/activity",
    "../../features/events",
    "../../features/iam/minio/import",
    "../../features/lifecycle",
    "../../features/migration",
    "../../model/admin",
    "../../features/regions",
    "../../transfer/replication",
];

/// The columns of the table that only the page needs.
pub(crate) struct Description {
    pub(crate) section: &'static str,
    pub(crate) summary: &'static str,
    /// `None` for a page of text.
    pub(crate) types: Option<fn() -> TypeNames>,
}

pub(crate) struct TypeNames {
    request: &'static str,
    answer: &'static str,
}

impl TypeNames {
    pub(crate) fn of<O: AdminOperation>() -> Self {
        Self { request: type_name::<O>(), answer: type_name::<O::Answer>() }
    }
}

fn generate() -> String {
    let declarations = Declarations::read(&FOLDERS);
    let mut writer = Writer { declarations: &declarations, linked: BTreeSet::new() };
    let mut page = include_str!("introduction.txt")
        .replace("{SERVICE}", SERVICE)
        .replace("{REQUEST_WAIT_MAX}", &REQUEST_WAIT_MAX.as_secs().to_string())
        .replace("{REQUEST_KIB_MAX}", &(REQUEST_BYTES_MAX >> 10).to_string())
        .replace("{LISTED_MAX}", &LISTED_MAX.to_string());
    page += "\n## Routes\n\n| Route | Right | Summary |\n|---|---|---|\n";
    page.extend(ROUTES.iter().map(overview_row));
    for section in ROUTES.chunk_by(|a, b| a.description.section == b.description.section) {
        page += &format!("\n## {}\n", section[0].description.section);
        page.extend(section.iter().filter_map(|route| writer.operation(route)));
    }
    page + "\n## Types\n" + &writer.linked_types()
}

fn overview_row(Route { method, path, right, description, .. }: &Route) -> String {
    let mut route = format!("`{method} {path}`");
    if description.types.is_some() {
        route = format!("[{route}](#{})", path.trim_start_matches(PATH_PREFIX).replace('/', ""));
    }
    format!("| {route} | {} | {} |\n", format!("{right:?}").to_lowercase(), description.summary.trim())
}

struct Writer<'a> {
    declarations: &'a Declarations,
    /// The types to which the page links so far.
    linked: BTreeSet<String>,
}

impl Writer<'_> {
    fn operation(&mut self, route: &Route) -> Option<String> {
        let TypeNames { request, answer } = route.description.types?();
        let request = self.declarations.get(last_segment(request));
        let comment = if request.comment.is_empty() { route.description.summary.trim() } else { &request.comment };
        let (name, comment) = (route.path.trim_start_matches(PATH_PREFIX), prose(comment));
        let (parameters, answer) = (self.members(&request, "Parameter"), self.json_type(answer));
        Some(format!("\n### `{name}`\n\n{comment}\n{parameters}\nAnswer: {answer}.\n"))
    }

    /// Describes the linked types, and the types to which those link in turn.
    fn linked_types(&mut self) -> String {
        let mut sections = BTreeMap::new();
        while let Some(name) = self.linked.iter().find(|name| !sections.contains_key(*name)).cloned() {
            let declaration = self.declarations.get(&name);
            let mut section = format!("\n### Type {name}\n");
            if !declaration.comment.is_empty() {
                section += &format!("\n{}\n", prose(&declaration.comment));
            }
            sections.insert(name, section + &self.members(&declaration, "Field"));
        }
        sections.into_values().collect()
    }

    fn members(&mut self, declaration: &Declaration, heading: &str) -> String {
        let cell = |comment: &str| prose(comment).replace('\n', " ").replace('|', "\\|");
        match &declaration.shape {
            Shape::Text { rule } => format!("\nA string that is {}.\n", rule.replace('_', "\\_")),
            Shape::Object(fields) if fields.is_empty() => String::new(),
            Shape::Object(fields) => {
                let rows = fields.iter().map(|field| {
                    let name =
                        if field.is_flattened { "all fields of".to_owned() } else { format!("`{}`", field.name) };
                    let optional = if field.is_optional { " (optional)" } else { "" };
                    format!("| {name}{optional} | {} | {} |\n", self.json_type(&field.rust_type), cell(&field.comment))
                });
                format!("\n| {heading} | Type | Notes |\n|---|---|---|\n{}", rows.collect::<String>())
            }
            Shape::Choice(variants) => {
                let rows = variants.iter().map(|variant| {
                    let value = match &variant.rust_type {
                        Some(content) => format!("`{{\"{}\": …}}` ({})", variant.name, self.json_type(content)),
                        None => format!("`\"{}\"`", variant.name),
                    };
                    format!("| {value} | {} |\n", cell(&variant.comment))
                });
                format!("\n| Value | Notes |\n|---|---|\n{}", rows.collect::<String>())
            }
        }
    }

    fn json_type(&mut self, rust: &str) -> String {
        if let Some(tuple) = rust.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')) {
            let parts: Vec<_> = tuple.split(", ").map(|part| self.json_type(part)).collect();
            return format!("\\[{}\\]", parts.join(", "));
        }
        let (outer, inner) = rust.strip_suffix('>').and_then(|rest| rest.split_once('<')).unwrap_or((rust, ""));
        match last_segment(outer) {
            "Option" => format!("{} or null", self.json_type(inner)),
            "Vec" | "BTreeSet" => format!("array of {}", self.json_type(inner)),
            "BTreeMap" => format!("object with {} values", self.json_type(inner.split_once(", ").expect("a map").1)),
            "String" | "ShownSecret" => "string".to_owned(),
            "bool" => "boolean".to_owned(),
            "u8" | "u16" | "u32" | "u64" | "usize" => "integer".to_owned(),
            "f64" => "number".to_owned(),
            "Done" => "`{}`".to_owned(),
            name => {
                self.linked.insert(name.to_owned());
                format!("[{name}](#type-{})", name.to_lowercase())
            }
        }
    }
}

/// Rewrites a doc comment for a reader of JSON: drops rustdoc's links, and calls operations by their routes.
fn prose(comment: &str) -> String {
    let (mut text, mut rest) = (String::new(), comment);
    while let Some((before, link)) = rest.split_once("[`") {
        let (name, after) = link.split_once("`]").expect("a link ends");
        let is_named = |route: &&Route| route.description.types.is_some_and(|of| last_segment(of().request) == name);
        let name = ROUTES.iter().find(is_named).map_or(name, |route| route.path.trim_start_matches(PATH_PREFIX));
        text += &format!("{before}`{name}`");
        rest = after.strip_prefix('(').and_then(|target| target.split_once(')')).map_or(after, |(_, after)| after);
    }
    (text + rest).replace("`None`", "`null`")
}

fn last_segment(path: &str) -> &str {
    path.rsplit_once("::").map_or(path, |(_, last)| last)
}

#[test]
fn the_page_is_up_to_date() {
    let generated = generate();
    if std::env::var_os("CAIRN_REWRITE_GOLDEN").is_some() {
        fs::write(PAGE, &generated).expect("a page that can be written");
    }
    assert!(
        fs::read_to_string(PAGE).is_ok_and(|present| present == generated),
        "docs/reference/admin-api.md is out of date. \
         Run: CAIRN_REWRITE_GOLDEN=1 cargo test -p cairn-admin-listener reference"
    );
}

#[test]
fn the_page_explains_every_error_code() {
    let source =
        ["../../model/admin/error.rs", "procedures/error.rs"].map(|file| fs::read_to_string(file).unwrap()).concat();
    let is_code = |text: &&str| text.starts_with(char::is_uppercase) && text.chars().all(char::is_alphabetic);
    let codes: BTreeSet<_> = source.split('"').filter(is_code).collect();
    assert!(codes.contains("AccessDenied") && codes.contains("InternalError"), "{codes:?}");
    for code in codes {
        assert!(include_str!("introduction.txt").contains(&format!("`{code}`")), "introduction.txt lacks {code}");
    }
}
