//! The input of a segment: batches are decoded, and their records passed to the first operator.

use std::marker::PhantomData;

use super::current::Label;
use super::receiver::BoxReceiver;
use crate::batch::BatchReader;
use crate::chunk::Chunk;
use crate::error::Result;
use crate::format::{Decode, is_raw};

/// Processes the batches of one input port.
pub(crate) trait BatchInput {
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()>;
}

/// Creates the input of a port from the receiver of its records.
pub(crate) type InputFactory<T> = fn(BoxReceiver<T>, Label) -> Box<dyn BatchInput>;

struct Plain<T, D> {
    output: BoxReceiver<T>,
    label: Label,
    /// Empty between two batches.
    chunk: Chunk<T>,
    format: PhantomData<D>,
}

impl<T, D: Decode<T>> BatchInput for Plain<T, D> {
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()> {
        if is_raw::<D>()
            && let Some(pushed) = self.output.push_raw(batch)
        {
            return pushed;
        }
        let mut rows = batch.rows();
        while rows.len() > 0 {
            let first = batch.len() - rows.len();
            self.label.enter();
            self.chunk.prepare();
            let decoded = self.chunk.decode_from(&mut rows, D::decode);
            let next = first + self.chunk.values().len();
            // The records before a malformed one are processed first, so that the earliest failure is reported.
            if !self.chunk.is_empty() {
                self.output.push(&mut self.chunk)?;
            }
            decoded.map_err(|error| self.label.error(format_args!("record {next} of a batch: {error}")))?;
        }
        Ok(())
    }
}

/// Creates an input whose records are in the format `D`.
pub(crate) fn plain_input<T: 'static, D: Decode<T>>(output: BoxReceiver<T>, label: Label) -> Box<dyn BatchInput> {
    Box::new(Plain::<T, D> { output, label, chunk: Chunk::new(), format: PhantomData })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::cell::RefCell;
    use std::rc::Rc;

    use super::*;
    use crate::batch::{BatchWriter, NO_TIMESTAMP};
    use crate::format::Raw;
    use crate::runtime::receiver::Receiver;

    type Received = Vec<(String, i64)>;

    impl Receiver<String> for Received {
        fn push(&mut self, chunk: &mut Chunk<String>) -> Result<()> {
            self.extend(chunk.drain());
            Ok(())
        }
    }

    #[test]
    fn records_arrive_in_order_up_to_a_malformed_one() {
        for (is_timed, is_keyed) in [(false, false), (false, true), (true, false), (true, true)] {
            let record = |row: i64| (row.to_string(), if is_timed { row } else { NO_TIMESTAMP });
            let expected: Received = (0..300).map(record).collect();
            let mut batch = BatchWriter::new(is_timed, is_keyed);
            expected.iter().for_each(|(text, at)| batch.row(*at, b"key", text.as_bytes()));
            batch.row(300, b"key", &[0xff]);
            batch.row(301, b"key", b"never read");

            let received = Rc::new(RefCell::new(Received::new()));
            let label = Label { node: 0, name: "reader".into() };
            let mut input = plain_input::<String, Raw>(Box::new(Rc::clone(&received)), label);
            let error = input.process(&BatchReader::new(batch.finish()).unwrap()).unwrap_err();
            assert_eq!(error.to_string(), "operator 'reader': record 300 of a batch: a string is not UTF-8");
            assert_eq!(received.take(), expected);
        }
    }
}
