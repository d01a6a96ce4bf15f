//! Describes a script as JSON, in the shape of the REST API's `SqlDescription`.

use serde_json::{Value, json};
use sql_planner::{Outcome, Script, SqlError};

use crate::input::Input;
use crate::literals::error_at;

/// Returns the description, what the host has to do for the catalog, and the place of each option of the run. Only the
/// host can check those.
pub(crate) fn json(input: &Input, planned: Result<Script, SqlError>) -> String {
    let mut description = json!({
        "outcome": "error", "columns": [], "rows": [], "plan": "", "bounded": true, "updating": false, "order": [],
        "options": {},
    });
    let statements = sql_planner::statements(input.files.last().map_or("", |file| &file.text));
    description["statements"] = json!(statements.texts);
    description["unfinished"] = json!(!statements.is_complete);
    let mut places = json!({});
    let mut usage = Value::Null;
    let mut table_plan = Value::Null;
    let mut reads_stored = false;
    let mut lists_materialized = false;
    let mut data_warnings = Vec::new();
    let mut unknown_schema = Value::Null;
    let mut inferred_schema = Value::Null;
    match planned {
        Err(error) => {
            description["error"] = of_error(&error);
            inferred_schema = json!(error.inferred_schema);
            unknown_schema = json!(error.unknown_schema.map(|source| [source.connector, source.options]));
        }
        Ok(script) => {
            description["outcome"] = add_outcome(&script.outcome, &mut description).into();
            if script.catalog.as_ref().is_some_and(|catalog| !catalog.changes.is_empty()) {
                description["changes-catalog"] = json!(true);
                if script.outcome == Outcome::Declared {
                    description["outcome"] = json!("catalog");
                }
            }
            usage = json!(script.catalog);
            table_plan = json!(script.table_plan);
            data_warnings = script.data_warnings;
            reads_stored = script.reads_stored;
            lists_materialized = script.lists_materialized;
            description["plan"] = json!(script.plan);
            description["bounded"] = json!(script.is_bounded);
            description["declarations"] = json!(script.declarations);
            description["warnings"] = json!(script.warnings);
            for (key, value) in &script.job_options {
                description["options"][key] = json!(value);
                places[key] = of_error(&error_at(&input.files, key, String::new()));
            }
        }
    }
    let mut work = json!({
        "catalog": usage, "reads_stored": reads_stored, "lists_materialized": lists_materialized,
        "unknown_schema": unknown_schema,
    });
    work["data_warnings"] = json!(data_warnings);
    work["inferred_schema"] = inferred_schema;
    work["table_plan"] = table_plan;
    format!(r#"{{"description":{description},"places":{places},"work":{work}}}"#)
}

/// Adds the fields of an outcome, and returns its name.
fn add_outcome(outcome: &Outcome, description: &mut Value) -> &'static str {
    let column = |name: &str, type_name: &str| json!({ "name": name, "type": type_name });
    match outcome {
        Outcome::Declared => "declared",
        Outcome::Insert => "insert",
        Outcome::Answer { columns, rows } => {
            description["columns"] = columns.iter().map(|name| column(name, "STRING")).collect();
            description["rows"] = json!(rows);
            "answer"
        }
        Outcome::Query { columns, sort_types, is_updating, order, limit } => {
            let keys = order.iter().map(|(column, descending, nulls_first)| {
                json!({ "column": column, "descending": descending, "nulls-first": nulls_first })
            });
            description["columns"] = columns.iter().map(|(name, type_name)| column(name, type_name)).collect();
            description["sort-types"] = json!(sort_types);
            description["order"] = keys.collect();
            description["updating"] = json!(is_updating);
            description["limit"] = json!(limit);
            "query"
        }
    }
}

fn of_error(error: &SqlError) -> Value {
    let SqlError { file, line, column, message, excerpt, .. } = error;
    json!({ "file": file, "line": line, "column": column, "message": message, "excerpt": excerpt })
}
