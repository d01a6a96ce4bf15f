//! The tables as the replication stream has last described them.

use std::collections::{HashMap, HashSet};

use millrace_connector_api::change_events::Description;

use super::chunks::Chunks;
use super::describing::Describer;
use super::events::{Events, Operation};
use super::options::{OnGap, Options};
use super::overlap::Had;
use super::pgoutput::{RelationColumn, Rows, Transaction, Tuple, Value};
use super::source_table::{SourceTable, columns_hash};
use crate::catalog::Column;
use crate::client::Session;
use crate::error::{Error, Result};
use crate::oids;
use crate::to_json::Member;

const TEXT_TYPES: [u32; 2] = [oids::TEXT, oids::VARCHAR];

pub struct Relation {
    /// The position in the lists of tables.
    pub at: usize,
    pub names: Vec<String>,
    /// The positions of the key's columns.
    pub key: Vec<usize>,
    /// Whether the key's columns had the names that they have now.
    has_whole_key: bool,
    /// Whether the replica identity lacked a column of the key, so that a change of the key does not show.
    pub has_other_identity: bool,
    /// Whether a column had another type than the table has, other than another one for text.
    pub has_other_types: bool,
    /// The positions of the excluded columns in the server's rows. All other fields ignore those columns.
    excluded: Vec<usize>,
    pub hash: u64,
    pub events: Events,
    pub description: Option<Description>,
}

/// A description of a table or a partition.
#[derive(Clone, Copy)]
struct Described {
    oid: u32,
    is_full: bool,
}

pub struct Relations<'a> {
    options: &'a Options,
    tables: &'a [SourceTable],
    describer: Describer,
    /// Only the tables that the source reads. The publication may have others.
    known: HashMap<u32, Relation>,
    /// The last two descriptions since a change. Before a partition's first change, they are its table's and its own.
    recent: [Option<Described>; 2],
    /// The tables with whole old rows, and a partition that logs only keys. The server passes these off as whole rows with nulls.
    doubtful: HashSet<u32>,
}

impl<'a> Relations<'a> {
    pub fn new(options: &'a Options, tables: &'a [SourceTable], describer: Describer) -> Self {
        Self { options, tables, describer, known: HashMap::new(), recent: [None; 2], doubtful: HashSet::new() }
    }

    pub async fn describe(
        &mut self,
        session: &mut Session,
        oid: u32,
        identity: u8,
        columns: &[RelationColumn<'_>],
    ) -> Result<()> {
        self.recent = [self.recent[1], Some(Described { oid, is_full: identity == b'f' })];
        let Some(at) = self.tables.iter().position(|table| table.table.oid == oid) else { return Ok(()) };
        let table = &self.tables[at];
        let is_excluded = |column: &RelationColumn<'_>| {
            self.options.excludes(&table.table.name, column.name)
                || table.excluded.iter().any(|(_, it)| it.name == column.name)
        };
        let has_whole_key = has_whole_key(table, columns);
        let excluded = (0..columns.len()).filter(|position| is_excluded(&columns[*position])).collect();
        let columns: &Vec<_> = &columns.iter().copied().filter(|column| !is_excluded(column)).collect();

        let declared: Vec<_> =
            columns.iter().map(|column| (column.name, column.type_oid, column.type_modifier)).collect();
        let (description, row_type) =
            self.describer.describe(session.connection().await?, table, &declared, self.options).await?;
        let mut members = Vec::new();
        for column in columns {
            let kind = self.describer.kinds.of(session.connection().await?, column.type_oid).await?;
            members.push(
                Member::new(column.name, kind.as_read(self.options.trim_char), row_type.as_ref())
                    .keeping_bounds(table.keeps_bounds(column.name, self.options)),
            );
        }
        let names: Vec<String> = columns.iter().map(|column| column.name.to_owned()).collect();
        let added = table.added_columns(session, &names, self.options).await?;
        let key = table.key.iter().filter_map(|key| columns.iter().position(|column| column.name == key.name));
        let is_retyped = |(now, then): (&Column, &RelationColumn<'_>)| {
            now.type_oid != then.type_oid
                && !(TEXT_TYPES.contains(&now.type_oid) && TEXT_TYPES.contains(&then.type_oid))
        };
        let lacks = |name: &String| columns.iter().any(|it| it.name == name && !it.identifies);
        let has_other_identity = match self.options.gaps {
            OnGap::Copy => columns.iter().any(|it| it.identifies) && table.key.iter().any(|it| lacks(&it.name)),
            // Another primary key is a change of the schema, which the owner makes in the copy too.
            OnGap::Fail | OnGap::Ignore => {
                identity == b'i' && table.table.primary_key().into_iter().flatten().any(lacks)
            }
        };
        let relation = Relation {
            at,
            names,
            excluded,
            has_whole_key,
            has_other_identity,
            has_other_types: table.columns.iter().zip(columns).any(is_retyped),
            key: key.collect(),
            hash: columns_hash(declared.into_iter()),
            description,
            events: Events::new(&self.options.url.database, &table.table.name, members, added),
        };
        self.known.insert(oid, relation);
        Ok(())
    }

    /// Has to be called for each change, with its table if it is one of a row. Returns its partition, if that was just described.
    pub fn take_partition(&mut self, table: Option<u32>) -> Option<u32> {
        let [Some(root), Some(partition)] = std::mem::take(&mut self.recent) else { return None };
        if table != Some(root.oid) || root.oid == partition.oid {
            return None;
        }
        self.doubtful.extend((root.is_full && !partition.is_full).then_some(root.oid));
        Some(partition.oid)
    }

    pub fn get(&self, oid: u32) -> Option<&Relation> {
        self.known.get(&oid)
    }

    /// Returns the table of a change. Marks what the old row lacks, and fills in what the new one does.
    pub fn complete<'v>(
        &self,
        oid: u32,
        old: &mut Option<Tuple<'v>>,
        new: &mut Option<Tuple<'v>>,
    ) -> Option<&Relation> {
        let relation = self.get(oid)?;
        for position in relation.excluded.iter().rev() {
            for row in old.iter_mut().chain(new.iter_mut()).filter(|row| *position < row.len()) {
                row.remove(*position);
            }
        }

        if self.doubtful.contains(&oid)
            && let Some(old) = old
            && (0..).zip(&*old).all(|(at, value)| *value == Value::Null || relation.key.contains(&at))
        {
            old.iter_mut().filter(|value| **value == Value::Null).for_each(|value| *value = Value::NotSent);
        }
        for (new, old) in new.iter_mut().flatten().zip(old.iter().flatten()) {
            if *new == Value::Unchanged && matches!(old, Value::Text(_)) {
                *new = *old;
            }
        }
        Some(relation)
    }
}

/// Returns whether the stream has all columns of a table's key, and no excluded column under one of their names.
fn has_whole_key(table: &SourceTable, sent: &[RelationColumn<'_>]) -> bool {
    let position_of = |column: &Column| sent.iter().position(|it| it.name == column.name);
    table.key.iter().all(|key| {
        let Some(position) = position_of(key) else { return false };
        // An excluded column also moves up to the key's former position if a column before both is dropped.
        let may_be_swapped = |(now, excluded): &(usize, Column)| {
            *now == position && position_of(excluded).is_none_or(|then| then < position)
        };
        !table.excluded.iter().any(may_be_swapped)
    })
}

impl Relation {
    /// Returns the key that a delete or an update removes, as a row without other values. Those may not fit the table
    /// any more.
    pub fn removed_key<'v>(&self, (old, new): Rows<'v>) -> Option<Tuple<'v>> {
        let old = old?;
        let is_logged = self.has_whole_key && self.key.iter().all(|at| matches!(old.get(*at), Some(Value::Text(_))));
        let is_kept = new.is_some_and(|new| self.key.iter().all(|at| old.get(*at) == new.get(*at)));
        if !is_logged || is_kept {
            return None;
        }

        let mut row = vec![Value::NotSent; old.len()];
        for at in &self.key {
            row[*at] = old[*at];
        }
        Some(row)
    }

    /// Returns whether its columns are the table's, except for some that were added later.
    pub fn fits(&self, table: &SourceTable) -> bool {
        let leading = table.columns.iter().take(self.names.len()).map(|column| &column.name);
        !self.has_other_types && leading.eq(&self.names)
    }

    /// Returns whether its rows may have an excluded column under another name. The stream has no column numbers.
    pub fn may_reveal_excluded(&self, table: &SourceTable) -> bool {
        let sent_columns = self.names.len() + self.excluded.len();
        let is_kept = |position: usize| position < sent_columns && !self.excluded.contains(&position);
        table.excluded.iter().any(|(position, _)| is_kept(*position))
    }

    /// Emits the part of a row's change that the snapshot did not have. Returns by how much the row count grows.
    pub fn emit(
        &self,
        (old, new): Rows<'_>,
        is_insert: bool,
        had: Had,
        transaction: Transaction,
        chunks: &mut Chunks,
    ) -> Result<i64> {
        let has_new_key = old.zip(new).is_some_and(|(old, new)| self.key.iter().any(|at| old.get(*at) != new.get(*at)));
        // Without its large values, the row can only be moved to the new key, not created there. That also holds for
        // the insert that the server makes of an update into a row filter.
        let lacks_values = new.is_some_and(|new| new.contains(&Value::Unchanged));
        let is_plain_update = !is_insert && !had.old && !has_new_key;
        if !had.new && (lacks_values || is_plain_update) {
            chunks.push(&self.events, Operation::Update, (old, new), transaction.into())?;
            return Ok(is_insert.into());
        }

        let mut added = 0;
        if old.is_some() && !had.old {
            chunks.push(&self.events, Operation::Delete, (old, None), transaction.into())?;
            added -= 1;
        }
        if !had.new {
            chunks.push(&self.events, Operation::Create, (None, new), transaction.into())?;
            added += 1;
        }
        Ok(added)
    }

    /// Returns whether the old row of an update or a delete is whole, and fails if the options ask for that in vain.
    pub fn check_whole(&self, old: Option<&[Value<'_>]>, options: &Options) -> Result<bool> {
        let is_whole = old.is_some_and(|old| !old.contains(&Value::NotSent));
        if options.full_rows && !is_whole {
            let remedy = "set \"full-rows\" to false until the job is past these changes. In SQL, start a new job";
            let name = &self.events.name;
            return Err(Error::unusable(format!("{name} was changed while its replica identity was not FULL"), remedy));
        }
        Ok(is_whole)
    }
}
