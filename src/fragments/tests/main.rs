//! Tests of the public interface. They are built as one program, because linking each further test program takes time.

mod behaviour;
mod compaction;
mod model;
mod real;
mod support;
