//! A table as the source reads it: its columns, and the order in which its rows are copied.

use std::collections::{BTreeMap, BTreeSet};

use millrace_connector_api::change_events::Description;
use millrace_formats::stable_text;
use millrace_formats::typed::RowType;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use super::events::Events;
use super::offset::{Fill, Membership, Progress, Tracking};
use super::options::{Options, SnapshotMode};
use crate::catalog::{Column, Table, TableName};
use crate::client::{Connection, Session, identifier};
use crate::error::{Error, Result};
use crate::from_json::text_array;
use crate::to_json::Member;
use crate::types::Kinds;

/// A column's name, the id of its type, and its modifier.
pub type Declared<'a> = (&'a str, u32, i32);

/// The names that are the exact or the fully quoted name of just one table, which the user can certainly read.
const READABLE: &str = r#"
    SELECT spelling, min(nspname::text), min(relname::text) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace,
        unnest(ARRAY[nspname || '.' || relname, CASE WHEN pg_table_is_visible(c.oid) THEN relname::text END,
            format('"%s"."%s"', replace(nspname, '"', '""'), replace(relname, '"', '""'))]) spelling
    WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND spelling = ANY ($1::text[]) GROUP BY spelling
    HAVING count(*) = 1 AND bool_and(relkind IN ('r', 'p') AND has_schema_privilege(n.oid, 'USAGE')
        AND has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid))"#;

/// Finds the usual tables together, by the names under which they were asked for.
async fn find_readable(
    connection: &mut Connection,
    kinds: &mut Kinds,
    names: &[String],
) -> Result<BTreeMap<String, Table>> {
    let names = text_array(names.iter().map(|name| Some(name.as_str())));
    let mut spellings: Vec<String> = Vec::new();
    let mut exact_names = Vec::new();
    for row in connection.query(READABLE, &[&names]).await? {
        spellings.push(row.get(0)?);
        exact_names.push(TableName { schema: row.get(1)?, table: row.get(2)? });
    }

    let tables = Table::find_all(connection, kinds, &exact_names).await?;
    Ok(spellings.into_iter().zip(tables).filter_map(|(spelling, table)| Some((spelling, table?))).collect())
}

/// Finds tables, and checks that their rows can be read.
pub async fn find(connection: &mut Connection, names: &[String], options: &Options) -> Result<Vec<Table>> {
    let mut tables = Vec::new();
    let mut found = BTreeSet::new();
    let kinds = &mut Kinds::default();
    let mut readable = find_readable(connection, kinds, names).await?;
    // Row security would hide rows from the snapshot, but not their changes.
    connection.set(&["row_security = off"]).await?;

    for name in names {
        let table = match readable.remove(name) {
            Some(table) => table,
            None => {
                let table = Table::find(connection, kinds, name).await?;
                if options.snapshot != SnapshotMode::Never {
                    connection.execute(&format!("SELECT * FROM {} LIMIT 0", table.alone())).await?;
                }
                table
            }
        };
        if !options.row_types.is_empty() && !options.row_types.contains_key(&table.name.to_string()) {
            let message = format!("the table {name} is called {} in the database", table.name);
            return Err(Error::unusable(
                message,
                "use the exact schema and table names for tables that share a replication slot",
            ));
        }
        options.row_type_of(&table.name).iter().try_for_each(|row| table.check_declared(row))?;
        if found.insert(table.oid) {
            tables.push(Table { scans_children: options.inherited, ..table });
        }
    }
    let oids = format!("{{{}}}", found.iter().map(u32::to_string).collect::<Vec<_>>().join(","));
    let nested = "SELECT c::regclass, a.relid FROM unnest($1::oid[]) c, pg_partition_ancestors(c) a \
                  WHERE a.relid <> c AND a.relid = ANY ($1::oid[])";
    if let Some(row) = connection.query(nested, &[&oids]).await?.first() {
        let message = format!("{} is a partition of {}", row.get::<String>(0)?, row.get::<String>(1)?);
        return Err(Error::unusable(message, "read either the partition or its parent table, not both"));
    }
    Ok(tables)
}

/// The part of a table that is published.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    /// `None` for all columns.
    pub columns: Option<Vec<String>>,
    /// A condition in SQL.
    pub row_filter: Option<String>,
    pub membership: Membership,
    /// Whether the publication has the table by its name, and whether it has all kinds of changes.
    pub is_named: bool,
    pub has_all_changes: bool,
}

pub struct SourceTable {
    pub table: Table,
    pub selection: Selection,
    /// The columns of events.
    pub columns: Vec<Column>,
    /// The columns that identify a row. Empty if there are none.
    pub key: Vec<Column>,
    /// The excluded columns, each with its position among the published ones.
    pub excluded: Vec<(usize, Column)>,
    /// The generated columns that the server does not send, and that the user has not excluded.
    unpublished_generated: Vec<String>,
    pub fills: Vec<Fill>,
    pub description: Option<Description>,
    /// The types to which the values of the snapshot are converted.
    pub row_type: Option<RowType>,
}

impl SourceTable {
    pub fn new(table: Table, selection: Selection, is_excluded: impl Fn(&TableName, &str) -> bool) -> Self {
        let is_selected =
            |column: &&Column| selection.columns.as_ref().is_none_or(|names| names.contains(&column.name));
        let mut columns: Vec<Column> = table.columns.iter().filter(is_selected).cloned().collect();
        let excluded =
            columns.iter().cloned().enumerate().filter(|(_, it)| is_excluded(&table.name, &it.name)).collect();
        columns.retain(|column| !is_excluded(&table.name, &column.name));

        let unpublished = table.columns.iter().filter(|it| !is_selected(it) && !is_excluded(&table.name, &it.name));
        let unpublished_generated = unpublished.filter(|it| it.is_generated).map(|it| it.name.clone()).collect();

        let names = table.identity_key().or(table.primary_key()).unwrap_or_default();
        let key: Option<_> =
            names.iter().map(|name| columns.iter().find(|column| column.name == *name).cloned()).collect();
        Self {
            key: key.unwrap_or_default(),
            table,
            selection,
            columns,
            excluded,
            unpublished_generated,
            fills: Vec::new(),
            description: None,
            row_type: None,
        }
    }

    /// Returns a warning if a copy lacks columns that the user would expect.
    pub fn missing_columns_warning(&self) -> Option<String> {
        if self.unpublished_generated.is_empty() {
            return None;
        }

        let names = self.unpublished_generated.join(", ");
        Some(format!("PostgreSQL does not publish these generated columns, so they are not copied: {names}"))
    }

    pub fn new_progress(&self) -> Progress {
        Progress {
            name: self.table.name.clone(),
            oid: self.table.oid,
            membership: self.selection.membership,
            columns: self.columns_hash(),
            order: 0,
            ranges: Vec::new(),
            is_copied: false,
            storage: None,
            shape: None,
            tracking: Tracking::default(),
        }
    }

    pub fn excluded_numbers(&self) -> impl Iterator<Item = i16> {
        self.excluded.iter().map(|(_, column)| column.number)
    }

    pub fn key_numbers(&self) -> Vec<i16> {
        self.key.iter().map(|column| column.number).collect()
    }

    /// Returns whether an array's lower bounds matter: for an exact copy, or because keys may differ in nothing else.
    pub fn keeps_bounds(&self, column: &str, options: &Options) -> bool {
        options.describe || !options.chunks && self.key.iter().any(|key| key.name == column)
    }

    pub fn member(&self, column: &Column, options: &Options) -> Member {
        Member::new(&column.name, column.kind.as_read(options.trim_char), self.row_type.as_ref())
            .keeping_bounds(self.keeps_bounds(&column.name, options))
    }

    /// Returns the writer of its snapshot's events.
    pub fn events(&self, options: &Options) -> Events {
        let members = self.columns.iter().map(|column| self.member(column, options)).collect();
        Events::new(&options.url.database, &self.table.name, members, Vec::new())
    }

    /// Returns the declared or filled columns that the stream's description of the table lacks, with their values in its rows.
    ///
    /// # Errors
    /// Unless they were added later, with a known value. They may have been dropped, or have had another name.
    pub async fn added_columns(
        &self,
        session: &mut Session,
        sent: &[String],
        options: &Options,
    ) -> Result<Vec<(Member, Option<String>)>> {
        // A default that was dropped shows in the partitions, or in that the last rewrite has touched the column.
        const COLUMNS: &str = "\
            SELECT attname, array_to_string(attmissingval, ''), (atthasmissing OR NOT (atthasdef OR attnotnull \
                OR EXISTS (SELECT FROM pg_partition_tree(a.attrelid) JOIN pg_attribute p ON p.attrelid = relid \
                    WHERE p.attname = a.attname AND p.atthasmissing) \
                OR EXISTS (SELECT FROM pg_index JOIN pg_class c ON c.oid = indexrelid \
                    WHERE indrelid = a.attrelid AND c.relfilenode NOT IN (0, c.oid) AND c.xmin = a.xmin)))::int \
            FROM pg_attribute a WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = ''";
        let row_type = options.row_type_of(&self.table.name);
        let declared = row_type.into_iter().flat_map(RowType::fields);
        let mut added = Vec::new();
        for fill in self.fills.iter().filter(|fill| !sent.contains(&fill.column)) {
            let column = self.columns.iter().find(|column| column.name == fill.column);
            added.extend(column.map(|column| (self.member(column, options), Some(fill.value.clone()))));
        }

        for name in declared.map(|field| &field.name).filter(|name| !sent.contains(name)) {
            let rows = session.connection().await?.query(COLUMNS, &[&self.table.oid.to_string()]).await?;
            // The server forgets what the old rows got when it rewrites a table, and a partitioned one never knows it.
            let now = rows.iter().map(|row| Ok((row.get(0)?, (row.get::<u8>(2)? == 1).then_some(row.optional(1)?))));
            let now = now.collect::<Result<BTreeMap<String, _>>>()?;
            // Columns are added at the end, and keep their place when they are renamed.
            let place = |name: &String| self.columns.iter().position(|column| column.name == *name);
            let kept = sent.iter().rposition(|name| now.contains_key(name));
            let is_added = kept.map_or(sent.is_empty(), |at| at + 1 == sent.len() && place(&sent[at]) < place(name));
            let Some((value, at)) = now.get(name).cloned().flatten().zip(place(name)).filter(|_| is_added) else {
                let message = format!(
                    "a change of {} lacks the column {name:?}, and has only {}",
                    self.table.name,
                    sent.join(", ")
                );
                return Err(Error::unusable(
                    message,
                    "declare only the columns that the change events contain, or start from a new snapshot",
                ));
            };
            added.push((Member::new(name, self.columns[at].kind.as_read(options.trim_char), row_type), value));
        }
        Ok(added)
    }

    /// Returns the columns that the order depends on.
    pub fn sorted_by(&self) -> &[Column] {
        if self.key.is_empty() { &self.columns } else { &self.key }
    }

    /// Returns the sort key in SQL, given each of [`Self::sorted_by`] in SQL. Rows without a key are sorted by their hash.
    fn sort_key(&self, values: Vec<String>) -> Vec<String> {
        if self.key.is_empty() {
            vec![format!("hashtextextended(ROW({})::text, 0)", values.join(", "))]
        } else {
            values
        }
    }

    /// Returns the condition that a sort key comes after the one in the parameters after the first `skipped`.
    fn is_after(&self, sort_key: &[String], skipped: usize) -> String {
        let parts = self.key.iter().zip(sort_key).zip(parameters(&self.key, skipped));
        let nested = parts.rfold(None, |rest, ((column, value), bound)| {
            let greater = format!("{value} {} {bound}", column.operator(">"));
            Some(match rest {
                Some(rest) => format!("{value} {} {bound} AND ({greater} OR {rest})", column.operator(">=")),
                None => greater,
            })
        });
        nested.unwrap_or_else(|| format!("{} > ${}::int8", sort_key.concat(), skipped + 1))
    }

    /// Returns the query of the rows, each followed by its sort key. If it `resumes`, it takes the last sort key.
    pub fn rows_sql(&self, resumes: bool) -> String {
        let names = |columns: &[Column]| columns.iter().map(|column| identifier(&column.name)).collect::<Vec<_>>();
        let sort_key = self.sort_key(names(self.sorted_by()));
        let after = resumes.then(|| self.is_after(&sort_key, 0));
        let conditions: Vec<String> = self.selection.row_filter.iter().cloned().chain(after).collect();
        let selected = [names(&self.columns), sort_key].concat();
        let order: Vec<String> = (self.columns.len() + 1..=selected.len()).map(|at| at.to_string()).collect();
        format!(
            "SELECT {} FROM {} WHERE ({}) ORDER BY {}",
            selected.join(", "),
            self.table.scanned(),
            if conditions.is_empty() { "true".to_owned() } else { conditions.join(") AND (") },
            order.join(", ")
        )
    }

    /// Returns the query whether a row comes after a sort key. It takes [`Self::sorted_by`], then that key.
    pub fn is_after_sql(&self) -> String {
        format!("SELECT {}", self.is_after(&self.sort_key(parameters(self.sorted_by(), 0)), self.sorted_by().len()))
    }

    pub fn declared(&self) -> Vec<Declared<'_>> {
        self.columns.iter().map(|column| (column.name.as_str(), column.type_oid, column.type_modifier)).collect()
    }

    pub fn columns_hash(&self) -> u64 {
        columns_hash(self.declared().into_iter())
    }

    /// Returns how many of the first columns have this hash together, or 0. Later ones were added since it was taken.
    pub fn leading_columns(&self, hash: u64) -> usize {
        let declared = self.declared();
        (1..=declared.len()).rfind(|count| columns_hash(declared[..*count].iter().copied()) == hash).unwrap_or(0)
    }

    pub fn order_hash(&self) -> u64 {
        // Checkpoints store the hash, so this text must not change.
        let describe = |column: &Column| {
            let name = stable_text::quoted(&column.name);
            let type_name = stable_text::quoted(&column.type_name);
            let collation = match &column.collation {
                Some(collation) => format!("Some({})", stable_text::quoted(collation)),
                None => "None".to_owned(),
            };
            let labels = stable_text::quoted(&column.labels);
            format!("({name}, {type_name}, {collation}, {labels})")
        };
        xxh3_64(self.sorted_by().iter().map(describe).collect::<String>().as_bytes())
    }
}

fn parameters(columns: &[Column], skipped: usize) -> Vec<String> {
    let parameter = |(number, column): (usize, &Column)| {
        let collation = column.collation.as_ref().map(|name| format!(" COLLATE {name}")).unwrap_or_default();
        format!("${number}::{}{collation}", column.type_name)
    };
    (skipped + 1..).zip(columns).map(parameter).collect()
}

/// Hashes the names, types and type modifiers of columns.
pub fn columns_hash<'a>(columns: impl Iterator<Item = (&'a str, u32, i32)>) -> u64 {
    let mut hash = Xxh3::new();
    columns.for_each(|(name, oid, modifier)| hash.update(format!("{name}\0{oid}\0{modifier}\0").as_bytes()));
    hash.digest()
}
