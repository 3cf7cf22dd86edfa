//! The reasons for which a picture cannot be made.

use std::fmt::Display;

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ImageError {
    /// The recipe is wrong for any picture.
    #[error("{0}")]
    Recipe(String),
    /// The file is damaged or too large, or the recipe does not suit it.
    #[error("{0}")]
    Picture(String),
    /// The bytes end before the header does. A caller that has passed only the start of a file can pass more.
    #[error("The file ends before its picture begins.")]
    Incomplete,
    #[error("Text watermarks need a font. The operator can name one with the setting image-font.")]
    NoFont,
    /// The caller has asked for the work to stop.
    #[error("The picture took too long. Make it smaller first, or use fewer actions.")]
    Stopped,
}

impl ImageError {
    pub(crate) fn damaged(cause: impl Display) -> Self {
        Self::Picture(format!("The picture is damaged: {}", cause.to_string().trim()))
    }
}
