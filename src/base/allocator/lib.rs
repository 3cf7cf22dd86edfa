//! Makes jemalloc the allocator of the program that links this crate.
//!
//! The compiler puts the code behind every allocation into the crate that names the allocator. The crate `cairn` is
//! optimised only in a release (docs/internals/building.md#profiles), so it must not be that crate.

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
