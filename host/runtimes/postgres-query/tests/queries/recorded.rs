//! Compares the engine's answers with those that `record.py` has recorded from PostgreSQL.
//!
//! A case is a query on one line. Its answer is an SQLSTATE, or the name, type OID and type modifier of each column,
//! followed by the rows. Rows are sorted unless the query ends with `-- ordered`, and are in the text format unless it
//! ends with `-- binary`. A query with parameters is only described.

use std::path::Path;

use millrace_postgres_calls::{Arguments, Formats, Request};
use serde_json::json;

use crate::support::{Database, Row, request};

const ANSWER_PREFIX: &str = "--> ";

fn format_row(row: &Row, is_binary: bool) -> String {
    let format_cell = |bytes: &Vec<u8>| {
        if is_binary {
            bytes.iter().map(|byte| format!("{byte:02x}")).collect()
        } else {
            String::from_utf8(bytes.clone()).unwrap()
        }
    };
    let cells: Vec<_> = row.iter().map(|cell| cell.as_ref().map(format_cell)).collect();
    json!(cells).to_string()
}

fn answer(query: &str) -> Vec<String> {
    let is_binary = query.ends_with("-- binary");
    let has_parameters = query.as_bytes().windows(2).any(|pair| matches!(pair, [b'$', b'0'..=b'9']));
    let arguments = Arguments { result_formats: Formats(vec![is_binary]), ..Arguments::default() };
    let arguments = if has_parameters { None } else { Some(arguments) };

    let (answer, rows) = match Database::default().ask(&Request { arguments, ..request(query) }) {
        Ok(reply) => reply,
        Err(error) => return vec![format!("error {}", error.code)],
    };

    let columns: Vec<_> = answer.columns.iter().map(|column| (&column.name, column.type_id, column.modifier)).collect();
    let mut lines = vec![format!("columns {}", json!(columns))];
    if has_parameters {
        lines.push(format!("parameters {}", json!(answer.parameter_types)));
    }

    lines.extend(rows.iter().map(|row| format_row(row, is_binary)));
    if !query.ends_with("-- ordered") {
        lines[1..].sort();
    }
    lines
}

#[test]
fn queries_give_the_answers_recorded_from_postgresql() {
    let mut differences = Vec::new();

    for file in Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/queries/cases").read_dir().unwrap() {
        let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
        let mut lines = text.lines();

        while let Some(query) = lines.find(|line| !line.is_empty() && !line.starts_with("--")) {
            let expected: Vec<_> = lines.clone().map_while(|line| line.strip_prefix(ANSWER_PREFIX)).collect();
            let actual = answer(query);
            if actual != expected {
                differences.push(format!(
                    "{query}\nPostgreSQL:\n{}\nMillrace:\n{}",
                    expected.join("\n"),
                    actual.join("\n")
                ));
            }
        }
    }

    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}
