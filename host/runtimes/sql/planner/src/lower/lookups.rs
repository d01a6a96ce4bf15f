//! Lowers a lookup join with a table whose connector can fetch rows by key, such as `jdbc`.
//!
//! The connector returns an array of rows for each input row, and that array is unnested:
//!
//! ```sql
//! -- before
//! SELECT o.id, c.name FROM orders AS o JOIN customers FOR SYSTEM_TIME AS OF o.pt AS c ON o.customer = c.id
//! -- after, where `lookup` stands for the connector
//! SELECT o.id, c.name FROM orders AS o CROSS JOIN UNNEST(lookup(o.customer)) AS c WHERE o.customer = c.id
//! ```

use sql_operators::joins::JoinKind;
use sql_operators::steps::Explode;
use sql_scalar::{Expr, Field, Type, cast};
use sql_syntax::{Position, Result};

use super::flow::{Partial, new_field, on_columns};
use super::lowering::Lowering;
use super::relations::{check_pure, pass_through};
use crate::exprs::{all, columns_in, renumber, row, substitute};
use crate::plan::{JoinParts, Node, Op};

impl Lowering<'_> {
    /// Returns `None`, and adds nothing to the graph, if the table's connector does not support lookups.
    pub(super) fn lookup(
        &mut self,
        rel: &Node,
        kind: JoinKind,
        conditions: &[Expr],
        parts: &JoinParts,
        needed: &[usize],
    ) -> Result<Option<Partial>> {
        let left = &rel.inputs[0];
        let Op::Scan(scan) = &rel.inputs[1].op else {
            return Ok(None);
        };
        let table = &scan.table.table;
        let (keys, key_values) = lookup_keys(rel.at, parts, table.columns.len())?;

        // The connector returns only physical columns. A computed event time follows them, and is evaluated here.
        let physical = left.width()..left.width() + table.columns.len();
        let mut definitions = rel.all_columns();
        if let (Some(computed), Some(watermark)) = (definitions.get_mut(physical.end), &scan.watermark) {
            *computed = renumber(&watermark.time, &|column| column + physical.start);
        }
        // The condition compares the keys again, because casting them may have changed their values.
        let condition = substitute(&all(conditions.to_vec()), &definitions);

        // For an updating input the results are stored, and have to serve an upgraded query that reads other columns.
        let mut fetched: Vec<usize> = (0..physical.len()).collect();
        if !left.is_updating {
            let read = columns_in(needed.iter().map(|column| &definitions[*column]).chain([&condition]));
            fetched.retain(|column| read.contains(&(physical.start + column)));
        }
        let remote = scan.table.locate(sql_tables::lookup(table, &keys, &fetched, &self.session.settings))?;
        let Some(remote) = remote else {
            return Ok(None);
        };

        let mut used = columns_in([&condition]);
        used.extend(needed);
        let (mut columns, mut exprs) = pass_through(left, &Vec::from_iter(used));
        exprs.push(row(key_values));
        let mut flow = self.lower(left, &[], &exprs)?;

        let row_fields = table.columns.iter().map(|column| Field { name: column.name.clone(), ty: column.ty.clone() });
        let result_type = Type::Array(Type::Row(row_fields.collect()).into());
        let address: Vec<_> =
            table.options.iter().filter(|(key, _)| matches!(key.as_str(), "url" | "table-name")).collect();
        flow = self.remote(flow, &remote, &table.name, &(keys, address, &scan.table.hint), &result_type);
        // The table may change between a row's insert and its delete.
        if flow.is_updating() {
            flow = self.stabilize(&flow, columns.len());
        }

        // A left join evaluates the condition while it unnests, to find the rows that have no match.
        columns.extend(physical);
        let condition = on_columns(&condition, &columns);
        let (outer, filter) = if kind == JoinKind::Left {
            check_pure(rel.at, &condition)?;
            (Some(condition), None)
        } else {
            (None, Some(condition))
        };

        let mut fields: Vec<_> = table.columns.iter().map(|column| new_field(&column.name, &column.ty)).collect();
        fields.push(new_field("position", &Type::Int));
        flow = self.explode(flow, Explode::Unnest(result_type), fields, outer);

        let exprs: Vec<Expr> = needed.iter().map(|column| on_columns(&definitions[*column], &columns)).collect();
        let flow = self.calc(rel.at, flow, filter.as_slice(), &exprs)?;
        Ok(Some(Partial { flow, columns: needed.to_vec() }))
    }
}

/// Returns the table's physical columns that the join compares with `=`, and the value to look up in each.
fn lookup_keys(at: Position, parts: &JoinParts, physical_width: usize) -> Result<(Vec<usize>, Vec<Expr>)> {
    let mut keys = Vec::new();
    let mut values = Vec::new();
    for equality in &parts.keys {
        let [value, column] = &equality.sides;
        let Some(position) = column.as_column() else {
            continue;
        };
        if equality.matches_nulls || position >= physical_width || keys.contains(&position) {
            continue;
        }

        // Casting a string could pad or truncate it.
        let value = if value.ty.is_string() { value.clone() } else { at.locate(cast(value.clone(), &column.ty))? };
        keys.push(position);
        values.push(value);
    }

    if keys.is_empty() {
        return at.fail(
            "a lookup join needs an equality condition on a physical column of the lookup table; if the types \
             differ, CAST the other side to that column's type",
        );
    }
    Ok((keys, values))
}
