//! Behaviour that cannot be recorded from PostgreSQL: storage access, scripts, and unsupported features.

use millrace_postgres_calls::{Arguments, Command, Error, Formats, Request};

use crate::support::{Database, Keys, request};

fn scans_of(query: &str) -> Vec<Option<Keys>> {
    let database = Database::default();
    database.ask(&request(query)).unwrap();
    database.scans.take()
}

fn error_of(request: &Request) -> Error {
    Database::default().ask(request).unwrap_err()
}

#[test]
fn conditions_on_the_whole_primary_key_become_a_lookup() {
    let scans = scans_of("SELECT name FROM customers WHERE customer IN (2, 3) AND region = 'west'");
    assert_eq!(scans[0].as_deref().unwrap(), [["west", "2"], ["west", "3"]]);

    assert_eq!(scans_of("SELECT name FROM customers WHERE region = 'west'"), [None]);
}

#[test]
fn a_subquery_correlated_by_equality_scans_its_table_once() {
    let scans = scans_of("SELECT (SELECT count(*) FROM orders WHERE customer = c.customer) FROM customers c");
    assert_eq!(scans, [None, None]);
}

#[test]
fn tables_are_opened_together_and_only_for_execution() {
    let database = Database::default();
    let query = request("SELECT 1 FROM samples, orders a, orders b");

    database.ask(&Request { arguments: None, ..query.clone() }).unwrap();
    assert!(database.opened.borrow().is_empty());

    database.ask(&query).unwrap();
    assert_eq!(database.opened.take(), [[0, 2]]);
}

#[test]
fn results_can_be_sent_back_as_parameters_in_both_formats() {
    let database = Database::default();
    for is_binary in [false, true] {
        for query in ["TABLE orders", "TABLE samples"] {
            let formats = Formats(vec![is_binary]);
            let arguments =
                |values| Some(Arguments { values, formats: formats.clone(), result_formats: formats.clone() });
            let (answer, rows) = database.ask(&Request { arguments: arguments(Vec::new()), ..request(query) }).unwrap();

            for row in rows {
                let echo = Request {
                    parameter_types: answer.columns.iter().map(|column| column.type_id).collect(),
                    arguments: arguments(row.clone()),
                    ..request("SELECT $1, $2, $3, $4, $5, $6, $7")
                };
                assert_eq!(database.ask(&echo).unwrap().1, [row]);
            }
        }
    }
}

#[test]
fn a_syntax_error_in_a_later_statement_fails_the_whole_script() {
    let script = "SELECT 1; SELECT )";
    let error = error_of(&Request { is_whole: true, ..request(script) });
    assert_eq!((error.code.as_str(), error.offset), ("42601", script.find(')')));
}

#[test]
fn set_normalizes_the_name_and_the_value() {
    let (answer, _) = Database::default().ask(&request("SET LOCAL STATEMENT_TIMEOUT TO 120000")).unwrap();
    let value = Some("2min".to_owned());
    assert_eq!(answer.command, Command::Set { name: "statement_timeout".to_owned(), value, is_local: true });
}

#[test]
fn writes_and_unsupported_features_are_rejected() {
    assert_eq!(error_of(&request("DELETE FROM orders")).code, "25006");

    for query in [
        "SELECT 1 FROM orders NATURAL JOIN customers",
        "SELECT 1 FROM orders GROUP BY ROLLUP (id)",
        "SELECT 'a' ~ '\\ba'",
        "SELECT date '9999-12-31' + 1",
        "SET DateStyle = German",
        "SELECT pg_relation_size(reltoastrelid) FROM pg_class",
        "COPY orders TO 'file'",
        "SELECT to_date('26-1-2', 'YYYY-MM-DD')",
        "SELECT set_config('TimeZone', 'UTC', false) FROM orders",
    ] {
        assert_eq!(error_of(&request(query)).code, "0A000", "{query}");
    }
}

#[test]
fn an_equality_in_every_branch_of_an_or_becomes_a_join_key() {
    let condition = "(b.id = a.id AND b.quantity > 1) OR (a.id = b.id AND a.price > 2)";
    assert_eq!(
        scans_of(&format!("SELECT (SELECT count(*) FROM orders b WHERE {condition}) FROM orders a")),
        [None, None]
    );
}

#[test]
fn a_cached_plan_reads_and_returns_the_same_as_a_new_one() {
    const INT4: u32 = 23;
    let database = Database::default();
    for query in [
        "SELECT item, now(), pg_backend_pid() FROM orders WHERE id IN ($1, $1 + 1)",
        "SELECT a.id, (SELECT max(id) + $1 FROM orders) FROM orders a JOIN orders b ON a.id = b.id AND b.id > $1",
        "SELECT CASE WHEN $1 <> 0 THEN 6 / $1 END, timestamptz '2026-01-01'::text",
        "SELECT id % ($1 + 1) FROM orders GROUP BY id % ($1 + 1) ORDER BY 1",
        "SELECT id FROM orders LIMIT $1",
        "SELECT $2",
    ] {
        for (value, zone) in [(1, "UTC"), (0, "UTC"), (3, "UTC"), (3, "Asia/Tokyo")] {
            let mut once = Request {
                parameter_types: vec![INT4],
                arguments: Some(Arguments { values: vec![Some(value.to_string().into())], ..Arguments::default() }),
                now_us: i64::from(value),
                process_id: value,
                ..request(query)
            };
            once.settings.0.insert("TimeZone".to_owned(), zone.to_owned());
            let prepared = Request { prepared_in_zone: Some(zone.to_owned()), ..once.clone() };

            let outcome = |request| (database.ask(request).map(|(_, rows)| rows), database.scans.take());
            assert_eq!(outcome(&prepared), outcome(&once), "{query} with {value}");
        }
    }
}
