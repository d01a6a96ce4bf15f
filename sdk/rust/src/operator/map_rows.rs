//! Like `map_bytes`, with a function that gets many rows at once, because each call is expensive.

use crate::batch::{BatchReader, BatchWriter, NO_TIMESTAMP, Row, append};
use crate::chunk::Chunk;
use crate::collector::Collector;
use crate::error::Result;
use crate::runtime::port::PortBuffer;
use crate::runtime::receiver::Receiver;

/// The results of one call are in memory together, and may be much larger than its rows.
const ROWS_PER_CALL_MAX: usize = 256;

pub(crate) struct MapRows<F> {
    function: F,
    output: Collector<Vec<u8>>,
    results: BatchWriter,
}

impl<F: Fn(&[Row<'_>], &mut BatchWriter) -> Result<()>> MapRows<F> {
    pub fn new(function: F, output: Collector<Vec<u8>>) -> Self {
        Self { function, output, results: BatchWriter::new(false, false) }
    }

    fn map_batch(&mut self, batch: &BatchReader<'_>, port: &mut PortBuffer) -> Result<()> {
        let rows: Vec<Row<'_>> = batch.rows().collect();
        for rows in rows.chunks(ROWS_PER_CALL_MAX) {
            let label = self.output.label();
            label.enter();
            self.results.reset(batch.is_timestamped(), false);
            (self.function)(rows, &mut self.results).map_err(|error| label.error(error))?;

            port.map_rows(&BatchReader::new(self.results.finish())?, |result, out| {
                append(out, result);
                Ok(())
            })?;
        }
        Ok(())
    }
}

impl<F: Fn(&[Row<'_>], &mut BatchWriter) -> Result<()>> Receiver<Vec<u8>> for MapRows<F> {
    /// Next to another operator of the instance there are no batches, so each record gets a call of its own.
    fn push(&mut self, chunk: &mut Chunk<Vec<u8>>) -> Result<()> {
        self.output.each(chunk, |record, output| -> Result<()> {
            let mut input = BatchWriter::new(false, false);
            input.row(NO_TIMESTAMP, &[], &record);

            self.results.reset(false, false);
            (self.function)(&[BatchReader::new(input.finish())?.row(0)], &mut self.results)?;
            for result in BatchReader::new(self.results.finish())?.rows() {
                output.collect(result.payload.to_vec());
            }
            Ok(())
        })
    }

    fn push_raw(&mut self, batch: &BatchReader<'_>) -> Option<Result<()>> {
        let port = self.output.raw_port()?;
        Some(self.map_batch(batch, &mut port.borrow_mut()))
    }
}
