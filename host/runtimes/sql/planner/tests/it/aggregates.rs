//! Sums that exceed their type, and aggregates whose state grows with their input.

use millrace::testing::PipelineHarness;
use serde_json::json;

use crate::engine::fold;
use crate::scripts::{rows, start};

const COLUMNS: &str = "i BIGINT, ts AS TO_TIMESTAMP_LTZ(i, 3), WATERMARK FOR ts AS ts - INTERVAL '0.7' SECOND";
const OVERFLOW: &str = "'table.exec.sum-overflow' = 'WRAP'";

fn on_values(ty: &str, values: &[i64], query: &str, seed: Option<u64>) -> millrace::Result<String> {
    let table = format!(
        "CREATE TABLE t (v {ty}, {COLUMNS}) WITH ('connector' = 'filesystem', 'path' = 't.csv', 'format' = 'csv');"
    );
    let lines: Vec<String> = values.iter().zip(0..).map(|(value, i)| format!("{value},{i}")).collect();
    rows(&(table + query), &[("t.csv", &lines.join("\n"))], 1, seed)
}

fn on_stream(query: &str) -> millrace::Result<PipelineHarness> {
    start(&format!("CREATE TABLE t (v INT, {COLUMNS}) WITH ('connector' = 'stream', 'stream' = 's'); {query}"), None)
}

fn push(job: &mut PipelineHarness, v: i32, i: i64) -> millrace::Result<()> {
    job.push("t", json!({ "v": v, "i": i }).to_string(), None)
}

#[test]
fn a_sum_fails_or_wraps_exactly_if_its_final_value_does_not_fit() {
    let queries = [
        "SELECT SUM(v) FROM t",
        "SELECT SUM(DISTINCT v) FROM t",
        "SELECT SUM(v) FROM (SELECT MAX(v) AS v FROM t GROUP BY i)",
        "SELECT SUM(v) FROM t GROUP BY TUMBLE(ts, INTERVAL '1' DAY)",
        "SELECT DISTINCT SUM(v) FROM t GROUP BY HOP(ts, INTERVAL '1' DAY, INTERVAL '2' DAY)",
        "SELECT SUM(v) FROM t GROUP BY SESSION(ts, INTERVAL '1' DAY)",
        "SELECT DISTINCT SUM(v) OVER (PARTITION BY i / 9) FROM t",
        "SELECT * FROM t MATCH_RECOGNIZE (ORDER BY ts MEASURES SUM(A.v) AS s PATTERN (A{3}) DEFINE A AS A.i >= 0)",
    ];
    for (ty, most) in [("TINYINT", 127), ("SMALLINT", 32_767), ("INT", i32::MAX.into()), ("BIGINT", i64::MAX)] {
        for (query, seed) in queries.iter().flat_map(|query| [None, Some(1), Some(4)].map(|seed| (query, seed))) {
            assert_eq!(on_values(ty, &[most, 1, -1], query, seed).unwrap(), format!("[{most}]"), "{query}");

            let error = on_values(ty, &[-most, -2, 0], query, seed).unwrap_err();
            assert!(error.to_string().contains(OVERFLOW), "{query}: {error}");

            let wrapped = on_values(ty, &[most, 2, 0], &format!("SET {OVERFLOW}; {query}"), seed);
            assert_eq!(wrapped.unwrap(), format!("[-{most}]"), "{query}");
        }
        let running = on_values(ty, &[most, 1, -1], "SELECT SUM(v) OVER (ORDER BY ts) FROM t", None);
        assert!(running.unwrap_err().to_string().contains(OVERFLOW));
    }
}

#[test]
fn a_sum_of_a_stream_is_withheld_and_fails_unless_it_soon_fits_again() {
    let mut job = on_stream("SELECT SUM(v) FROM t").unwrap();
    for (now_ms, v) in [(0, i32::MAX), (1, 1), (4_000, -1), (4_001, 1), (8_000, 1)] {
        job.set_processing_time(now_ms).unwrap();
        push(&mut job, v, 0).unwrap();
    }

    assert!(!job.take_lines("results").unwrap().concat().contains('-'));
    assert!(job.set_processing_time(10_000).unwrap_err().to_string().contains(OVERFLOW));
}

#[test]
fn large_groups_keep_all_values_in_their_order() {
    let values: Vec<i64> = (0..901).map(|i| i * 7919 % 701).collect();
    let calls = "ARRAY_AGG(i), CAST(PERCENTILE(v, 0.5) AS INT), COLLECT(v)[0]";
    for (source, first) in [
        ("t", 0),
        ("t GROUP BY SESSION(ts, INTERVAL '0.1' SECOND)", 0),
        ("t GROUP BY HOP(ts, INTERVAL '0.5' SECOND, INTERVAL '1' SECOND) HAVING COUNT(*) > 500", 0),
        ("(SELECT * FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY i % 501 ORDER BY i DESC) = 1)", 400),
    ] {
        let mut sorted = values[first..].to_vec();
        sorted.sort_unstable();
        let zeros = sorted.partition_point(|value| *value == 0);
        let expected = json!([Vec::from_iter(first..values.len()), sorted[sorted.len() / 2], zeros]);

        for seed in [None, Some(3)] {
            let found = on_values("INT", &values, &format!("SELECT {calls} FROM {source}"), seed);
            assert_eq!(found.unwrap(), expected.to_string(), "{source}");
        }
    }
}

#[test]
fn a_busy_large_group_is_emitted_less_often_and_then_catches_up() {
    let mut job = on_stream("SELECT CARDINALITY(ARRAY_AGG(v)) FROM t").unwrap();
    (0..1000).try_for_each(|i| push(&mut job, 1, i)).unwrap();
    job.set_processing_time(5_001).unwrap();

    let changes = job.take_lines("results").unwrap();
    assert!(changes.len() < 200);
    assert_eq!(fold(&changes).unwrap(), "[1000]\n");
}

#[test]
fn a_waiting_row_is_late_only_if_it_was_when_it_arrived() {
    let mut job =
        on_stream("SELECT CARDINALITY(ARRAY_AGG(v)) FROM t GROUP BY TUMBLE(ts, INTERVAL '1' SECOND)").unwrap();
    (2000..2100).chain([1500]).try_for_each(|i| push(&mut job, 1, i)).unwrap();
    push(&mut job, 1, 2700).unwrap();
    job.watermark(2_000).unwrap();
    assert_eq!(fold(&job.take_lines("results").unwrap()).unwrap(), "[1]\n");

    [1600, 2600].into_iter().try_for_each(|i| push(&mut job, 1, i)).unwrap();
    job.watermark(i64::MAX).unwrap();
    assert_eq!(fold(&job.take_lines("results").unwrap()).unwrap(), "[102]\n");
    assert!(job.state().unwrap().iter().all(|entry| entry.name == "progress"));
}

#[test]
fn a_variance_of_integers_fails_exactly_if_its_final_value_does_not_fit() {
    let queries = [
        "SELECT @(v) FROM t",
        "SELECT STDDEV_POP(v) FROM t HAVING STDDEV_POP(v) < 0 UNION ALL SELECT @(v) FROM t",
        "SELECT used FROM (SELECT VAR_SAMP(v) AS unused, @(v) AS used FROM t)",
        "SELECT DISTINCT used FROM (SELECT VAR_SAMP(v) OVER () AS unused, @(v) OVER () AS used, MAX(i) OVER (ORDER BY v) FROM t)",
        "SELECT (SELECT @(v) FROM t)",
        "SELECT s FROM t MATCH_RECOGNIZE (ORDER BY ts MEASURES VAR_SAMP(A.v) AS u, @(A.v) AS s PATTERN (A{3}) DEFINE A AS A.i >= 0)",
        "SELECT @(v) FROM t HAVING STDDEV_POP(v) >= 0",
        "SELECT @(v) FROM (SELECT MAX(v) AS v FROM t GROUP BY i)",
        "SELECT @(v) FROM t GROUP BY TUMBLE(ts, INTERVAL '1' DAY)",
        "SELECT DISTINCT @(v) OVER (PARTITION BY i / 9) FROM t",
        "SELECT * FROM t MATCH_RECOGNIZE (ORDER BY ts MEASURES @(A.v) AS s PATTERN (A{3}) DEFINE A AS A.i >= 0)",
    ];
    for (function, ty, values, expected) in [
        ("VAR_POP", "INT", [-50_000, 50_000, 0], Some("[1666666666]")),
        ("VAR_SAMP", "INT", [-50_000, 50_000, 0], None),
        ("STDDEV", "INT", [-50_000, 50_000, 0], Some("[50000]")),
        ("VAR_POP", "SMALLINT", [-300, 300, 0], None),
        ("VARIANCE", "BIGINT", [1 << 40, 0, 0], None),
        ("STDDEV_SAMP", "TINYINT", [-127, 127, 0], Some("[127]")),
        ("STDDEV_SAMP", "TINYINT", [-127, 127, 127], None),
    ] {
        for query in queries.map(|query| query.replace('@', function)) {
            let found = on_values(ty, &values, &query, None);
            if let Some(expected) = expected {
                assert_eq!(found.unwrap(), expected, "{query}");
            } else {
                assert!(found.expect_err(&query).to_string().contains(OVERFLOW), "{query}");
                on_values(ty, &values, &format!("SET {OVERFLOW}; {query}"), None).unwrap();
            }
        }
    }
}

#[test]
fn a_batch_that_inserts_updates_and_withholds_many_groups_gives_each_its_own_row() {
    const GROUPS: i64 = 701;

    // In every seventh group, the second value makes the sum overflow, and the third brings it back.
    let values_of = |group: i64| if group % 7 == 0 { [127, 1, -2] } else { [group % 100, 1, -2] };
    let values: Vec<i64> = (0..3).flat_map(|round| (0..GROUPS).map(move |group| values_of(group)[round])).collect();
    let query = format!(
        "SELECT k, name, COUNT(*) FILTER (WHERE v < 0), SUM(v), MAX(i), MIN(name)
         FROM (SELECT i, v, i % {GROUPS} AS k, CAST(i % {GROUPS} AS STRING) AS name FROM t) GROUP BY k, name"
    );

    let row = |k: i64| json!([k, k.to_string(), 1, values_of(k)[0] - 1, k + 2 * GROUPS, k.to_string()]).to_string();
    let mut expected: Vec<String> = (0..GROUPS).map(row).collect();
    expected.sort();
    for seed in [3, 4] {
        assert_eq!(on_values("TINYINT", &values, &query, Some(seed)).unwrap(), expected.join(" "));
    }
}
