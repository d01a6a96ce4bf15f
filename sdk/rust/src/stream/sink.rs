//! Sinks, in which streams end.

use std::cell::RefCell;
use std::rc::Rc;

use super::Stream;
use crate::data::Data;
use crate::definition::{Definition, NodeDef};
use crate::graph::Chaining;

/// A sink for records of type `T`.
pub trait IntoSink<T> {
    /// Adds the sink after a stream.
    fn add_to(self, stream: &Stream<T>, name: &str) -> SinkHandle;
}

/// A handle for configuring a sink after it was added.
pub struct SinkHandle {
    definition: Rc<RefCell<Definition>>,
    node: u32,
}

impl<T: Data> Stream<T> {
    /// Writes the records to a sink.
    pub fn sink_to<S: IntoSink<T>>(&self, sink: S, name: &str) -> SinkHandle {
        sink.add_to(self, name)
    }
}

impl SinkHandle {
    pub(crate) fn new(definition: Rc<RefCell<Definition>>, node: u32) -> Self {
        Self { definition, node }
    }

    fn change(self, change: impl FnOnce(&mut NodeDef)) -> Self {
        change(&mut self.definition.borrow_mut().nodes[self.node as usize]);
        self
    }

    /// Sets the ID by which later versions of the application find the sink. Unique in the application.
    pub fn uid(self, uid: impl Into<String>) -> Self {
        self.change(|node| node.uid = Some(uid.into()))
    }

    /// Sets the sink's display name.
    pub fn name(self, name: impl Into<String>) -> Self {
        self.change(|node| node.name = name.into())
    }

    /// Sets the number of the sink's subtasks.
    pub fn set_parallelism(self, parallelism: u32) -> Self {
        self.change(|node| node.parallelism = Some(parallelism))
    }

    /// Sets the slot sharing group: sinks and operators of different groups never share a slot.
    pub fn slot_sharing_group(self, group: impl Into<String>) -> Self {
        self.change(|node| node.slot_sharing_group = Some(group.into()))
    }

    /// Never chains the sink with operators.
    pub fn disable_chaining(self) -> Self {
        self.change(|node| node.chaining = Chaining::Never)
    }
}
