//! Parses the script lines of migrations. `foreign=` is the id at the source, and a version without one is the null
//! version. `by=` numbers the migration.

use cairn_catalog::command::*;
use cairn_catalog::query::{CursorRange, ListTombstones, Query, VersionCursor};
use cairn_catalog::rows::*;

use super::arrivals;
use super::parse::Words;

pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    let migration = MigrationId { number: words.number("by").unwrap_or(1) };
    match words.verb {
        "import" => {
            let mut arrive = arrivals::arrive(words);
            (arrive.terms.access, arrive.terms.versioning) = (SenderAccess::Import, words.versioning());
            arrive.state.null = arrive.state.foreign_id.is_none();
            let imported = Imported { migration, ..Imported::default() };
            let settles = words.has("settles").then(|| Box::new(settlement(words)));
            if let Some(order) = words.order("top") {
                (arrive.state.order, arrive.state.null) = (order, false);
            }
            ImportVersion { arrive, imported, replaces: words.order("over"), settles, ..Default::default() }.into_body()
        }
        "import-settlement" => SettleKey {
            scope: words.scope(),
            migration,
            settlement: settlement(words),
            kept: words.order("keep").into_iter().collect(),
            declined: words.order("decline").into_iter().collect(),
            declines_null: words.has("decline-null"),
            claims_latest: words.has("claim"),
            frees_null_id: words.has("free-null"),
            discards_null: words.has("discard"),
            ..SettleKey::default()
        }
        .into_body(),
        "import-removal" => {
            let (scope, order) = (words.scope(), words.order("order").expect("order="));
            RemoveImport { scope, order, migration, ..RemoveImport::default() }.into_body()
        }
        "import-hide" | "import-show" => {
            let order = words.order("order").expect("order=");
            let hidden = words.verb == "import-hide";
            HideImport { scope: words.scope(), order, migration, hidden, ..HideImport::default() }.into_body()
        }
        verb => {
            let (keep, leaves_rows) = (verb == "import-begin", words.has("leave"));
            KeepTombstones { scope: words.bucket_scope(), keep, leaves_rows, ..Default::default() }.into_body()
        }
    }
}

/// `seen=` is the latest version that the operator has seen, and `deleted=` the time of the null version's tombstone.
fn settlement(words: &Words<'_>) -> Settlement {
    let deleted = words.number("deleted").map(cairn_types::UnixMillis);
    let seen = SeenKey { latest: words.order("seen"), deleted, ..SeenKey::default() };
    let etag = words.text("against").unwrap_or_default().to_owned();
    Settlement { seen, against: SourceVersion { etag, ..SourceVersion::default() }, ..Settlement::default() }
}

pub(crate) fn tombstones(words: &Words<'_>) -> Query {
    let range = CursorRange { scope: words.bucket_scope(), until: VersionCursor::end(), ..CursorRange::default() };
    Query::ListTombstones(ListTombstones { range, ..ListTombstones::default() })
}
