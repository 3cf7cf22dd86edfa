//! Tests of the public interface. They are built as one program, because each extra program would take time to link.

mod behaviour;
mod compaction;
mod model;
mod page_cache;
mod real;
mod support;
