//! Reads a column chunk entry by entry. An entry has levels, and a value unless it is NULL.

use super::levels::{LevelReader, Levels};
use super::page::{Chunk, PageKind, Pages};
use super::schema::Leaf;
use super::values::Decoder;
use super::{Allowance, damaged};
use crate::error::Result;
use crate::host::Job;
use crate::value::Value;

pub(super) struct Column<'a> {
    pages: Pages<'a>,
    decoder: Decoder<'a>,
    allowance: &'a Allowance,
    /// The definition level of an entry that has a value.
    defined: u8,
    repetitions: LevelReader,
    definitions: LevelReader,
    left_in_page: usize,
    peeked: Option<Levels>,
}

impl<'a> Column<'a> {
    pub(super) fn open(job: &'a Job<'a>, chunk: Chunk, leaf: Leaf, allowance: &'a Allowance) -> Result<Self> {
        Ok(Self {
            pages: Pages::open(job, chunk, leaf.levels)?,
            decoder: Decoder::new(job, leaf)?,
            allowance,
            defined: leaf.levels.definition,
            repetitions: LevelReader::default(),
            definitions: LevelReader::default(),
            left_in_page: 0,
            peeked: None,
        })
    }

    /// Returns the levels of the next entry, or `None` at the end of the chunk.
    pub(super) fn peek(&mut self) -> Result<Option<Levels>> {
        if self.peeked.is_none() && (self.left_in_page > 0 || self.turn_page()?) {
            let levels = self.repetitions.read().zip(self.definitions.read());
            let (repetition, definition) = levels.ok_or_else(|| damaged("page"))?;
            self.left_in_page -= 1;
            self.peeked = Some(Levels { definition, repetition });
        }
        Ok(self.peeked)
    }

    pub(super) fn take(&mut self) -> Result<Value<'static>> {
        let levels = self.peek()?.ok_or_else(|| damaged("number of rows"))?;
        self.peeked = None;
        if levels.definition == self.defined { self.decoder.take() } else { Ok(Value::Null) }
    }

    /// Moves to the next page with entries. Returns whether there is one.
    fn turn_page(&mut self) -> Result<bool> {
        while self.left_in_page == 0 {
            let Some(page) = self.pages.read()? else { return Ok(false) };
            self.allowance.spend(page.count as u64)?;
            match page.kind {
                PageKind::Dictionary => self.decoder.set_dictionary(page.values, page.count)?,
                PageKind::Data { encoding, repetitions, definitions } => {
                    let present = definitions.clone().count(self.defined, page.count).ok_or_else(|| damaged("page"))?;
                    self.decoder.set_page(page.values, encoding, present)?;
                    (self.repetitions, self.definitions, self.left_in_page) = (repetitions, definitions, page.count);
                }
            }
        }
        Ok(true)
    }
}
