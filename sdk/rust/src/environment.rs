//! The entry point of a builder: Flink's `StreamExecutionEnvironment`.

use std::cell::RefCell;
use std::rc::Rc;

use crate::data::Data;
use crate::definition::Definition;
use crate::error::Result;
use crate::format::{Decode, Encode};
use crate::offered::Offered;
use crate::stream::Stream;

/// The entry point for building an application: adds its sources.
pub struct Environment {
    pub(crate) definition: Rc<RefCell<Definition>>,
    /// Operators for other components.
    offered: RefCell<Vec<Offered>>,
}

/// A source of a stream: a connector of the host, or a [`Source`](crate::Source) of the application.
pub trait IntoSource {
    /// The type of the source's records.
    type Record: Data;

    /// Adds the source to an application.
    fn add_to(self, env: &Environment, name: &str) -> Stream<Self::Record>;
}

impl Environment {
    pub(crate) fn new(definition: Rc<RefCell<Definition>>) -> Self {
        Self { definition, offered: RefCell::default() }
    }

    pub(crate) fn into_offered(self) -> Vec<Offered> {
        self.offered.into_inner()
    }

    /// Sets the name of the application.
    pub fn name(&self, name: impl Into<String>) {
        self.definition.borrow_mut().name = Some(name.into());
    }

    /// Returns the default parallelism of operators.
    pub fn parallelism(&self) -> u32 {
        self.definition.borrow().parallelism
    }

    /// Adds a source and returns the stream of its records.
    pub fn from_source<S: IntoSource>(&self, source: S, name: &str) -> Stream<S::Record> {
        source.add_to(self, name)
    }

    /// Offers an operator to the other components of a bundle, which send records through it by [`Stream::via`].
    /// `build` gets their records and returns the stream that is sent back.
    ///
    /// A component that other components use cannot read sources of its own: it does not know which arguments are meant
    /// for it.
    ///
    /// ```
    /// # use millrace::prelude::*;
    /// fn operators(env: &Environment, _args: &Args) -> Result<()> {
    ///     env.operator("upper", Raw, |lines: &Stream<String>| Ok(lines.map(|line| line.to_uppercase())))
    /// }
    /// ```
    pub fn operator<T: Data, U: Data, F: Decode<T> + Encode<U>>(
        &self,
        name: &str,
        format: F,
        build: impl FnOnce(&Stream<T>) -> Result<Stream<U>>,
    ) -> Result<()> {
        // Only the format's type matters.
        let _ = format;
        let offered = Offered::build::<T, U, F>(name, build)?;
        self.offered.borrow_mut().push(offered);
        Ok(())
    }
}
