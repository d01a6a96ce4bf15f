//! What operators hold back until a flush changes neither their rows nor their state. Without a cache, they hold nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use fastrand::Rng;
use millrace::Result;
use millrace::bulk::{Care, set_care};
use millrace::testing::{PipelineHarness, PipelineOptions, run_pipeline};
use serde_json::{Value, json};
use sql_planner::{File, Options, plan};

use crate::engine::{fold, with_inputs};
use crate::scripts::start;

const NO_CACHE: &str = "0";
const LARGE_CACHE: &str = "64 mb";
const STREAMS: &str = "
    CREATE TABLE t (k INT, v INT, s STRING, ms BIGINT, ts AS TO_TIMESTAMP_LTZ(ms, 3),
      WATERMARK FOR ts AS ts - INTERVAL '0.03' SECOND) WITH ('connector' = 'stream', 'stream' = 't');
    CREATE TABLE u (k INT, v INT, s STRING, ms BIGINT, ts AS TO_TIMESTAMP_LTZ(ms, 3),
      WATERMARK FOR ts AS ts - INTERVAL '0.03' SECOND) WITH ('connector' = 'stream', 'stream' = 'u');";

fn with_cache(cache: &str, script: &str) -> String {
    format!("SET 'table.exec.state.cache-size' = '{cache}'; {script}")
}

/// Returns the changes of a query in their order.
fn changes(text: &str, options: PipelineOptions) -> Result<Vec<String>> {
    let script = Rc::new(plan(&[File { name: String::new(), text: text.to_owned() }], &Options::default())?);
    let (options, _) = with_inputs(&script, options)?;
    run_pipeline(move |env, _| script.build(env), &options)?.lines("results")
}

/// Flushes a job, and returns its state and its timers. Its progress has a statistic that depends on the cache.
fn checkpoint(job: &mut PipelineHarness) -> Result<String> {
    let mut state = job.state()?;
    state.retain(|entry| entry.name != "progress");
    Ok(format!("{state:?} {:?}", job.timers()?))
}

/// Runs a query on rows that are out of order, and partly late. Returns its changes and checkpoints in their order.
fn history(query: &str, cache: &str, discards: Option<u64>) -> Result<Vec<String>> {
    let mut job = start(&with_cache(cache, &format!("{STREAMS} {query}")), discards)?;
    let sources = if query.contains(" u ") { &["t", "u"][..] } else { &["t"] };
    let random = &mut Rng::with_seed(1);
    let mut history = Vec::new();
    let mut now_ms = 1_000;
    for _ in 0..300 {
        now_ms += if random.u8(..50) == 0 { 200 } else { random.i64(0..3) };
        let row = json!({ "k": random.u8(..9), "v": random.u8(..4), "ms": now_ms - random.i64(0..18) * 2 });
        job.push(sources[random.usize(..sources.len())], row.to_string(), None)?;
        history.extend(job.take_lines("results")?);
        if random.u8(..60) == 0 {
            history.push(checkpoint(&mut job)?);
        }
    }

    job.watermark(i64::MAX)?;
    history.extend(job.take_lines("results")?);
    history.push(checkpoint(&mut job)?);
    Ok(history)
}

/// `arrange` prepares a history for the comparison.
fn check_timers(query: &str, arrange: fn(&mut [String])) -> Result<()> {
    let mut expected = history(query, NO_CACHE, None)?;
    assert!(expected.len() > 20, "{query}");
    arrange(&mut expected);

    for (cache, discards) in [(LARGE_CACHE, None), ("8 kb", None), (LARGE_CACHE, Some(1))] {
        let mut found = history(query, cache, discards)?;
        arrange(&mut found);
        assert_eq!(found, expected, "{query} with {cache} and {discards:?}");
    }
    Ok(())
}

#[test]
fn held_rows_reach_over_in_the_order_of_stored_ones() {
    for call in [
        "COUNT(DISTINCT v) OVER (PARTITION BY k ORDER BY ts RANGE INTERVAL '0.05' SECOND PRECEDING)",
        "SUM(v) OVER (PARTITION BY k % 2 ORDER BY ts, v DESC ROWS 3 PRECEDING)",
        "RANK() OVER (PARTITION BY k % 2 ORDER BY ts, v)",
        "LEAD(v) OVER (PARTITION BY k ORDER BY ts)",
    ] {
        check_timers(&format!("SELECT k, v, ms, {call} FROM t"), |_| {}).unwrap();
    }
}

#[test]
fn held_rows_are_deduplicated_like_stored_ones() {
    let query = "SELECT k, v, ms FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY k, v ORDER BY ts) <= 2";
    check_timers(query, |_| {}).unwrap();
}

#[test]
fn joins_with_held_timers_give_the_same_rows() {
    let interval =
        "SELECT t.ms, u.ms FROM t FULL JOIN u ON t.k = u.k AND u.ts BETWEEN t.ts AND t.ts + INTERVAL '0.01' SECOND";
    let temporal = "CREATE VIEW versions AS SELECT k, v, ts FROM u \
          QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts DESC) = 1;
        SELECT t.ms, w.v FROM t LEFT JOIN versions FOR SYSTEM_TIME AS OF t.ts AS w ON t.k = w.k";
    for query in [interval, temporal] {
        check_timers(query, |_| {}).unwrap();
    }
}

/// A row can set a timer that is already due. That fires in the next call, so the order of keys depends on the calls' sizes.
#[test]
fn a_pattern_finds_the_same_matches_in_held_rows() {
    let query = "SELECT * FROM t MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts MEASURES A.ms AS began, COUNT(B.v) AS n
        AFTER MATCH SKIP TO NEXT ROW PATTERN (A B* C) WITHIN INTERVAL '0.04' SECOND
        DEFINE A AS A.v < 2, B AS B.v < 3, C AS C.v = 3)";
    check_timers(query, <[String]>::sort).unwrap();
}

struct Event {
    k: u8,
    v: u8,
    ms: i64,
}

/// Runs a query on rows that are out of order but never late, under all conditions that decide what is held.
fn check_with_model(query: &str, model: fn(&[Event]) -> Vec<Value>) -> Result<()> {
    let conditions = [
        (LARGE_CACHE, None, Care::None),
        ("8 kb", None, Care::None),
        (LARGE_CACHE, Some(3), Care::None),
        (LARGE_CACHE, None, Care::Skipping),
    ];
    for (seed, (cache, discards, care)) in (0..).zip(conditions) {
        let random = &mut Rng::with_seed(seed);
        let event = |now_ms| Event { k: random.u8(..9), v: random.u8(..20), ms: now_ms - random.i64(0..25) };
        let events: Vec<_> = (1_000..1_250).map(event).collect();

        set_care(care);
        let mut job = start(&with_cache(cache, &format!("{STREAMS} {query}")), discards)?;
        for Event { k, v, ms } in &events {
            job.push("t", json!({ "k": k, "v": v, "ms": ms }).to_string(), None)?;
            if random.u8(..60) == 0 {
                checkpoint(&mut job)?;
            }
        }
        job.watermark(i64::MAX)?;
        set_care(Care::None);

        let expected: Vec<_> = model(&events).iter().map(|row| json!({ "after": row }).to_string()).collect();
        assert_eq!(fold(&job.take_lines("results")?)?, fold(&expected)?, "{query} with the seed {seed}");
    }
    Ok(())
}

#[test]
fn a_moving_count_has_the_rows_of_its_model() {
    let query =
        "SELECT k, ms, COUNT(*) OVER (PARTITION BY k ORDER BY ts RANGE INTERVAL '0.05' SECOND PRECEDING) FROM t";
    let model = |events: &[Event]| {
        let row = |Event { k, ms, .. }: &Event| {
            let frame = events.iter().filter(|other| other.k == *k && (ms - 50..=*ms).contains(&other.ms));
            json!([k, ms, frame.count()])
        };
        events.iter().map(row).collect()
    };
    check_with_model(query, model).unwrap();
}

#[test]
fn a_deduplication_has_the_rows_of_its_model() {
    let query = "SELECT k, v, ms FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY k, v ORDER BY ts) = 1";
    let model = |events: &[Event]| {
        let mut earliest = BTreeMap::new();
        for Event { k, v, ms } in events {
            let known = earliest.entry((k, v)).or_insert(*ms);
            *known = (*known).min(*ms);
        }
        earliest.into_iter().map(|((k, v), ms)| json!([k, v, ms])).collect()
    };
    check_with_model(query, model).unwrap();
}

#[test]
fn an_interval_join_has_the_rows_of_its_model() {
    let query = "SELECT a.ms, b.ms FROM t AS a LEFT JOIN t AS b
        ON a.k = b.v AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '0.02' SECOND";
    let model = |events: &[Event]| {
        let mut rows = Vec::new();
        for Event { k, ms, .. } in events {
            let matches = events.iter().filter(|other| other.v == *k && (*ms..=ms + 20).contains(&other.ms));
            let pairs: Vec<_> = matches.map(|other| json!([ms, other.ms])).collect();
            rows.extend(if pairs.is_empty() { vec![json!([ms, null])] } else { pairs });
        }
        rows
    };
    check_with_model(query, model).unwrap();
}

/// The sums that come first sink below all others, so the top keeps needing rows that are not sorted yet.
#[test]
fn a_top_of_sums_has_the_rows_of_its_model() {
    const ROWS: i64 = 1_500;
    let script = format!(
        "CREATE TABLE numbers (n BIGINT) WITH
          ('connector' = 'datagen', 'fields.n.kind' = 'sequence', 'fields.n.start' = '1', 'fields.n.end' = '{ROWS}');
        SELECT n * 7 % 401 AS k, SUM(n * n % 101) AS total FROM numbers GROUP BY n * 7 % 401 ORDER BY total, k LIMIT 5"
    );
    let mut sums = BTreeMap::new();
    (1..=ROWS).for_each(|n| *sums.entry(n * 7 % 401).or_insert(0) += n * n % 101);
    let ranked: BTreeSet<_> = sums.into_iter().map(|(key, total)| (total, key)).collect();
    let expected: Vec<_> =
        ranked.iter().take(5).map(|(total, key)| json!({ "after": [key, total] }).to_string()).collect();

    for (cache, parallelism) in [(LARGE_CACHE, 1), ("40 kb", 2)] {
        let options = PipelineOptions::new().parallelism(parallelism).rows_per_batch(40);
        let found = changes(&with_cache(cache, &script), options).unwrap();
        assert_eq!(fold(&found).unwrap(), fold(&expected).unwrap(), "{cache}");
    }
}

/// The top's rows stay, sink below all others, move at random, or have copies.
#[test]
fn a_top_with_unsorted_rows_below_it_has_the_same_changes() {
    let tables = "
        CREATE TABLE numbers (n BIGINT) WITH
          ('connector' = 'datagen', 'fields.n.kind' = 'sequence', 'fields.n.start' = '0', 'fields.n.end' = '1499');
        CREATE VIEW sums AS SELECT k % 2 AS p, k, SUM(v) AS grown, SUM(v - 50) AS mixed, COUNT(*) AS c
          FROM (SELECT n * n % 10007 % 400 AS k, n * 7919 % 101 AS v FROM numbers) GROUP BY k;";
    for (columns, order) in [("k, grown", "grown DESC"), ("k, grown", "grown"), ("k, mixed", "mixed"), ("c", "c")] {
        let ranked = format!("SELECT p, {columns}, ROW_NUMBER() OVER (PARTITION BY p ORDER BY {order}) AS r FROM sums");
        let script = format!("{tables} SELECT * FROM ({ranked}) WHERE r <= 4");
        let options = || PipelineOptions::new().rows_per_batch(40);
        let expected = changes(&with_cache(NO_CACHE, &script), options()).unwrap();
        assert_eq!(fold(&expected).unwrap().lines().count(), 8);

        for cache in [LARGE_CACHE, "40 kb"] {
            assert_eq!(changes(&with_cache(cache, &script), options()).unwrap(), expected, "{order} with {cache}");
        }
        let replaced = changes(&script, options().discard_instances(1)).unwrap();
        assert_eq!(fold(&replaced).unwrap(), fold(&expected).unwrap(), "{order}");
    }
}

/// The values are long, so that a window fills several blocks of the cache.
#[test]
fn a_checkpoint_has_the_distinct_values_of_the_open_windows_and_no_others() {
    const WINDOW_MS: i64 = 300;
    let query = "SELECT k, COUNT(DISTINCT REPEAT(s, 1000))
        FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '0.3' SECOND)) GROUP BY k, window_start, window_end";
    for (cache, seed) in [(LARGE_CACHE, None), ("700 kb", None), (LARGE_CACHE, Some(1))] {
        let mut job = start(&with_cache(cache, &format!("{STREAMS} {query}")), seed).unwrap();
        let random = &mut Rng::with_seed(2);
        let mut windows: BTreeMap<(i64, u8), BTreeSet<u8>> = BTreeMap::new();
        for now_ms in 1_000..2_300 {
            // The rows that are on time move the watermark.
            let ms = if now_ms % 2 == 0 { now_ms } else { now_ms - random.i64(1..25) };
            let (key, value) = (random.u8(..3), random.u8(100..));
            windows.entry((ms / WINDOW_MS, key)).or_default().insert(value);
            job.push("t", json!({ "k": key, "s": value.to_string(), "ms": ms }).to_string(), None).unwrap();

            if now_ms % 700 == 110 {
                let is_open = |window: i64| (window + 1) * WINDOW_MS - 1 > now_ms - 30;
                let open = windows.iter().filter(|((window, _), _)| is_open(*window));
                let stored = job.state().unwrap().into_iter().filter(|entry| entry.name == "distinct");
                assert_eq!(stored.count(), open.map(|(_, values)| values.len()).sum::<usize>(), "{cache} at {now_ms}");
            }
        }

        job.watermark(i64::MAX).unwrap();
        let counts = windows.iter().map(|((_, key), values)| format!("{{\"after\":[{key},{}]}}", values.len()));
        assert_eq!(job.take_lines("results").unwrap(), Vec::from_iter(counts), "{cache}");
        assert_eq!(checkpoint(&mut job).unwrap(), "[] []");
    }
}
