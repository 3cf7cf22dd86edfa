//! Writes the list of the files in `web/`, which `assets.rs` embeds, and that of the pages for `manual.rs`.
#![allow(clippy::disallowed_methods, reason = "a build script never runs in the simulator")]

use std::path::{Path, PathBuf};
use std::{env, fs, io};

const MANUAL: &str = "../../../docs/operate";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=web");
    let mut rows = Vec::new();
    add_rows(Path::new("web"), &mut rows)?;
    rows.sort();
    let folder = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    fs::write(folder.join("manual.rs"), format!("&[{}]", manual_rows()?.join(",\n")))?;
    fs::write(folder.join("files.rs"), format!("&[{}]", rows.join(",\n")))
}

fn manual_rows() -> io::Result<Vec<String>> {
    println!("cargo::rerun-if-changed={MANUAL}");
    let mut rows = Vec::new();
    for entry in fs::read_dir(MANUAL)? {
        let path = entry?.path();
        if let Some(name) = path.file_name().filter(|_| path.extension().is_some_and(|end| end == "md")) {
            let name = name.display();
            rows.push(format!(r#"("{name}", include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/{MANUAL}/{name}")))"#));
        }
    }
    rows.sort();
    Ok(rows)
}

fn add_rows(folder: &Path, rows: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            add_rows(&path, rows)?;
        } else {
            rows.push(format!(r#"({path:?}, include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/", {path:?})))"#));
        }
    }
    Ok(())
}
