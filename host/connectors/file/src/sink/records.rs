//! Checks a sink's records against its schema.

use millrace_connector_api::{BadRecords, ConnectorError};
use millrace_formats::typed::{Cell, Chunk};
use millrace_wire::{BatchBuilder, BatchView};

use super::layout::Layout;
use crate::format::Records;

pub fn unwritable(layout: &Layout, reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("a record cannot be written to \"{}\": {reason}", layout.base),
        remedy: "change the records or the sink's schema so that they match",
    }
}

/// Returns the rows of a record with the sink's types, if it is a chunk.
#[inline]
pub fn chunk_of(layout: &Layout, record: &[u8]) -> Result<Option<Chunk>, String> {
    let schema = layout.schema.as_ref().filter(|_| Chunk::rows_of(record).is_some());
    schema.map(|schema| Chunk::decode_as(record, schema)).transpose()
}

/// Returns a batch without the rows that do not fit the schema or have no partition. The writer gets its rows later, and
/// also from its journal, when they can no longer be set aside.
pub fn without_bad_records(layout: &Layout, batch: &BatchView, bad: &BadRecords) -> Result<BatchView, ConnectorError> {
    let (mut kept, mut key) = (BatchBuilder::new(batch.flags()), Vec::new());
    let (mut typed, mut trial) = (layout.schema.clone().map(Chunk::new), None);
    let mut check = |record: &[u8], timestamp| {
        let chunk = chunk_of(layout, record)?;
        if let Some(typed) = typed.as_mut().filter(|_| chunk.is_none()) {
            typed.rows.truncate(0);
            typed.push_json(record)?;
        }
        let rows = chunk.as_ref().or(typed.as_ref());
        if let Some(rows) = rows {
            // The format may hold less than the types do.
            let mut encoder = trial.take().map_or_else(|| layout.format.begin(), Ok)?;
            let payloads = if chunk.is_none() { &[record][..] } else { &[] };
            encoder.write(&Records { payloads, chunk: Some(rows) }, 0..rows.len())?;
            trial = Some(encoder);
        }
        (0..rows.map_or(1, Chunk::len)).try_for_each(|row| {
            key.clear();
            layout.partitioner.put_key(
                rows.map_or(Cell::Null, |rows| Cell::Nested(&rows.rows, row)),
                timestamp,
                &mut key,
            )
        })
    };
    for record in batch.rows() {
        let Err(reason) = check(record.payload, record.timestamp) else {
            kept.push_encoded(record.bytes);
            continue;
        };
        let Some(schema) = layout.schema.as_ref().filter(|_| Chunk::rows_of(record.payload).is_some()) else {
            bad.add(record.payload, None, unwritable(layout, &reason))?;
            continue;
        };
        // The good rows of an invalid chunk cannot be told from the bad ones.
        let chunk = Chunk::decode(record.payload, schema).map_err(|reason| unwritable(layout, &reason))?;
        for row in 0..chunk.len() {
            let (mut single, mut json) = (Vec::new(), Vec::new());
            chunk.slice(row..row + 1).encode(&mut single);
            chunk.put_json(row, &mut json);
            match check(&single, record.timestamp) {
                Ok(()) => kept.push(record.timestamp, record.key, &single),
                Err(reason) => bad.add(&json, None, unwritable(layout, &reason))?,
            }
        }
    }
    Ok(kept.finish_view())
}
