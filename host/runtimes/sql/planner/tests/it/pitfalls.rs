//! Which statements get a warning about a key or a type, and that following its advice ends that warning.
#![allow(clippy::unwrap_used, reason = "tests")]

use sql_planner::{File, Options, plan};
use sql_scalar::Counter;

const TABLES: &str = "
    CREATE TABLE p (id INT PRIMARY KEY NOT ENFORCED, amount STRING COMMENT 'numeric, read as text', note STRING,
        bare NUMERIC, whole DECIMAL(10, 0), price DOUBLE)
    WITH ('connector' = 'postgres-cdc', 'hostname' = 'h', 'username' = 'u', 'database-name' = 'd', 'table-name' = 'p');
    CREATE VIEW v AS SELECT id, COALESCE(amount, '0') AS a FROM p;
    CREATE TABLE s (id INT, bare DECIMAL, ts TIMESTAMP(3), WATERMARK FOR ts AS ts) WITH ('connector' = 'stream', 'stream' = 's');
    CREATE TABLE k (id INT PRIMARY KEY NOT ENFORCED, ts TIMESTAMP(3), WATERMARK FOR ts AS ts)
    WITH ('connector' = 'stream', 'stream' = 'k');
    CREATE TABLE u WITH ('changelog-mode' = 'upsert') LIKE k;";

fn check(counter: Counter, cases: &[(&str, Option<&str>)]) {
    for (statement, name) in cases {
        let file = File { name: String::new(), text: format!("{TABLES}{statement}") };
        let expected = Vec::from_iter(name.map(|name| counter.about(name)));
        assert_eq!(plan(&[file], &Options::default()).unwrap().data_warnings, expected, "{statement}");
    }
}

#[test]
fn a_primary_key_that_replaces_no_rows_gives_a_warning() {
    let cases = [
        ("SELECT s.id FROM s JOIN k ON s.id = k.id", Some("k")),
        ("INSERT INTO k (id) VALUES (1)", Some("k")),
        ("SELECT s.id FROM s JOIN k FOR SYSTEM_TIME AS OF s.ts ON s.id = k.id", None),
        ("SELECT id FROM u", None),
        ("INSERT INTO u (id) VALUES (1)", None),
    ];
    check(Counter::UnenforcedKeys, &cases);
}

#[test]
fn a_number_that_is_compared_as_text_gives_a_warning() {
    let amount = Some("amount");
    let cases = [
        ("SELECT MAX(a) FROM v", amount),
        ("SELECT id FROM p WHERE amount > 10", amount),
        ("SELECT id FROM p WHERE amount BETWEEN 0.5 AND 1.5", amount),
        ("SELECT id FROM p WHERE amount = '10.5'", amount),
        ("SELECT id FROM p ORDER BY amount", amount),
        ("SELECT s.id FROM s JOIN v ON s.id = v.id ORDER BY a LIMIT 3", amount),
        ("SELECT COUNT(DISTINCT note) FROM (SELECT note FROM p UNION ALL SELECT a FROM v)", amount),
        ("CREATE TABLE o WITH ('connector' = 'table') AS SELECT amount FROM p", amount),
        ("SELECT amount FROM p WHERE amount IS NOT NULL ORDER BY note", None),
        ("SELECT COUNT(amount) FROM p HAVING COUNT(amount) > 1", None),
        ("SELECT MAX(CAST(amount AS DECIMAL(38, 2))) FROM p WHERE CAST(amount AS DECIMAL(38, 10)) > 10.5", None),
    ];
    check(Counter::TextNumbers, &cases);
}

#[test]
fn a_bare_decimal_gives_a_warning_where_no_decoder_counts_its_rounded_values() {
    let cases = [
        ("SELECT SUM(bare * 2) FROM p", Some("bare")),
        ("SELECT id FROM p WHERE bare > 1", Some("bare")),
        ("SELECT CAST(price AS NUMERIC) FROM p", Some("price")),
        ("INSERT INTO s (bare) VALUES (10.50)", Some("bare")),
        ("SELECT whole, CAST(id AS DECIMAL), CAST(ROUND(price) AS DECIMAL) FROM p", None),
        ("SELECT bare FROM s", None),
    ];
    check(Counter::BareDecimals, &cases);
}

#[test]
fn an_argument_that_loses_digits_gives_a_warning_unless_it_is_cast() {
    for (parameter, argument, warns) in [
        ("DECIMAL(10, 2)", "price", true),
        ("DECIMAL(10, 2)", "whole * 1.125", true),
        ("ARRAY<DECIMAL(10, 2)>", "ARRAY[1.125]", true),
        ("TIMESTAMP(0)", "ts", true),
        ("DECIMAL(10, 2)", "CAST(price AS DECIMAL(10, 2))", false),
        ("DECIMAL(12, 2)", "whole", false),
        ("DECIMAL(10, 2)", "whole", true),
        ("DECIMAL(10, 2)", "p.id", true),
        ("DECIMAL(10, 2)", "5", false),
        ("TIMESTAMP(3)", "ts", false),
    ] {
        let function = format!("CREATE FUNCTION f(v {parameter}) RETURNS INT AS 'code.f';");
        let text = format!("{TABLES}{function} SELECT f({argument}) FROM p JOIN s ON p.id = s.id");
        let warnings = plan(&[File { name: String::new(), text }], &Options::default()).unwrap().warnings;
        assert_eq!(warnings.concat().contains("argument 1 of f loses digits"), warns, "{argument}: {warnings:?}");
    }
}

#[test]
fn inserting_milliseconds_into_a_column_of_seconds_gives_a_warning_unless_they_are_cast() {
    for (column, value, warns) in [
        ("TIMESTAMP(0)", "ts", true),
        ("TIMESTAMP(0)", "CAST(ts AS TIMESTAMP(0))", false),
        ("ARRAY<TIMESTAMP(0)>", "ARRAY[ts]", true),
        ("TIME(0)", "CAST(ts AS TIME(3))", true),
        ("TIMESTAMP(3)", "ts", false),
        ("DECIMAL(10, 2)", "id * 1.125", false),
    ] {
        let target = format!("CREATE TABLE o (v {column}) WITH ('connector' = 'stream', 'stream' = 'o');");
        let text = format!("{TABLES}{target} INSERT INTO o SELECT {value} FROM s");
        let warnings = plan(&[File { name: String::new(), text }], &Options::default()).unwrap().warnings;
        assert_eq!(warnings.concat().contains("the column 'v' loses digits"), warns, "{value}: {warnings:?}");
    }
}
