//! Writes typed rows to files. Each flush encodes a row group.

use std::sync::Arc;

use millrace_formats::typed::Row;
use parquet::basic::{Compression, GzipLevel, Type as Physical, ZstdLevel};
use parquet::errors::Result as ParquetResult;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::{SchemaDescriptor, TypePtr};

use super::schema::schema_of;
use super::shred::{Block, Column, Shredder};
use super::statistics::statistics_of;
use crate::format::interface::{ColumnStatistics, Columns, Encoder, OutputFormat};
use crate::local::SinkCompression;

/// Memory for the values of a row group before they are encoded, in bytes.
const ROW_GROUP_BYTES: usize = 64 * 1024 * 1024;

/// The values of this many rows share their allocations. Those of a whole row group would be copied as they grow, and
/// compete for the same lines of the processor's cache.
const BLOCK_ROWS: usize = 1024;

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
        let (fields, columns, blocks) = (self.columns.clone(), Vec::new(), Vec::new());
        Ok(Box::new(ParquetEncoder { fields, file, columns, blocks, rows: 0, held_bytes: 0 }))
    }
}

struct ParquetEncoder {
    fields: Columns,
    file: SerializedFileWriter<Vec<u8>>,
    /// Empty while the row group has no rows.
    columns: Vec<Column>,
    /// The columns of the row group's earlier rows, [`BLOCK_ROWS`] at a time.
    blocks: Vec<Vec<Block>>,
    /// The number of rows in `columns`.
    rows: usize,
    held_bytes: usize,
}

impl ParquetEncoder {
    fn end_row_group(&mut self) -> ParquetResult<()> {
        if self.columns.is_empty() {
            return Ok(());
        }
        let mut group = self.file.next_row_group()?;
        self.blocks.push(std::mem::take(&mut self.columns).into_iter().map(|mut column| column.take_block()).collect());
        let mut blocks: Vec<_> = self.blocks.drain(..).map(Vec::into_iter).collect();
        while let Some(mut writer) = group.next_column()? {
            for column in blocks.iter_mut().filter_map(Iterator::next) {
                column.encode(writer.untyped())?;
            }
            writer.close()?;
        }
        (self.rows, self.held_bytes) = (0, 0);
        group.close()?;
        Ok(self.file.flush()?)
    }
}

impl Encoder for ParquetEncoder {
    fn write(&mut self, _payload: &[u8], row: &Row) -> Result<(), String> {
        if self.columns.is_empty() {
            self.columns = self.file.schema_descr().columns().iter().map(|column| Column::new(column)).collect();
            self.held_bytes = self.columns.len() * COLUMN_BYTES;
        } else if self.rows == BLOCK_ROWS {
            self.blocks.push(self.columns.iter_mut().map(Column::take_block).collect());
            (self.rows, self.held_bytes) = (0, self.held_bytes + self.columns.len() * COLUMN_BYTES);
        }
        self.rows += 1;
        let mut shredder = Shredder { row, columns: &mut self.columns, next: 0, bytes: 0 };
        shredder.fields(&self.fields)?;
        self.held_bytes += shredder.bytes;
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
