//! Connectors of the host, by their names and options.

use std::any::TypeId;
use std::borrow::Cow;
use std::marker::PhantomData;
use std::rc::Rc;

use serde_json::{Map, Value, json};

use super::decoding::{check_json_only_once, decode_at_source};
use crate::data::Data;
use crate::definition::NodeDef;
use crate::environment::{Environment, IntoSource};
use crate::format::{Decode, Encode, Json, is_raw};
use crate::graph::NativeConnector;
use crate::runtime::input::plain_input;
use crate::stream::{IntoSink, SinkHandle, Stream};

/// A source of the host. `D` is the format of its records: [`Raw`](crate::Raw), [`Json`](crate::Json) or
/// [`CsvFields`](crate::CsvFields).
pub struct NativeSource<T, D> {
    connector: Cow<'static, str>,
    options: Map<String, Value>,
    types: PhantomData<fn() -> (T, D)>,
}

/// A sink of the host. `E` is the format in which it gets its records.
pub struct NativeSink<E> {
    connector: Cow<'static, str>,
    options: Map<String, Value>,
    format: PhantomData<E>,
}

/// An operator of the host. `E` is the format in which it gets its records.
#[must_use]
pub struct NativeOperator<E> {
    connector: Cow<'static, str>,
    options: Map<String, Value>,
    format: PhantomData<E>,
}

/// Describes the connector to the host, with its options as JSON.
fn connector(name: &str, options: Map<String, Value>) -> NativeConnector {
    NativeConnector { connector: name.to_owned(), options: Value::Object(options).to_string() }
}

/// Sets a property of the service. Properties are stored as a nested table in the options.
fn set_property(options: &mut Map<String, Value>, name: &str, value: Value) {
    let properties = options.entry("properties").or_insert_with(|| Value::Object(Map::new()));
    if let Value::Object(properties) = properties {
        properties.insert(name.to_owned(), value);
    }
}

impl<T: Data, D: Decode<T>> NativeSource<T, D> {
    /// Creates a source with the connector of this name. [`option`](Self::option) sets its options.
    pub fn new(connector: impl Into<Cow<'static, str>>) -> Self {
        Self { connector: connector.into(), options: Map::new(), types: PhantomData }
    }

    /// Sets an option of the connector.
    #[must_use]
    pub fn option(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.options.insert(name.to_owned(), value.into());
        self
    }

    /// Sets a property of the service that the connector uses, such as Kafka's `group.id`.
    #[must_use]
    pub fn property(mut self, name: &str, value: impl Into<Value>) -> Self {
        set_property(&mut self.options, name, value.into());
        self
    }

    /// Makes a Kafka source write records that cannot be decoded to this topic, and go on.
    #[must_use]
    pub fn dead_letters(self, topic: impl Into<String>) -> Self {
        self.option("undecodable", json!({ "topic": topic.into() }))
    }
}

impl<T: Data, D: Decode<T>> IntoSource for NativeSource<T, D> {
    type Record = T;

    fn add_to(self, env: &Environment, name: &str) -> Stream<T> {
        let node = NodeDef::native_source(connector(&self.connector, self.options), name);
        let node = env.definition.borrow_mut().add_node(node);
        let takes_any_record = is_raw::<D>() && TypeId::of::<T>() == TypeId::of::<Vec<u8>>();
        // Other sources can neither tell where a row came from, nor skip it.
        if matches!(&*self.connector, "kafka" | "mqtt" | "nats") && !takes_any_record {
            env.definition.borrow_mut().completions.push((node, decode_at_source::<T, D>));
        }
        if self.connector == "file" && TypeId::of::<D>() == TypeId::of::<Json<T>>() {
            env.definition.borrow_mut().completions.push((node, check_json_only_once));
        }
        Stream::of_outside(&env.definition, node, D::FORMAT, plain_input::<T, D>)
    }
}

impl<E> NativeSink<E> {
    /// Creates a sink with the connector of this name. [`option`](Self::option) sets its options.
    pub fn new(connector: impl Into<Cow<'static, str>>) -> Self {
        Self { connector: connector.into(), options: Map::new(), format: PhantomData }
    }

    /// Sets an option of the connector.
    #[must_use]
    pub fn option(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.options.insert(name.to_owned(), value.into());
        self
    }

    /// Sets a property of the service that the connector uses, such as Kafka's `group.id`.
    #[must_use]
    pub fn property(mut self, name: &str, value: impl Into<Value>) -> Self {
        set_property(&mut self.options, name, value.into());
        self
    }
}

impl<T: Data, E: Encode<T>> IntoSink<T> for NativeSink<E> {
    fn add_to(self, stream: &Stream<T>, name: &str) -> SinkHandle {
        let node = NodeDef::native_sink(connector(&self.connector, self.options), name);
        let node = stream.definition.borrow_mut().add_node(node);
        stream.feed_outside::<E>(node);
        SinkHandle::new(Rc::clone(&stream.definition), node)
    }
}

impl<E> NativeOperator<E> {
    /// Creates an operator with the connector of this name. [`option`](Self::option) sets its options.
    pub fn new(connector: impl Into<Cow<'static, str>>) -> Self {
        Self { connector: connector.into(), options: Map::new(), format: PhantomData }
    }

    /// Sets an option of the connector.
    pub fn option(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.options.insert(name.to_owned(), value.into());
        self
    }

    /// Returns the same operator for records of another format.
    pub(super) fn of<F>(self) -> NativeOperator<F> {
        NativeOperator { connector: self.connector, options: self.options, format: PhantomData }
    }

    /// Adds the operator after a stream; `D` is the format of its results.
    pub fn add_to<T: Data, U: Data, D: Decode<U>>(self, stream: &Stream<T>, name: &str) -> Stream<U>
    where
        E: Encode<T>,
    {
        let node = NodeDef::native_operator(connector(&self.connector, self.options), name);
        let node = stream.definition.borrow_mut().add_node(node);
        stream.feed_outside::<E>(node);
        Stream::of_outside(&stream.definition, node, D::FORMAT, plain_input::<U, D>)
    }
}
