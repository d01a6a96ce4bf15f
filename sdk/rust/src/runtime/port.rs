//! The output of a segment: rows are written into a batch, which is sent to the host when it is full and at the end of
//! every call.

pub(crate) mod buffer;
pub(crate) mod bulk;
pub(crate) mod deferring;

use std::marker::PhantomData;
use std::rc::Rc;

pub(crate) use buffer::{PortBuffer, PortHandle, WriteRow};

use super::receiver::{BoxReceiver, Receiver};
use crate::batch::BatchWriter;
use crate::chunk::Chunk;
use crate::data::{Data, Room, short_bytes};
use crate::error::Result;
use crate::format::{Encode, is_raw};

/// Creates the receiver that writes to a port.
pub(crate) type PortFactory<T> = Rc<dyn Fn(PortHandle) -> BoxReceiver<T>>;

/// Writes records in a format, without keys.
struct Formatted<E>(PhantomData<fn(E)>);

impl<T, E: Encode<T> + 'static> WriteRow<T> for Formatted<E> {
    const SHORT_BYTES: usize = E::SHORT_BYTES;

    #[inline(always)]
    fn write_short(&self, value: &T, room: &mut Room<'_>) -> bool {
        E::encode_short(value, room)
    }

    #[inline(always)]
    fn write(&self, value: &T, writer: &mut BatchWriter) -> Result<()> {
        E::encode(value, writer.payload())
    }

    fn is_raw(&self) -> bool {
        is_raw::<E>()
    }
}

/// Writes records that are their own keys. Each row has a key and no payload.
pub(crate) struct OwnKeys;

impl<T: Data> WriteRow<T> for OwnKeys {
    const SHORT_BYTES: usize = short_bytes(&[4, T::SHORT_BYTES]);

    #[inline(always)]
    fn write_short(&self, value: &T, room: &mut Room<'_>) -> bool {
        value.encode_short_counted(room)
    }

    #[inline(always)]
    fn write(&self, value: &T, writer: &mut BatchWriter) -> Result<()> {
        writer.key(|out| value.encode(out));
        Ok(())
    }
}

/// Writes each record's key, selected by a function, and then the record.
pub(crate) struct SelectKeys<F>(pub F);

impl<T: Data, K: Data, F: Fn(&T) -> K + 'static> WriteRow<T> for SelectKeys<F> {
    const SHORT_BYTES: usize = short_bytes(&[4, K::SHORT_BYTES, T::SHORT_BYTES]);

    #[inline(always)]
    fn write_short(&self, value: &T, room: &mut Room<'_>) -> bool {
        (self.0)(value).encode_short_counted(room) && value.encode_short(room)
    }

    #[inline(always)]
    fn write(&self, value: &T, writer: &mut BatchWriter) -> Result<()> {
        writer.key(|out| (self.0)(value).encode(out));
        value.encode(writer.payload());
        Ok(())
    }
}

/// Writes records as rows of a port.
struct Rows<W> {
    port: PortHandle,
    row: Rc<W>,
}

impl<T, W: WriteRow<T>> Receiver<T> for Rows<W> {
    fn push(&mut self, chunk: &mut Chunk<T>) -> Result<()> {
        self.write(chunk)?;
        chunk.clear();
        Ok(())
    }

    fn push_shared(&mut self, chunk: &Chunk<T>) -> Result<()>
    where
        T: Clone,
    {
        self.write(chunk)
    }

    fn raw_port(&self) -> Option<PortHandle> {
        self.row.is_raw().then(|| Rc::clone(&self.port))
    }
}

impl<W> Rows<W> {
    #[inline(never)]
    fn write<T>(&self, chunk: &Chunk<T>) -> Result<()>
    where
        W: WriteRow<T>,
    {
        if chunk.is_empty() {
            return Ok(());
        }
        let port = &mut *self.port.borrow_mut();
        // The key selector is user code, so a panic must name this operator.
        port.label.enter();
        port.rows(chunk.values(), chunk.times(), &*self.row)
    }
}

fn port<T: 'static>(row: impl WriteRow<T>) -> PortFactory<T> {
    let row = Rc::new(row);
    Rc::new(move |port| Box::new(Rows { port, row: Rc::clone(&row) }))
}

/// Returns the factory of a port of this format.
pub(crate) fn plain_port<T: 'static, E: Encode<T> + 'static>() -> PortFactory<T> {
    port(Formatted::<E>(PhantomData))
}

/// Returns the factory of a port whose records carry keys.
pub(crate) fn keyed_port<T: Data>(row: impl WriteRow<T>) -> PortFactory<T> {
    port(row)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use proptest::prelude::*;

    use super::*;
    use crate::batch::{BatchReader, NO_TIMESTAMP};
    use crate::format::{Internal, Raw};
    use crate::host::Host;
    use crate::runtime::current::Label;
    use crate::testing::host::{Output, ToyHost};
    use crate::text::Text;

    /// A record whose text may be stored inline, or not.
    type Record = (Text, u64);

    /// Timestamp, key and payload.
    type Written = (i64, Vec<u8>, Vec<u8>);

    fn through<T: Clone>(
        factory: &PortFactory<T>,
        is_keyed: bool,
        batch_bytes: usize,
        calls: &[Chunked<T>],
    ) -> Vec<Written> {
        let host = Rc::new(ToyHost::new(128));
        let port = Rc::new(RefCell::new(PortBuffer {
            host: Rc::clone(&host) as Rc<dyn Host>,
            label: Label { node: 0, name: "writer".into() },
            port: 0,
            writer: BatchWriter::new(false, is_keyed),
            is_keyed,
            batch_bytes,
            record_bytes_max: 1000,
        }));
        let mut receiver = factory(Rc::clone(&port));
        for (at, records) in calls {
            let mut chunk = Chunk::new();
            records.iter().for_each(|record| chunk.push(record.clone(), *at));
            receiver.push_shared(&chunk).expect("records are short enough");
            receiver.push(&mut chunk).expect("records are short enough");
            assert!(chunk.is_empty());
        }
        port.borrow_mut().emit();
        let mut rows = Vec::new();
        for output in host.take_outputs() {
            let Output::Batch { bytes, .. } = output else { continue };
            let batch = BatchReader::new(&bytes).expect("a port writes whole batches");
            rows.extend(batch.rows().map(|row| (row.timestamp, row.key.to_vec(), row.payload.to_vec())));
        }
        rows
    }

    /// Records that arrive together, with their timestamp.
    type Chunked<T> = (i64, Vec<T>);

    fn calls() -> impl Strategy<Value = Vec<Chunked<Record>>> {
        let record = (prop_oneof![4 => 0..=23_usize, 1 => 24..200_usize], any::<u64>());
        let record = record.prop_map(|(len, number)| (Text::from("a".repeat(len).as_str()), number));
        let at = prop_oneof![Just(NO_TIMESTAMP), 0..1000_i64];
        proptest::collection::vec((at, proptest::collection::vec(record, 0..100)), 1..6)
    }

    proptest! {
        #[test]
        fn raw_rows_are_the_bytes_in_order_however_long(
            records in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..300), 0..100),
            at in prop_oneof![Just(NO_TIMESTAMP), Just(7)],
            batch_bytes in 64..16_384_usize,
        ) {
            let written = through(&plain_port::<Vec<u8>, Raw>(), false, batch_bytes, &[(at, records.clone())]);
            let expected = records.iter().chain(&records).map(|record| (at, Vec::new(), record.clone()));
            prop_assert_eq!(written, expected.collect::<Vec<_>>());
        }

        #[test]
        fn rows_are_the_records_in_order_however_long(calls in calls(), batch_bytes in 64..65_536_usize) {
            let twice = || calls.iter().flat_map(|(at, records)| records.iter().chain(records).map(|record| (*at, record)));
            let plain = through(&plain_port::<Record, Internal>(), false, batch_bytes, &calls);
            let expected = twice().map(|(at, record)| (at, Vec::new(), record.to_bytes()));
            prop_assert_eq!(plain, expected.collect::<Vec<_>>());

            let own = through(&keyed_port(OwnKeys), true, batch_bytes, &calls);
            let expected = twice().map(|(at, record)| (at, record.to_bytes(), Vec::new()));
            prop_assert_eq!(own, expected.collect::<Vec<_>>());

            let selected = through(&keyed_port(SelectKeys(|record: &Record| record.0.clone())), true, batch_bytes, &calls);
            let expected = twice().map(|(at, record)| (at, record.0.to_bytes(), record.to_bytes()));
            prop_assert_eq!(selected, expected.collect::<Vec<_>>());
        }
    }
}
