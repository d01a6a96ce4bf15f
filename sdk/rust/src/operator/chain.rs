//! Operators that are links of a chain (`runtime/link.rs`), and the outputs of an operator that runs a chain.

use std::rc::Rc;

use super::KeyedContext;
use super::broadcast::BroadcastContext;
use super::bulk::Records;
use super::process::ProcessContext;
use crate::batch::NO_TIMESTAMP;
use crate::chunk::Chunk;
use crate::collector::{Collector, OutputTag, SideOutputs};
use crate::data::Data;
use crate::error::{Error, Result};
use crate::runtime::current::Label;
use crate::runtime::link::{Chained, Link, Links};
use crate::runtime::receiver::{BoxReceiver, Receiver};

/// Passes records through the first link of the outputs, and through any number of those that follow.
pub type RunChain<T> = Box<dyn Fn(Records<'_, T>, &mut Outputs<'_, T>) -> Result<()>>;

/// The main output and the side outputs of an operator.
pub struct Outputs<'a, T> {
    main: &'a mut Collector<T>,
    sides: &'a mut SideOutputs,
}

impl<T: Data> Outputs<'_, T> {
    fn named_links(&self) -> Links {
        let mut links = Links::new();
        self.main.links(&mut links);
        links
    }

    /// Returns the links that follow the main output. They end at a stream with several readers and at the instance's
    /// edge, and may differ between two calls of the host.
    pub fn links(&self) -> impl Iterator<Item = Link> + use<T> {
        self.named_links().into_iter().map(|(link, _)| link)
    }

    /// Emits a record that has passed through no links.
    pub fn collect(&mut self, record: T, timestamp_ms: Option<i64>) {
        self.main.collect_at(record, timestamp_ms.unwrap_or(NO_TIMESTAMP));
    }

    /// Emits records that have passed through the first `count` links.
    pub fn collect_chained(&mut self, count: usize, chained: Chained<T>) {
        self.main.collect_chained(count, chained);
    }

    /// Emits a record to a side output.
    pub fn side(&mut self, tag: &OutputTag<T>, record: T, timestamp_ms: Option<i64>) {
        if let Err(error) = self.sides.push(tag, record, timestamp_ms.unwrap_or(NO_TIMESTAMP)) {
            self.main.fail(error);
        }
        self.main.label().enter();
    }

    /// Fails the current call in the name of the operator of a link.
    pub fn blame(&mut self, link: usize, error: &Error) {
        if let Some((_, name)) = self.named_links().into_iter().nth(link) {
            let label = Label { name, node: self.main.label().node };
            self.main.fail(label.error(error));
        }
    }
}

impl<U> ProcessContext<U> {
    /// Returns the operator's outputs.
    #[doc(hidden)]
    pub fn outputs(&mut self) -> Outputs<'_, U> {
        Outputs { main: &mut self.output, sides: &mut self.sides }
    }
}

impl<K, U> KeyedContext<K, U> {
    /// Returns the operator's outputs.
    #[doc(hidden)]
    pub fn outputs(&mut self) -> Outputs<'_, U> {
        Outputs { main: &mut self.output, sides: &mut self.sides }
    }
}

impl<K, U> BroadcastContext<'_, K, U> {
    /// Returns the operator's outputs.
    #[doc(hidden)]
    pub fn outputs(&mut self) -> Outputs<'_, U> {
        self.context.outputs()
    }
}

/// An operator that is a link. It starts a chain for the records that no earlier operator has run it for.
pub(crate) struct Linked<T> {
    run: RunChain<T>,
    /// Its receiver is the operator's [`OwnLink`].
    chain: Collector<T>,
}

impl<T: Data> Linked<T> {
    /// `observe` sees the result of each call of a chain that includes this link.
    pub fn new(link: Link, run: RunChain<T>, output: Collector<T>, observe: impl Fn(&Chained<T>) + 'static) -> Self {
        let label = output.label().clone();
        let own: BoxReceiver<T> = Box::new(OwnLink { link, output, observe });
        Self { run, chain: Collector::new(own, label) }
    }
}

impl<T: Data> Receiver<T> for Linked<T> {
    fn push(&mut self, chunk: &mut Chunk<T>) -> Result<()> {
        self.push_shared(chunk)?;
        chunk.clear();
        Ok(())
    }

    fn push_shared(&mut self, chunk: &Chunk<T>) -> Result<()> {
        self.chain.label().enter();
        let records = Records { values: chunk.values(), times: chunk.times() };
        let done = (self.run)(records, &mut Outputs { main: &mut self.chain, sides: &mut SideOutputs::default() });

        // A failure downstream takes precedence over the function's own error.
        self.chain.check()?;
        done.map_err(|error| self.chain.label().error(error))
    }

    fn links(&self, links: &mut Links) {
        self.chain.links(links);
    }

    fn push_chained(&mut self, count: usize, chained: Chained<T>) -> Result<()> {
        self.chain.collect_chained(count, chained);
        self.chain.check()
    }
}

/// What remains for an operator to do after its function has run.
struct OwnLink<T, F> {
    link: Link,
    output: Collector<T>,
    observe: F,
}

impl<T, F: Fn(&Chained<T>)> Receiver<T> for OwnLink<T, F> {
    fn push(&mut self, _: &mut Chunk<T>) -> Result<()> {
        Err(self.output.label().error("a bug in the SDK, please report it: the operator's function has not run"))
    }

    fn links(&self, links: &mut Links) {
        links.push((self.link, Rc::clone(&self.output.label().name)));
        self.output.links(links);
    }

    fn push_chained(&mut self, count: usize, chained: Chained<T>) -> Result<()> {
        (self.observe)(&chained);
        self.output.collect_chained(count - 1, chained);
        self.output.check()
    }
}
