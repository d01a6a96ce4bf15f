//! Rows come at random times. A group with a time to live has all its rows since its last long pause, and leaves nothing behind.

use std::collections::{BTreeMap, BTreeSet};

use millrace::testing::PipelineHarness;
use serde_json::{Value, json};

use crate::engine::fold;
use crate::scripts;

const TTL_MS: i64 = 1000;
const TABLE: &str = "
    SET 'table.exec.state.ttl' = '1 s';
    CREATE TABLE t (k INT, v INT, ms BIGINT, arrived AS PROCTIME(), ts AS TO_TIMESTAMP_LTZ(ms, 3), WATERMARK FOR ts AS ts)
    WITH ('connector' = 'stream', 'stream' = 's');";

fn start(query: &str, seed: u64) -> millrace::Result<PipelineHarness> {
    scripts::start(&format!("{TABLE}{query}"), Some(seed))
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

/// Orders change often, and are all deleted in the end. Customers change so seldom that they expire in between.
fn check_join(query: &str, customer_key: &str, mut random: u64) -> millrace::Result<()> {
    let table = |name: &str, key: &str| {
        format!(
            "CREATE TABLE {name} (id INT {key}, k INT, v INT) WITH ('connector' = 'stream', 'stream' = '{name}', 'format' = 'debezium-json');"
        )
    };
    let mut job = start(&(table("o", "PRIMARY KEY NOT ENFORCED") + &table("c", customer_key) + query), random)?;
    let mut below = |bound: u64| {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (random >> 33) % bound
    };

    let mut current: BTreeMap<(&str, u64), Value> = BTreeMap::new();
    for step in 0..=60 {
        job.set_processing_time(step * 400)?;
        for (table, id) in [("c", below(6)), ("o", 0), ("o", 1), ("o", 2)] {
            let before = current.remove(&(table, id));
            let after =
                (step < 60 && below(5) > 0).then(|| json!({ "id": id, "k": id / 2 + below(8) / 7, "v": below(4) }));
            let op = match (&before, &after) {
                (None, None) => continue,
                (None, _) => "c",
                (_, None) => "d",
                _ => "u",
            };
            job.push(table, json!({ "op": op, "before": before, "after": after }).to_string(), None)?;
            current.extend(after.map(|row| ((table, id), row)));
        }
    }
    assert_eq!(fold(&job.take_lines("results")?)?, "", "{query} {customer_key}");
    Ok(())
}

#[test]
fn a_deleted_row_leaves_no_pair_with_an_expired_partner() {
    let queries = [
        "SELECT * FROM o LEFT JOIN c ON o.k = c.id",
        "SELECT * FROM o JOIN c ON o.k = c.id AND o.v >= c.v",
        "SELECT * FROM c RIGHT JOIN o ON o.k = c.k",
        "SELECT c.v FROM o LEFT JOIN c ON o.k = c.id",
        "SELECT * FROM o LEFT JOIN c ON o.id = c.id",
        "SELECT * FROM o JOIN c ON o.id = c.id",
    ];
    for (query, seed) in queries.iter().zip(1..) {
        check_join(query, "PRIMARY KEY NOT ENFORCED", seed).unwrap();
    }
    check_join(queries[0], "", 7).unwrap();
}
