//! The input of a segment: batches are decoded, and their records passed to the first operator.

use std::marker::PhantomData;
use std::rc::Rc;

use super::current::Label;
use super::receiver::BoxReceiver;
use crate::batch::BatchReader;
use crate::chunk::Chunk;
use crate::data::DecodeError;
use crate::error::Result;
use crate::format::{Decode, is_raw};
use crate::graph::Format;
use crate::host::Host;

/// Maximum length of the reason why a record cannot be decoded, in characters. It may quote a whole value.
const REASON_CHARS_MAX: usize = 400;

/// Processes the batches of one input port.
pub(crate) trait BatchInput {
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()>;
}

/// Creates the input of a port from the receiver of its records.
pub(crate) type InputFactory<T> = fn(BoxReceiver<T>, Label, Rc<dyn Host>) -> Box<dyn BatchInput>;

struct Plain<T, D> {
    output: BoxReceiver<T>,
    label: Label,
    host: Rc<dyn Host>,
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
            if let Err(error) = decoded {
                reject(&*self.host, &self.label, D::FORMAT, next, &error)?;
                rows = batch.rows_after(next);
            }
        }
        Ok(())
    }
}

/// Reports a row that cannot be decoded. Fails unless the host skips the row.
#[cold]
fn reject(host: &dyn Host, label: &Label, format: Format, row: usize, error: &DecodeError) -> Result<()> {
    let reason = shortened(error.to_string());
    // This component wrote the rows of the internal format itself, so they are never bad input.
    if format != Format::Internal && host.reject(label.node, row as u32, &reason) {
        return Ok(());
    }
    Err(label.error(format_args!("record {row} of a batch: {reason}")))
}

/// Leaves out the middle of a long reason, since its end says what was expected.
fn shortened(reason: String) -> String {
    let mut starts = reason.char_indices().map(|(start, _)| start);
    match (starts.nth(REASON_CHARS_MAX / 2), starts.nth_back(REASON_CHARS_MAX / 2 - 1)) {
        (Some(head), Some(tail)) => format!("{}…{}", &reason[..head], &reason[tail..]),
        _ => reason,
    }
}

/// Creates an input whose records are in the format `D`.
pub(crate) fn plain_input<T: 'static, D: Decode<T>>(
    output: BoxReceiver<T>,
    label: Label,
    host: Rc<dyn Host>,
) -> Box<dyn BatchInput> {
    Box::new(Plain::<T, D> { output, label, host, chunk: Chunk::new(), format: PhantomData })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::cell::RefCell;

    use super::*;
    use crate::batch::{BatchWriter, NO_TIMESTAMP};
    use crate::format::Raw;
    use crate::runtime::receiver::Receiver;
    use crate::testing::host::ToyHost;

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
            let mut input = plain_input::<String, Raw>(Box::new(Rc::clone(&received)), label, Rc::new(ToyHost::new(1)));
            let error = input.process(&BatchReader::new(batch.finish()).unwrap()).unwrap_err();
            assert_eq!(error.to_string(), "operator 'reader': record 300 of a batch: a string is not UTF-8");
            assert_eq!(received.take(), expected);
        }
    }

    #[test]
    fn skipped_rows_are_reported_by_their_positions_and_the_others_keep_their_timestamps() {
        // The first and the last row, neighbours, and both sides of the end of a chunk.
        let bad = [0, 5, 6, 134, 135, 264, 699];
        let mut batch = BatchWriter::new(true, false);
        for row in 0..700 {
            let text = row.to_string();
            batch.row(row.into(), &[], if bad.contains(&row) { &[0xff] } else { text.as_bytes() });
        }
        let host = Rc::new(ToyHost::new(1));
        host.set_skipping(true);
        let received = Rc::new(RefCell::new(Received::new()));
        let label = Label { node: 0, name: "reader".into() };
        let mut input = plain_input::<String, Raw>(Box::new(Rc::clone(&received)), label, Rc::clone(&host) as _);
        input.process(&BatchReader::new(batch.finish()).unwrap()).unwrap();
        let good = (0..700u32).filter(|row| !bad.contains(row));
        assert_eq!(received.take(), good.map(|row| (row.to_string(), row.into())).collect::<Received>());
        assert_eq!(host.take_skipped(), bad);
    }

    #[test]
    fn a_long_reason_keeps_both_ends() {
        let reason = shortened(format!("invalid type: string \"{}\", expected u32", "é".repeat(100_000)));
        assert!(reason.starts_with("invalid type") && reason.ends_with("expected u32"), "{reason}");
        assert_eq!(reason.chars().count(), REASON_CHARS_MAX + 1);
        assert_eq!(shortened("é".repeat(REASON_CHARS_MAX)), "é".repeat(REASON_CHARS_MAX));
    }
}
