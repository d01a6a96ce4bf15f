//! Operators whose functions get many records at once. `sdk/core` calls the functions of other languages through them.

use std::cell::RefCell;
use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;

use super::Stream;
use super::keyed::KeyedStream;
use crate::batch::{BatchWriter, Row};
use crate::chunk::Chunk;
use crate::data::Data;
use crate::definition::NodeDef;
use crate::error::Result;
use crate::operator::broadcast::BroadcastInput;
use crate::operator::bulk::{BulkFunction, Ending, Gathering, ProcessBulk, Records};
use crate::operator::chain::{Linked, RunChain};
use crate::operator::keyed::KeyedOperator;
use crate::operator::keyed::bulk::{BulkControl, BulkInput, KeyedBulkFunction, on_end, on_timer};
use crate::operator::map_rows::MapRows;
use crate::operator::process::ProcessContext;
use crate::operator::watermarks::{WatermarkStrategy, Watermarks};
use crate::runtime::assembly::{Assembly, Control};
use crate::runtime::link::Link;
use crate::runtime::port::bulk::{bulk_keyed_port, linked_keyed_port};
use crate::runtime::receiver::Nobody;
use crate::state::States;

fn process_context<U: Data>(assembly: &mut Assembly<'_>) -> Result<ProcessContext<U>> {
    let output = assembly.collector::<U>()?;
    let sides = assembly.side_outputs()?;
    Ok(ProcessContext { output, sides, host: assembly.host(), accumulators: assembly.accumulators() })
}

impl Stream<Vec<u8>> {
    /// Like [`map_bytes`](Self::map_bytes), with a function that gets several rows at once. It writes a row with the
    /// same timestamp for each.
    #[doc(hidden)]
    pub fn map_rows(&self, function: impl Fn(&[Row<'_>], &mut BatchWriter) -> Result<()> + 'static) -> Self {
        let assemble = |assembly: &mut Assembly<'_>| {
            let output = assembly.collector()?;
            assembly.accept::<Vec<u8>>(0, Box::new(MapRows::new(function, output)))
        };
        self.operator(NodeDef::operator("map", "Map", Box::new(assemble)))
    }
}

impl<T: Data> Stream<T> {
    /// Like [`process`](Self::process), with a function that gets several records at once.
    #[doc(hidden)]
    pub fn process_bulk<U: Data>(
        &self,
        names: (&'static str, &str),
        function: impl Fn(Records<'_, T>, &mut ProcessContext<U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        self.process_bulk_with(names, |_| Ok(function))
    }

    /// Like [`process_bulk`](Self::process_bulk), with a function that gets all records of a call of the host at once.
    #[doc(hidden)]
    pub fn process_gathered<U: Data>(
        &self,
        (kind_name, name): (&'static str, &str),
        function: impl Fn(Records<'_, T>, &mut ProcessContext<U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        let assemble = |assembly: &mut Assembly<'_>| {
            let receiver = Box::new(ProcessBulk { function, context: process_context::<U>(assembly)? });
            let operator = Rc::new(RefCell::new(Gathering::<T> { held: Chunk::new(), receiver }));
            assembly.accept::<T>(0, Box::new(Rc::clone(&operator)))?;
            assembly.control(operator);
            Ok(())
        };
        self.operator(NodeDef::operator(kind_name, name, Box::new(assemble)))
    }

    /// Like [`process_bulk`](Self::process_bulk), with a function that `open` returns after declaring its states. They
    /// must be [`States::uncached`].
    #[doc(hidden)]
    pub fn process_bulk_with<U: Data, F: Fn(Records<'_, T>, &mut ProcessContext<U>) -> Result<()> + 'static>(
        &self,
        (kind_name, name): (&'static str, &str),
        open: impl FnOnce(&mut States) -> Result<F> + 'static,
    ) -> Stream<U> {
        self.operator(NodeDef::operator(
            kind_name,
            name,
            Box::new(|assembly| {
                let (function, _) = assembly.declare(None, open)?;
                let context = process_context(assembly)?;
                assembly.accept::<T>(0, Box::new(ProcessBulk { function, context }))
            }),
        ))
    }

    /// Like [`process_bulk_with`](Self::process_bulk_with), with a function that is told when its input ends.
    #[doc(hidden)]
    pub fn process_bulk_to_end<U: Data, F: BulkFunction<T, U>>(
        &self,
        (kind_name, name): (&'static str, &str),
        open: impl FnOnce(&mut States) -> Result<F> + 'static,
    ) -> Stream<U> {
        let assemble = |assembly: &mut Assembly<'_>| {
            let opened = Rc::new(assembly.declare(None, open)?.0);
            let shared = Rc::clone(&opened);
            let function =
                move |records: Records<'_, T>, context: &mut ProcessContext<U>| shared.process(records, context);
            let operator = Rc::new(RefCell::new(ProcessBulk { function, context: process_context(assembly)? }));
            assembly.accept::<T>(0, Box::new(Rc::clone(&operator)))?;

            let end = move || operator.borrow_mut().context.end(|context| opened.on_end(context));
            assembly.control(Rc::new(RefCell::new(Ending(end))));
            Ok(())
        };
        self.operator(NodeDef::operator(kind_name, name, Box::new(assemble)))
    }

    /// Adds a map, flat map or filter that is a link of a chain.
    #[doc(hidden)]
    pub fn link(&self, (kind_name, name): (&'static str, &str), link: Link, run: RunChain<T>) -> Self {
        let assemble = move |assembly: &mut Assembly<'_>| {
            let operator = Linked::new(link, run, assembly.collector()?, |_| {});
            assembly.accept::<T>(0, Box::new(operator))
        };
        self.operator(NodeDef::operator(kind_name, name, Box::new(assemble)))
    }

    /// Assigns timestamps in a link of a chain. Watermarks lag the latest timestamp by `delay_ms`.
    #[doc(hidden)]
    pub fn timestamps_link(&self, delay_ms: i64, idleness: Option<Duration>, link: Link, run: RunChain<T>) -> Self {
        let strategy = move || {
            let strategy = WatermarkStrategy::bounded_out_of_orderness(delay_ms, |_: &T| 0);
            match idleness {
                Some(idleness) => strategy.with_idleness(idleness),
                None => strategy,
            }
        };

        let assemble = move |assembly: &mut Assembly<'_>| {
            // It only generates the watermarks. The records pass it by.
            let watermarks = Watermarks::new(strategy(), assembly.label(), assembly.host(), Box::new(Nobody));
            let watermarks = Rc::new(RefCell::new(watermarks));
            assembly.control(Rc::clone(&watermarks) as Rc<RefCell<dyn Control>>);

            let observe = move |chained: &_| watermarks.borrow_mut().observe(chained);
            let operator = Linked::new(link, run, assembly.collector()?, observe);
            assembly.accept::<T>(0, Box::new(operator))
        };
        let stream = self.assign_timestamps_and_watermarks(strategy());
        stream.change("timestamps_link()", |node| node.operator = Some(Box::new(assemble)))
    }

    /// Like [`key_by_bulk`](Self::key_by_bulk), with a key selector that is also a link of a chain.
    #[doc(hidden)]
    pub fn key_by_link(&self, link: Link, select: impl Fn(&[T]) -> Result<Vec<T>> + 'static) -> KeyedStream<T, T> {
        self.keyed_through(false, linked_keyed_port(link, Rc::new(select)))
    }

    /// Like [`key_by`](Self::key_by), with a function that returns the keys of several records at once.
    #[doc(hidden)]
    pub fn key_by_bulk<K: Data>(&self, select: impl Fn(&[T]) -> Result<Vec<K>> + 'static) -> KeyedStream<K, T> {
        self.keyed_through(false, bulk_keyed_port(Rc::new(select)))
    }
}

impl<K: Data, T: Data> KeyedStream<K, T> {
    /// Like [`process`](Self::process), with a function that gets the records of a batch at once. Every subtask also
    /// gets all records of `broadcast`.
    #[doc(hidden)]
    pub fn process_bulk<F: KeyedBulkFunction<K, T>>(
        &self,
        (kind_name, name): (&'static str, &str),
        function: F,
        broadcast: Option<&Stream<T>>,
    ) -> Stream<F::Output> {
        let is_own_key = self.is_own_key;
        let has_broadcast = broadcast.is_some();
        let output: Stream<F::Output> = self.feed(NodeDef::operator(
            kind_name,
            name,
            Box::new(move |assembly| {
                let (states, context) = assembly.keyed::<K, F::Output, F::States>(|states| function.open(states))?;
                let label = assembly.label();
                let on_timer = on_timer::<K, T, F>;
                let on_end = function.has_end().then_some(on_end::<K, T, F> as _);
                let operator = KeyedOperator { label, function, states, context, on_timer, on_end };
                let operator = Rc::new(RefCell::new(operator));
                let control = BulkControl { operator: Rc::clone(&operator), record: PhantomData };
                assembly.control(Rc::new(RefCell::new(control)));
                let events = Vec::new();
                assembly.accept_keyed(0, Box::new(BulkInput { operator: Rc::clone(&operator), is_own_key, events }));
                if has_broadcast {
                    let input = BroadcastInput { operator, is_writable: Rc::default(), call: F::process_broadcast };
                    assembly.accept::<T>(1, Box::new(input))?;
                }
                Ok(())
            }),
        ));
        if let Some((broadcast, (node, _))) = broadcast.zip(output.single()) {
            broadcast.broadcast().feed(node, 1);
        }
        output
    }
}
