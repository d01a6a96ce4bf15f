//! The examples in the manual's tables of differences from Flink behave as it says.

use sql_planner::{File, Options, plan};

use crate::scripts::rows;

const DIFFERENCES: &str =
    concat!(include_str!("../../../../../../docs/sql/differences.md"), "\n", include_str!("../../../README.md"));
const TABLES: &str = "
    CREATE TABLE t (k INT, s STRING, ts TIMESTAMP(3), pt AS PROCTIME(), WATERMARK FOR ts AS ts) WITH ('connector' = 'stream', 'stream' = 's');
    CREATE VIEW counts AS SELECT k, COUNT(*) AS n, PROCTIME() AS pt FROM t GROUP BY k;";

/// Returns each example and its expected result from the table whose first column has this heading.
fn examples(heading: &str) -> Vec<(&'static str, &'static str)> {
    let tables = DIFFERENCES.split("\n\n").filter(|table| table.starts_with(&format!("| {heading}")));
    let mut found = Vec::new();
    for row in tables.flat_map(|table| table.lines().skip(2)) {
        let cells: Vec<_> = row.trim_end_matches(" |").split(" | ").collect();
        let code = |cell: usize| cells.get(cell).copied().unwrap_or_default().split('`').skip(1).step_by(2);
        assert!(code(1).next().is_some(), "{row} has no example");
        found.extend(code(1).map(|example| (example, code(2).next().unwrap_or_default())));
    }
    assert!(!found.is_empty(), "there is no table '{heading}'");
    found
}

fn value(expression: &str) -> Option<String> {
    let query = format!(
        "SELECT COALESCE(CAST({expression} AS STRING), 'NULL') FROM (VALUES CAST('1' AS STRING), 'x') v (s) WHERE s < 'x'"
    );
    let row = rows(&format!("SET 'table.local-time-zone' = 'Europe/Berlin'; {query}"), &[], 1, None).ok()?;
    serde_json::from_str::<[String; 1]>(&row).ok().map(|[text]| text)
}

#[test]
fn statements_are_refused_or_accepted_as_listed() {
    for (heading, is_accepted) in [("Unsupported statement", false), ("Extension", true)] {
        for (statement, _) in examples(heading) {
            let planned =
                plan(&[File { name: String::new(), text: format!("{TABLES}{statement}") }], &Options::default());
            assert_eq!(planned.is_ok(), is_accepted, "{statement}: {:?}", planned.err());
        }
    }
}

#[test]
fn queries_give_the_listed_rows() {
    for (query, expected) in examples("Query behavior") {
        assert_eq!(rows(query, &[], 1, None).unwrap(), expected, "{query}");
    }
}

#[test]
fn expressions_are_refused_or_give_the_listed_values() {
    let mut wrong = Vec::new();
    for heading in ["Unsupported expression", "Function behavior", "Flink bug"] {
        for (expression, expected) in examples(heading) {
            let found = value(expression);
            if found.as_deref() != (heading != "Unsupported expression").then_some(expected) {
                wrong.push(format!("{expression} is {found:?}"));
            }
        }
    }
    assert_eq!(wrong, [""; 0]);
}
