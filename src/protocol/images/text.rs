//! Writes one line of text from left to right, with kerning but without ligatures.

use std::fmt;
use std::sync::Arc;

use ab_glyph::{Font as _, FontVec, GlyphId, ScaleFont, point};
use xxhash_rust::xxh3::xxh3_64;

use crate::ImageError;
use crate::geometry::{Point, Size};
use crate::picture::Picture;
use crate::recipe::{Placement, Text};

/// Cheap to clone.
#[derive(Clone)]
pub struct Font {
    glyphs: Arc<FontVec>,
    digest: u64,
}

impl Font {
    /// Reads a TrueType or OpenType file, or the first font of a collection. Returns `None` for any other file.
    pub fn parse(file: Vec<u8>) -> Option<Self> {
        Some(Self { digest: xxh3_64(&file), glyphs: Arc::new(FontVec::try_from_vec(file).ok()?) })
    }

    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Refuses a text that would show empty boxes.
    pub(crate) fn check(&self, text: &Text) -> Result<(), ImageError> {
        match text.characters.chars().find(|character| self.glyphs.glyph_id(*character) == GlyphId(0)) {
            Some(missing) => Err(ImageError::Recipe(format!("watermark: the server's image-font lacks {missing:?}."))),
            None => Ok(()),
        }
    }

    pub(crate) fn write(&self, picture: &mut Picture, text: &Text, placement: Placement) {
        // The library scales by the height of a line.
        let ems_per_line = self.glyphs.units_per_em().map_or(1.0, |em| self.glyphs.height_unscaled() / em);
        let font = self.glyphs.as_scaled(text.size as f32 * ems_per_line);
        let (mut line, mut width, mut previous) = (Vec::new(), 0.0, None);
        for id in text.characters.chars().map(|character| font.glyph_id(character)) {
            width += previous.replace(id).map_or(0.0, |previous| font.kern(previous, id));
            line.extend(
                font.outline_glyph(id.with_scale_and_position(font.scale, point(width, font.ascent().round()))),
            );
            width += font.h_advance(id);
        }
        let size = Size { width: width.ceil() as u32, height: font.height().ceil() as u32 };
        let corner = placement.gravity.place(size, placement.margin, picture.size);
        for glyph in line {
            let bounds = glyph.px_bounds();
            let (left, top) = (corner.x + bounds.min.x as i64, corner.y + bounds.min.y as i64);
            if left >= picture.size.width.into() || left + (bounds.width() as i64) < 0 {
                continue;
            }
            glyph.draw(|x, y, coverage| {
                let opacity = (coverage.min(1.0) * f32::from(placement.opacity) + 0.5) as u8;
                picture.overlay_pixel(Point { x: left + i64::from(x), y: top + i64::from(y) }, text.colour, opacity);
            });
        }
    }
}

impl fmt::Debug for Font {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Font({:016x})", self.digest)
    }
}
