//! A part: changes that are stored and applied together.

use std::collections::BTreeMap;
use std::ops::Range;

use hashbrown::HashMap;
use millrace_connector_api::ConnectorError;
use serde::{Deserialize, Serialize};

use super::statement::{Action, Statement};
use super::target::Target;
use crate::from_json::Text;

/// The size at which a part is complete, in bytes.
const PART_BYTES: usize = 2 * 1024 * 1024;

/// The number of statements at which a part is complete. The server keeps a plan for each.
const STATEMENTS_MAX: usize = 200;

/// What a change costs besides its values, in bytes.
const CHANGE_BYTES: usize = 64;

const UNREADABLE: ConnectorError = ConnectorError::BadCommittable { connector: "postgres" };

/// The staging table stores this, so add new forms only at the end.
#[derive(Serialize, Deserialize)]
enum Stored<P> {
    V1(P),
}

#[derive(Debug, Deserialize)]
pub struct Part<'a> {
    pub statements: Vec<Statement>,
    #[serde(borrow)]
    pub changes: Vec<Change<'a>>,
}

#[derive(Debug, Deserialize)]
pub struct Change<'a> {
    /// A position in [`Part::statements`].
    pub statement: usize,
    #[serde(borrow)]
    pub values: Vec<Option<&'a str>>,
}

impl<'a> Part<'a> {
    pub fn decode(bytes: &'a [u8]) -> Result<Self, ConnectorError> {
        let Stored::<Self>::V1(part) = postcard::from_bytes(bytes).map_err(|_| UNREADABLE)?;
        if part.changes.iter().all(|change| change.statement < part.statements.len()) {
            Ok(part)
        } else {
            Err(UNREADABLE)
        }
    }
}

/// A change of a row, before it is part of a part.
pub struct NewChange<'a> {
    pub action: Action<usize>,
    pub values: Vec<Text<'a>>,
    /// The key of an upsert.
    pub key: Option<Vec<Text<'a>>>,
}

/// Encodes each change at once, while its values still lie in the record.
#[derive(Default)]
pub struct PartBuilder {
    pub statements: Vec<Statement>,
    encoded: Vec<u8>,
    /// The statement and the bytes of each change; `None` where an upsert was replaced.
    changes: Vec<Option<(usize, Range<usize>)>>,
    /// The position of each statement, by the table's id and the action.
    positions: HashMap<(u32, Action<usize>), usize>,
    /// For each table of the part, the position of each key's last upsert since the last change of another kind.
    upserts: BTreeMap<u32, HashMap<Vec<u8>, usize>>,
    /// Whether only the server can tell if all values have their columns' types.
    pub needs_check: bool,
}

impl PartBuilder {
    /// Adds a change. An upsert replaces an earlier one where that has the same result: each further version of a row
    /// within one transaction makes the next change of it slower.
    pub fn push(&mut self, target: &Target, change: NewChange<'_>) -> Result<(), ConnectorError> {
        let NewChange { action, values, key } = change;
        self.needs_check = self.needs_check || !target.are_certainly_valid(action.parameters(), &values);
        let statement = *self.positions.entry((target.table.oid, action)).or_insert_with_key(|(_, action)| {
            let action = action.named(|columns| target.names(columns));
            self.statements.push(Statement { table: target.table.name.clone(), action });
            self.statements.len() - 1
        });
        let upserts = self.upserts.entry(target.table.oid).or_default();
        match key.filter(|_| target.merges) {
            // The earlier upsert goes, and this one stays in its place: other texts in between may be the same key.
            Some(key) => {
                let key = postcard::to_stdvec(&key).map_err(|_| UNREADABLE)?;
                if let Some(earlier) = upserts.insert(key, self.changes.len()) {
                    self.changes[earlier].take_if(|(earlier, _)| *earlier == statement);
                }
            }
            None => *upserts = HashMap::new(),
        }
        let start = self.encoded.len();
        postcard::to_io(&(statement, values), &mut self.encoded).map_err(|_| UNREADABLE)?;
        self.changes.push(Some((statement, start..self.encoded.len())));
        Ok(())
    }

    pub fn has_table(&self, oid: u32) -> bool {
        self.upserts.contains_key(&oid)
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    pub fn is_full(&self) -> bool {
        self.encoded.len() + self.changes.len() * CHANGE_BYTES >= PART_BYTES || self.statements.len() >= STATEMENTS_MAX
    }

    /// Returns the bytes for [`Part::decode`].
    pub fn finish(self) -> Result<Vec<u8>, ConnectorError> {
        let changes = || self.changes.iter().flatten().map(|(_, bytes)| &self.encoded[bytes.clone()]);
        let mut part =
            postcard::to_stdvec(&Stored::V1((&self.statements, changes().count()))).map_err(|_| UNREADABLE)?;
        changes().for_each(|change| part.extend_from_slice(change));
        Ok(part)
    }
}
