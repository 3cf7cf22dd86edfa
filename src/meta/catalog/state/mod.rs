//! The interface between the catalog and the key-value engine that stores the catalog's rows.

mod memory;
mod overlay;
mod read;
mod write;

pub use memory::MemoryState;
pub use overlay::Overlay;
pub use read::read_row;
pub use read::{CatalogRead, ReadError, RowScan, Rows};
pub(crate) use read::{contradiction, decode_row, required_row};
pub use write::{Applied, Write, running_digest};
