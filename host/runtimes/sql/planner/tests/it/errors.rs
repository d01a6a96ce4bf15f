//! What is wrong or not supported is refused at its place, with advice.

use sql_planner::{File, Options, SqlError, plan};

const TABLES: &str =
    "CREATE TABLE orders (id INT, item STRING, ts TIMESTAMP(3)) WITH ('connector' = 'stream', 'stream' = 's');";

fn error_of(statement: &str) -> Option<SqlError> {
    plan(&[File { name: String::new(), text: format!("{TABLES}\n{statement}") }], &Options::default()).err()
}

/// Checks that a statement is rejected at the column that `^` marks, with this advice.
fn assert_rejected(marked: &str, advice: &str) {
    let Some(error) = error_of(&marked.replace('^', "")) else { panic!("the statement was accepted: {marked}") };
    let column = marked.chars().take_while(|letter| *letter != '^').count() as u32 + 1;
    assert_eq!((error.line, error.column), (2, column), "{error}");
    assert!(error.message.contains(advice), "{error}");
}

#[test]
fn an_error_has_its_column_and_advice() {
    for (marked, advice) in [
        ("SELECT 'é', ^itme FROM orders", "did you mean 'item'"),
        ("SELECT id FROM ^ordres", "did you mean 'orders'"),
        ("SELECT id FORM ^orders", "did you mean FROM"),
        ("SELECT ^\"id\" FROM orders", "backticks"),
        ("SELECT ^item FROM orders GROUP BY id", "add it to GROUP BY"),
        ("SELECT id FROM orders GROUP BY ^1", "repeat the expression"),
        ("SELECT id FROM orders WHERE COUNT(*) ^> 1", "use HAVING"),
        ("SELECT ^id FROM orders a, orders b", "a.id"),
        ("SELECT ^x FROM (SELECT id x, item x FROM orders)", "rename one"),
        ("SELECT id, item AS id FROM orders ORDER BY ^id LIMIT 1", "rename one"),
        ("SELECT * FROM orders a JOIN orders b USING (id, ^id)", "twice"),
        ("SELECT ^CASE RAND_INTEGER(2) WHEN 0 THEN 'a' WHEN 1 THEN 'b' END", "subquery"),
        ("SELECT * FROM orders ^ANTI JOIN orders b ON TRUE", "NOT EXISTS"),
        ("SELECT * FROM TUMBLE(TABLE orders, DESCRIPTOR(^ts), INTERVAL '1' DAY)", "WATERMARK"),
        ("INSERT INTO orders (id) SELECT MAX(id) FROM orders GROUP BY ^item", "takes only inserts"),
        ("SET ^'table.exec.state.cache-size' = '3 gb'", "at most 2 gb"),
        ("SET ^'table.exec.state.tll' = '1 h'", "did you mean 'table.exec.state.ttl'"),
    ] {
        assert_rejected(marked, advice);
    }
}

#[test]
fn syntax_of_other_dialects_is_rejected_with_the_right_spelling() {
    for (marked, advice) in [
        ("^CREATE MATERIALIZED VIEW v AS TABLE orders", "CREATE MATERIALIZED TABLE"),
        ("create or ^replace materialized view v as table orders", "CREATE MATERIALIZED TABLE"),
        ("^REFRESH MATERIALIZED VIEW v", "refreshed continuously"),
        ("^CREATE STREAM s (id INT)", "declare a stream with CREATE TABLE"),
        ("^CREATE SOURCE s (id INT)", "declare a source with CREATE TABLE"),
        ("^CREATE SINK s FROM orders", "INSERT INTO"),
        ("^CREATE EXTERNAL TABLE t (id INT)", "write CREATE TABLE"),
        ("^CREATE TEMP VIEW v AS TABLE orders", "write TEMPORARY"),
        ("^DROP STREAM orders", "DROP TABLE"),
        ("^SHOW STREAMS", "SHOW TABLES"),
        ("SELECT * FROM orders ^EMIT CHANGES", "always emits its changes"),
        ("SELECT * FROM orders WHERE id > 1 ^EMIT CHANGES", "always emits its changes"),
        ("SELECT * FROM orders ^EMIT FINAL", "when the window closes"),
        ("SELECT * FROM orders ^EMIT ON WINDOW CLOSE", "when the window closes"),
        ("SELECT COUNT(*) FROM orders ^WINDOW TUMBLING (SIZE 1 MINUTE)", "FROM TUMBLE("),
        ("SELECT * FROM orders a JOIN orders b ^WITHIN 1 HOUR ON a.id = b.id", "BETWEEN"),
        ("SELECT x FROM orders ^LATERAL VIEW EXPLODE(ARRAY[1]) t AS x", "CROSS JOIN UNNEST"),
        ("SELECT * FROM orders a ^LEFT ANTI JOIN orders b ON TRUE", "NOT EXISTS"),
        ("SELECT ^DISTINCT ON (id) item FROM orders", "ROW_NUMBER()"),
        ("^SELECT TOP 3 id FROM orders", "LIMIT"),
        ("INSERT INTO orders (id) VALUES (1) ^ON CONFLICT (id) DO NOTHING", "PRIMARY KEY"),
        ("SELECT item ^NOT ILIKE 'a%' FROM orders", "NOT LIKE"),
        ("SELECT item ^RLIKE 'a' FROM orders", "REGEXP(text, pattern)"),
        ("SELECT item ^~ 'a' FROM orders", "REGEXP(text, pattern)"),
        ("SELECT ts ^AT TIME ZONE 'UTC' FROM orders", "SET 'table.local-time-zone'"),
        ("SELECT item^->>'name' FROM orders", "JSON_VALUE"),
        ("SELECT id ^== 1 FROM orders", "compare with ="),
        ("SELECT id ^<=> 1 FROM orders", "IS NOT DISTINCT FROM"),
        ("SELECT id^::STRING FROM orders", "CAST(value AS type)"),
        ("CREATE TABLE t (ids ^INT[])", "ARRAY<type>"),
        ("CREATE TABLE t (id INT) ^WITH (connector = 'kafka')", "option names need single quotes"),
        ("^SET table.exec.state.ttl = 0", "option names need single quotes"),
        ("SET ^'table.exec.state.ttl' = 0", "option values need single quotes"),
    ] {
        assert_rejected(marked, advice);
    }
}

#[test]
fn types_and_functions_of_other_dialects_are_rejected_with_a_replacement() {
    for (marked, advice) in [
        ("CREATE TABLE t (a ^text)", "did you mean STRING?"),
        ("CREATE TABLE t (a ^INT8)", "did you mean BIGINT?"),
        ("CREATE TABLE t (a ^TIMESTAMPTZ)", "did you mean TIMESTAMP_LTZ?"),
        ("CREATE TABLE t (a ^STRUCT<b INT>)", "did you mean ROW<"),
        ("SELECT ^length(item) FROM orders", "use CHAR_LENGTH("),
        ("SELECT ^DATE_TRUNC('hour', ts) FROM orders", "FLOOR(ts TO HOUR)"),
        ("SELECT ^STRING_AGG(item, ',') FROM orders GROUP BY id", "use LISTAGG("),
        ("SELECT ^LATEST_BY_OFFSET(item) FROM orders GROUP BY id", "use LAST_VALUE("),
    ] {
        assert_rejected(marked, advice);
    }
}

#[test]
fn keywords_of_other_dialects_remain_valid_names() {
    assert_eq!(error_of("SELECT emit changes FROM (SELECT id AS emit FROM orders) source"), None);
    assert_rejected("SELECT emit changes, ^FROM orders", "expected an expression");
}

#[test]
fn an_excerpt_hides_passwords() {
    let error = error_of("CREATE TABLE t (a INT) WITH ('password' = 'it''s', 'url' = 'd?password=x' 'user' = 'ann',,)")
        .unwrap();
    assert!(error.excerpt.contains("'password' = '**''*', 'url' = '************' 'user' = 'ann'"), "{error}");
}

#[test]
fn size_and_nesting_have_limits() {
    let doubling = (1..40).map(|n| format!("CREATE VIEW v{n} AS TABLE v{0} UNION ALL TABLE v{0};", n - 1));
    for (statement, limit) in [
        (format!("SELECT {}1", "(".repeat(10_000)), "64 levels"),
        (format!("SELECT 1{}", "+1".repeat(10_000)), "128 levels"),
        (format!("SELECT {}TRUE{}", "(".repeat(25), " BETWEEN TRUE AND TRUE)".repeat(25)), "terms"),
        (format!("CREATE VIEW v0 AS TABLE orders; {}", doubling.collect::<String>()), "terms"),
        (" ".repeat(1 << 20), "1 MiB"),
    ] {
        let error = error_of(&statement).expect(limit);
        assert!(error.message.contains(limit), "{error}");
    }
}

#[test]
fn a_query_that_lacks_any_one_word_is_planned_or_refused_within_its_text() {
    for entry in std::fs::read_dir("../../../../tests/oracles/sql/cases").unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|end| end != "sql") {
            continue;
        }
        let text = std::fs::read_to_string(path).unwrap();
        let (tables, query) = text.split_at(text.find("SELECT").unwrap());
        let words: Vec<&str> = query.split_inclusive([' ', '(', ')', ',']).collect();
        for gap in 0..words.len() {
            let text = [tables, &words[..gap].concat(), &words[gap + 1..].concat()].concat();
            let lines = text.lines().count() as u32;
            let error = plan(&[File { name: String::new(), text }], &Options::default()).err();
            assert!(error.is_none_or(|error| error.line <= lines));
        }
    }
}
