//! Partitions records by key, or by a function, for a reader that has no keys.
//!
//! Only keyed operators get records by key. So one that passes them on comes first, with the reader's parallelism.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use xxhash_rust::xxh3::xxh3_64;

use super::{IntoSink, KeyedStream, SinkHandle, Stream};
use crate::batch::BatchReader;
use crate::chunk::Chunk;
use crate::data::Data;
use crate::definition::{EdgeDef, Following, NodeDef};
use crate::error::{Error, Result};
use crate::runtime::input::BatchInput;
use crate::runtime::receiver::BoxReceiver;

/// Passes records on without their keys.
struct DropKeys<T> {
    output: BoxReceiver<T>,
    is_own_key: bool,
}

impl<T: Data> BatchInput for DropKeys<T> {
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()> {
        let mut chunk = Chunk::new();
        chunk.prepare();
        for row in batch.rows() {
            if chunk.append(if self.is_own_key { row.decode_key()? } else { row.decode_payload()? }, row.timestamp) {
                self.output.push(&mut chunk)?;
                chunk.prepare();
            }
        }
        if chunk.is_empty() { Ok(()) } else { self.output.push(&mut chunk) }
    }
}

impl<K: Data, T: Data> KeyedStream<K, T> {
    /// Returns the records for an operator without keys. One of its subtasks gets all records of a key, in their order.
    pub fn partitioned(&self) -> Stream<T> {
        self.drop_keys(Following::Parallelism)
    }

    /// Writes the records to a sink. One of its subtasks writes all records of a key, in their order.
    pub fn sink_to<S: IntoSink<T>>(&self, sink: S, name: &str) -> SinkHandle {
        self.partitioned().sink_to(sink, name)
    }

    fn drop_keys(&self, following: Following) -> Stream<T> {
        let is_own_key = self.is_own_key;
        let node = NodeDef::operator(
            "partition",
            "Partition",
            Box::new(move |assembly| {
                let output = assembly.output::<T>()?;
                assembly.accept_keyed(0, Box::new(DropKeys { output, is_own_key }));
                Ok(())
            }),
        );
        self.feed(NodeDef { follows_reader: Some(following), ..node })
    }
}

/// Returns a key that the host sends to each subtask.
fn keys_of_subtasks(parallelism: u32, groups: u32) -> Vec<u32> {
    let mut keys = vec![None; parallelism.min(groups) as usize];
    let (mut missing, mut key) = (keys.len(), 0u32);
    while missing > 0 {
        let subtask = xxh3_64(&key.to_bytes()) % u64::from(groups) * keys.len() as u64 / u64::from(groups);
        missing -= usize::from(*keys[subtask as usize].get_or_insert(key) == key);
        key += 1;
    }
    keys.into_iter().flatten().collect()
}

impl<T: Data> Stream<T> {
    /// Sends each record to the subtask of the next operator that a function chooses. The function also gets the number
    /// of subtasks with which the job was submitted. If the job is rescaled, the records for one number stay together.
    pub fn partition_custom(&self, subtask_of: impl Fn(&T, u32) -> u32 + 'static) -> Self {
        self.partition_bulk(move |records, count| Ok(records.iter().map(|it| subtask_of(it, count).into()).collect()))
    }

    /// Like [`partition_custom`](Self::partition_custom), with a function that gets several records at once.
    #[doc(hidden)]
    pub fn partition_bulk(&self, subtasks_of: impl Fn(&[T], u32) -> Result<Vec<i64>> + 'static) -> Self {
        let (reader, keys) = (Rc::new(Cell::new((1, 1))), RefCell::new(Vec::new()));
        let following = Following::Subtasks(Rc::clone(&reader));
        let select = move |records: &[T]| {
            let ((parallelism, groups), keys) = (reader.get(), &mut *keys.borrow_mut());
            if keys.is_empty() {
                *keys = keys_of_subtasks(parallelism, groups);
            }
            let key = |subtask: i64| {
                usize::try_from(subtask).ok().and_then(|at| keys.get(at)).copied().ok_or_else(|| {
                    let last = parallelism - 1;
                    Error::msg(format_args!(
                        "the partitioner has chosen subtask {subtask}: choose one from 0 to {last}"
                    ))
                })
            };
            subtasks_of(records, parallelism)?.into_iter().map(key).collect()
        };
        self.key_by_bulk::<u32>(select).drop_keys(following)
    }

    /// Gives the operator the parallelism of its input, so that records keep their order, unless that is partitioned.
    #[doc(hidden)]
    pub fn beside_its_input(&self) -> Self {
        let definition = &mut *self.definition.borrow_mut();
        for node in self.upstreams.iter().map(|upstream| upstream.node) {
            let inputs: Vec<_> = definition.edges.iter().filter(|known| known.edge.target == node).collect();
            let of =
                |known: &EdgeDef| known.is_default.then(|| definition.nodes[known.edge.source as usize].parallelism);
            let shared = inputs.iter().map(|known| of(known)).reduce(|one, other| one.filter(|_| one == other));
            definition.nodes[node as usize].parallelism = shared.flatten().flatten();
        }
        self.clone()
    }

    /// Gives the operator the parallelism of its reader.
    #[doc(hidden)]
    pub fn beside_its_reader(&self) -> Self {
        self.change("beside_its_reader()", |node| {
            node.follows_reader.get_or_insert(Following::Parallelism);
        })
    }

    /// Gives the operator the parallelism of its reader, if its input is partitioned for that reader.
    #[doc(hidden)]
    pub fn keeping_partitions(&self) -> Self {
        let definition = &mut *self.definition.borrow_mut();
        for node in self.upstreams.iter().map(|upstream| upstream.node) {
            let mut inputs = definition.edges.iter().filter(|known| known.edge.target == node);
            let following =
                inputs.find_map(|known| definition.nodes[known.edge.source as usize].follows_reader.clone());
            definition.nodes[node as usize].follows_reader = following;
        }
        self.clone()
    }
}
