//! Describes tables, from the server's catalog.

use std::collections::HashMap;
use std::fmt;

use millrace_formats::typed::RowType;
use serde::{Deserialize, Serialize};

use crate::client::{Connection, Row, identifier, number_array};
use crate::error::{Error, Result, shortened};
use crate::types::{Kind, Kinds};

const TABLE: &str = "\
    SELECT c.oid, n.nspname, c.relname, c.relkind, c.relpersistence = 'p', c.relreplident, c.relhastriggers, \
        c.relhasrules OR c.relrowsecurity OR EXISTS (SELECT FROM pg_constraint k JOIN pg_depend d ON d.objid = k.oid \
            AND d.classid = k.tableoid AND d.refclassid = 'pg_proc'::regclass WHERE k.conrelid = c.oid), \
        (row_security_active(c.oid) OR c.relkind = 'r' AND c.relhassubclass AND (c.relhasrules \
                OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgtype & 7 = 7))) \
            AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgtype & 11 = 11) \
            AND NOT EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '4'), \
        concat_ws('/', extract(epoch FROM pg_postmaster_start_time()), \
            (SELECT oid FROM pg_database WHERE datname = current_database()), c.oid) \
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND";

const COLUMNS: &str = "\
    SELECT a.attname, a.attnum, a.atttypid, a.atttypmod, format_type(base.oid, -1), \
        (SELECT collnamespace::regnamespace || '.' || quote_ident(collname) FROM pg_collation WHERE oid = a.attcollation), \
        a.attnotnull, a.atthasdef OR a.attidentity <> '' OR t.typdefault IS NOT NULL, a.attgenerated <> '', \
        a.attidentity = 'a', a.attgenerated = 'v', format_type(a.atttypid, a.atttypmod), \
        (SELECT opcnamespace::regnamespace FROM pg_opclass JOIN pg_am ON pg_am.oid = opcmethod \
         WHERE amname = 'btree' AND opcdefault AND opcintype = base.oid), \
        ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = base.oid ORDER BY enumsortorder), base.modifier, a.attndims, \
        a.attrelid, (SELECT json_agg(enumlabel) FROM pg_enum WHERE enumtypid IN (base.oid, t.typelem)) \
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid, LATERAL ( \
        WITH RECURSIVE types (oid, next, modifier) AS ( \
            SELECT t.oid, t.typbasetype, greatest(a.atttypmod, t.typtypmod) UNION \
            SELECT b.oid, b.typbasetype, greatest(modifier, b.typtypmod) FROM types JOIN pg_type b ON b.oid = types.next) \
        SELECT oid, modifier FROM types WHERE next = 0) base \
    WHERE a.attrelid = ANY ($1::oid[]) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum";

const INDEXES: &str = "\
    SELECT indkey, indnkeyatts, indisprimary, indisreplident, \
        indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL, indrelid \
    FROM pg_index WHERE indrelid = ANY ($1::oid[]) AND (indisunique OR indisexclusion) ORDER BY indexrelid";

#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub struct TableName {
    pub schema: String,
    pub table: String,
}

impl TableName {
    pub fn quoted(&self) -> String {
        format!("{}.{}", identifier(&self.schema), identifier(&self.table))
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.schema, self.table)
    }
}

#[derive(Debug, Clone)]
pub struct Column {
    pub name: String,
    pub number: i16,
    pub type_oid: u32,
    pub type_modifier: i32,
    /// The modifier of the type within its domains.
    pub base_modifier: i32,
    /// The number of dimensions with which an array was declared.
    pub dimensions: u8,
    /// The type in SQL, as it was declared.
    pub declared_type: String,
    /// The type in SQL, without its domains, length or precision. A cast to it cuts nothing off.
    pub type_name: String,
    /// The collation in SQL.
    pub collation: Option<String>,
    /// The schema of the type's comparisons, in SQL.
    operators: Option<String>,
    /// The labels of an enum, in their order.
    pub labels: String,
    /// The labels of an enum or of the enum in an array, as JSON. Unlike `labels`, no checkpoint depends on this.
    pub accepted_labels: Option<String>,
    pub kind: Kind,
    pub is_not_null: bool,
    pub has_default: bool,
    pub is_generated: bool,
    /// Whether it is generated when it is read.
    pub is_virtual: bool,
    /// `GENERATED ALWAYS AS IDENTITY`.
    pub is_identity: bool,
}

impl Column {
    /// Returns the operator that agrees with `ORDER BY` and with indexes. By its name alone the server would take another
    /// one, such as that of `text` for `citext`, if the type's schema is not on the `search_path`.
    pub fn operator(&self, name: &str) -> String {
        format!("OPERATOR({}.{name})", self.operators.as_deref().unwrap_or("pg_catalog"))
    }
}

/// An index that keeps rows apart.
#[derive(Debug, Clone)]
pub struct UniqueIndex {
    /// Its columns, unless it is partial, deferrable or on expressions.
    pub key: Option<Vec<String>>,
    pub is_primary: bool,
    pub is_replica_identity: bool,
}

#[derive(Debug, Clone)]
pub struct Table {
    pub oid: u32,
    pub name: TableName,
    /// `relkind`: `r` for an ordinary table, `p` for a partitioned one.
    pub kind: char,
    pub is_logged: bool,
    /// `relreplident`: `d` for the primary key, `i` for an index, `f` for the full row, `n` for nothing.
    pub replica_identity: char,
    /// Foreign keys are triggers, too, on both of their tables.
    pub has_triggers: bool,
    /// Whether it has rules, row security, or a check that calls a function of the user's own. `COPY` would treat those differently.
    pub needs_insert: bool,
    /// Whether a `DELETE` may miss a row: by row security, or since a trigger or a rule may move new rows to a table that
    /// inherits from it. Not if its owner intercepts deletes in such a way.
    pub may_miss_deletes: bool,
    /// A text that no other table has, not even on a server that was restored from a backup of this one.
    pub origin: String,
    /// Whether a snapshot includes the tables that inherit from it.
    pub scans_children: bool,
    pub columns: Vec<Column>,
    pub indexes: Vec<UniqueIndex>,
}

impl Table {
    /// Finds a table as a user names it: by its exact name with or without the schema, or else as SQL would.
    pub async fn find(connection: &mut Connection, kinds: &mut Kinds, name: &str) -> Result<Self> {
        let exact = "(n.nspname || '.' || c.relname = $1 OR c.relname::text = $1 AND pg_table_is_visible(c.oid))";
        let mut found = connection.query(&format!("{TABLE} {exact}"), &[name]).await?;
        if found.len() != 1 {
            found = match connection.query(&format!("{TABLE} c.oid = to_regclass($1)"), &[name]).await {
                // The name is not valid SQL.
                Err(error) if ["42601", "42602", "0A000"].iter().any(|code| error.has_code(code)) => Vec::new(),
                found => found?,
            };
        }
        Self::describe(connection, kinds, &found).await?.pop().ok_or_else(|| missing(name))
    }

    /// Finds the table with exactly this name. An empty schema stands for the user's `search_path`.
    pub async fn find_exactly(connection: &mut Connection, kinds: &mut Kinds, name: &TableName) -> Result<Self> {
        let exact = "c.relname = $2::text AND (n.nspname = $1::text OR $1 = '' AND pg_table_is_visible(c.oid))";
        let found = connection.query(&format!("{TABLE} {exact}"), &[&name.schema, &name.table]).await?;
        Self::describe(connection, kinds, &found).await?.pop().ok_or_else(|| missing(&name.to_string()))
    }

    /// Finds the tables with exactly these schemas and names. The number of round trips does not depend on their number.
    pub async fn find_all(
        connection: &mut Connection,
        kinds: &mut Kinds,
        names: &[TableName],
    ) -> Result<Vec<Option<Self>>> {
        let listed =
            "(n.nspname, c.relname) IN (SELECT * FROM json_to_recordset($1) AS t(schema name, \"table\" name))";
        let list = serde_json::to_string(names).map_err(std::io::Error::from)?;
        let rows = connection.query(&format!("{TABLE} {listed}"), &[&list]).await?;

        let tables = Self::describe(connection, kinds, &rows).await?;
        let by_name: HashMap<&TableName, &Self> = tables.iter().map(|table| (&table.name, table)).collect();
        Ok(names.iter().map(|name| by_name.get(name).copied().cloned()).collect())
    }

    /// Refuses a declared type that no value of its column can become.
    pub fn check_declared(&self, row: &RowType) -> Result<()> {
        row.fields().iter().try_for_each(|field| {
            let Column { name, kind, declared_type, .. } = &self.columns[self.position(&field.name)?];
            kind.check(&field.of.kind).map_err(|reason| {
                let message = format!("the column {name:?} of {} is a {declared_type}: {reason}", self.name);
                Error::unusable(
                    message,
                    "declare the column with its PostgreSQL type or as STRING, and convert the value in the query",
                )
            })
        })
    }

    /// Returns the table in SQL, without the tables that inherit from it. Partitions belong to it.
    pub fn alone(&self) -> String {
        format!("{}{}", if self.kind == 'r' { "ONLY " } else { "" }, self.name.quoted())
    }

    /// Returns what a snapshot locks and reads, in SQL.
    pub fn scanned(&self) -> String {
        if self.scans_children { self.name.quoted() } else { self.alone() }
    }

    /// Completes rows of [`TABLE`].
    async fn describe(connection: &mut Connection, kinds: &mut Kinds, tables: &[Row]) -> Result<Vec<Self>> {
        if tables.is_empty() {
            return Ok(Vec::new());
        }

        let oids = number_array(tables.iter().map(|row| row.get(0)).collect::<Result<Vec<u32>>>()?);
        let column_rows = connection.query(COLUMNS, &[&oids]).await?;
        let types = column_rows.iter().map(|row| row.get(2)).collect::<Result<Vec<u32>>>()?;
        kinds.learn(connection, &types).await?;

        let mut columns: HashMap<u32, Vec<Column>> = HashMap::new();
        for row in column_rows {
            columns.entry(row.get(16)?).or_default().push(Column {
                name: row.get(0)?,
                number: row.get(1)?,
                type_oid: row.get(2)?,
                type_modifier: row.get(3)?,
                base_modifier: row.get(14)?,
                dimensions: row.get(15)?,
                type_name: row.get(4)?,
                collation: row.optional(5)?,
                kind: kinds.of(connection, row.get(2)?).await?,
                is_not_null: row.is(6),
                has_default: row.is(7),
                is_generated: row.is(8),
                is_identity: row.is(9),
                is_virtual: row.is(10),
                operators: row.optional(12)?,
                labels: row.get(13)?,
                accepted_labels: row.optional(17)?,
                declared_type: row.get(11)?,
            });
        }

        let mut indexes: HashMap<u32, Vec<Row>> = HashMap::new();
        for row in connection.query(INDEXES, &[&oids]).await? {
            indexes.entry(row.get(5)?).or_default().push(row);
        }

        let assemble = |row: &Row| {
            let oid: u32 = row.get(0)?;
            Self::assemble(row, columns.remove(&oid).unwrap_or_default(), &indexes.remove(&oid).unwrap_or_default())
        };
        tables.iter().map(assemble).collect()
    }

    fn assemble(row: &Row, columns: Vec<Column>, index_rows: &[Row]) -> Result<Self> {
        let mut indexes = Vec::new();
        for row in index_rows {
            let name =
                |number: &str| Some(columns.iter().find(|column| number.parse() == Ok(column.number))?.name.clone());
            let key: Option<_> = row.get::<String>(0)?.split(' ').take(row.get(1)?).map(name).collect();
            indexes.push(UniqueIndex {
                key: key.filter(|_| row.is(4)),
                is_primary: row.is(2),
                is_replica_identity: row.is(3),
            });
        }
        Ok(Self {
            oid: row.get(0)?,
            name: TableName { schema: row.get(1)?, table: row.get(2)? },
            kind: row.get(3)?,
            is_logged: row.is(4),
            replica_identity: row.get(5)?,
            has_triggers: row.is(6),
            needs_insert: row.is(7),
            may_miss_deletes: row.is(8),
            origin: row.get(9)?,
            scans_children: false,
            columns,
            indexes,
        })
    }

    pub fn has_unique_index_on(&self, key: &[String]) -> bool {
        let is_key = |other: &Vec<String>| other.len() == key.len() && other.iter().all(|name| key.contains(name));
        self.indexes.iter().any(|index| index.key.as_ref().is_some_and(is_key))
    }

    pub fn primary_key(&self) -> Option<&[String]> {
        self.indexes.iter().find(|index| index.is_primary)?.key.as_deref()
    }

    /// Returns the columns that the server logs of an old row, unless it logs all or none.
    pub fn identity_key(&self) -> Option<&[String]> {
        match self.replica_identity {
            'i' => self.indexes.iter().find(|index| index.is_replica_identity)?.key.as_deref(),
            'd' => self.primary_key(),
            _ => None,
        }
    }

    /// Returns the position of a column that an option names.
    pub fn position(&self, name: &str) -> Result<usize> {
        self.columns.iter().position(|column| column.name == name).ok_or_else(|| {
            let known: Vec<&str> = self.columns.iter().map(|column| column.name.as_str()).collect();
            let (name, known) = (shortened(name), shortened(&known.join(", ")));
            let message = format!("the table {} has no column {name:?}; its columns are {known}", self.name);
            Error::unusable(message, "add the column, or correct the name; column names are case-sensitive")
        })
    }
}

fn missing(name: &str) -> Error {
    Error::unusable(
        format!("there is no table {:?}", shortened(name)),
        "create the table, or correct its name: SCHEMA.TABLE",
    )
}
