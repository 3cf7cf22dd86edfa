//! Removes KMS keys once their scheduled deletion time has passed.

use std::sync::Arc;

use cairn_runtime::Context;
use cairn_runtime::select::select;

use super::{KeyCatalog, KeyError};
use crate::limits::{KEY_DELETION_PAUSE, KEYS_LISTED};

/// Periodically removes keys that are due for deletion, until the process stops. Several gateways may do so at once.
pub(crate) async fn delete_due_keys(context: Context, catalog: Arc<KeyCatalog>) {
    let rounds = async {
        loop {
            context.clock.sleep(KEY_DELETION_PAUSE).await;
            if let Err(error) = delete_once(&catalog).await {
                tracing::warn!(%error, "KMS keys that are due for deletion could not be removed; the next round tries again");
            }
        }
    };
    // `delete_once` can safely be cancelled at any point: a later call removes the remaining keys.
    select(context.tasks.shutdown_requested(), rounds).await;
}

async fn delete_once(catalog: &KeyCatalog) -> Result<(), KeyError> {
    let mut after = String::new();
    loop {
        let page = catalog.list_all(&after, KEYS_LISTED).await?;
        for found in page.keys.iter().filter(|found| catalog.is_due(&found.key)) {
            if catalog.delete_due(found).await? {
                tracing::info!(key = %found.id, "a KMS key was deleted as scheduled");
            }
        }
        match page.keys.last() {
            Some(last) if page.more => after = last.id.document_name(),
            _ => return Ok(()),
        }
    }
}
