//! Patterns of text with the wildcards `*` and `?` and with variables.

mod glob;
mod template;

pub(crate) use glob::{Glob, PatternToken};
pub(crate) use template::{Casing, Pattern, Piece, Syntax, pieces_of};
