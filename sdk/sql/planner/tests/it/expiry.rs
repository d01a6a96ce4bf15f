//! Rows come at random times. A group with a time to live has all its rows since its last long pause, and leaves nothing behind.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use millrace::testing::{PipelineHarness, PipelineOptions};
use serde_json::{Value, json};
use sql_planner::{File, Options, plan};

const TTL_MS: i64 = 1000;
const TABLE: &str = "
    SET 'table.exec.state.ttl' = '1 s';
    CREATE TABLE t (k INT, v INT, ms BIGINT, arrived AS PROCTIME(), ts AS TO_TIMESTAMP_LTZ(ms, 3), WATERMARK FOR ts AS ts)
    WITH ('connector' = 'stream', 'stream' = 's');";

fn start(query: &str, seed: u64) -> millrace::Result<PipelineHarness> {
    let script = Rc::new(plan(&[File { name: String::new(), text: format!("{TABLE}{query}") }], &Options::default())?);
    PipelineHarness::new(move |env, _| script.build(env), &PipelineOptions::new().discard_instances(seed))
}

fn check(query: &str, mut random: u64) -> millrace::Result<()> {
    let mut job = start(query, random)?;
    let mut below = |bound: u64| {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        ((random >> 33) % bound) as i64
    };
    let mut groups: BTreeMap<i64, (i64, Vec<i64>)> = BTreeMap::new();
    let mut now_ms = 0;
    for _ in 0..200 {
        now_ms += 1 + below(300);
        let [k, v] = [below(3), below(6)];
        let (expiry, values) = groups.entry(k).or_default();
        values.retain(|_| now_ms < *expiry);
        values.push(v);
        *expiry = now_ms + TTL_MS;
        job.set_processing_time(now_ms)?;
        job.push("t", json!({ "k": k, "v": v, "ms": now_ms }).to_string(), None)?;
        job.watermark(now_ms)?;
        let changes = job.take_lines("results")?;
        let last: Value = serde_json::from_str(changes.last().map_or("{}", |line| line))?;
        assert_eq!(last["after"], json!([k, values.len(), BTreeSet::from_iter(&*values).len()]), "{query} at {now_ms}");
    }
    job.set_processing_time(now_ms + TTL_MS + 1)?;
    let left = job.state()?.into_iter().map(|entry| entry.name).filter(|state| state != "progress");
    assert_eq!((left.collect::<Vec<_>>(), job.timers()?.len()), (vec![], 0), "{query}");
    Ok(())
}

#[test]
fn distinct_values_last_as_long_as_their_group() {
    let over = |time| {
        format!(
            "SELECT k, COUNT(*) OVER w, COUNT(DISTINCT v) OVER w FROM t WINDOW w AS (PARTITION BY k ORDER BY {time} ROWS UNBOUNDED PRECEDING)"
        )
    };
    let queries = ["SELECT k, COUNT(*), COUNT(DISTINCT v) FROM t GROUP BY k".to_owned(), over("arrived"), over("ts")];
    for (query, seed) in queries.iter().zip(1..) {
        check(query, seed).unwrap();
    }
}

#[test]
fn late_rows_leave_no_distinct_values_of_sliding_windows() {
    let windows = "TABLE(HOP(TABLE t, DESCRIPTOR(ts), INTERVAL '1' SECOND, INTERVAL '4' SECOND))";
    let mut job =
        start(&format!("SELECT COUNT(DISTINCT v) FROM {windows} GROUP BY k, window_start, window_end"), 1).unwrap();
    for step in 0..60 {
        // Each row is late for another number of its windows.
        job.push("t", json!({ "k": 0, "v": step, "ms": 500 * step - 700 * (step % 8) }).to_string(), None).unwrap();
        job.watermark(500 * step).unwrap();
    }
    job.watermark(100_000).unwrap();
    assert_eq!(job.state().unwrap().iter().find(|entry| entry.name != "progress").map(|entry| &entry.name), None);
}
