//! Connectors without their types of records, as the component's exports call them.
#![cfg_attr(not(target_arch = "wasm32"), allow(dead_code, reason = "only a component opens connectors by name"))]

use std::marker::PhantomData;

use super::context::ConnectorContext;
use super::sink::SinkWriter;
use super::source::{Polled, SourceReader};
use crate::error::{Error, Result};
use crate::format::{Decode, Encode};

type Factory<C> = Box<dyn Fn(&ConnectorContext) -> Result<Box<C>>>;
pub(crate) type Reader = dyn SourceReader<Record = Vec<u8>>;
pub(crate) type Writer = dyn SinkWriter<Record = Vec<u8>>;

/// The connectors of a component, by name.
#[derive(Default)]
pub(crate) struct Factories {
    sources: Vec<(String, Factory<Reader>)>,
    sinks: Vec<(String, Factory<Writer>)>,
}

impl Factories {
    pub fn len(&self) -> usize {
        self.sources.len() + self.sinks.len()
    }

    pub fn add_source<R: SourceReader, F: Encode<R::Record>>(
        &mut self,
        name: &str,
        open: impl Fn(&ConnectorContext) -> Result<R> + 'static,
    ) {
        let open: Factory<Reader> = Box::new(move |context| Ok(Box::new(Formatted(open(context)?, PhantomData::<F>))));
        self.sources.push((name.to_owned(), open));
    }

    pub fn add_sink<W: SinkWriter, F: Decode<W::Record>>(
        &mut self,
        name: &str,
        open: impl Fn(&ConnectorContext) -> Result<W> + 'static,
    ) {
        let open: Factory<Writer> = Box::new(move |context| Ok(Box::new(Formatted(open(context)?, PhantomData::<F>))));
        self.sinks.push((name.to_owned(), open));
    }

    pub fn open_source(&self, name: &str, context: &ConnectorContext) -> Result<Box<Reader>> {
        find(&self.sources, "source", name)?(context)
    }

    pub fn open_sink(&self, name: &str, context: &ConnectorContext) -> Result<Box<Writer>> {
        find(&self.sinks, "sink", name)?(context)
    }
}

fn find<'a, F>(factories: &'a [(String, F)], kind: &str, name: &str) -> Result<&'a F> {
    let found = factories.iter().find(|(known, _)| known == name);
    found.map(|(_, open)| open).ok_or_else(|| {
        let known: Vec<&str> = factories.iter().map(|(known, _)| known.as_str()).collect();
        Error::msg(format_args!("this component has no {kind} '{name}'; it has: {}", known.join(", ")))
    })
}

/// A connector whose records are converted from or to rows of the format `F`.
struct Formatted<C, F>(C, PhantomData<F>);

impl<R: SourceReader, F: Encode<R::Record>> SourceReader for Formatted<R, F> {
    type Record = Vec<u8>;

    fn splits(&mut self) -> Result<Vec<String>> {
        self.0.splits()
    }

    fn poll(&mut self, split: &str, offset: &str, bytes_max: usize) -> Result<Polled<Vec<u8>>> {
        let Polled { records, offset, status } = self.0.poll(split, offset, bytes_max)?;
        let row = |record| {
            let mut row = Vec::new();
            F::encode(record, &mut row).map(|()| row)
        };
        Ok(Polled { records: records.iter().map(row).collect::<Result<_>>()?, offset, status })
    }

    fn checkpointed(&mut self, split: &str, offset: &str) -> Result<()> {
        self.0.checkpointed(split, offset)
    }

    fn backlog(&mut self, split: &str, offset: &str) -> Result<Option<u64>> {
        self.0.backlog(split, offset)
    }

    fn tick(&mut self) -> Result<()> {
        self.0.tick()
    }
}

impl<W: SinkWriter, F: Decode<W::Record>> SinkWriter for Formatted<W, F> {
    type Record = Vec<u8>;

    fn write(&mut self, transaction: &str, rows: Vec<Vec<u8>>) -> Result<()> {
        let records: Result<_, _> = rows.iter().map(|row| F::decode(row)).collect();
        self.0.write(transaction, records.map_err(|error| Error::from(error).context("the sink cannot read a record"))?)
    }

    fn prepare(&mut self, transaction: &str) -> Result<String> {
        self.0.prepare(transaction)
    }

    fn commit(&mut self, transaction: &str, prepared: &str) -> Result<()> {
        self.0.commit(transaction, prepared)
    }

    fn recover(&mut self) -> Result<Vec<String>> {
        self.0.recover()
    }

    fn abort(&mut self, transaction: &str) -> Result<()> {
        self.0.abort(transaction)
    }

    fn tick(&mut self) -> Result<()> {
        self.0.tick()
    }
}
