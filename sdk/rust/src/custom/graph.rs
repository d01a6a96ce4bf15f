//! Adds an application's own connectors to its graph, or offers them to other components.

use std::marker::PhantomData;
use std::time::Duration;

use super::context::ConnectorContext;
use super::sink::SinkWriter;
use super::source::SourceReader;
use crate::connector::{NativeSink, NativeSource};
use crate::data::Data;
use crate::definition::Definition;
use crate::environment::{Environment, IntoSource};
use crate::error::Result;
use crate::format::{Decode, Encode};
use crate::stream::{IntoSink, SinkHandle, Stream};

/// The host's connector that runs those of components.
pub const CONNECTOR: &str = "guest";

type Open<C> = Box<dyn Fn(&ConnectorContext) -> Result<C>>;

/// A source that the application implements. Its records reach the operators in the format `F`.
#[must_use]
pub struct CustomSource<R, F> {
    open: Open<R>,
    secrets: Vec<String>,
    is_bounded: bool,
    discovery_interval: Option<Duration>,
    format: PhantomData<F>,
}

/// A sink that the application implements. Records reach it in the format `F`.
#[must_use]
pub struct CustomSink<W, F> {
    open: Open<W>,
    secrets: Vec<String>,
    format: PhantomData<F>,
}

/// Every instance runs the builder, so it finds a connector by its position.
fn next_name(definition: &Definition) -> String {
    format!("#{}", definition.connectors.len())
}

impl<R: SourceReader, F: Encode<R::Record> + Decode<R::Record>> CustomSource<R, F> {
    /// Creates a source with the format [`Raw`](crate::Raw) or [`Json`](crate::Json). `open` creates its readers.
    pub fn new(_format: F, open: impl Fn(&ConnectorContext) -> Result<R> + 'static) -> Self {
        let open = Box::new(open);
        Self { open, secrets: Vec::new(), is_bounded: false, discovery_interval: None, format: PhantomData }
    }

    /// Lets the source read a secret.
    pub fn secret(mut self, name: impl Into<String>) -> Self {
        self.secrets.push(name.into());
        self
    }

    /// Declares that all splits end, so a subtask need not read them side by side.
    pub fn bounded(self) -> Self {
        Self { is_bounded: true, ..self }
    }

    /// Asks the source for new splits at this interval.
    pub fn discovery_interval(self, interval: Duration) -> Self {
        Self { discovery_interval: Some(interval), ..self }
    }
}

impl<R: SourceReader<Record: Data>, F: Encode<R::Record> + Decode<R::Record>> IntoSource for CustomSource<R, F> {
    type Record = R::Record;

    fn add_to(self, env: &Environment, name: &str) -> Stream<R::Record> {
        let own = next_name(&env.definition.borrow());
        env.definition.borrow_mut().connectors.add_source::<R, F>(&own, self.open);
        let interval_ms = self.discovery_interval.map(|interval| interval.as_millis() as u64);
        let source = NativeSource::<R::Record, F>::new(CONNECTOR).option("name", own).option("secrets", self.secrets);
        source.option("bounded", self.is_bounded).option("discovery-interval", interval_ms).add_to(env, name)
    }
}

impl<W: SinkWriter, F: Encode<W::Record> + Decode<W::Record>> CustomSink<W, F> {
    /// Creates a sink with the format [`Raw`](crate::Raw) or [`Json`](crate::Json). `open` creates its writers.
    pub fn new(_format: F, open: impl Fn(&ConnectorContext) -> Result<W> + 'static) -> Self {
        Self { open: Box::new(open), secrets: Vec::new(), format: PhantomData }
    }

    /// Lets the sink read a secret.
    pub fn secret(mut self, name: impl Into<String>) -> Self {
        self.secrets.push(name.into());
        self
    }
}

impl<T: Data, W: SinkWriter<Record = T>, F: Encode<T> + Decode<T>> IntoSink<T> for CustomSink<W, F> {
    fn add_to(self, stream: &Stream<T>, name: &str) -> SinkHandle {
        let own = next_name(&stream.definition.borrow());
        stream.definition.borrow_mut().connectors.add_sink::<W, F>(&own, self.open);
        NativeSink::<F>::new(CONNECTOR).option("name", own).option("secrets", self.secrets).add_to(stream, name)
    }
}

impl Environment {
    /// Offers a source to the other components of a bundle, which use it by the connector `guest`.
    pub fn offer_source<R: SourceReader, F: Encode<R::Record>>(
        &self,
        name: &str,
        _format: F,
        open: impl Fn(&ConnectorContext) -> Result<R> + 'static,
    ) {
        self.definition.borrow_mut().connectors.add_source::<R, F>(name, open);
    }

    /// Offers a sink to the other components of a bundle, which use it by the connector `guest`.
    pub fn offer_sink<W: SinkWriter, F: Decode<W::Record>>(
        &self,
        name: &str,
        _format: F,
        open: impl Fn(&ConnectorContext) -> Result<W> + 'static,
    ) {
        self.definition.borrow_mut().connectors.add_sink::<W, F>(name, open);
    }
}
