//! Writes typed rows to files. Each flush encodes a row group.

use std::ops::Range;
use std::sync::Arc;

use millrace_formats::typed::{Column, Layout};
use parquet::basic::{Compression, GzipLevel, Type as Physical, ZstdLevel};
use parquet::errors::Result as ParquetResult;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::{SchemaDescriptor, TypePtr};

use super::schema::schema_of;
use super::shred::write;
use super::statistics::statistics_of;
use crate::format::interface::{ColumnStatistics, Columns, Encoder, OutputFormat, Records};
use crate::sink::options::SinkCompression;

/// Memory for the values of a row group before they are encoded, in bytes.
const ROW_GROUP_BYTES: usize = 64 * 1024 * 1024;

/// About how much memory a column needs without any values, in bytes.
const COLUMN_BYTES: usize = 128;

/// About how much memory the description of a column in a row group takes until the footer is written, in bytes.
const DESCRIPTION_BYTES: usize = 1024;

pub struct ParquetOutput {
    columns: Columns,
    schema: TypePtr,
    properties: Arc<WriterProperties>,
}

impl ParquetOutput {
    pub fn new(columns: Columns, compression: SinkCompression) -> Result<Self, String> {
        let compression = match compression {
            SinkCompression::None => Compression::UNCOMPRESSED,
            SinkCompression::Gzip => Compression::GZIP(GzipLevel::default()),
            SinkCompression::Zstd => Compression::ZSTD(ZstdLevel::default()),
            SinkCompression::Snappy => Compression::SNAPPY,
        };
        let mut properties = WriterProperties::builder()
            .set_compression(compression)
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_offset_index_disabled(true);
        let schema = schema_of(&columns).map_err(|error| error.to_string())?;
        // Readers that trust the least and the greatest float miss the rows with NaN.
        for column in SchemaDescriptor::new(Arc::clone(&schema)).columns() {
            if matches!(column.physical_type(), Physical::FLOAT | Physical::DOUBLE) {
                properties = properties.set_column_statistics_enabled(column.path().clone(), EnabledStatistics::None);
            }
        }
        Ok(Self { columns, schema, properties: Arc::new(properties.build()) })
    }
}

impl OutputFormat for ParquetOutput {
    fn block_bytes(&self) -> usize {
        ROW_GROUP_BYTES
    }

    fn begin(&self) -> Result<Box<dyn Encoder>, String> {
        let file = SerializedFileWriter::new(Vec::new(), Arc::clone(&self.schema), Arc::clone(&self.properties));
        let file = file.map_err(|error| error.to_string())?;
        Ok(Box::new(ParquetEncoder { fields: self.columns.clone(), file, columns: Vec::new(), held_bytes: 0 }))
    }
}

struct ParquetEncoder {
    fields: Columns,
    file: SerializedFileWriter<Vec<u8>>,
    /// Empty while the row group has no rows.
    columns: Vec<Column>,
    held_bytes: usize,
}

impl ParquetEncoder {
    fn end_row_group(&mut self) -> ParquetResult<()> {
        if self.columns.is_empty() {
            return Ok(());
        }
        let mut group = self.file.next_row_group()?;
        for ((_, field), column) in self.fields.iter().zip(std::mem::take(&mut self.columns)) {
            write(&mut vec![(&field.of, &column)], &mut group)?;
        }
        self.held_bytes = 0;
        group.close()?;
        Ok(self.file.flush()?)
    }
}

/// Refuses the times that a file cannot have, while their record is known.
fn check_nanos(column: &Column, rows: Range<usize>) -> Result<(), String> {
    let is_near = |row| column.is_null(row) || i64::try_from(i128::from_le_bytes(column.fixed(row))).is_ok();
    let inner = match column.layout {
        Layout::Instant128 if !rows.clone().all(is_near) => {
            return Err("the timestamp is out of range for 64 bits at this precision; declare fewer fractional digits"
                .to_owned());
        }
        Layout::List => column.offsets[rows.start] as usize..column.offsets[rows.end] as usize,
        _ => rows,
    };
    column.children.iter().try_for_each(|child| check_nanos(child, inner.clone()))
}

impl Encoder for ParquetEncoder {
    fn write(&mut self, records: &Records<'_>, rows: Range<usize>) -> Result<(), String> {
        let given = &records.typed()?.rows.children;
        if self.columns.is_empty() {
            self.columns = self.fields.iter().map(|(_, field)| Column::new(&field.of.kind)).collect();
        }
        self.held_bytes = self.file.schema_descr().num_columns() * COLUMN_BYTES;
        for ((position, field), column) in self.fields.iter().zip(&mut self.columns) {
            check_nanos(&given[position], rows.clone()).map_err(|reason| format!("{:?}: {reason}", field.name))?;
            column.extend(&given[position], rows.clone());
            self.held_bytes += column.byte_len();
        }
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.held_bytes
            + self.file.flushed_row_groups().len() * self.file.schema_descr().num_columns() * DESCRIPTION_BYTES
    }

    fn unflushed_bytes(&self) -> usize {
        self.held_bytes
    }

    fn flush(&mut self) -> Result<Vec<u8>, String> {
        self.end_row_group().map_err(|error| error.to_string())?;
        Ok(std::mem::take(self.file.inner_mut()))
    }

    fn finish(&mut self) -> Result<(Vec<u8>, Vec<ColumnStatistics>), String> {
        let metadata = self.end_row_group().and_then(|()| self.file.finish()).map_err(|error| error.to_string())?;
        let mut end = std::mem::take(self.file.inner_mut());
        use_classic_orders(&mut end, self.file.schema_descr().num_columns());
        Ok((end, statistics_of(&metadata)))
    }
}

/// The library gives floats a new kind of order, for which Polars 1 and DataFusion 50 refuse the whole file. The orders
/// are the footer's last field, and three bytes each. Floats have no statistics here, so theirs means nothing.
fn use_classic_orders(file_end: &mut [u8], columns: usize) {
    const TOTAL_ORDER: [u8; 3] = [0x2c, 0, 0];
    const TYPE_ORDER: [u8; 3] = [0x1c, 0, 0];
    /// The end of the footer's struct, its length, and the magic.
    const TRAILER_BYTES: usize = 9;
    let end = file_end.len().saturating_sub(TRAILER_BYTES);
    let orders = file_end[..end].rchunks_exact_mut(TOTAL_ORDER.len()).take(columns);
    orders.filter(|order| *order == TOTAL_ORDER).for_each(|order| order.copy_from_slice(&TYPE_ORDER));
}
