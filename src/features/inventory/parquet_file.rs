//! Builds a Parquet file, compressed with Snappy.

use std::io;
use std::sync::Arc;

use parquet::basic::Compression;
use parquet::data_type::{BoolType, ByteArray, ByteArrayType, Int64Type};
use parquet::file::properties::WriterProperties;
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::parser::parse_message_type;

use crate::columns::{Cell, Column, ColumnType, Row};
use crate::data_file::DataFile;

pub(crate) struct ParquetFile {
    writer: SerializedFileWriter<Vec<u8>>,
    /// The rows of the next row group.
    pending: Vec<PendingColumn>,
    pending_bytes: usize,
    row_group_bytes: usize,
}

/// The cells of one column. Only the list of the column's type is used.
struct PendingColumn {
    column: Column,
    /// For each row, 1 if it has a value and 0 otherwise (Parquet's *definition levels*).
    levels: Vec<i16>,
    texts: Vec<ByteArray>,
    flags: Vec<bool>,
    numbers: Vec<i64>,
}

/// Returns the schema in Parquet's notation, which the manifest also shows.
pub(crate) fn schema(columns: &[Column]) -> String {
    let fields = columns.iter().map(|column| {
        let repetition = if column.is_required() { "required" } else { "optional" };
        let name = snake_case(column.name());
        match column.column_type() {
            ColumnType::Text => format!("{repetition} binary {name} (STRING);"),
            ColumnType::Flag => format!("{repetition} boolean {name};"),
            ColumnType::Number => format!("{repetition} int64 {name};"),
            ColumnType::Time => format!("{repetition} int64 {name} (TIMESTAMP(MILLIS,true));"),
        }
    });
    format!("message s3.inventory {{  {}}}", fields.collect::<Vec<_>>().join("  "))
}

/// Turns `ETag` into `e_tag`.
fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}

impl ParquetFile {
    pub(crate) fn new(columns: &[Column], row_group_bytes: usize) -> io::Result<Self> {
        let schema = Arc::new(parse_message_type(&schema(columns))?);
        let properties = Arc::new(WriterProperties::builder().set_compression(Compression::SNAPPY).build());
        let writer = SerializedFileWriter::new(Vec::new(), schema, properties)?;
        let pending = columns.iter().copied().map(PendingColumn::new).collect();
        Ok(Self { writer, pending, pending_bytes: 0, row_group_bytes })
    }

    fn write_row_group(&mut self) -> io::Result<()> {
        let mut group = self.writer.next_row_group()?;
        for pending in &mut self.pending {
            pending.write(group.next_column()?.expect("the schema was made from these columns"))?;
            *pending = PendingColumn::new(pending.column);
        }
        group.close()?;
        self.pending_bytes = 0;
        Ok(())
    }
}

impl DataFile for ParquetFile {
    fn push(&mut self, row: Row<'_>) -> io::Result<()> {
        for pending in &mut self.pending {
            self.pending_bytes += pending.push(row.cell(pending.column));
        }
        if self.pending_bytes >= self.row_group_bytes { self.write_row_group() } else { Ok(()) }
    }

    fn bytes(&self) -> usize {
        // The writer keeps statistics and indexes for each column of each row group. 1 KiB is an estimate.
        let footer = self.writer.flushed_row_groups().len() * self.pending.len() * 1_024;
        self.writer.bytes_written() + footer + self.pending_bytes
    }

    fn finish(mut self: Box<Self>) -> io::Result<Vec<u8>> {
        if self.pending_bytes > 0 {
            self.write_row_group()?;
        }
        Ok(self.writer.into_inner()?)
    }
}

impl PendingColumn {
    fn new(column: Column) -> Self {
        Self { column, levels: Vec::new(), texts: Vec::new(), flags: Vec::new(), numbers: Vec::new() }
    }

    /// Adds a cell, and returns the memory that it takes at most.
    fn push(&mut self, cell: Option<Cell<'_>>) -> usize {
        let mut bytes = size_of::<i16>() + size_of::<i64>();
        self.levels.push(cell.is_some().into());
        match cell {
            None => {}
            Some(Cell::Text(text)) => {
                bytes += size_of::<ByteArray>() + text.len();
                self.texts.push(ByteArray::from(&*text));
            }
            Some(Cell::Flag(flag)) => self.flags.push(flag),
            Some(Cell::Number(number)) => self.numbers.push(number.cast_signed()),
            Some(Cell::Time(time)) => self.numbers.push(time.0.cast_signed()),
        }
        bytes
    }

    fn write(&self, mut out: SerializedColumnWriter<'_>) -> io::Result<()> {
        let levels = (!self.column.is_required()).then_some(&self.levels[..]);
        match self.column.column_type() {
            ColumnType::Text => out.typed::<ByteArrayType>().write_batch(&self.texts, levels, None)?,
            ColumnType::Flag => out.typed::<BoolType>().write_batch(&self.flags, levels, None)?,
            ColumnType::Number | ColumnType::Time => {
                out.typed::<Int64Type>().write_batch(&self.numbers, levels, None)?
            }
        };
        Ok(out.close()?)
    }
}
