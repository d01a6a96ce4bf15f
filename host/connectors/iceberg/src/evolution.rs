//! Finds a table, creates it, or gives it the new fields and wider types of its source.
//!
//! Invariant: a schema only grows. No field is dropped or renamed, so repeating a change, or making an older one, does nothing.

use millrace_connector_api::ConnectorError;
use millrace_formats::typed::{Kind, RowType};
use serde_json::json;

use super::catalog::{Catalog, TryError, unusable};
use super::options::Options;
use super::schema::{Field, FieldType, NestedType, Schema};
use super::table::Table;
use super::types::{iceberg_type, new_table, primitive_of};
use super::update::{LAST_ADDED_SCHEMA, Requirement, Update, UpdateRequest};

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
    catalog.retry(name, |catalog| {
        let (table, schema) = match (catalog.load(name)?, wanted.schema) {
            (Some(table), Some(schema)) if options.evolve || wanted.is_exact => (table, schema),
            (Some(table), _) => return Ok(table),
            (None, None) => return Err(catalog.failed(name, MISSING).into()),
            (None, Some(schema)) => {
                if wanted.is_exact {
                    let checked = Growth { last_id: 0, is_exact: true }.add_fields(&mut Vec::new(), schema);
                    checked.map_err(wrong)?;
                }
                if wanted.creates {
                    let (schema, spec) = new_table(schema, &options.partition_by, wanted.key).map_err(wrong)?;
                    catalog.create(name, &schema, &spec)?;
                }
                return Err(TryError::Retryable(MISSING.to_owned()));
            }
        };

        let current = table.current_schema().map_err(wrong)?;
        let mut grown = current.clone();
        let mut growth = Growth { last_id: table.last_column_id, is_exact: wanted.is_exact };
        growth.add_fields(&mut grown.fields, schema).map_err(|reason| misfit(name, &reason))?;
        if options.evolve && wanted.is_exact {
            release_identifiers(&mut grown, wanted.key);
            release_dropped(&mut grown, schema);
        }
        if !wanted.is_exact {
            check_float_keys(current, &grown, wanted.key).map_err(wrong)?;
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

        // The next try loads the table with its new schema.
        catalog.update(name, &schema_update(&table, grown, growth.last_id))?;
        Err(TryError::Retryable("its schema keeps changing".to_owned()))
    })
}

/// Returns the request that makes `schema` current, unless another writer has changed the table's schema first.
fn schema_update(table: &Table, mut schema: Schema, last_column_id: i64) -> UpdateRequest {
    let highest_id = table.schemas.iter().filter_map(|schema| schema.schema_id).max().unwrap_or(0);
    schema.schema_id = Some(highest_id + 1);

    UpdateRequest {
        requirements: vec![
            Requirement::TableUuid { uuid: table.table_uuid.clone() },
            Requirement::CurrentSchemaId { current_schema_id: table.current_schema_id },
            Requirement::LastAssignedFieldId { last_assigned_field_id: table.last_column_id },
        ],
        updates: vec![
            Update::AddSchema { schema, last_column_id },
            Update::SetCurrentSchema { schema_id: LAST_ADDED_SCHEMA },
        ],
    }
}

/// Refuses to widen a key that is a float: a stored 0.1 would not equal the next one. A source that describes its table
/// converts its own rows in the same way.
fn check_float_keys(current: &Schema, grown: &Schema, key: &[String]) -> Result<(), String> {
    for (old, new) in current.fields.iter().zip(&grown.fields) {
        let is_widened =
            old.field_type.as_primitive() == Some("float") && new.field_type.as_primitive() == Some("double");
        if is_widened && key.contains(&old.name) {
            return Err(format!(
                "the key column {} cannot become a double, because new keys would not match the stored floats",
                json!(old.name)
            ));
        }
    }
    Ok(())
}

/// Makes the identifier fields optional if the source has another key now. Its rows may lack them.
fn release_identifiers(schema: &mut Schema, key: &[String]) {
    let Some(ids) = &mut schema.identifier_field_ids else { return };

    let mut has_key_changed = false;
    for field in &mut schema.fields {
        if ids.contains(&field.id) && !key.contains(&field.name) {
            field.required = false;
            has_key_changed = true;
        }
    }

    if has_key_changed {
        ids.clear();
    }
}

/// Makes the fields optional that the source has lost. A key with a float is required without being an identifier.
fn release_dropped(schema: &mut Schema, source: &RowType) {
    for field in &mut schema.fields {
        if source.position(&field.name).is_none() {
            field.required = false;
        }
    }
}

fn misfit(table: &str, reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("cannot apply the source's schema change to the Iceberg table \"{table}\": {reason}"),
        remedy: "rename or drop that column in the Iceberg table; the sink then adds the missing column",
    }
}

struct Growth {
    last_id: i64,
    is_exact: bool,
}

impl Growth {
    fn add_fields(&mut self, fields: &mut Vec<Field>, wanted: &RowType) -> Result<(), String> {
        for field in wanted.fields() {
            let within = |reason| format!("{:?}: {reason}", field.name);
            if let Some(known) = fields.iter_mut().find(|known| known.name == field.name) {
                self.widen(&mut known.field_type, &field.of.kind).map_err(within)?;
                continue;
            }
            let mut names = fields.iter().map(|known| &known.name);
            if let Some(twin) = names.find(|known| known.to_lowercase() == field.name.to_lowercase()) {
                return Err(within(format!(
                    "its name differs only in case from the column {twin:?}, so Spark and DuckDB could not \
                     distinguish them"
                )));
            }
            self.last_id += 1;
            let id = self.last_id;
            let of = iceberg_type(&field.of.kind, &mut self.last_id).map_err(within)?;
            // The rows that exist have no value for it.
            fields.push(Field::new(id, &field.name, false, of));
        }
        Ok(())
    }

    fn widen(&mut self, existing: &mut FieldType, wanted: &Kind) -> Result<(), String> {
        if let FieldType::Nested(nested) = existing {
            match (&mut **nested, wanted) {
                (NestedType::Struct { fields, .. }, Kind::Row(row)) => return self.add_fields(fields, row),
                (NestedType::List { element, .. }, Kind::Array(item)) => return self.widen(element, &item.kind),
                (NestedType::Map { value, .. }, Kind::Map(_, item)) => return self.widen(value, &item.kind),
                _ => {}
            }
        }

        let new = iceberg_type(wanted, &mut 0)?;
        match [&*existing, &new].map(|of| of.as_primitive().and_then(primitive_of)) {
            [Some(old), Some(wanted)] if holds(&old, &wanted) || old == Kind::Uuid && wanted == Kind::String => {}
            [Some(old), Some(wanted)] if holds(&wanted, &old) => *existing = new,
            _ if self.is_exact => return Err(format!("its type {} cannot become {}", json!(existing), json!(new))),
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
