//! The tables as the replication stream has last described them, and the steps that turn their changes into events.
//! The stream loops share these steps, and differ in what they do with a change that fails a check.

use std::collections::{HashMap, HashSet};

use millrace_connector_api::change_events::Description;

use super::chunks::Chunks;
use super::describing::Describer;
use super::events::{Events, Operation};
use super::offset::Offset;
use super::options::{OnGap, Options};
use super::overlap::{Had, Overlap};
use super::pgoutput::{Change, RelationColumn, Transaction, Tuple, Value};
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
    has_other_types: bool,
    /// The positions of the excluded columns in the server's rows. All other fields ignore those columns.
    excluded: Vec<usize>,
    pub hash: u64,
    pub events: Events,
    pub description: Option<Description>,
}

/// An insert, update or delete in a table that the source reads, without the excluded columns.
pub struct RowChange<'a> {
    pub relation: &'a Relation,
    pub old: Option<&'a [Value<'a>]>,
    pub new: Option<&'a [Value<'a>]>,
    pub is_insert: bool,
    pub transaction: Transaction,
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

    /// Marks what the old row lacks, and fills in what the new one does. Returns `None` for a truncate, and for a table
    /// that the source does not read.
    pub fn decode<'c>(&'c self, change: &'c mut Change<'_>, transaction: Transaction) -> Option<RowChange<'c>> {
        let Change::Row { oid, old, new, is_insert } = change else { return None };
        let relation = self.get(*oid)?;
        for position in relation.excluded.iter().rev() {
            for row in old.iter_mut().chain(new.iter_mut()).filter(|row| *position < row.len()) {
                row.remove(*position);
            }
        }

        if self.doubtful.contains(oid)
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
        Some(RowChange { relation, old: old.as_deref(), new: new.as_deref(), is_insert: *is_insert, transaction })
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
    /// Returns whether its columns are the table's, except for some that were added later. It may have further columns
    /// only if `is_added` accepts their names.
    pub fn fits(&self, table: &SourceTable, is_added: impl Fn(&String) -> bool) -> bool {
        let has_same_names = table.columns.iter().zip(&self.names).all(|(column, name)| column.name == *name);
        has_same_names && !self.has_other_types && self.names.iter().skip(table.columns.len()).all(is_added)
    }

    /// Returns whether its rows may have an excluded column under another name. The stream has no column numbers.
    pub fn may_reveal_excluded(&self, table: &SourceTable) -> bool {
        let sent_columns = self.names.len() + self.excluded.len();
        let is_kept = |position: usize| position < sent_columns && !self.excluded.contains(&position);
        table.excluded.iter().any(|(position, _)| is_kept(*position))
    }

    pub fn emit_truncate(&self, transaction: Transaction, offset: &mut Offset, chunks: &mut Chunks) -> Result<()> {
        // This removes the copied rows, also those that are newer. The changes that follow create them again.
        offset.tables[self.at].ranges.clear();
        chunks.push(&self.events, Operation::Truncate, (None, None), transaction.into())
    }
}

impl<'a> RowChange<'a> {
    /// Returns the key that a delete or an update removes, as a row without other values. Those may not fit the table
    /// any more.
    pub fn removed_key(&self) -> Option<Tuple<'a>> {
        let Relation { key, has_whole_key, .. } = self.relation;
        let old = self.old?;
        let is_logged = *has_whole_key && key.iter().all(|at| matches!(old.get(*at), Some(Value::Text(_))));
        let is_kept = self.new.is_some_and(|new| key.iter().all(|at| old.get(*at) == new.get(*at)));
        if !is_logged || is_kept {
            return None;
        }

        let mut row = vec![Value::NotSent; old.len()];
        for at in key {
            row[*at] = old[*at];
        }
        Some(row)
    }

    /// Returns whether the key may have changed without the server logging that.
    pub fn may_hide_key_change(&self) -> bool {
        self.relation.has_other_identity && !self.is_insert
    }

    /// Returns whether the server has left out unchanged large (TOAST) values.
    pub fn lacks_values(&self) -> bool {
        self.new.is_some_and(|new| new.contains(&Value::Unchanged))
    }

    /// Returns whether the old row is whole, and fails if the options ask for that in vain.
    pub fn check_whole(&self, options: &Options) -> Result<bool> {
        let is_whole = self.is_insert || self.old.is_some_and(|old| !old.contains(&Value::NotSent));
        if options.full_rows && !is_whole {
            let remedy = "set \"full-rows\" to false until the job is past these changes. In SQL, start a new job";
            let name = &self.relation.events.name;
            return Err(Error::unusable(format!("{name} was changed while its replica identity was not FULL"), remedy));
        }
        Ok(is_whole)
    }

    /// Returns which part of the change the table's snapshot already had.
    pub async fn had(&self, session: &mut Session, tables: &[SourceTable], offset: &Offset) -> Result<Had> {
        let overlap = Overlap::of(tables, offset, self.relation.at, self.transaction);
        overlap.had_rows(session, &self.relation.names, (self.old, self.new)).await
    }

    /// Emits the part of the change that the snapshot did not have, and keeps the table's row count.
    pub fn emit(&self, had: Had, offset: &mut Offset, chunks: &mut Chunks) -> Result<()> {
        let Self { relation, old, new, is_insert, transaction } = *self;
        let progress = &mut offset.tables[relation.at];
        let has_new_key =
            old.zip(new).is_some_and(|(old, new)| relation.key.iter().any(|at| old.get(*at) != new.get(*at)));
        let is_plain_update = !is_insert && !had.old && !has_new_key;

        // Without its large values, the row can only be moved to the new key, not created there. That also holds for
        // the insert that the server makes of an update into a row filter.
        if !had.new && (self.lacks_values() || is_plain_update) {
            chunks.push(&relation.events, Operation::Update, (old, new), transaction.into())?;
            progress.add_rows(is_insert.into());
            return Ok(());
        }

        let deletes = old.is_some() && !had.old;
        if deletes {
            chunks.push(&relation.events, Operation::Delete, (old, None), transaction.into())?;
        }
        if !had.new {
            chunks.push(&relation.events, Operation::Create, (None, new), transaction.into())?;
        }
        progress.add_rows(i64::from(!had.new) - i64::from(deletes));
        Ok(())
    }
}
