//! The record without fields.

use cairn_types::record::record;

record! {
    /// Placeholder for an enum variant that carries no data. A later release may add fields.
    #[derive(Eq)]
    pub struct Nothing {
    }
}
