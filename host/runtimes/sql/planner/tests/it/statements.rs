//! Statements and clauses that scripts for Flink use, each with its rows.

use sql_planner::{File, Options, Script, SqlError, plan, statements};

use crate::scripts::rows;

const TABLES: &str = "
    CREATE TABLE e (id INT, k STRING, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '1' SECOND) DISTRIBUTED BY (id) INTO 2 BUCKETS
      WITH ('connector' = 'filesystem', 'path' = 'e.csv', 'format' = 'csv');
    CREATE TABLE n (id INT, parts ARRAY<ROW<k STRING, v INT>>) WITH ('connector' = 'filesystem', 'path' = 'n.json', 'format' = 'json');";
const INPUTS: [(&str, &str); 2] = [
    ("e.csv", "1,a,2024-01-01 00:00:01\n2,b,2024-01-01 00:00:02\n3,b,2024-01-01 00:00:03\n"),
    ("n.json", r#"{"id":1,"parts":[{"k":"a","v":1},null]}"#),
];

/// Each line is `statements => rows`, or a part of an error.
fn check(lines: &str) {
    let mut wrong = Vec::new();
    for (script, expected) in lines.trim().lines().filter_map(|line| line.trim().rsplit_once(" => ")) {
        match rows(&format!("{TABLES}{script}"), &INPUTS, 2, None) {
            Ok(found) if found == expected => {}
            Err(error) if error.to_string().contains(expected) => {}
            other => wrong.push(format!("{script} => {other:?}")),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn planned(script: &str) -> Result<Script, SqlError> {
    plan(&[File { name: String::new(), text: format!("{TABLES}{script}") }], &Options::default())
}

#[test]
fn queries_give_flinks_rows() {
    check(
        r#"
        SELECT id, u.k, u.v FROM n, UNNEST(parts) AS u => [1,"a",1]
        SELECT 'all', COUNT(*) FROM e GROUP BY ROLLUP ('all') => ["all",3] [null,3]
        SELECT k, GROUP_ID() FROM (VALUES ('a')) v(k) GROUP BY GROUPING SETS ((k), ()) => ["a",0] [null,0]
        SELECT n FROM (VALUES ('2'), ('4'), ('12')) v(n) WHERE n >= 3 => ["12"] ["4"]
        SELECT n FROM (VALUES ('5.5'), ('07'), ('7'), ('n/a')) v(n) WHERE n IN (5, 7) => ["7"]
        SELECT id < '1.5', id < x, id BETWEEN x AND 3 FROM (SELECT id, '1.5' AS x FROM e) WHERE id = 1 => [true,true,false]
        SELECT JSON_ARRAY(j) FROM (SELECT JSON_ARRAY(id) AS j FROM n) => ["[[1]]"]
        SELECT RANK() OVER (ORDER BY p) FROM (SELECT PROCTIME() AS p FROM e) => [1] [2] [3]
        SELECT COUNT(*) FROM TABLE(TUMBLE(DATA => TABLE e, SIZE => INTERVAL '1' DAY, TIMECOL => DESCRIPTOR(ts))) GROUP BY window_start, window_end => [3]
        SELECT * FROM e MATCH_RECOGNIZE (ORDER BY ts MEASURES LISTAGG(A.k) AS l, FINAL LAST(A.id) AS f PATTERN (A{2} B) DEFINE B AS B.id > 1) => ["a,b",2]
        USE default_database; SELECT default_catalog.default_database.e.id FROM default_catalog.default_database.e WHERE id = 1 => [1]
        SELECT /*+ BROADCAST(b) */ a.id, b.n FROM e a, LATERAL (SELECT COUNT(*) AS n FROM e WHERE e.k = a.k) b => [1,1] [2,2] [3,2]
        SELECT id, RANK() OVER (ORDER BY k DESC), DENSE_RANK() OVER (ORDER BY k DESC), LEAD(id) OVER (ORDER BY ts) FROM e => [1,3,2,2] [2,1,1,3] [3,1,1,null]
        SELECT PERCENTILE(id, 0.25), JSON_OBJECTAGG(CAST(id AS STRING) VALUE k) FROM e WHERE id < 3 => [1.25,"{\"1\":\"a\",\"2\":\"b\"}"]
        SELECT id FROM (SELECT id, ROW_NUMBER() OVER (ORDER BY id) AS r FROM e) WHERE r <= 2 AND id > 1 => [2]
        SELECT (SELECT id FROM e WHERE k = 'b') => more than one row
        SELECT (SELECT k FROM e GROUP BY k HAVING COUNT(*) = 1) => ["a"]
        "#,
    );
}

#[test]
fn alter_table_changes_the_declaration_and_its_views() {
    check(
        r#"
        ALTER TABLE e ADD twice AS id * 2 FIRST; ALTER TABLE e RENAME k TO name; ALTER TABLE e RENAME TO f; SELECT twice, name FROM f WHERE id = 1 => [2,"a"]
        CREATE VIEW v AS SELECT id FROM e; ALTER TABLE e MODIFY id STRING; SELECT MAX(id) FROM v => ["3"]
        ALTER TABLE e SET ('csv.null-literal' = 'b'); SELECT COUNT(k) FROM e => [1]
        CREATE VIEW v AS SELECT k FROM e; ALTER TABLE e DROP k => would break the view 'v'
        CREATE VIEW v (a, b, c) AS SELECT DISTINCT * FROM e; ALTER TABLE e ADD r AS RAND() FIRST; SELECT a FROM v WHERE b = 'a' => [1]
        CREATE VIEW v AS SELECT k FROM e JOIN n USING (id); ALTER TABLE n ADD k STRING; TABLE v => ["a"]
        CREATE VIEW v AS SELECT id FROM (SELECT DISTINCT * FROM e); ALTER TABLE e DROP k => would break the view 'v'
        CREATE VIEW v AS SELECT k FROM e WHERE EXISTS (SELECT 1 FROM n WHERE id = 2); ALTER TABLE n RENAME id TO key => would break
        ALTER TABLE e DROP ts => the table would be invalid
        ALTER TABLE e ADD id INT => use MODIFY
        "#,
    );
}

#[test]
fn a_join_finds_the_key_that_each_branch_has() {
    let query = |condition| format!("SELECT a.k FROM e a, e b WHERE {condition}");
    let plan = planned(&query("a.id = b.id AND a.k = 'a' OR b.id = a.id AND b.k = 'b'")).unwrap().plan;
    assert!(plan.contains("id = id"), "{plan}");
}

#[test]
fn an_order_dependent_query_warns_of_a_sink_that_writes_at_least_once() {
    let sink = |guarantee| {
        format!(
            "CREATE TABLE o (k STRING PRIMARY KEY NOT ENFORCED, n BIGINT) WITH ('connector' = 'jdbc', 'url' = 'jdbc:postgresql://localhost/d',
             'username' = 'u', 'table-name' = 'o', 'sink.delivery-guarantee' = '{guarantee}');"
        )
    };
    let joined = "SELECT a.k, COUNT(*) FROM e a LEFT JOIN n ON a.id = n.id WHERE n.id IS NULL GROUP BY a.k";
    for (guarantee, query, warnings) in [
        ("at-least-once", "SELECT k, COUNT(*) FROM e GROUP BY k", 0),
        ("at-least-once", joined, 1),
        ("exactly-once", joined, 0),
    ] {
        let script = planned(&format!("{} INSERT INTO o {query}", sink(guarantee))).unwrap();
        assert_eq!(script.warnings.len(), warnings, "{guarantee}: {query}");
    }
}

#[test]
fn statements_end_only_at_semicolons_outside_of_comments_strings_and_sets() {
    let text =
        "// the day's first\nSELECT ';' /* ; */; EXECUTE STATEMENT SET BEGIN INSERT INTO t VALUES 1; END; SELECT `;";
    let found = statements(text);
    assert_eq!((found.texts.len(), found.is_complete), (3, false));
    assert!(found.texts[1].ends_with("END;"));
}

#[test]
fn the_declarations_after_a_script_have_its_new_table_without_its_query() {
    let copy = "CREATE TABLE IF NOT EXISTS c WITH ('connector' = 'blackhole') AS SELECT id FROM e;";
    let text = planned(copy).unwrap().declarations + copy;
    let again = plan(&[File { name: String::new(), text }], &Options::default()).unwrap();
    assert!(matches!(again.outcome, sql_planner::Outcome::Declared));
}

#[test]
fn a_temporary_object_hides_a_permanent_one_until_it_is_dropped() {
    check(
        "
        CREATE TEMPORARY TABLE IF NOT EXISTS e LIKE n; SELECT COUNT(*) FROM e => [1]
        CREATE TEMPORARY VIEW e AS SELECT * FROM e WHERE id > 1; SELECT COUNT(*) FROM e => [2]
        CREATE TEMPORARY VIEW e AS TABLE n; CREATE OR REPLACE TEMPORARY VIEW e AS TABLE n; DROP TEMPORARY VIEW e; SELECT COUNT(*) FROM e => [3]
        CREATE TEMPORARY TABLE e LIKE n; CREATE TEMPORARY TABLE e LIKE n => exists already
        CREATE TEMPORARY TABLE e LIKE n; CREATE TABLE e LIKE n => exists already
        CREATE TEMPORARY TABLE e LIKE n; ALTER TABLE e RENAME TO f; DROP TEMPORARY TABLE f; SELECT COUNT(*) FROM e => [3]
        CREATE TEMPORARY VIEW v AS SELECT 1; CREATE VIEW v AS SELECT 2; TABLE v => [1]
        CREATE TEMPORARY VIEW v AS SELECT 1; CREATE VIEW v AS SELECT 2; DROP VIEW v; TABLE v => [2]
        CREATE TEMPORARY VIEW v AS SELECT 1; CREATE TABLE v WITH ('connector' = 'blackhole') AS TABLE n => hides the table
        DROP TEMPORARY TABLE IF EXISTS e; SELECT COUNT(*) FROM e => [3]
        DROP TEMPORARY TABLE e => is not temporary
        ",
    );
}
