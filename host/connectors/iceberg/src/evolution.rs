//! Plans how a table gets the new fields and types of its source. Performs no I/O.
//!
//! A subtask only adds and widens visible columns, so repeating a change, or making an older one, does nothing. A column
//! whose existing rows need values is *staged* instead: it has a new id, and the committer makes it visible with its values.

use millrace_connector_api::change_events::{COPY_AGAIN, Description, SnapshotPhase};
use millrace_formats::typed::{self, Kind, RowType};
use serde_json::json;

use super::data_file::StagedColumn;
use super::error::{TryError, unfit, unusable};
use super::identifiers;
use super::options::Options;
use super::schema::{Field, FieldType, NestedType, Schema};
use super::table::Table;
use super::types::{iceberg_type, primitive_of};

/// The rows that a table is to get.
#[derive(Clone, Copy, Default)]
pub struct Wanted<'a> {
    pub schema: Option<&'a RowType>,
    pub key: &'a [String],
    pub description: Option<&'a Description>,
    /// The columns that the subtask has staged before.
    pub staged: &'a [StagedColumn],
    pub must_be_empty: bool,
    /// Whether the job is new, and none of its checkpoints has a table yet.
    pub is_first_start: bool,
}

impl Wanted<'_> {
    pub fn phase(&self) -> SnapshotPhase {
        self.description.map(|description| description.snapshot).unwrap_or_default()
    }

    /// Returns whether the source has sent rows that it will not send again.
    pub fn needs_earlier_rows(&self) -> bool {
        match self.phase() {
            SnapshotPhase::None => self.description.is_some_and(|description| description.continues),
            SnapshotPhase::Begins => false,
            SnapshotPhase::Continues => true,
        }
    }

    fn fill(&self, column: &str) -> Option<String> {
        self.description?.columns.iter().find(|described| described.name == column)?.fill.clone()
    }
}

pub struct Plan {
    /// The schema that readers may see at once.
    pub visible: Schema,
    /// The same with the staged columns.
    pub for_files: Schema,
    pub staged: Vec<StagedColumn>,
    pub last_id: i64,
}

impl Plan {
    pub fn new(table: &Table, options: &Options, wanted: Wanted<'_>) -> Result<Self, TryError> {
        let name = &table.name;
        let current = table.current_schema().map_err(|reason| unusable(name, reason))?;
        let mut plan = Self {
            visible: current.clone(),
            for_files: current.clone(),
            staged: Vec::new(),
            last_id: table.last_column_id,
        };
        for staged in wanted.staged.iter().filter(|staged| staged.field.id > table.last_published_id()) {
            // A new snapshot has no earlier rows to fill.
            let fill = if wanted.phase() == SnapshotPhase::Begins { None } else { staged.fill.clone() };
            plan.stage(StagedColumn { field: staged.field.clone(), fill });
        }

        if let Some(description) = wanted.description
            && options.follows_source()
            && wanted.needs_earlier_rows()
        {
            let has_values = |column: &str| plan.for_files.has_column_named(column) || wanted.fill(column).is_some();
            let kept = description.check_kept(&format!("the Iceberg table \"{name}\""), has_values);
            kept.map_err(|message| unfit(message, COPY_AGAIN))?;
        }

        // The values of a described table have exactly its types, and cannot be converted to others.
        let is_exact = options.schema.is_none();
        if let Some(schema) = wanted.schema
            && (options.evolve || is_exact)
        {
            plan.grow(schema, wanted, is_exact).map_err(|reason| misfit(name, &reason))?;
        }
        if !is_exact {
            check_float_keys(current, &plan.visible, wanted.key).map_err(|reason| unusable(name, reason))?;
        }
        if !options.evolve && plan.for_files != *current {
            return Err(unfit(
                format!("a source column is missing from the Iceberg table \"{name}\" or has a narrower type there"),
                "alter the table, or enable schema evolution with evolve = true (SQL: 'sink.evolve-schema' = 'true')",
            ));
        }
        for replaced in current.fields.iter().filter(|column| plan.for_files.column(column.id).is_none()) {
            check_replaceable(table, replaced)?;
        }

        for schema in [&mut plan.visible, &mut plan.for_files] {
            match wanted.schema {
                Some(source) if options.follows_source() => {
                    release_columns(schema, source, wanted);
                    identifiers::follow_source(schema, wanted.key);
                }
                _ => identifiers::follow_declared(schema, wanted.key, options.evolve),
            }
        }
        Ok(plan)
    }

    fn stage(&mut self, column: StagedColumn) {
        self.for_files.replace_column(column.field.clone());
        self.staged.push(column);
        self.staged.retain(|staged| self.for_files.column(staged.field.id).is_some());
    }

    fn grow(&mut self, schema: &RowType, wanted: Wanted<'_>, is_exact: bool) -> Result<(), String> {
        let mut growth = Growth { last_id: self.last_id, is_exact };
        for field in schema.fields() {
            let fill = wanted.fill(&field.name);
            let is_new = !self.for_files.has_column_named(&field.name);
            let needs_values = fill.is_some() || is_new && wanted.phase() != SnapshotPhase::None;
            if !needs_values {
                match growth.add_field(&mut self.for_files.fields, field) {
                    Ok(()) => continue,
                    // A new snapshot replaces all values, so it can replace the column too.
                    Err(_) if wanted.phase() == SnapshotPhase::Begins => {}
                    Err(reason) => return Err(reason),
                }
            }

            check_names(schema)?;
            self.stage(StagedColumn { field: growth.new_field(field)?, fill });
        }
        self.last_id = growth.last_id;

        // Each new or wider column belongs either to the staged ones or to the visible schema.
        for column in &self.for_files.fields {
            let mut known = self.staged.iter_mut().map(|staged| &mut staged.field).chain(&mut self.visible.fields);
            match known.find(|known| known.id == column.id) {
                Some(known) => known.clone_from(column),
                None => self.visible.fields.push(column.clone()),
            }
        }
        Ok(())
    }
}

/// A replaced column gets a new id, and a partition transform may not even apply to its new type.
fn check_replaceable(table: &Table, column: &Field) -> Result<(), TryError> {
    let uses = table.uses_of(column.id);
    if uses.is_empty() {
        return Ok(());
    }
    Err(unfit(
        format!(
            "the column {:?} has changed in the source and must be replaced in the Iceberg table \"{}\", but it is used by {}",
            column.name,
            table.name,
            uses.join(" and ")
        ),
        "remove the column from the table's partitioning and sort order, or drop the table. Then take a new snapshot \
         (`millrace mirror resync`)",
    ))
}

/// Fails if two columns have names that differ only in case.
pub fn check_names(schema: &RowType) -> Result<(), String> {
    Growth { last_id: 0, is_exact: true }.add_fields(&mut Vec::new(), schema)
}

/// Returns whether a column can store all values of a source's type as they are.
pub fn can_store(column: &FieldType, source: &Kind) -> bool {
    let mut widened = column.clone();
    Growth { last_id: 0, is_exact: true }.widen(&mut widened, source).is_ok() && widened == *column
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

/// Makes the columns optional that the source has lost, and for a new snapshot all but its key. A column of an earlier
/// key can be required without being an identifier.
fn release_columns(schema: &mut Schema, source: &RowType, wanted: Wanted<'_>) {
    for field in &mut schema.fields {
        let may_get_nulls = wanted.phase() == SnapshotPhase::Begins && !wanted.key.contains(&field.name);
        if may_get_nulls || source.position(&field.name).is_none() {
            field.required = false;
        }
    }
}

fn misfit(table: &str, reason: &str) -> TryError {
    unfit(
        format!("cannot apply the source's schema change to the Iceberg table \"{table}\": {reason}"),
        "rename or drop that column in the Iceberg table; the sink then adds the missing column",
    )
}

struct Growth {
    last_id: i64,
    is_exact: bool,
}

impl Growth {
    fn add_fields(&mut self, fields: &mut Vec<Field>, wanted: &RowType) -> Result<(), String> {
        wanted.fields().iter().try_for_each(|field| self.add_field(fields, field))
    }

    fn add_field(&mut self, fields: &mut Vec<Field>, field: &typed::Field) -> Result<(), String> {
        let within = |reason| format!("{:?}: {reason}", field.name);
        if let Some(known) = fields.iter_mut().find(|known| known.name == field.name) {
            return self.widen(&mut known.field_type, &field.of.kind).map_err(within);
        }

        let mut names = fields.iter().map(|known| &known.name);
        if let Some(twin) = names.find(|known| known.to_lowercase() == field.name.to_lowercase()) {
            return Err(within(format!(
                "its name differs only in case from the column {twin:?}, so Spark and DuckDB could not distinguish them"
            )));
        }
        fields.push(self.new_field(field)?);
        Ok(())
    }

    /// The field is optional, because the rows that exist have no value for it.
    fn new_field(&mut self, typed::Field { name, of, .. }: &typed::Field) -> Result<Field, String> {
        self.last_id += 1;
        let id = self.last_id;
        let field_type = iceberg_type(&of.kind, &mut self.last_id).map_err(|reason| format!("{name:?}: {reason}"))?;
        Ok(Field::new(id, name, false, field_type))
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
pub fn holds(wide: &Kind, narrow: &Kind) -> bool {
    match (wide, narrow) {
        (Kind::Decimal { precision, scale }, Kind::Decimal { precision: fewer, scale: same }) => {
            precision >= fewer && scale == same
        }
        (Kind::BigInt, Kind::Int) | (Kind::Double, Kind::Float) => true,
        _ => wide == narrow,
    }
}
