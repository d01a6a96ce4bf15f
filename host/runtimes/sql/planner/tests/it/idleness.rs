//! Subtasks wake up one after another, so only the operators that would block another input may be idle.

use millrace::Program;
use sql_planner::{File, Options, plan};

const TABLES: &str = "
    SET 'table.exec.source.idle-timeout' = '1 s';
    CREATE TABLE t (k INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts) WITH ('connector' = 'stream', 'stream' = 's');
    CREATE VIEW sums AS SELECT SUM(k) OVER (PARTITION BY k ORDER BY ts) AS k, ts FROM t;";

#[test]
fn an_operator_with_state_is_idle_only_between_a_table_and_a_join() {
    let windows = |table| {
        format!(
            "SELECT k, window_time FROM TUMBLE(TABLE {table}, DESCRIPTOR(ts), INTERVAL '1' DAY) GROUP BY k, window_start, window_end, window_time"
        )
    };
    let joined = |table| format!("SELECT * FROM ({}) w JOIN t ON w.k = t.k", windows(table));
    for (query, expected) in
        [(windows("sums"), vec![]), (joined("t"), vec!["windowaggregate"]), (joined("sums"), vec![])]
    {
        let script =
            plan(&[File { name: String::new(), text: format!("{TABLES}{query}") }], &Options::default()).unwrap();
        let program = Program::build(|env, _| script.build(env), &[], 3).unwrap();
        let idle =
            program.graph().nodes.iter().filter(|node| !node.generates_watermarks || node.idle_timeout_ms.is_some());
        let kinds = idle.filter_map(|node| node.uid.split('-').next());
        assert_eq!(
            kinds.filter(|kind| !["source", "decode", "sink"].contains(kind)).collect::<Vec<_>>(),
            expected,
            "{query}"
        );
    }
}

#[test]
fn a_table_turns_off_the_timeout_of_its_session() {
    let tables = TABLES.replace("'s')", "'s', 'scan.watermark.idle-timeout' = '0')");
    let script =
        plan(&[File { name: String::new(), text: format!("{tables} TABLE sums") }], &Options::default()).unwrap();
    let program = Program::build(|env, _| script.build(env), &[], 3).unwrap();
    assert!(program.graph().nodes.iter().all(|node| node.idle_timeout_ms.is_none()));
}
