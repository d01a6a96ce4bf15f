//! Infers the columns of a CSV or JSON table, and the options that read them, from a sample of its files.
//!
//! Invariants:
//! - The result is an ordinary table definition. Nothing is inferred while a job reads.
//! - A column gets a type only if the table's own parser reads all its sampled values as that type, without rounding.
//! - An option that the user has set is never overridden.
//! - A doubtful guess gives a warning. An error would stop scripts for which that guess is right.

mod csv_columns;
mod csv_header;
mod csv_syntax;
mod csv_totals;
mod draft;
mod json_columns;
mod spelling;
mod values;

use std::collections::BTreeSet;

use millrace_formats::json::shown;
use millrace_formats::sample::SampledFile;

use self::draft::Draft;
use crate::options::Options;
use crate::schema::{schema, to_row_type};
use crate::table::{Table, TableError};

/// Maximum number of warnings about one table.
const WARNINGS_MAX: usize = 8;

/// The columns that a sample has shown.
pub struct Inferred {
    pub schema: String,
    /// The options to append to the table's own. The first one is the [mark](is_inference_mark).
    pub options: Vec<(String, String)>,
    /// The guesses that may be wrong, each with the option that corrects it.
    pub warnings: Vec<String>,
}

/// Recognises the option that marks a table as inferred. The options before it are those that the user has written.
pub fn is_inference_mark(key: &str) -> bool {
    matches!(key, "csv.inferred" | "json.inferred")
}

/// Returns the format of a table whose columns can be inferred from a sample.
fn sampled_format(table: &Table) -> Option<&'static str> {
    let options = Options::new(table);
    options.choice("connector", &["filesystem"]).ok().flatten()?;
    options.choice("format", &["csv", "json"]).ok().flatten()
}

/// If a table's columns come from a sample, returns the table whose source reads that sample. It lacks the options that
/// can be validated only once the columns and the header are known.
pub fn sampling_table(table: &Table) -> Option<Table> {
    let prefix = format!("{}.", sampled_format(table)?);
    let affects_sample = |name: &str| matches!(name, "charset" | "multiline" | "ignore-parse-errors");

    let mut sampling = table.clone();
    sampling.options.retain(|(key, _)| key.strip_prefix(&prefix).is_none_or(affects_sample));
    Some(sampling)
}

/// Infers a table's columns. Those that it already has are ignored.
pub fn infer(table: &Table, sample: &[SampledFile]) -> Result<Inferred, TableError> {
    let failure = |why: &str| TableError::at("path", format!("the columns cannot be inferred: {why}"));
    let format = sampled_format(table).ok_or_else(|| failure("the format is neither 'csv' nor 'json'"))?;

    let mut draft = Draft::new(table, format);
    draft.set("inferred", "true");
    draft.set("exact-values", "true");
    let infer_fields = if format == "csv" { csv_columns::infer } else { json_columns::infer };
    let fields = infer_fields(&mut draft, sample)?;

    if fields.is_empty() {
        return Err(failure("the files have no records with fields; check the 'format', or declare the columns"));
    }
    to_row_type(&fields).map_err(|why| failure(&format!("{why}; declare the columns that you need")))?;

    // Names become part of options, where a file must not be able to refer to a variable or a secret.
    let schema = schema(&fields);
    if let Some(name) = schema.split('`').find(|name| name.contains("${")) {
        return Err(failure(&format!("the name {} contains '${{'; declare the columns that you need", shown(name))));
    }

    // A name with a dot has the same options as a nested field.
    let mut keys = BTreeSet::new();
    for (key, _) in &draft.column_options {
        if !keys.insert(key.clone()) {
            return Err(failure(&format!("two fields would share the option '{key}'; declare one of them as STRING")));
        }
    }

    let mut options = draft.table.options.split_off(table.options.len());
    options.append(&mut draft.column_options);

    let mut warnings = draft.warnings;
    if warnings.len() > WARNINGS_MAX {
        let further = warnings.split_off(WARNINGS_MAX - 1).len();
        warnings.push(format!("{further} further guesses are doubtful; check the types with DESCRIBE"));
    }
    let warnings = warnings.iter().map(|warning| format!("the inferred table '{}': {warning}", table.name)).collect();
    Ok(Inferred { schema, options, warnings })
}
