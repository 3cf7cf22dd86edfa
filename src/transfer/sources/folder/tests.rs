#![expect(clippy::disallowed_methods, reason = "a folder source reads real files")]

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::Arc;

use cairn_remotes::{Extent, ListQuery};
use cairn_runtime::production::ForeignFile;
use cairn_runtime::sim::run;
use futures::TryStreamExt;

use super::{FILE_PIECE_BYTES, FolderCursor, FolderSource, Source, SourceError};

fn write(top: &Path, key: &str, content: &[u8]) {
    fs::create_dir_all(top.join(key).parent().unwrap()).unwrap();
    fs::write(top.join(key), content).unwrap();
}

#[test]
fn a_walk_is_sorted_by_bytes_from_any_key_and_with_any_memory() {
    let keys = ["B", "a b/c", "a-b", "a.txt", "a/a/a", "a/a/b", "a/a0", "a/b", "a0", "b/c/d/e", "ü"];
    let folder = tempfile::tempdir().unwrap();
    keys.iter().for_each(|key| write(folder.path(), key, b""));
    fs::create_dir(folder.path().join("a/empty")).unwrap();
    let top = Arc::new(ForeignFile::open_root(folder.path()).unwrap());
    for after in keys.into_iter().chain(["", "a", "a/", "a/a/", "a//", "z"]) {
        for (prefix, names_max) in [("", 1), ("", 6), ("", 100), ("a", 4), ("a/a", 4), ("b/c/", 4), ("../", 4)] {
            let query = ListQuery { prefix, after: after.as_bytes(), ..ListQuery::default() };
            let (mut cursor, mut listed) = (FolderCursor::new(query, names_max), Vec::new());
            while cursor.has_more() {
                listed.extend(cursor.next_page(&top, 2).unwrap().into_iter().map(|entry| entry.key));
            }
            let expected: Vec<_> = keys.into_iter().filter(|key| *key > after && key.starts_with(prefix)).collect();
            assert_eq!(listed, expected, "{query:?}");
        }
    }
}

#[test]
fn a_file_that_changes_while_it_is_read_fails_the_body() {
    run(1, |context| async move {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), "a", &vec![1; 2 * FILE_PIECE_BYTES]);
        let source = FolderSource::new(&context.clock, &[folder.path().into()], folder.path()).unwrap();
        let entry = source.entry("a").await.unwrap();
        let mut body = source.open(&entry, Extent::Whole).await.unwrap().body;
        assert!(body.try_next().await.unwrap().is_some());
        write(folder.path(), "a", &vec![2; 3 * FILE_PIECE_BYTES]);
        assert_eq!(body.try_next().await.err(), Some(SourceError::Changed));
        assert_eq!(source.open(&entry, Extent::Whole).await.err(), Some(SourceError::Changed));
    });
}

#[test]
fn a_folder_that_becomes_a_link_after_the_listing_is_not_entered() {
    run(1, |context| async move {
        let folder = tempfile::tempdir().unwrap();
        let (top, outside) = (folder.path().join("top"), folder.path().join("outside"));
        write(&top, "inner/a", b"1");
        let source = FolderSource::new(&context.clock, &[folder.path().into()], &top).unwrap();
        let entry = source.entry("inner/a").await.unwrap();
        fs::rename(top.join("inner"), &outside).unwrap();
        symlink(&outside, top.join("inner")).unwrap();
        assert_eq!(source.open(&entry, Extent::Whole).await.err(), Some(SourceError::Missing));
        assert_eq!(source.entry("../outside/a").await, Err(SourceError::Missing));
    });
}
