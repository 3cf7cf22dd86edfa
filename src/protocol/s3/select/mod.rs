//! The wire formats of SelectObjectContent. The crate `cairn-select` runs the query.

mod event;
mod request;

pub use event::SelectEvent;
pub use request::parse_select_request;
