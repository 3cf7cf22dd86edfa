//! Makes jemalloc the allocator of the program that links this crate.
//!
//! The compiler puts the code behind every allocation into the crate that names the allocator. The crate `cairn` is
//! optimised only in a release (docs/internals/building.md#profiles), so it must not be that crate.

mod saving;

pub use saving::{refuse_huge_pages, return_freed_pages_at_once, use_first_arena};

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
