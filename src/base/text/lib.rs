//! Reads the text that people write, and prints text for them.

pub mod braces;
pub mod output;
pub mod text_file;
