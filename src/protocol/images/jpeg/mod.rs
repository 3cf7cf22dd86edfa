//! Writes JPEG, as ITU-T T.81 describes it.
//!
//! The encoder of the crate `image` cannot store colours at a lower resolution, fit its Huffman codes to the picture,
//! or write a progressive file. `docs/internals/building.md` says why no other crate does this job.

mod blocks;
mod huffman;
mod quality;
mod scans;

pub(crate) use quality::estimate_quality;

use self::blocks::Planes;
use crate::decode::Profile;
use crate::geometry::Size;
use crate::picture::Picture;

/// The number of pixels that share one sample of colour. Each side is 1 or 2.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Subsampling {
    pub(crate) across: u8,
    pub(crate) down: u8,
}

impl Subsampling {
    /// Also known as 4:2:0.
    pub(crate) const USUAL: Self = Self { across: 2, down: 2 };

    /// `components` has three bytes for each component of a frame. A grey picture gets the usual value.
    pub(crate) fn of_components(components: &[u8]) -> Self {
        let [_, brightness, _, _, colour, ..] = *components else { return Self::USUAL };
        Self { across: 1 + u8::from(brightness >> 4 > colour >> 4), down: 1 + u8::from(brightness & 15 > colour & 15) }
    }

    /// Returns the number of columns and rows of units. A unit has one block of each of the two colours.
    fn units(self, size: Size) -> Size {
        Size {
            width: size.width.div_ceil(8 * u32::from(self.across)),
            height: size.height.div_ceil(8 * u32::from(self.down)),
        }
    }
}

/// Returns the memory that [`write()`] needs for a picture of noise, with the picture and the result.
pub(crate) fn writing_bytes(size: Size, subsampling: Subsampling) -> u64 {
    let samples = 64 * subsampling.units(size).pixels() * u64::from(subsampling.across * subsampling.down + 2);
    // The coefficients are held first with the picture, and then with the file.
    2 * samples + size.bytes().max(samples * 4 / 3)
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    pub(crate) quality: u8,
    pub(crate) subsampling: Subsampling,
    pub(crate) is_progressive: bool,
}

/// Transparent pixels become white. Each side must fit in 16 bits.
pub(crate) fn write(mut picture: Picture, settings: Settings, profile: Profile, file: &mut Vec<u8>) {
    /// A segment has up to 65,535 bytes, with its length and its label.
    const PROFILE_PART_BYTES: usize = 65_519;
    let tables = quality::tables(settings.quality);
    picture.lay_on_white();
    let planes = Planes::of(&picture, settings.subsampling, &tables);
    let [width, height] = [picture.size.width, picture.size.height].map(|side| (side as u16).to_be_bytes());
    drop(picture);

    file.extend_from_slice(&[0xFF, 0xD8]);
    add_segment(file, 0xE0, &[b"JFIF\0\x01\x01\0\0\x01\0\x01\0\0"]);
    let parts = profile.as_deref().unwrap_or_default().chunks(PROFILE_PART_BYTES);
    let count = parts.len() as u8;
    for (number, part) in (1..).zip(parts) {
        add_segment(file, 0xE2, &[b"ICC_PROFILE\0", &[number, count], part]);
    }
    let [brightness, colour] = tables.map(|table| blocks::ZIGZAG.map(|index| table[usize::from(index)]));
    add_segment(file, 0xDB, &[&[0], &brightness, &[1], &colour]);
    let factors = settings.subsampling.across << 4 | settings.subsampling.down;
    let components = [3, 1, factors, 0, 2, 0x11, 1, 3, 0x11, 1];
    add_segment(file, if settings.is_progressive { 0xC2 } else { 0xC0 }, &[&[8], &height, &width, &components]);
    for scan in if settings.is_progressive { scans::PROGRESSIVE } else { scans::BASELINE } {
        scan.write(&planes, file);
    }
    file.extend_from_slice(&[0xFF, 0xD9]);
}

fn add_segment(file: &mut Vec<u8>, marker: u8, parts: &[&[u8]]) {
    let length = 2 + parts.iter().map(|part| part.len()).sum::<usize>();
    file.extend_from_slice(&[0xFF, marker]);
    file.extend_from_slice(&(length as u16).to_be_bytes());
    parts.iter().for_each(|part| file.extend_from_slice(part));
}
