//! The input of a segment: batches are decoded, and their records passed to the first operator.

use std::marker::PhantomData;

use super::current::Label;
use super::receiver::BoxReceiver;
use crate::batch::BatchReader;
use crate::collector::Collector;
use crate::error::Result;
use crate::format::Decode;

/// Processes the batches of one input port.
pub(crate) trait BatchInput {
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()>;
}

/// Creates the input of a port from the receiver of its records.
pub(crate) type InputFactory<T> = fn(BoxReceiver<T>, Label) -> Box<dyn BatchInput>;

struct Plain<T, D> {
    output: Collector<T>,
    format: PhantomData<D>,
}

impl<T, D: Decode<T>> BatchInput for Plain<T, D> {
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()> {
        let mut rows = batch.rows();
        while let Some(row) = rows.next() {
            match D::decode(row.payload) {
                Ok(value) => self.output.collect_at(value, row.timestamp),
                Err(error) => {
                    self.output.check()?;
                    let index = batch.len() - rows.len() - 1;
                    return Err(self.output.label().error(format_args!("record {index} of a batch: {error}")));
                }
            }
        }
        self.output.check()
    }
}

/// Creates an input whose records are in the format `D`.
pub(crate) fn plain_input<T: 'static, D: Decode<T>>(receiver: BoxReceiver<T>, label: Label) -> Box<dyn BatchInput> {
    Box::new(Plain::<T, D> { output: Collector::new(receiver, label), format: PhantomData })
}
