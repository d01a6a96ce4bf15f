//! The ports of a node, through which records enter and leave it.

use std::any::{Any, TypeId};

use crate::graph::Format;

/// The main output of a node; side outputs follow.
pub(crate) const MAIN_OUTPUT: u32 = 0;

/// An input port of a node.
pub(crate) struct InputDef {
    /// The operator's input to which the records belong.
    pub input: u32,
    pub format: Format,
    /// An `InputFactory<T>`; `None` for keyed inputs, which the operator makes itself.
    pub factory: Option<Box<dyn Any>>,
}

/// The kind of a port, which distinguishes the ports of one output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PortKind {
    /// Records in a format.
    Plain(TypeId),
    /// Keyed records. The number identifies the `key_by` call.
    Keyed(u32),
}

/// An output port of a node.
pub(crate) struct PortDef {
    pub output: u32,
    pub kind: PortKind,
    /// A `PortFactory<T>`.
    pub factory: Box<dyn Any>,
}
