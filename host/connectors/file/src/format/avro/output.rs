//! Writes typed rows to container files.

use millrace_formats::avro::encode::{put_value, record_of};

use super::container::Container;
use crate::format::interface::{Columns, Encoder, OutputFormat, Records};
use crate::sink::options::SinkCompression;

/// Size of a block before compression, in bytes.
const BLOCK_BYTES: usize = 1024 * 1024;

pub struct AvroOutput {
    columns: Columns,
    schema: String,
    compression: SinkCompression,
}

impl AvroOutput {
    pub fn new(columns: Columns, compression: SinkCompression) -> Result<Self, String> {
        let schema = record_of(columns.iter().map(|(_, field)| field), &mut 0)?.to_string();
        Ok(Self { columns, schema, compression })
    }
}

impl OutputFormat for AvroOutput {
    fn block_bytes(&self) -> usize {
        BLOCK_BYTES
    }

    fn begin(&self) -> Result<Box<dyn Encoder>, String> {
        let mut header = Vec::new();
        let container = Container::begin(&self.schema, self.compression, &[], &mut header);
        Ok(Box::new(AvroEncoder { columns: self.columns.clone(), container, header, values: Vec::new(), count: 0 }))
    }
}

struct AvroEncoder {
    columns: Columns,
    container: Container,
    /// Empty after the first flush.
    header: Vec<u8>,
    values: Vec<u8>,
    count: u64,
}

impl Encoder for AvroEncoder {
    fn write(&mut self, records: &Records<'_>, rows: std::ops::Range<usize>) -> Result<(), String> {
        let chunk = records.typed()?;
        self.count += rows.len() as u64;
        for row in rows {
            for (position, field) in self.columns.iter() {
                let put = put_value(&mut self.values, &field.of, chunk.get(position, row));
                put.map_err(|reason| format!("{:?}: {reason}", field.name))?;
            }
        }
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.header.len() + self.values.len()
    }

    fn flush(&mut self) -> Result<Vec<u8>, String> {
        let mut out = std::mem::take(&mut self.header);
        self.container.put_block(std::mem::take(&mut self.count), &std::mem::take(&mut self.values), &mut out)?;
        Ok(out)
    }
}
