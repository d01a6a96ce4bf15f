//! Rows whose event time cannot be parsed.

use sql_planner::File;

use crate::engine::run;

#[test]
fn only_operators_that_need_the_event_time_skip_a_row_without_one() {
    let folder = env!("CARGO_TARGET_TMPDIR");
    let records = "{\"k\":1,\"ts\":\"never\"}\n{\"k\":1,\"ts\":\"2026-01-31 08:00:00\"}\n";
    std::fs::write(format!("{folder}/invalid_times.json"), records).unwrap();
    let table = "CREATE TABLE t (k INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts) WITH ('connector' = 'filesystem',
        'path' = 'invalid_times.json', 'format' = 'json', 'json.ignore-parse-errors' = 'true');";

    let windows = "TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' DAY)";
    for (query, rows) in [
        ("SELECT k FROM t", 2),
        (&format!("SELECT window_end FROM {windows}"), 1),
        (&format!("SELECT COUNT(*) FROM {windows} GROUP BY window_start, window_end"), 1),
        ("SELECT SUM(k) OVER (ORDER BY ts) FROM t", 1),
        ("SELECT a.k FROM t a JOIN t b ON a.k = b.k AND a.ts BETWEEN b.ts AND b.ts + INTERVAL '1' DAY", 1),
    ] {
        let file = File { name: String::new(), text: format!("{table}{query}") };
        let result = run(&[file], Some(folder.to_owned()), 1, None).unwrap();
        assert_eq!(result.lines().skip(1).count(), rows, "{query}: {result}");
    }
}
