//! Operators whose functions get many records at once. `sdk/core` calls the functions of other languages through them.

use std::cell::RefCell;
use std::rc::Rc;

use super::Stream;
use super::keyed::KeyedStream;
use crate::data::Data;
use crate::definition::NodeDef;
use crate::error::Result;
use crate::operator::broadcast::BroadcastInput;
use crate::operator::bulk::{ProcessBulk, Records};
use crate::operator::keyed::KeyedOperator;
use crate::operator::keyed::bulk::{BulkInput, KeyedBulkFunction, on_timer};
use crate::operator::process::ProcessContext;
use crate::runtime::assembly::Control;
use crate::runtime::port::bulk::bulk_keyed_port;
use crate::state::States;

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
                let output = assembly.collector::<U>()?;
                let sides = assembly.side_outputs()?;
                let context =
                    ProcessContext { output, sides, host: assembly.host(), accumulators: assembly.accumulators() };
                assembly.accept::<T>(0, Box::new(ProcessBulk { function, context }))
            }),
        ))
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
                let operator = Rc::new(RefCell::new(KeyedOperator { label, function, states, context, on_timer }));
                assembly.control(Rc::clone(&operator) as Rc<RefCell<dyn Control>>);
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
