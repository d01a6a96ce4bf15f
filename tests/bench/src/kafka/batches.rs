//! The map of the Kafka benchmark in native code, with the copies that the guest contract requires.
//!
//! Records become a batch, which is copied into the guest. The guest writes another batch, which is copied out and
//! checked. Unlike a real guest, this code neither allocates a record nor validates its text.

use anyhow::Result;
use millrace_kafka::{Fetched, Writer};
use millrace_types::BATCH_BYTES;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

const FLAGS: BatchFlags = BatchFlags { timestamped: true, keyed: false };

/// Writes all fetched values in upper case to a partition of the writer. Returns their size, in bytes.
pub fn map_all(records: &mut Fetched, writer: &mut Writer<'_>, partition: usize) -> Result<usize> {
    let batch_bytes = BATCH_BYTES as usize;
    let mut builder = BatchBuilder::with_capacity(FLAGS, batch_bytes + batch_bytes / 8);
    let mut upper = Vec::new();
    let mut bytes = 0;
    loop {
        let is_read = records.read_while(|record| {
            let has_room = builder.byte_len() < batch_bytes;
            if has_room {
                builder.push(Some(record.timestamp), None, record.value.unwrap_or_default());
            }
            has_room
        })?;
        for row in &cross_boundary(&mut builder)? {
            bytes += row.payload.len();
            upper.clear();
            upper.extend_from_slice(row.payload);
            upper.make_ascii_uppercase();
            builder.push(row.timestamp, None, &upper);
        }
        let output = cross_boundary(&mut builder)?;
        writer.append_values(partition, output.rows().map(|row| (row.timestamp.unwrap_or_default(), row.payload)));
        if is_read {
            return Ok(bytes);
        }
    }
}

fn cross_boundary(builder: &mut BatchBuilder) -> Result<BatchView> {
    Ok(BatchView::parse(builder.finish().to_vec().into())?)
}
