//! A part: changes that are stored and applied together.

use std::collections::HashMap;

use millrace_connector_api::ConnectorError;
use serde::{Deserialize, Serialize};

use super::statement::{Action, Statement};
use super::target::Target;

/// The size at which a part is complete, in bytes.
const PART_BYTES: usize = 1024 * 1024;

/// The number of statements at which a part is complete. The server keeps a plan for each.
const STATEMENTS_MAX: usize = 200;

/// What a change costs besides its values, in bytes.
const CHANGE_BYTES: usize = 32;

const UNREADABLE: ConnectorError = ConnectorError::BadCommittable { connector: "postgres" };

/// The staging table stores this, so add new forms only at the end.
#[derive(Serialize, Deserialize)]
enum Stored<P> {
    V1(P),
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Part {
    pub statements: Vec<Statement>,
    pub changes: Vec<Change>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Change {
    /// A position in [`Part::statements`].
    pub statement: usize,
    pub values: Vec<Option<String>>,
}

impl Part {
    pub fn encode(&self) -> Result<Vec<u8>, ConnectorError> {
        postcard::to_stdvec(&Stored::V1(self)).map_err(|_| UNREADABLE)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        let Stored::<Self>::V1(part) = postcard::from_bytes(bytes).map_err(|_| UNREADABLE)?;
        if part.changes.iter().all(|change| change.statement < part.statements.len()) {
            Ok(part)
        } else {
            Err(UNREADABLE)
        }
    }
}

/// A change of a row, before it is part of a part.
pub struct NewChange {
    pub action: Action<usize>,
    pub values: Vec<Option<String>>,
    /// The key of an upsert.
    pub key: Option<Vec<Option<String>>>,
}

#[derive(Default)]
pub struct PartBuilder {
    statements: Vec<Statement>,
    /// `None` where an upsert was replaced.
    changes: Vec<Option<Change>>,
    /// The position of each statement, by the table's id and the action.
    positions: HashMap<(u32, Action<usize>), usize>,
    /// For each table of the part, the position of each key's last upsert since the last change of another kind.
    upserts: HashMap<u32, HashMap<Vec<Option<String>>, usize>>,
    bytes: usize,
}

impl PartBuilder {
    /// Adds a change. An upsert replaces an earlier one where that has the same result: each further version of a row
    /// within one transaction makes the next change of it slower.
    pub fn push(&mut self, target: &Target, NewChange { action, values, key }: NewChange) {
        let (statements, oid) = (&mut self.statements, target.table.oid);
        let statement = *self.positions.entry((oid, action)).or_insert_with_key(|(_, action)| {
            statements.push(Statement {
                table: target.table.name.clone(),
                action: action.named(|columns| target.names(columns)),
            });
            statements.len() - 1
        });
        self.bytes += CHANGE_BYTES + size(&values);
        match key.filter(|_| target.merges) {
            // The earlier upsert goes, and this one stays in its place: other texts in between may be the same key.
            Some(key) => {
                let earlier = self.upserts.entry(oid).or_default().insert(key, self.changes.len());
                let replaced =
                    earlier.and_then(|at| self.changes[at].take_if(|earlier| earlier.statement == statement));
                self.bytes -= replaced.map_or(0, |replaced| size(&replaced.values));
            }
            None => *self.upserts.entry(oid).or_default() = HashMap::new(),
        }
        self.changes.push(Some(Change { statement, values }));
    }

    pub fn has_table(&self, oid: u32) -> bool {
        self.upserts.contains_key(&oid)
    }

    pub fn is_full(&self) -> bool {
        self.bytes >= PART_BYTES || self.statements.len() >= STATEMENTS_MAX
    }

    /// Returns the changes so far, if there are any.
    pub fn take(&mut self) -> Option<Part> {
        let Self { statements, changes, .. } = std::mem::take(self);
        (!changes.is_empty()).then(|| Part { statements, changes: changes.into_iter().flatten().collect() })
    }
}

fn size(values: &[Option<String>]) -> usize {
    values.iter().map(|value| size_of_val(value) + value.as_ref().map_or(0, String::len)).sum()
}
