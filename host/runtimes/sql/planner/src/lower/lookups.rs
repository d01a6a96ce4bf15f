//! The look-up join with a table that the host can ask. Each row gets an array of the rows with its key, which is unnested.

use sql_operators::joins::JoinKind;
use sql_operators::steps::Explode;
use sql_scalar::{Expr, Field, Type, cast};
use sql_syntax::Result;

use super::flow::{Partial, new_field, on_columns};
use super::lowering::Lowering;
use super::relations::{check_pure, passed};
use crate::exprs::{all, columns_in, renumber, row, substitute};
use crate::plan::{JoinParts, Node, Op};

impl Lowering<'_> {
    /// Returns `None` if the table cannot be asked.
    pub(super) fn lookup(
        &mut self,
        rel: &Node,
        kind: JoinKind,
        conditions: &[Expr],
        parts: &JoinParts,
        needed: &[usize],
    ) -> Result<Option<Partial>> {
        let left = &rel.inputs[0];
        let Op::Scan(scan) = &rel.inputs[1].op else { return Ok(None) };
        let table = &scan.table.table;
        let mut keys = Vec::new();
        let mut values = Vec::new();
        for [value, column] in parts.keys.iter().filter(|key| !key.matches_nulls).map(|key| &key.sides) {
            if let Some(position) =
                column.as_column().filter(|position| *position < table.columns.len() && !keys.contains(position))
            {
                keys.push(position);
                values.push(if value.ty.is_string() {
                    value.clone()
                } else {
                    rel.at.locate(cast(value.clone(), &column.ty))?
                });
            }
        }
        if keys.is_empty() {
            return rel.at.fail(
                "a lookup join needs an equality condition on a physical column of the lookup table; if the types \
                 differ, CAST the other side to that column's type",
            );
        }
        let stored = left.width()..left.width() + table.columns.len();
        let mut logical = rel.all_columns();
        if let (Some(computed), Some(watermark)) = (logical.get_mut(stored.end), &scan.watermark) {
            *computed = renumber(&watermark.time, &|column| column + stored.start);
        }
        // The keys are compared again, since their casts may have changed them.
        let condition = substitute(&all(conditions.to_vec()), &logical);
        let mut used = columns_in([&condition]);
        used.extend(needed);
        let read = columns_in(needed.iter().map(|column| &logical[*column]).chain([&condition]));
        // The answers for rows that change are stored, and have to serve a later query that reads other columns.
        let asked: Vec<usize> =
            (0..stored.len()).filter(|column| left.is_updating || read.contains(&(stored.start + column))).collect();
        let Some(remote) = scan.table.locate(sql_tables::lookup(table, &keys, &asked, &self.session.settings))? else {
            return Ok(None);
        };
        let (mut columns, mut exprs) = passed(left, &used.into_iter().collect::<Vec<_>>());
        exprs.push(row(values));
        let fields = table.columns.iter().map(|column| Field { name: column.name.clone(), ty: column.ty.clone() });
        let ty = Type::Array(Type::Row(fields.collect()).into());
        let mut flow = self.lower(left, &[], &exprs)?;
        let address: Vec<_> =
            table.options.iter().filter(|(key, _)| matches!(key.as_str(), "url" | "table-name")).collect();
        flow = self.remote(flow, &remote, &table.name, &(keys, address, &scan.table.hint), &ty);
        if flow.is_updating() {
            flow = self.stabilize(&flow, columns.len());
        }
        columns.extend(stored);
        let mut filter = Some(on_columns(&condition, &columns));
        let outer = filter.take_if(|_| kind == JoinKind::Left);
        outer.as_ref().map(|condition| check_pure(rel.at, condition)).transpose()?;
        let fields = table.columns.iter().map(|column| new_field(&column.name, &column.ty));
        flow =
            self.explode(flow, Explode::Unnest(ty), fields.chain([new_field("position", &Type::Int)]).collect(), outer);
        let exprs: Vec<Expr> = needed.iter().map(|column| on_columns(&logical[*column], &columns)).collect();
        Ok(Some(Partial { flow: self.calc(rel.at, flow, filter.as_slice(), &exprs)?, columns: needed.to_vec() }))
    }
}
