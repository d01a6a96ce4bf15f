//! Finds a table, creates it, or gives it the new fields and wider types of its source.
//!
//! Invariant: a schema only grows. No field is dropped or renamed, so repeating a change, or making an older one, does nothing.

use millrace_connector_api::ConnectorError;
use millrace_formats::typed::{Kind, RowType};
use serde_json::{Value, json};

use super::catalog::{Catalog, Setback, unusable};
use super::options::Options;
use super::table::Table;
use super::types::{described, new_table, primitive_of};

pub const MISSING: &str = "the table does not exist";

/// The rows that a table is to get.
#[derive(Clone, Copy)]
pub struct Wanted<'a> {
    pub schema: Option<&'a RowType>,
    pub key: &'a [String],
    /// Whether to create a table that is missing, instead of waiting for another subtask to do so.
    pub creates: bool,
    /// Whether the values have exactly these types, and cannot be converted to others.
    pub is_exact: bool,
}

pub fn find_table(
    catalog: &mut Catalog,
    options: &Options,
    name: &str,
    wanted: Wanted<'_>,
) -> Result<Table, ConnectorError> {
    let wrong = |reason| unusable(name, reason);
    catalog.persist(name, |catalog| {
        let (table, schema) = match (catalog.load(name)?, wanted.schema) {
            (Some(table), Some(schema)) if options.evolve || wanted.is_exact => (table, schema),
            (Some(table), _) => return Ok(table),
            (None, None) => return Err(catalog.failed(name, MISSING).into()),
            (None, Some(schema)) => {
                if wanted.is_exact {
                    let checked =
                        Growth { last_id: 0, is_exact: true }.add_fields(&mut json!({ "fields": [] }), schema);
                    checked.map_err(wrong)?;
                }
                if wanted.creates {
                    let (schema, spec) = new_table(schema, &options.partition_by, wanted.key).map_err(wrong)?;
                    catalog.create(name, &schema, &spec)?;
                }
                return Err(Setback::Retryable(MISSING.to_owned()));
            }
        };
        let current = table.schema(table.current_schema_id).map_err(wrong)?;
        let mut grown = current.clone();
        let mut growth = Growth { last_id: table.last_column_id, is_exact: wanted.is_exact };
        growth.add_fields(&mut grown, schema).map_err(|reason| misfit(name, &reason))?;
        if options.evolve && wanted.is_exact {
            release_identifiers(&mut grown, wanted.key);
            release_dropped(&mut grown, schema);
        }
        if !wanted.is_exact {
            check_float_keys([current, &grown], wanted.key).map_err(wrong)?;
        }
        if grown == *current {
            return Ok(table);
        }
        if !options.evolve {
            let message =
                format!("a source column is missing from the Iceberg table \"{name}\" or has a narrower type there");
            return Err(ConnectorError::Service {
                message,
                remedy: "alter the table, or enable schema evolution with evolve = true (SQL: 'sink.evolve-schema' = \
                         'true')",
            }
            .into());
        }
        grown["schema-id"] =
            json!(table.schemas.iter().filter_map(|it| it["schema-id"].as_i64()).max().unwrap_or(0) + 1);
        let requirements = json!([
            { "type": "assert-table-uuid", "uuid": table.table_uuid },
            { "type": "assert-current-schema-id", "current-schema-id": table.current_schema_id },
            { "type": "assert-last-assigned-field-id", "last-assigned-field-id": table.last_column_id },
        ]);
        let updates = [
            json!({ "action": "add-schema", "schema": grown, "last-column-id": growth.last_id }),
            json!({ "action": "set-current-schema", "schema-id": -1 }),
        ];
        catalog.update(name, &requirements, &updates)?;
        Err(Setback::Retryable("its schema keeps changing".to_owned()))
    })
}

/// Refuses to widen a key that is a float: a stored 0.1 would not equal the next one. A source that describes its table
/// converts its own rows in the same way.
fn check_float_keys(schemas: [&Value; 2], key: &[String]) -> Result<(), String> {
    let [old, new] = schemas.map(|schema| schema["fields"].as_array().into_iter().flatten());
    let mut widened = old.zip(new).filter(|(old, new)| old["type"] == "float" && new["type"] == "double");
    match widened.find(|(old, _)| key.iter().any(|name| old["name"] == **name)) {
        Some((old, _)) => Err(format!(
            "the key column {} cannot become a double, because new keys would not match the stored floats",
            old["name"]
        )),
        None => Ok(()),
    }
}

/// Makes the identifier fields optional if the source has another key now. Its rows may lack them.
fn release_identifiers(schema: &mut Value, key: &[String]) {
    let ids = schema["identifier-field-ids"].as_array().cloned().unwrap_or_default();
    let fields = schema["fields"].as_array_mut().into_iter().flatten();
    let former = fields.filter(|field| ids.contains(&field["id"]) && !key.iter().any(|name| field["name"] == **name));
    if former.map(|field| field["required"] = json!(false)).count() > 0 {
        schema["identifier-field-ids"] = json!([]);
    }
}

/// Makes the fields optional that the source has lost. A key with a float is required without being an identifier.
fn release_dropped(schema: &mut Value, source: &RowType) {
    let fields = schema["fields"].as_array_mut().into_iter().flatten();
    for field in fields.filter(|field| field["name"].as_str().is_some_and(|name| source.position(name).is_none())) {
        field["required"] = json!(false);
    }
}

fn misfit(table: &str, reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("cannot apply the source's schema change to the Iceberg table \"{table}\": {reason}"),
        remedy: "rename or drop that column in the Iceberg table; the sink then adds the missing column",
    }
}

struct Growth {
    last_id: usize,
    is_exact: bool,
}

impl Growth {
    fn add_fields(&mut self, existing: &mut Value, wanted: &RowType) -> Result<(), String> {
        let fields = existing["fields"].as_array_mut().ok_or("the Iceberg type is not a struct")?;
        for field in wanted.fields() {
            let within = |reason| format!("{:?}: {reason}", field.name);
            if let Some(known) = fields.iter_mut().find(|known| known["name"] == *field.name) {
                self.widen(&mut known["type"], &field.of.kind).map_err(within)?;
                continue;
            }
            let mut names = fields.iter().filter_map(|known| known["name"].as_str());
            if let Some(twin) = names.find(|known| known.to_lowercase() == field.name.to_lowercase()) {
                return Err(within(format!(
                    "its name differs only in case from the column {twin:?}, so Spark and DuckDB could not \
                     distinguish them"
                )));
            }
            self.last_id += 1;
            let id = self.last_id;
            let of = described(&field.of.kind, &mut self.last_id).map_err(within)?;
            // The rows that exist have no value for it.
            fields.push(json!({ "id": id, "name": field.name, "required": false, "type": of }));
        }
        Ok(())
    }

    fn widen(&mut self, existing: &mut Value, wanted: &Kind) -> Result<(), String> {
        match (existing["type"].as_str(), wanted) {
            (Some("struct"), Kind::Row(row)) => return self.add_fields(existing, row),
            (Some("list"), Kind::Array(item)) => return self.widen(&mut existing["element"], &item.kind),
            (Some("map"), Kind::Map(_, value)) => return self.widen(&mut existing["value"], &value.kind),
            _ => {}
        }
        let new = described(wanted, &mut 0)?;
        match [&*existing, &new].map(|of| of.as_str().and_then(primitive_of)) {
            [Some(old), Some(wanted)] if holds(&old, &wanted) || old == Kind::Uuid && wanted == Kind::String => {}
            [Some(old), Some(wanted)] if holds(&wanted, &old) => *existing = new,
            _ if self.is_exact => return Err(format!("its type {existing} cannot become {new}")),
            _ => {}
        }
        Ok(())
    }
}

/// Returns whether a type is another one, or one to which Iceberg can promote that.
fn holds(wide: &Kind, narrow: &Kind) -> bool {
    match (wide, narrow) {
        (Kind::Decimal { precision, scale }, Kind::Decimal { precision: fewer, scale: same }) => {
            precision >= fewer && scale == same
        }
        (Kind::BigInt, Kind::Int) | (Kind::Double, Kind::Float) => true,
        _ => wide == narrow,
    }
}
