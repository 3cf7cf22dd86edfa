//! Which reads use the page cache. In a simulated disk, these are the reads that take no time.

use std::time::Duration;

use cairn_erasure::StripeNumber;
use cairn_fragments::{FragmentStore, StoreOptions};
use cairn_runtime::sim::{SimDisk, SimKv};
use cairn_types::MIB;

use crate::support::{blob, clock, fragment, fragment_id, open_with, options, sim};

const LATENCY: Duration = Duration::from_millis(5);

/// Returns a store with one fragment of 32 cells, whose last cell was read.
async fn store_with_fragment() -> FragmentStore {
    let disk = SimDisk::new("disk", 7);
    let options = StoreOptions { segment_bytes: 4 * MIB, ..options() };
    let (store, _) = open_with(&disk, &SimKv::new(), options).await.expect("opens");
    store.put(fragment(blob(1, 1), 2 * MIB)).await.expect("stored");
    store.get_cells(fragment_id(1, 1), StripeNumber(31), 1).await.expect("reads");
    disk.set_latency(LATENCY..2 * LATENCY);
    store
}

async fn is_cached<T, E: std::fmt::Debug>(read: impl Future<Output = Result<T, E>>) -> bool {
    let began = clock().now();
    read.await.expect("reads");
    clock().now() == began
}

#[test]
fn a_download_uses_the_page_cache_only_if_it_is_short_or_repeated() {
    sim(1, || async {
        let store = store_with_fragment().await;
        let read = |first, stripes| is_cached(store.get_cells(fragment_id(1, 1), StripeNumber(first), stripes));
        assert!(read(0, 3).await);
        for (first, stripes) in [(4, 4), (8, 16)] {
            assert_eq!([read(first, stripes).await, read(first, stripes).await], [false, true]);
        }
    });
}

#[test]
fn a_rebuild_neither_uses_the_page_cache_nor_counts_as_a_first_read() {
    sim(1, || async {
        let store = store_with_fragment().await;
        let id = fragment_id(1, 1);
        let first = StripeNumber(0);
        for _ in 0..2 {
            assert!(!is_cached(store.get_cells_for_rebuild(id, first, 16)).await);
        }
        assert!(!store.has_cells_in_memory(id, first, 16) && store.try_get_cell(id, first).is_none());
        assert!(!is_cached(store.get_cells(id, first, 16)).await);
        assert!(store.has_cells_in_memory(id, first, 16) && store.try_get_cell(id, first).is_some());
        assert!(!is_cached(store.get_cells_for_rebuild(id, first, 16)).await);
    });
}

#[test]
fn a_deleted_fragment_has_no_cached_cells() {
    sim(1, || async {
        let store = store_with_fragment().await;
        let id = fragment_id(1, 1);
        assert!(store.try_get_cell(id, StripeNumber(31)).is_some());
        assert!(store.try_get_cell(id, StripeNumber(32)).is_none());
        store.delete(&[id]).await.expect("durable");
        assert!(store.try_get_cell(id, StripeNumber(31)).is_none());
    });
}
