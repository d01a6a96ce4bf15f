//! The command line, in scripts and on a terminal.

pub(crate) mod commands;
mod notices;
mod printed;
pub(crate) mod terminal;
mod top;
