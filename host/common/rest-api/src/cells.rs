//! The values of a query's rows: their texts and their order.

use std::borrow::Cow;
use std::cmp::Ordering;

use serde_json::Result;
use serde_json::value::RawValue;

use crate::sql::{SqlColumn, SqlDescription, SqlOrder};

const NUMERIC_TYPES: [&str; 7] = ["TINYINT", "SMALLINT", "INT", "BIGINT", "DECIMAL", "FLOAT", "DOUBLE"];

pub struct Row<'a> {
    pub json: &'a str,
    /// Strings without their quotes, and other values as JSON. `None` is `NULL`.
    pub cells: Vec<Option<String>>,
}

pub fn is_numeric(column: &SqlColumn) -> bool {
    is_number(&column.type_name)
}

fn is_number(type_name: &str) -> bool {
    type_name.split(['(', ' ']).next().is_some_and(|name| NUMERIC_TYPES.contains(&name))
}

/// Returns the JSON of a row without the values that are only for its order.
pub fn selected<'a>(json: &'a str, query: &SqlDescription) -> Result<Cow<'a, str>> {
    if query.sort_types.is_empty() {
        return Ok(json.into());
    }
    let mut values: Vec<&RawValue> = serde_json::from_str(json)?;
    values.truncate(query.columns.len());
    Ok(serde_json::to_string(&values)?.into())
}

/// Reads rows and sorts them. Rows with equal keys keep their order.
pub fn sorted<'a>(
    rows: impl Iterator<Item = &'a str>,
    columns: &[SqlColumn],
    sort_types: &[String],
    order: &[SqlOrder],
) -> Result<Vec<Row<'a>>> {
    let mut rows = rows.map(parse).collect::<Result<Vec<_>>>()?;
    let types = columns.iter().map(|column| &column.type_name).chain(sort_types);
    let keys: Vec<_> = order
        .iter()
        .map(|key| (key, types.clone().nth(key.column as usize).is_some_and(|name| is_number(name))))
        .collect();
    rows.sort_by(|a, b| {
        keys.iter()
            .fold(Ordering::Equal, |so_far, (key, is_numeric)| so_far.then_with(|| compare(a, b, key, *is_numeric)))
    });
    rows.iter_mut().for_each(|row| row.cells.truncate(columns.len()));
    Ok(rows)
}

fn parse(json: &str) -> Result<Row<'_>> {
    let values: Vec<Option<&RawValue>> = serde_json::from_str(json)?;
    let text = |value: &RawValue| match value.get() {
        string if string.starts_with('"') => serde_json::from_str(string),
        other => Ok(other.to_owned()),
    };
    let cells = values.into_iter().map(|value| value.map(text).transpose()).collect::<Result<_>>()?;
    Ok(Row { json, cells })
}

fn compare(a: &Row<'_>, b: &Row<'_>, key: &SqlOrder, is_numeric: bool) -> Ordering {
    let [a, b] = [a, b].map(|row| row.cells.get(key.column as usize).and_then(Option::as_deref));
    let Some((a, b)) = a.zip(b) else {
        let nulls_first = a.is_some().cmp(&b.is_some());
        return if key.nulls_first { nulls_first } else { nulls_first.reverse() };
    };
    let ascending = if is_numeric { compare_numbers(a, b) } else { a.cmp(b) };
    if key.descending { ascending.reverse() } else { ascending }
}

fn compare_numbers(a: &str, b: &str) -> Ordering {
    let rounded = |text: &str| text.parse().unwrap_or(f64::NAN);
    rounded(a).total_cmp(&rounded(b)).then_with(|| {
        // Long integers and decimals may round to the same number. Those of one column have the same scale.
        let by_digits = (a.len(), a).cmp(&(b.len(), b));
        if a.starts_with('-') { by_digits.reverse() } else { by_digits }
    })
}
