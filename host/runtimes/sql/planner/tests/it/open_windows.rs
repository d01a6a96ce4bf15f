//! A key with very many open windows gets the same results as one whose windows close as its rows arrive.

use millrace::Result;
use serde_json::json;

use crate::engine::fold;
use crate::scripts::start;

const ROWS: i64 = 1_600;
const TABLE: &str = "
    CREATE TABLE t (i BIGINT, ts AS TO_TIMESTAMP_LTZ(i, 0), WATERMARK FOR ts AS ts - INTERVAL '1' DAY)
    WITH ('connector' = 'stream', 'stream' = 's');";

/// Rows come in groups of three. The middle one joins the sessions of the others.
fn seconds(row: i64) -> i64 {
    row / 3 * 9 + row % 3 * 2
}

fn results(query: &str, is_backfill: bool) -> Result<String> {
    // Replacing instances is slow with this much state, so only one kind of window does it.
    let seed = (is_backfill && query.contains("TUMBLE")).then_some(1);
    let mut job = start(&format!("{TABLE} {query}"), seed)?;
    for step in 0..ROWS {
        let row = if is_backfill { step * 617 % ROWS } else { step };
        job.push("t", json!({ "i": seconds(row) }).to_string(), None)?;
        if !is_backfill && row < ROWS - 100 {
            job.watermark(seconds(row) * 1000 - 1)?;
        }
    }
    assert_eq!(job.state()?.iter().any(|entry| entry.name == "slices"), is_backfill, "{query}");

    // Some of these rows are late for some or all of their windows.
    for now in [seconds(ROWS - 50), seconds(ROWS - 1)] {
        job.watermark(now * 1000)?;
        (now - 9..now + 9).try_for_each(|i| job.push("t", json!({ "i": i }).to_string(), None))?;
    }
    job.watermark(i64::MAX)?;
    assert!(job.state()?.iter().all(|entry| entry.name == "progress"), "{query}");
    fold(&job.take_lines("results")?)
}

#[test]
fn a_backfill_in_any_order_gives_the_windows_of_ordered_input() {
    for (call, function, lengths) in [
        ("COUNT(DISTINCT i / 4)", "TUMBLE", &[4][..]),
        ("PERCENTILE(i, 0.5)", "HOP", &[2, 6]),
        ("COUNT(DISTINCT i / 4)", "HOP", &[2, 6]),
        ("COUNT(*)", "HOP", &[2, 5]),
        ("COUNT(*)", "CUMULATE", &[2, 8]),
        ("COUNT(DISTINCT i / 4)", "CUMULATE", &[2, 8]),
        ("COUNT(*)", "SESSION", &[2]),
        ("COUNT(DISTINCT i / 4)", "SESSION", &[3]),
    ] {
        let intervals: Vec<String> = lengths.iter().map(|length| format!("INTERVAL '{length}' SECOND")).collect();
        let query = format!(
            "SELECT window_start, window_end, SUM(i), {call} FROM TABLE({function}(TABLE t, DESCRIPTOR(ts), {}))
             GROUP BY window_start, window_end",
            intervals.join(", ")
        );
        assert!(results(&query, true).unwrap() == results(&query, false).unwrap(), "{query}");
    }
}
