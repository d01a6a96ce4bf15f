//! Process functions that get many records at once, to amortize a high call overhead.

use super::process::ProcessContext;
use crate::batch::BatchReader;
use crate::chunk::Chunk;
use crate::data::Data;
use crate::error::Result;
use crate::host::Clock;
use crate::runtime::assembly::Control;
use crate::runtime::receiver::{BoxReceiver, Receiver};

/// Several records in order.
#[derive(Debug, Clone, Copy)]
pub struct Records<'a, T> {
    /// The records.
    pub values: &'a [T],
    /// Their timestamps, in milliseconds since 1970; empty if they have none.
    pub times: &'a [i64],
}

impl<T> Records<'_, T> {
    /// Returns the timestamp of a record, if it has one.
    pub fn time(&self, index: usize) -> Option<i64> {
        self.times.get(index).copied()
    }

    /// Divides the records into parts of at most `size`.
    pub fn chunks(&self, size: usize) -> impl Iterator<Item = Self> {
        let mut times = self.times.chunks(size);
        self.values.chunks(size).map(move |values| Self { values, times: times.next().unwrap_or_default() })
    }
}

/// A process function that gets several records at once, and is told when its input ends.
pub trait BulkFunction<T, U>: 'static {
    /// Handles some records.
    fn process(&self, records: Records<'_, T>, context: &mut ProcessContext<U>) -> Result<()>;

    /// Handles the end of the subtask's input.
    fn on_end(&self, context: &mut ProcessContext<U>) -> Result<()>;
}

/// Tells the function of an operator that its input has ended.
pub(crate) struct Ending<E>(pub E);

impl<E: FnMut() -> Result<()>> Control for Ending<E> {
    fn timers(&mut self, _: Clock, _: &BatchReader<'_>) -> Result<()> {
        Ok(())
    }

    fn watermark(&mut self, _: i64) -> Result<()> {
        Ok(())
    }

    fn finish(&mut self) -> Result<()> {
        (self.0)()
    }

    fn end_call(&mut self) {}

    fn flush(&mut self) {}
}

pub(crate) struct ProcessBulk<F, U> {
    pub function: F,
    pub context: ProcessContext<U>,
}

impl<F, U: Data> ProcessBulk<F, U> {
    fn call<T>(&mut self, chunk: &Chunk<T>) -> Result<()>
    where
        F: Fn(Records<'_, T>, &mut ProcessContext<U>) -> Result<()>,
    {
        if chunk.is_empty() {
            return Ok(());
        }
        self.context.output.label().enter();
        let records = Records { values: chunk.values(), times: chunk.times() };
        let done = (self.function)(records, &mut self.context);
        // A failure downstream takes precedence over the function's own error.
        self.context.output.check()?;
        done.map_err(|error| self.context.output.label().error(error))
    }
}

impl<T, U: Data, F: Fn(Records<'_, T>, &mut ProcessContext<U>) -> Result<()>> Receiver<T> for ProcessBulk<F, U> {
    fn push(&mut self, chunk: &mut Chunk<T>) -> Result<()> {
        self.call(chunk)?;
        chunk.clear();
        Ok(())
    }

    fn push_shared(&mut self, chunk: &Chunk<T>) -> Result<()>
    where
        T: Clone,
    {
        self.call(chunk)
    }
}

/// Holds records until the call of the host ends, and then passes them on together.
pub(crate) struct Gathering<T> {
    pub held: Chunk<T>,
    pub receiver: BoxReceiver<T>,
}

impl<T> Receiver<T> for Gathering<T> {
    fn push(&mut self, chunk: &mut Chunk<T>) -> Result<()> {
        // A chunk cannot mix records with and without timestamps.
        if !chunk.is_empty() && chunk.times().is_empty() != self.held.times().is_empty() {
            self.emit_held()?;
        }

        for (value, at) in chunk.drain() {
            self.held.push(value, at);
        }
        Ok(())
    }
}

impl<T> Control for Gathering<T> {
    fn timers(&mut self, _: Clock, _: &BatchReader<'_>) -> Result<()> {
        Ok(())
    }

    fn watermark(&mut self, _: i64) -> Result<()> {
        Ok(())
    }

    fn emit_held(&mut self) -> Result<()> {
        self.receiver.push(&mut self.held)
    }

    fn end_call(&mut self) {}

    fn flush(&mut self) {}
}
