//! Keeps a changelog consistent while the host skips failed records (`docs/decisions/078-failed-records.md`).
//!
//! The host skips whole records, but a change has an old and a new row, and may produce many more. So a node that takes
//! changes leaves out only the rows that fail, as a filter would. A row that fails when it is inserted fails again when
//! it is deleted. [`FailedRow`] covers the changes that lack their old row.

use std::rc::Rc;

use millrace::host::Host;
use millrace::raw::RawContext;
use millrace::{Error, Result};
use sql_scalar::Value;

/// Positions with a special meaning in a report of a rejected row (`sdk/CONTRACT.md`).
const PART_OF_CALL: u32 = u32::MAX;
const REQUIRED_RECORD: u32 = u32::MAX - 1;

/// What a step does with a skipped row.
#[derive(Clone)]
pub enum FailedRow {
    LeftOut,
    /// It becomes a delete. Everything after the step has to find rows by their key alone.
    Deleted,
    /// A delete is kept if these columns are blank, because it then stands for a row with other values.
    DeletedIfBlank(Vec<usize>),
}

/// Debezium fills the columns that an old row lacks with null, or with their type's zero.
pub(crate) fn is_blank(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) | Value::Int(0) | Value::Timestamp(0, 0) => true,
        Value::Float(number) => *number == 0.0,
        Value::Str(text) => text.is_empty(),
        Value::Bytes(bytes) => bytes.is_empty(),
        _ => false,
    }
}

#[derive(Clone)]
pub(crate) struct Skipper {
    host: Rc<dyn Host>,
    node: u32,
    takes_changes: bool,
}

impl Skipper {
    pub fn new(context: &RawContext<'_>, takes_changes: bool) -> Self {
        Self { host: Rc::clone(&context.host), node: context.node, takes_changes }
    }

    /// Returns whether the node takes changes, and the host is repeating a failed call to decide what to skip.
    pub fn is_active(&self) -> bool {
        self.takes_changes && self.host.defers_rows()
    }

    /// Returns the error of a row, unless the host has listed it and lets the node continue without that row.
    #[cold]
    pub fn leave_out(&self, error: Error) -> Result<()> {
        if self.is_active() && self.host.reject(self.node, PART_OF_CALL, &error.to_string()) {
            return Ok(());
        }
        Err(error)
    }

    /// Forbids the host to skip the current record as a whole, because the rows that it retracts would stay.
    pub fn require_record(&self) {
        if self.is_active() {
            self.host.reject(self.node, REQUIRED_RECORD, "a change that retracts rows has failed");
        }
    }
}
