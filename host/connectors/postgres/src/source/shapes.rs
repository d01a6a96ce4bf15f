//! Finds the changes of a table's columns that give its rows other values, although the server leaves its files as they are.

use std::collections::HashMap;

use super::offset::{Ids, Offset, Shape};
use super::options::Options;
use super::source_table::SourceTable;
use crate::client::{Connection, number_array};
use crate::error::Result;

/// For each table, given its last column and its last label at an earlier probe: its shape within those, its whole shape, and
/// its new columns. A longer text or more digits change no value. It takes no locks.
const SHAPES: &str = "\
    WITH RECURSIVE known AS (SELECT * FROM unnest($1::oid[], $2::int2[], $3::oid[]) WITH ORDINALITY AS k(root, last, label, position)), \
    parts(root, attnum, oid) AS (SELECT root, attnum, atttypid FROM known JOIN pg_attribute ON attrelid = root AND atttypid >= 16384 \
        UNION SELECT root, p.attnum, within FROM parts p JOIN pg_type USING (oid), LATERAL (SELECT greatest(typbasetype, typelem) \
            UNION SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid) w(within) WHERE within >= 16384), \
    composites AS (SELECT root, p.attnum, string_agg(a.attnum || ' ' || atttypid, ' ' ORDER BY attrelid, a.attnum) AS attributes \
        FROM parts p JOIN pg_type USING (oid) JOIN pg_attribute a ON attrelid = typrelid AND a.attnum > 0 GROUP BY 1, 2), \
    columns AS (SELECT root, attnum, attname, attnum > last AS is_new, atthasmissing OR atthasdef OR attnotnull \
            OR attributes IS NOT NULL AS is_filled, attributes IS NOT NULL AS is_composite, \
        concat_ws(' ', attnum, attname, CASE WHEN typcategory <> 'S' THEN atttypid || ' ' || (atttypmod < 0) END, attributes, \
            EXISTS (SELECT FROM pg_index WHERE indrelid = root AND indisprimary AND attnum = ANY (indkey)), \
            nullif(attgenerated, '')) AS text \
        FROM known JOIN pg_attribute ON attrelid = root AND attnum > 0 AND NOT attisdropped JOIN pg_type t ON t.oid = atttypid \
        LEFT JOIN composites USING (root, attnum)), \
    types AS (SELECT root, oid, bool_or(attnum <= last) AS is_old FROM parts JOIN known USING (root) GROUP BY 1, 2), \
    labels AS (SELECT root, max(e.oid) AS last, hashtext(string_agg(e.oid || enumlabel, ' ' ORDER BY e.oid)) AS whole, \
        hashtext(string_agg(e.oid || enumlabel, ' ' ORDER BY e.oid) FILTER (WHERE e.oid <= label AND is_old)) AS old, \
        sum(e.xmin::text::int8) AS writers, sum(e.xmin::text::int8) FILTER (WHERE e.oid <= label AND is_old) AS old_writers \
        FROM types JOIN known USING (root) JOIN pg_enum e ON enumtypid = types.oid GROUP BY root), \
    shapes AS (SELECT root, hashtext(string_agg(text, ',' ORDER BY attnum)) AS whole, \
        hashtext(string_agg(text, ',' ORDER BY attnum) FILTER (WHERE NOT is_new)) AS old, \
        hashtext(string_agg(attname, ',' ORDER BY attname)) AS names, json_agg(attname) FILTER (WHERE is_new) AS added, \
        bool_or(is_new AND is_filled) AS is_filled, bool_or(is_new AND is_composite) AS adds_composite FROM columns GROUP BY root) \
    SELECT CASE WHEN s.root IS NOT NULL THEN relnatts END, s.whole, s.names, coalesce(l.last, 0), coalesce(l.whole, 0), coalesce(s.old, 0), coalesce(l.old, 0), s.added, \
        s.is_filled OR s.added IS NOT NULL AND relkind = 'p', \
        EXISTS (SELECT FROM pg_attribute WHERE attrelid = known.root AND attisdropped AND attnum > known.last), \
        relfilenode, coalesce(k.oid, 0), coalesce((SELECT relfilenode FROM pg_class WHERE oid = conindid), 0), \
        coalesce(l.writers, 0), coalesce(l.old_writers, 0), relreplident = 'f', adds_composite \
    FROM known LEFT JOIN shapes s USING (root) LEFT JOIN labels l USING (root) LEFT JOIN pg_class c ON c.oid = known.root \
    LEFT JOIN pg_constraint k ON conrelid = known.root AND contype = 'p' ORDER BY position";

pub const MAY_BE_FILLED: &str = "a column was added, and may have a value in all rows";
const CHANGED_COLUMN: &str = "a column was dropped, renamed or converted, or its key or a composite type was changed";
const NEW_KEY: &str = "its primary key was dropped and added again";

/// How the columns of a table have changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reshaped {
    /// These columns were added, and are null in all rows.
    Extended(Vec<String>),
    /// With `fill-defaults`: these columns were added without a rewrite, and may have a constant value in older rows.
    Defaulted(Vec<String>),
    /// The same statement on the copy keeps that right.
    Altered(&'static str),
    /// Only a new snapshot makes the copy right.
    Revalued(String),
}

/// Returns the shape of each table, unless it was dropped, and how that differs from the one in the offset.
pub async fn find(
    connection: &mut Connection,
    tables: &[SourceTable],
    offset: &Offset,
    options: &Options,
) -> Result<Vec<Option<(Shape, Option<Reshaped>)>>> {
    let array = |number: &dyn Fn(usize) -> i64| number_array((0..tables.len()).map(number));
    let known = |at: usize| offset.tables[at].shape.unwrap_or_default();
    let oids = array(&|at| tables[at].table.oid.into());
    let columns = array(&|at| known(at).last_column.into());
    let labels = array(&|at| known(at).last_label.into());
    let rows = connection.query(SHAPES, &[&oids, &columns, &labels]).await?;
    let found = rows.iter().zip(tables).zip(&offset.tables).map(|((row, table), progress)| {
        let Some(last_column) = row.optional(0)? else { return Ok(None) };
        let ids = Ids { file: row.get(10)?, key: row.get(11)?, key_file: row.get(12)?, labelled_by: row.get(13)? };
        let now = Shape {
            last_column,
            columns: row.get(1)?,
            names: row.get(2)?,
            last_label: row.get(3)?,
            labels: row.get(4)?,
            ids: Some(ids),
        };
        let Some(before) = progress.shape else { return Ok(Some((now, None))) };
        let added: Vec<String> =
            row.optional::<String>(7)?.and_then(|json| serde_json::from_str(&json).ok()).unwrap_or_default();
        let is_altered = before.columns != row.get::<i32>(5)?;
        let labelled_by = row.get(14)?;
        let earlier = before.ids.unwrap_or(Ids { labelled_by, ..ids });
        // `REINDEX` keeps the constraint, and a longer `varchar` the file.
        let has_new_key = earlier.key != ids.key && (earlier.key_file != ids.key_file || ids.key_file == 0);
        // The server forgets the value of an added column when it writes that into the rows of a new file.
        let may_be_filled = row.is(8) || !added.is_empty() && earlier.file != ids.file;
        let keeps_defaults = before.ids.is_some_and(|before| before.file == ids.file) && !row.is(16);
        let declared = options.row_type_of(&table.table.name);
        let is_replaced = |name: &&String| {
            let was_there =
                table.columns.iter().any(|column| column.name == **name && column.number <= before.last_column);
            let is_read = declared.is_none_or(|row| row.position(name).is_some());
            is_read && (was_there || is_altered && (declared.is_some() || before.names == now.names))
        };
        let change = match added.iter().find(is_replaced) {
            Some(name) => Some(Reshaped::Revalued(format!("its column {name:?} was dropped and added again"))),
            None if is_altered => Some(Reshaped::Altered(CHANGED_COLUMN)),
            None if before.labels != row.get::<i32>(6)? || earlier.labelled_by != labelled_by => {
                Some(Reshaped::Revalued("a value of an enum was renamed".to_owned()))
            }
            // With whole old rows the server takes updates without a key, so rows may have shared one meanwhile.
            None if has_new_key && row.is(15) => Some(Reshaped::Revalued(NEW_KEY.to_owned())),
            None if has_new_key => Some(Reshaped::Altered(NEW_KEY)),
            // Rows may have carried it under another name, and the catalog keeps no trace of that.
            None if before.labels != now.labels => Some(Reshaped::Altered("a column's enum type has a new value")),
            None if row.is(9) => Some(Reshaped::Altered("a column was added and dropped")),
            None if may_be_filled && options.fill_defaults && keeps_defaults => Some(Reshaped::Defaulted(added)),
            None if may_be_filled => Some(Reshaped::Altered(MAY_BE_FILLED)),
            None => (!added.is_empty()).then_some(Reshaped::Extended(added)),
        };
        Ok(Some((now, change)))
    });
    found.collect()
}

/// Returns whether a [`Reshaped::Altered`] may have outdated values that the job has read.
pub async fn outdates_rows(
    connection: &mut Connection,
    table: &SourceTable,
    how: &str,
    options: &Options,
) -> Result<bool> {
    const NAMES: &str = "SELECT attnum, attname FROM pg_attribute WHERE attrelid = $1 AND NOT attisdropped";

    let Some(declared) = options.row_type_of(&table.table.name) else {
        return Ok([CHANGED_COLUMN, MAY_BE_FILLED].contains(&how));
    };

    // A query that declares its columns is not affected by the others.
    let rows = connection.query(NAMES, &[&table.table.oid.to_string()]).await?;
    let names = rows.iter().map(|row| Ok((row.get(0)?, row.get(1)?))).collect::<Result<HashMap<i16, String>>>()?;
    let mut read = table.columns.iter().filter(|column| declared.position(&column.name).is_some());
    Ok(read.any(|column| names.get(&column.number) != Some(&column.name)))
}
