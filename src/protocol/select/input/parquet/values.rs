//! Decodes the values of a column with the crate `parquet`, which sees a flat column without NULLs.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use bytes::Bytes;
use parquet::basic::{Encoding, Type};
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::ParquetError;
use parquet::schema::types::{ColumnDescriptor, PrimitiveTypeBuilder};

use super::damaged;
use super::schema::{Leaf, Meaning};
use super::stored::Stored;
use super::thrift::varint;
use crate::error::{Fault, Result};
use crate::host::{Job, Room};
use crate::limits::{BATCH_VALUES, COLUMN_BYTES};
use crate::value::Value;

pub(super) struct Decoder<'a> {
    job: &'a Job<'a>,
    leaf: Leaf,
    reader: ColumnReader,
    pages: SyncSender<Page>,
    /// Values of the current page that are not decoded yet.
    left: usize,
    batch_values: usize,
    batch: std::vec::IntoIter<Stored>,
    /// `parquet` keeps a decoder for each encoding, and each decoder keeps its last page.
    rooms: Vec<(Encoding, Room<'a>)>,
    /// The memory for the reader, the batch and the dictionary.
    room: Room<'a>,
    has_dictionary: bool,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(job: &'a Job<'a>, leaf: Leaf) -> Result<Self> {
        if leaf.meaning == Meaning::Unsupported {
            return Err(Fault::Parquet.because("INTERVAL, VARIANT and FLOAT16 are not supported. Name other columns."));
        }
        let room = job.room(COLUMN_BYTES)?;
        let column = PrimitiveTypeBuilder::new("", leaf.physical).with_length(leaf.length as i32).build();
        let descriptor = ColumnDescriptor::new(Arc::new(column.map_err(|_| damaged("schema"))?), 0, 0, "".into());
        // The dictionary and one data page.
        let (pages, receiver) = sync_channel(2);
        let reader = get_column_reader(Arc::new(descriptor), Box::new(Queue(receiver)));
        let (batch, rooms) = (Vec::new().into_iter(), Vec::new());
        Ok(Self { job, leaf, reader, pages, left: 0, batch_values: 0, batch, rooms, room, has_dictionary: false })
    }

    pub(super) fn set_dictionary(&mut self, buf: Bytes, count: usize) -> Result<()> {
        let is_valid = count <= buf.len() * 8 && self.check_page(&buf, Encoding::PLAIN, count).is_some();
        if std::mem::replace(&mut self.has_dictionary, true) || !is_valid {
            return Err(damaged("dictionary"));
        }
        let value_bytes = match self.leaf.physical {
            Type::BYTE_ARRAY | Type::FIXED_LEN_BYTE_ARRAY => size_of::<ByteArray>(),
            _ => size_of::<parquet::data_type::Int96>(),
        };
        self.room.grow_to(COLUMN_BYTES + buf.len() + count * value_bytes)?;
        self.push(Page::DictionaryPage { buf, num_values: count as u32, encoding: Encoding::PLAIN, is_sorted: false })
    }

    pub(super) fn set_page(&mut self, buf: Bytes, encoding: Encoding, count: usize) -> Result<()> {
        if count == 0 {
            return Ok(());
        }
        let extra_bytes = self.check_page(&buf, encoding, count).ok_or_else(|| damaged("page"))?;
        // `Pages` has reserved one page, which covers the first encoding.
        let is_first = self.rooms.first().is_none_or(|(first, _)| *first == encoding);
        let bytes = extra_bytes + if is_first { 0 } else { buf.len() };
        match self.rooms.iter().find(|(known, _)| *known == encoding) {
            Some((_, room)) => room.grow_to(bytes)?,
            None => self.rooms.push((encoding, self.job.room(bytes)?)),
        }
        // With shared prefixes, every value can be a copy as large as the page.
        self.batch_values = if encoding == Encoding::DELTA_BYTE_ARRAY { 1 } else { BATCH_VALUES };
        self.left = count;
        self.push(Page::DataPage {
            buf,
            num_values: count as u32,
            encoding,
            def_level_encoding: Encoding::RLE,
            rep_level_encoding: Encoding::RLE,
            statistics: None,
        })
    }

    /// Checks the claims that the decoder would believe. Returns the memory that it needs besides the page.
    fn check_page(&self, mut page: &[u8], encoding: Encoding, count: usize) -> Option<usize> {
        let lengths_bytes = count * size_of::<i32>();
        match encoding {
            Encoding::PLAIN if self.leaf.physical == Type::BYTE_ARRAY => skip_arrays(page, count).map(|()| 0),
            Encoding::RLE_DICTIONARY => (self.has_dictionary && !page.is_empty()).then_some(0),
            Encoding::BYTE_STREAM_SPLIT => Some(count * self.leaf.length).filter(|bytes| *bytes <= page.len()),
            Encoding::DELTA_BINARY_PACKED => skip_deltas(&mut page, count).map(|()| 0),
            Encoding::DELTA_LENGTH_BYTE_ARRAY => skip_deltas(&mut page, count).map(|()| lengths_bytes),
            Encoding::DELTA_BYTE_ARRAY => {
                skip_deltas(&mut page, count)?;
                skip_deltas(&mut page, count).map(|()| 2 * lengths_bytes + page.len())
            }
            _ => Some(0),
        }
    }

    fn push(&self, page: Page) -> Result<()> {
        self.pages.try_send(page).map_err(|_| damaged("order of pages"))
    }

    pub(super) fn take(&mut self) -> Result<Value<'static>> {
        if self.batch.as_slice().is_empty() {
            self.job.check_running()?;
            let count = self.left.min(self.batch_values);
            self.left -= count;
            // The decoders have assertions about their input. One that `check_page` misses fails only this query.
            let batch = catch_unwind(AssertUnwindSafe(|| decode(&mut self.reader, count)));
            debug_assert!(batch.is_ok(), "`check_page` refuses the pages that make a decoder panic");
            self.batch = batch.ok().flatten().unwrap_or_default().into_iter();
        }
        self.batch.next().ok_or_else(|| damaged("page"))?.into_value(self.leaf.meaning)
    }
}

/// Skips `count` byte arrays in the encoding `PLAIN`. The decoder panics if the page ends inside a length.
fn skip_arrays(mut bytes: &[u8], count: usize) -> Option<()> {
    for _ in 0..count {
        let (length, rest) = bytes.split_first_chunk()?;
        bytes = rest.get(u32::from_le_bytes(*length) as usize..)?;
    }
    Some(())
}

/// Skips integers in the encoding `DELTA_BINARY_PACKED`. Fails unless there are exactly `count`.
fn skip_deltas(bytes: &mut &[u8], count: usize) -> Option<()> {
    let mut size = || u32::try_from(varint(bytes)?).ok().map(|size| size as usize);
    let (block_values, miniblocks) = (size()?, size()?);
    let mut left = size().filter(|total| *total == count)? - 1;
    let miniblock_values = block_values.checked_div(miniblocks).filter(|values| *values > 0)?;
    let _first_value = varint(bytes)?;
    while left > 0 {
        let _least_delta = varint(bytes)?;
        for width in bytes.split_off(..miniblocks)?.iter().take(left.div_ceil(miniblock_values)) {
            bytes.split_off(..usize::from(*width) * miniblock_values / 8)?;
        }
        left = left.saturating_sub(block_values);
    }
    Some(())
}

fn decode(reader: &mut ColumnReader, count: usize) -> Option<Vec<Stored>> {
    fn read<T: DataType>(
        reader: &mut ColumnReaderImpl<T>,
        count: usize,
        wrap: fn(T::T) -> Stored,
    ) -> Option<Vec<Stored>> {
        let mut values = Vec::with_capacity(count);
        reader.read_records(count, None, None, &mut values).ok()?;
        Some(values.into_iter().map(wrap).collect())
    }
    match reader {
        ColumnReader::BoolColumnReader(reader) => read(reader, count, Stored::Bool),
        ColumnReader::Int32ColumnReader(reader) => read(reader, count, Stored::Int32),
        ColumnReader::Int64ColumnReader(reader) => read(reader, count, Stored::Int64),
        ColumnReader::Int96ColumnReader(reader) => read(reader, count, Stored::Int96),
        ColumnReader::FloatColumnReader(reader) => read(reader, count, Stored::Float),
        ColumnReader::DoubleColumnReader(reader) => read(reader, count, Stored::Double),
        ColumnReader::ByteArrayColumnReader(reader) => read(reader, count, Stored::Bytes),
        ColumnReader::FixedLenByteArrayColumnReader(reader) => read(reader, count, |bytes| Stored::Bytes(bytes.into())),
    }
}

/// Hands checked pages to the reader of `parquet`.
struct Queue(Receiver<Page>);

impl Iterator for Queue {
    type Item = parquet::errors::Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.try_recv().ok().map(Ok)
    }
}

impl PageReader for Queue {
    fn get_next_page(&mut self) -> parquet::errors::Result<Option<Page>> {
        self.next().transpose()
    }

    fn peek_next_page(&mut self) -> parquet::errors::Result<Option<PageMetadata>> {
        Err(ParquetError::General("a flat column is read without looking ahead".into()))
    }

    fn skip_next_page(&mut self) -> parquet::errors::Result<()> {
        self.get_next_page().map(drop)
    }
}
