//! Checks that `docs/formats/catalog.md` lists every field that is stored or sent.
#![allow(clippy::disallowed_methods, reason = "reads files of the repository; nothing is simulated here")]

use std::path::{Path, PathBuf};

fn sources(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).expect("a folder of the crate");
    entries.map(|entry| entry.expect("an entry").path()).collect()
}

/// Converts a source line such as `4 => pub field: Type,`, `4 => Variant(Type),` or `4 => Name,` into the table row
/// that the page must contain.
fn table_row(line: &str) -> Option<String> {
    let (tag, rest) = line.trim().strip_suffix(',')?.split_once(" => ")?;
    tag.parse::<u32>().ok()?;
    let rest = rest.strip_prefix("pub ").unwrap_or(rest);
    Some(match (rest.split_once(": "), rest.split_once('(')) {
        (Some((field, kind)), _) => format!("| {tag} | `{field}` | `{kind}` |"),
        (None, Some((variant, kind))) => format!("| {tag} | `{variant}` | `{}` |", kind.strip_suffix(')')?),
        (None, None) => format!("| {tag} | `{rest}` |"),
    })
}

#[test]
fn the_format_documentation_lists_every_field() {
    // The path is relative to the package, where cargo runs tests. An absolute path from compile time could belong to
    // another checkout.
    let root = Path::new(".");
    let page = std::fs::read_to_string(root.join("../../docs/formats/catalog.md")).expect("the page");
    let mut rows = 0;
    for folder in ["rows", "command", "reply", "query"] {
        for path in sources(&root.join(folder)) {
            let text = std::fs::read_to_string(&path).expect("a source file");
            for row in text.lines().filter_map(table_row) {
                rows += 1;
                assert!(page.contains(&row), "{} is not documented: {row}", path.display());
            }
        }
    }
    assert!(rows > 400, "only {rows} fields were found in the sources");
}
