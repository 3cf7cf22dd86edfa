//! Counts the groups of Huffman tables in a lossless stream (RFC 9649). The count is the largest pixel of a small
//! picture, which follows the small pictures of the transforms. All functions return `None` for a damaged stream.

use crate::geometry::Size;

pub(super) fn groups(stream: &[u8], mut size: Size) -> Option<u64> {
    const SUBTRACT_GREEN: u32 = 2;
    const PALETTE: u32 = 3;
    let mut bits = Bits { stream, position: 0 };
    let mut transforms_left = 4_u32;
    while bits.flag()? {
        transforms_left = transforms_left.checked_sub(1)?;
        match bits.number(2)? {
            SUBTRACT_GREEN => {}
            PALETTE => {
                let colours = bits.number(8)? + 1;
                bits.largest_pixel(colours.into())?;
                // With few colours, several pixels are packed into one.
                size.width = size.width.div_ceil(1 << [2, 4, 16].iter().filter(|most| colours <= **most).count());
            }
            _ => _ = bits.largest_of_blocks(size)?,
        }
    }
    bits.cache_entries()?;
    Some(if bits.flag()? { u64::from(bits.largest_of_blocks(size)?) + 1 } else { 1 })
}

struct Bits<'a> {
    stream: &'a [u8],
    position: usize,
}

/// The symbols of a canonical Huffman code, by the length of their code word.
#[derive(Default)]
struct Code([Vec<u32>; 16]);

impl Code {
    fn of_lengths(lengths: &[u32]) -> Self {
        let used = || (0..).zip(lengths).filter(|(_, length)| **length > 0);
        let (mut code, is_single) = (Self::default(), used().count() == 1);
        used().for_each(|(symbol, length)| code.0[if is_single { 0 } else { *length as usize }].push(symbol));
        code
    }
}

impl Bits<'_> {
    /// Reads a picture with one pixel for each block of `size`.
    fn largest_of_blocks(&mut self, size: Size) -> Option<u32> {
        let block_side = 4 << self.number(3)?;
        self.largest_pixel(size.reduced(block_side).pixels())
    }

    /// Reads a picture, and returns its largest value of red and green. Copies and the cache bring no new values.
    fn largest_pixel(&mut self, mut pixels: u64) -> Option<u32> {
        let greens = 280 + self.cache_entries()?;
        let (green, red, blue) = (self.code(greens)?, self.code(256)?, self.code(256)?);
        let (alpha, distance) = (self.code(256)?, self.code(40)?);
        let mut largest = 0;
        while pixels > 0 {
            let mut count = 1;
            match self.symbol(&green)? {
                literal @ ..256 => {
                    largest = largest.max(self.symbol(&red)? << 8 | literal);
                    self.symbol(&blue)?;
                    self.symbol(&alpha)?;
                }
                copy @ 256..280 => {
                    count = self.prefixed(copy - 256)?;
                    self.symbol(&distance).and_then(|prefix| self.prefixed(prefix))?;
                }
                _cached => {}
            }
            pixels = pixels.checked_sub(count.into())?;
        }
        Some(largest)
    }

    fn cache_entries(&mut self) -> Option<usize> {
        Some(if self.flag()? { 1 << self.number(4)? } else { 0 })
    }

    fn code(&mut self, symbols: usize) -> Option<Code> {
        if !self.flag()? {
            return self.code_lengths(symbols).map(|lengths| Code::of_lengths(&lengths));
        }
        let (length, first_bits) = (self.number(1)? as usize, 1 + 7 * self.number(1)?);
        let mut code = Code::default();
        for bits in &[first_bits, 8][..=length] {
            code.0[length].push(self.number(*bits).filter(|symbol| (*symbol as usize) < symbols)?);
        }
        // Decoders differ about two symbols that are out of order. Encoders write them in order.
        code.0[length].is_sorted_by(|first, second| first < second).then_some(code)
    }

    fn code_lengths(&mut self, symbols: usize) -> Option<Vec<u32>> {
        const ORDER: [usize; 19] = [17, 18, 0, 1, 2, 3, 4, 5, 16, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15];
        let mut of_lengths = [0; ORDER.len()];
        for index in &ORDER[..4 + self.number(4)? as usize] {
            of_lengths[*index] = self.number(3)?;
        }
        let code = Code::of_lengths(&of_lengths);
        let mut words_left = u32::MAX;
        if self.flag()? {
            words_left = 2 + self.number(3).and_then(|pairs| self.number(2 + 2 * pairs))?;
        }
        let (mut lengths, mut previous) = (Vec::new(), 8);
        while lengths.len() < symbols && words_left > 0 {
            words_left -= 1;
            let (length, repeats) = match self.symbol(&code)? {
                16 => (previous, 3 + self.number(2)?),
                17 => (0, 3 + self.number(3)?),
                18 => (0, 11 + self.number(7)?),
                length => (length, 1),
            };
            previous = if length > 0 { length } else { previous };
            lengths.resize(lengths.len() + repeats as usize, length);
        }
        (lengths.len() <= symbols).then_some(lengths)
    }

    fn symbol(&mut self, code: &Code) -> Option<u32> {
        let mut index = 0;
        for symbols in &code.0 {
            if let Some(symbol) = symbols.get(index) {
                return Some(*symbol);
            }
            index = 2 * (index - symbols.len()) + usize::from(self.flag()?);
        }
        None
    }

    /// Reads the rest of a length or a distance.
    fn prefixed(&mut self, prefix: u32) -> Option<u32> {
        if prefix < 4 {
            return Some(prefix + 1);
        }
        let extra = (prefix - 2) / 2;
        Some(((2 + prefix % 2) << extra) + self.number(extra)? + 1)
    }

    fn number(&mut self, bits: u32) -> Option<u32> {
        (0..bits).try_fold(0, |number, bit| Some(number | u32::from(self.flag()?) << bit))
    }

    fn flag(&mut self) -> Option<bool> {
        let bit = self.stream.get(self.position / 8)? >> (self.position % 8) & 1;
        self.position += 1;
        Some(bit == 1)
    }
}
