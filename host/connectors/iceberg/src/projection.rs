//! Reads columns from the files of a table.
//!
//! A field is found by its id, or through the table's name mapping. If the file lacks it, its value is the file's
//! identity partition value, or else the field's initial default, or else null.

use std::collections::HashMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use millrace_connector_api::ConnectorError;
use millrace_connector_file::file_system::{FileSystems, Watched};
use millrace_connector_file::format::Piece;
use millrace_connector_file::format::parquet::{MappedField, ParquetRows};
use millrace_formats::time::from_unit;
use millrace_formats::typed::{Cell, Chunk, Column, Field, Kind, RowType, Type};
use serde_json::Value;

use super::data_file::{DataFile, Target};
use super::error::{TryError, unusable};
use super::partition_values::PartitionType;
use super::table::Table;

/// A file as its manifest describes it.
#[derive(Clone, Copy)]
pub struct StoredFile<'a> {
    pub target: &'a Target,
    pub file: &'a DataFile,
    pub format: &'a str,
}

pub struct Projection<'a> {
    pub name: &'a str,
    pub table: &'a Table,
    pub systems: &'a FileSystems,
    mapping: Vec<MappedField>,
    /// By field id: defaults that the table's schema does not state, in the JSON of typed rows.
    pub source_defaults: HashMap<i64, &'a str>,
}

impl<'a> Projection<'a> {
    pub fn new(name: &'a str, table: &'a Table, systems: &'a FileSystems) -> Result<Self, TryError> {
        let mapping = table.name_mapping().map_err(|reason| unusable(name, reason))?;
        Ok(Self { name, table, systems, mapping, source_defaults: HashMap::new() })
    }

    /// Passes on some columns of a file, with the position of each chunk's first row. Returns the file's field ids.
    pub fn scan(
        &self,
        stored: StoredFile<'_>,
        fields: &[Field],
        mut each: impl FnMut(u64, &Chunk) -> Result<(), TryError>,
    ) -> Result<Vec<i32>, TryError> {
        let DataFile { path, rows: stated, .. } = stored.file;
        let wrong = |reason: &str| unusable(self.name, format!("\"{path}\" {reason}"));
        if !stored.format.eq_ignore_ascii_case("parquet") {
            return Err(wrong("is not a Parquet file; rewrite it with another engine"));
        }

        let system = self.systems.of(path);
        let found = system.look(path)?.ok_or_else(|| TryError::MissingFile(path.clone()))?;
        let input = Arc::new(Watched::new(system.open(&found)?));
        let piece = Piece { input: input.clone(), path: path.clone(), bytes: found.bytes, range: 0..found.bytes };
        let (mut rows, stored_ids) = decoded(&input, ParquetRows::by_ids(piece, fields, &self.mapping))?;

        let mut constants = HashMap::new();
        let mut unchecked: Vec<&Type> = fields.iter().map(|field| &field.of).collect();
        while let Some(of) = unchecked.pop() {
            unchecked.extend(of.kind.parts());
            if let Some(id) = of.id.filter(|id| !stored_ids.contains(id)) {
                let constant = self.constant(stored, id.into(), &of.kind);
                let constant = constant.map_err(|reason| wrong(&format!("lacks the field {id}, and {reason}")))?;
                constants.extend(constant.map(|constant| (id, constant)));
            }
        }

        let mut position = 0;
        while position <= *stated
            && let Some(mut chunk) = decoded(&input, rows.next_chunk())?
        {
            for (field, column) in fields.iter().zip(&mut chunk.rows.children) {
                fill(column, &field.of, &constants);
            }
            each(position, &chunk)?;
            position += chunk.len() as u64;
        }
        if position != *stated {
            return Err(wrong(&format!("does not have the {stated} rows that its manifest states")));
        }
        Ok(stored_ids)
    }

    /// Returns the value of a field that a file lacks, as a column with one row.
    fn constant(&self, stored: StoredFile<'_>, id: i64, kind: &Kind) -> Result<Option<Column>, String> {
        let mut partitions = self.table.spec(stored.target.spec_id)?.fields.iter();
        if let Some(position) = partitions.position(|it| it.source_id == Some(id) && it.transform == "identity") {
            let value = partition_value(stored, position, kind);
            return value.map(Some).ok_or_else(|| "its partition value cannot be read".to_owned());
        }

        if let Some(json) = self.source_defaults.get(&id) {
            return parse_value(json, kind).map(Some);
        }

        let field = self.table.schemas.iter().rev().find_map(|schema| schema.find(id));
        let Some(default) = field.and_then(|field| field.initial_default()) else { return Ok(None) };
        let typed = typed_json(default, kind).ok_or("its default does not match its type")?;
        parse_value(&typed.to_string(), kind).map(Some)
    }
}

/// Tells a failed read, which a restart may fix, from a damaged file, which concerns only its table.
fn decoded<T>(input: &Watched, outcome: Result<T, ConnectorError>) -> Result<T, TryError> {
    input.explain(Ok(()))?;
    outcome.map_err(TryError::Unfit)
}

fn partition_value(stored: StoredFile<'_>, position: usize, kind: &Kind) -> Option<Column> {
    let values = PartitionType::parse(&stored.target.partition_schema)?.decode(&stored.file.partition)?;
    let cell = match (values.get(position)?.cell, kind) {
        (Cell::Integer(count), Kind::Time(digits) | Kind::Timestamp(digits) | Kind::TimestampLtz(digits)) => {
            let (seconds, nanos) = from_unit(count, *digits);
            Cell::Instant(seconds, nanos)
        }
        (Cell::Float(number), Kind::Double) => Cell::Double(number.into()),
        (cell, _) => cell,
    };

    let mut column = Column::new(kind);
    column.push(cell).ok().map(|()| column)
}

/// Converts Iceberg's JSON for a single value to that of typed rows. Iceberg writes bytes in hexadecimal, a struct by
/// field ids, and a map as two arrays.
fn typed_json(value: &Value, kind: &Kind) -> Option<Value> {
    match kind {
        _ if value.is_null() => Some(Value::Null),
        Kind::Bytes | Kind::Binary(_) => {
            let hex = value.as_str()?;
            let byte = |at: usize| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
            let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect::<Option<_>>()?;
            Some(STANDARD.encode(bytes).into())
        }
        Kind::Array(element) => value.as_array()?.iter().map(|item| typed_json(item, &element.kind)).collect(),
        Kind::Row(row) => {
            let member = |field: &Field| {
                let stated = &value[field.of.id?.to_string()];
                Some((field.name.clone(), typed_json(stated, &field.of.kind)?))
            };
            row.fields().iter().map(member).collect()
        }
        Kind::Map(key_type, value_type) => {
            let entry = |(key, value)| {
                let key = typed_json(key, &key_type.kind)?;
                let name = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
                Some((name, typed_json(value, &value_type.kind)?))
            };
            value["keys"].as_array()?.iter().zip(value["values"].as_array()?).map(entry).collect()
        }
        _ => Some(value.clone()),
    }
}

pub fn parse_value(json: &str, kind: &Kind) -> Result<Column, String> {
    let mut chunk = Chunk::new(Arc::new(RowType::new([("default".to_owned(), kind.clone().nullable())])?));
    let parsed = chunk.push_json(format!("{{\"default\":{json}}}").as_bytes());
    parsed.map_err(|reason| format!("its default cannot be stored: {reason}"))?;
    Ok(chunk.rows.children.remove(0))
}

fn fill(column: &mut Column, of: &Type, constants: &HashMap<i32, Column>) {
    if let Some(constant) = of.id.and_then(|id| constants.get(&id)) {
        let rows = std::mem::replace(column, Column::new(&of.kind)).len;
        (0..rows).for_each(|_| column.extend(constant, 0..1));
    }
    for (part, child) in of.kind.parts().into_iter().zip(&mut column.children) {
        fill(child, part, constants);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::types::row_of;

    #[test]
    fn defaults_are_read_in_the_json_form_of_the_specification() {
        let list = json!({ "type": "list", "element-id": 2, "element": "binary" });
        let map = json!({ "type": "map", "key-id": 2, "key": "int", "value-id": 3, "value": "fixed[2]" });
        let record = json!({ "type": "struct", "fields": [{ "id": 2, "name": "x", "type": "int" }] });

        for (of, default, expected) in [
            (json!("decimal(4, 2)"), json!("-1.50"), r#""-1.50""#),
            (json!("timestamptz"), json!("2026-01-31T08:00:00.000001+00:00"), r#""2026-01-31T08:00:00.000001Z""#),
            (list, json!(["00FF", null]), r#"["AP8=",null]"#),
            (map, json!({ "keys": [7], "values": ["00ff"] }), r#"{"7":"AP8="}"#),
            (record, json!({ "2": 7 }), r#"{"x":7}"#),
        ] {
            let schema = json!({ "fields": [{ "id": 1, "name": "v", "type": of }] });
            let row = row_of(&serde_json::from_value(schema).unwrap()).unwrap();
            let kind = &row.fields()[0].of.kind;

            let column = parse_value(&typed_json(&default, kind).unwrap().to_string(), kind).unwrap();

            let mut found = Vec::new();
            column.get(0).put_json(kind, &mut found);
            assert_eq!(String::from_utf8(found).unwrap(), expected);
        }
    }
}
