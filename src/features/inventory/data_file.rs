//! Builds one data file of a report in memory.

use std::io::{self, BufWriter, Write};

use cairn_s3::address::encode_key;
use cairn_s3::inventory::{InventoryConfiguration, ReportFormat};
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::columns::{Cell, Column, Row};
use crate::parquet_file::ParquetFile;

pub(crate) trait DataFile: Send + Sync {
    fn push(&mut self, row: Row<'_>) -> io::Result<()>;

    /// Returns the memory that the rows take.
    fn bytes(&self) -> usize;

    fn finish(self: Box<Self>) -> io::Result<Vec<u8>>;
}

pub(crate) fn new_file(
    configuration: &InventoryConfiguration,
    row_group_bytes: usize,
) -> io::Result<Box<dyn DataFile>> {
    let columns = Column::all_of(configuration);
    Ok(match configuration.destination.format {
        ReportFormat::Csv => {
            Box::new(CsvFile { columns, out: BufWriter::new(GzEncoder::new(Vec::new(), Compression::fast())) })
        }
        ReportFormat::Parquet => Box::new(ParquetFile::new(&columns, row_group_bytes)?),
    })
}

/// CSV as AWS writes it: compressed, without a header, with every cell in quotes, and with URL-encoded keys.
struct CsvFile {
    columns: Vec<Column>,
    out: BufWriter<GzEncoder<Vec<u8>>>,
}

impl DataFile for CsvFile {
    fn push(&mut self, row: Row<'_>) -> io::Result<()> {
        let out = &mut self.out;
        for (index, &column) in self.columns.iter().enumerate() {
            out.write_all(if index == 0 { b"\"" } else { b"\",\"" })?;
            match row.cell(column) {
                None => {}
                Some(Cell::Text(key)) if column == Column::Key => out.write_all(encode_key(&key).as_bytes())?,
                Some(Cell::Text(text)) => out.write_all(text.replace('"', "\"\"").as_bytes())?,
                Some(Cell::Flag(flag)) => write!(out, "{flag}")?,
                Some(Cell::Number(number)) => write!(out, "{number}")?,
                Some(Cell::Time(time)) => write!(out, "{time}")?,
            }
        }
        out.write_all(b"\"\n")
    }

    fn bytes(&self) -> usize {
        self.out.get_ref().get_ref().len()
    }

    fn finish(self: Box<Self>) -> io::Result<Vec<u8>> {
        self.out.into_inner()?.finish()
    }
}
