//! Operators without keys.

use std::any::TypeId;
use std::fmt::Display;
use std::marker::PhantomData;

use std::cell::RefCell;
use std::rc::Rc;

use super::Stream;
use super::connected::ConnectedStreams;
use super::keyed::KeyedStream;
use crate::chunk::Chunk;
use crate::collector::{Collector, OutputTag};
use crate::data::Data;
use crate::definition::{MAIN_OUTPUT, NodeDef};
use crate::error::Result;
use crate::format::{Decode, ForeignFormat};
use crate::graph::GuestCode;
use crate::operator::map_bytes::{MapBytes, RecordBuffer};
use crate::operator::process::{Process, ProcessContext};
use crate::operator::stateless::{Filter, FilterMap, FlatMap, Map, TryFlatMap, TryMap};
use crate::operator::watermarks::{WatermarkStrategy, Watermarks};
use crate::runtime::assembly::{Control, SideDef};
use crate::runtime::input::plain_input;
use crate::runtime::port::{OwnKeys, PortFactory, SelectKeys, WriteRow, keyed_port};

/// An operator of the host that looks up each record in an external system.
pub trait IntoOperator<T> {
    /// The type of the results.
    type Output: Data;

    /// Adds the operator after a stream.
    fn add_to(self, stream: &Stream<T>, name: &str) -> Stream<Self::Output>;
}

/// An operator of another component of the bundle.
pub struct Component {
    code: GuestCode,
}

impl Component {
    /// Names the component, as in the manifest.
    pub fn named(name: impl Into<String>) -> Self {
        Self { code: GuestCode { component: Some(name.into()), ..GuestCode::default() } }
    }

    /// Sets the function to run, if the component has several.
    #[must_use]
    pub fn function(mut self, function: impl Into<String>) -> Self {
        self.code.function = function.into();
        self
    }

    /// Sets the configuration, which the component gets unchanged.
    #[must_use]
    pub fn config(mut self, config: impl Into<String>) -> Self {
        self.code.config = config.into();
        self
    }
}

impl<T: Data> Stream<T> {
    /// Maps each record to one record.
    pub fn map<U: Data>(&self, function: impl Fn(T) -> U + 'static) -> Stream<U> {
        self.operator(NodeDef::operator(
            "map",
            "Map",
            Box::new(|assembly| {
                let output = assembly.output::<U>()?;
                let label = assembly.label();
                assembly.accept::<T>(0, Box::new(Map { function, label, output, mapped: Chunk::new() }))
            }),
        ))
    }

    /// Maps each record to one record; an error fails the application.
    pub fn try_map<U: Data, E: Display + 'static>(&self, function: impl Fn(T) -> Result<U, E> + 'static) -> Stream<U> {
        self.operator(NodeDef::operator(
            "map",
            "Map",
            Box::new(|assembly| {
                let output = assembly.collector::<U>()?;
                assembly.accept::<T>(0, Box::new(TryMap { function, output, error: PhantomData }))
            }),
        ))
    }

    /// Keeps the records for which the function returns `true`.
    pub fn filter(&self, function: impl Fn(&T) -> bool + 'static) -> Self {
        self.operator(NodeDef::operator(
            "filter",
            "Filter",
            Box::new(|assembly| {
                let output = assembly.output::<T>()?;
                let label = assembly.label();
                assembly.accept::<T>(0, Box::new(Filter { function, label, output, kept: Chunk::new() }))
            }),
        ))
    }

    /// Maps each record to one record or none. The function borrows the record: parts that it does not use are not
    /// copied, even if others read the same stream.
    pub fn filter_map<U: Data>(&self, function: impl Fn(&T) -> Option<U> + 'static) -> Stream<U> {
        self.operator(NodeDef::operator(
            "filter-map",
            "Filter Map",
            Box::new(|assembly| {
                let output = assembly.output::<U>()?;
                let label = assembly.label();
                assembly.accept::<T>(0, Box::new(FilterMap { function, label, output, mapped: Chunk::new() }))
            }),
        ))
    }

    /// Maps each record to any number of records.
    pub fn flat_map<U: Data>(&self, function: impl Fn(T, &mut Collector<U>) + 'static) -> Stream<U> {
        self.operator(NodeDef::operator(
            "flat-map",
            "Flat Map",
            Box::new(|assembly| {
                let output = assembly.collector::<U>()?;
                assembly.accept::<T>(0, Box::new(FlatMap { function, output }))
            }),
        ))
    }

    /// Maps each record to any number of records; an error fails the application.
    pub fn try_flat_map<U: Data, E: Display + 'static>(
        &self,
        function: impl Fn(T, &mut Collector<U>) -> Result<(), E> + 'static,
    ) -> Stream<U> {
        self.operator(NodeDef::operator(
            "flat-map",
            "Flat Map",
            Box::new(|assembly| {
                let output = assembly.collector::<U>()?;
                assembly.accept::<T>(0, Box::new(TryFlatMap { function, output, error: PhantomData }))
            }),
        ))
    }

    /// Maps each record to any number of records, with timestamps and side outputs; an error fails the application.
    pub fn process<U: Data>(&self, function: impl Fn(T, &mut ProcessContext<U>) -> Result<()> + 'static) -> Stream<U> {
        self.operator(NodeDef::operator(
            "process",
            "Process",
            Box::new(|assembly| {
                let output = assembly.collector::<U>()?;
                let sides = assembly.side_outputs()?;
                let context =
                    ProcessContext { output, sides, host: assembly.host(), accumulators: assembly.accumulators() };
                assembly.accept::<T>(0, Box::new(Process { function, context }))
            }),
        ))
    }

    /// Returns the records that the operator emits with this tag.
    pub fn side_output<S: Data>(&self, tag: &OutputTag<S>) -> Stream<S> {
        let definition = &mut *self.definition.borrow_mut();
        let Some((node, MAIN_OUTPUT)) = self.single() else {
            definition.errors.push("side_output() has to follow an operator directly".to_owned());
            return Stream { definition: Rc::clone(&self.definition), upstreams: Vec::new() };
        };
        let sides = &mut definition.nodes[node as usize].sides;
        let known = sides.iter().position(|side| side.tag == tag.name);
        let side = known.unwrap_or_else(|| {
            sides.push(SideDef {
                tag: tag.name.clone(),
                record: TypeId::of::<S>(),
                connect: |assembly, output| assembly.side_output::<S>(output),
            });
            sides.len() - 1
        });
        if sides[side].record != TypeId::of::<S>() {
            definition.errors.push(format!("side output '{}' is read as two types", tag.name));
        }
        Stream::of_output(&self.definition, node, MAIN_OUTPUT + 1 + side as u32)
    }

    /// Assigns timestamps to the records, and generates watermarks.
    pub fn assign_timestamps_and_watermarks(&self, strategy: WatermarkStrategy<T>) -> Self {
        let idle_timeout_ms = strategy.idle_timeout_ms;
        let alignment = strategy.alignment.clone();
        let is_periodic = strategy.is_periodic();
        let mut node = NodeDef::operator(
            "watermarks",
            "Timestamps/Watermarks",
            Box::new(|assembly| {
                let label = assembly.label();
                let host = assembly.host();
                let output = assembly.output::<T>()?;
                let operator = Rc::new(RefCell::new(Watermarks::new(strategy, label, host, output)));
                assembly.control(Rc::clone(&operator) as Rc<RefCell<dyn Control>>);
                assembly.accept::<T>(0, Box::new(operator))
            }),
        );
        node.generates_watermarks = true;
        node.periodic_watermarks = is_periodic;
        node.idle_timeout_ms = idle_timeout_ms;
        node.alignment = alignment;
        self.operator(node)
    }

    /// Merges the records of both streams.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        let mut all = self.clone();
        all.upstreams.extend(other.upstreams.iter().cloned());
        all
    }

    /// Connects two streams to an operator with two inputs.
    pub fn connect<B: Data>(&self, other: &Stream<B>) -> ConnectedStreams<T, B> {
        ConnectedStreams { first: self.clone(), second: other.clone() }
    }

    /// Gives each record a key: records with the same key go to the same subtask.
    pub fn key_by<K: Data>(&self, select: impl Fn(&T) -> K + 'static) -> KeyedStream<K, T> {
        self.keyed(false, SelectKeys(select))
    }

    /// Makes each record its own key. This sends the record once, whereas `key_by(Clone::clone)` sends it twice.
    pub fn key_by_self(&self) -> KeyedStream<T, T> {
        self.keyed(true, OwnKeys)
    }

    fn keyed<K: Data>(&self, is_own_key: bool, write: impl WriteRow<T>) -> KeyedStream<K, T> {
        self.keyed_through(is_own_key, keyed_port(write))
    }

    /// Returns a keyed stream whose keys are written by the port from `factory`.
    pub(super) fn keyed_through<K: Data>(&self, is_own_key: bool, factory: PortFactory<T>) -> KeyedStream<K, T> {
        let stream = self.owned();
        let definition = &mut *self.definition.borrow_mut();
        definition.selectors += 1;
        KeyedStream { stream, selector: definition.selectors, factory, is_own_key, key: PhantomData }
    }

    /// Looks up each record in an external system, many at a time: Flink's `AsyncDataStream`.
    pub fn async_lookup<O: IntoOperator<T>>(&self, operator: O, name: &str) -> Stream<O::Output> {
        operator.add_to(self, name)
    }

    /// Sends the records through an operator of another component, perhaps in another language.
    pub fn via<F: ForeignFormat<T>>(&self, component: Component, format: F) -> Stream<F::Output> {
        // Only the format's type matters.
        let _ = format;
        let name = match component.code.function.as_str() {
            "" => component.code.component.clone().unwrap_or_default(),
            function => function.to_owned(),
        };
        let node = self.definition.borrow_mut().add_node(NodeDef::foreign(component.code, &name));
        self.feed_outside::<F>(node);
        let format = <F as Decode<F::Output>>::FORMAT;
        Stream::of_outside(&self.definition, node, format, plain_input::<F::Output, F>)
    }
}

impl Stream<Vec<u8>> {
    /// Maps each record to one record, whose bytes the function appends to a buffer; an error fails the application.
    ///
    /// Directly between a source and a sink of bytes this is faster than [`map`](Self::map), because the function reads
    /// from the incoming batch and writes into the outgoing one.
    ///
    /// ```
    /// use millrace::prelude::*;
    ///
    /// # fn build(env: &Environment) {
    /// env.from_source(KafkaSource::bytes("kafka:9092", ["payments"]), "payments")
    ///     .map_bytes(|value, masked| {
    ///         masked.extend(value.iter().map(|byte| if byte.is_ascii_digit() { b'#' } else { *byte }));
    ///         Ok(())
    ///     })
    ///     .sink_to(KafkaSink::bytes("kafka:9092", "masked"), "masked");
    /// # }
    /// ```
    pub fn map_bytes(&self, function: impl Fn(&[u8], &mut RecordBuffer<'_>) -> Result<()> + 'static) -> Self {
        self.operator(NodeDef::operator(
            "map",
            "Map",
            Box::new(|assembly| {
                let output = assembly.collector()?;
                assembly.accept::<Vec<u8>>(0, Box::new(MapBytes::new(function, output)))
            }),
        ))
    }
}
