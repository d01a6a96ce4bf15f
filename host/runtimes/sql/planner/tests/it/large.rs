//! Keys with more rows than a packed map, a page and a chunk hold, beside keys with few, compared with loops over all rows.

use std::collections::BTreeSet;

use sql_planner::File;

use crate::engine::run;

const ROWS: i64 = 900;
/// `t` has inserts. `latest` replaces each of its rows twice, so that the largest key grows, and then loses all its rows.
const TABLES: &str = "
    CREATE TABLE numbers (n BIGINT) WITH
      ('connector' = 'datagen', 'fields.n.kind' = 'sequence', 'fields.n.start' = '0', 'fields.n.end' = '899');
    CREATE VIEW t AS SELECT n, IF(n % 10 > 0, n / 450, n % 7 + 2) AS k, n * 7919 % 1009 AS v FROM numbers;
    CREATE VIEW latest AS SELECT n, k, v FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY n % 300 ORDER BY n DESC) = 1;";

fn key(n: i64) -> i64 {
    if n % 10 > 0 { n / 450 } else { n % 7 + 2 }
}

fn value(n: i64) -> i64 {
    n * 7919 % 1009
}

/// `model` gives the rows of one key from its sorted values.
fn check(query: &str, model: impl Fn(i64, &[i64]) -> Vec<[i64; 3]>) -> millrace::Result<()> {
    let inserts = [(3, "0 s", "20 kb"), (4, "1 d", "1 mb")];
    let changes = [(4, "0 s", "20 kb"), (8, "1 d", "0")];
    for (table, first, settings) in [("t", 0, inserts), ("latest", ROWS - 300, changes)] {
        let mut expected = Vec::new();
        for k in BTreeSet::from_iter((first..ROWS).map(key)) {
            let values = BTreeSet::from_iter((first..ROWS).filter(|n| key(*n) == k).map(value));
            expected.extend(model(k, &Vec::from_iter(values)).iter().map(|[a, b, c]| format!("[{a},{b},{c}]")));
        }
        expected.sort();
        for (seed, ttl, cache) in settings {
            let options =
                format!("SET 'table.exec.state.ttl' = '{ttl}'; SET 'table.exec.state.cache-size' = '{cache}';");
            let text = format!("{options} {TABLES} {}", query.replace('@', table));
            let rows = run(&[File { name: String::new(), text }], None, 2, Some(seed))?;
            assert_eq!(rows.lines().skip(1).collect::<Vec<_>>(), expected, "{table} with the seed {seed}");
        }
    }
    Ok(())
}

#[test]
fn an_outer_join_finds_all_pairs() {
    let query =
        "SELECT a.k, a.v, COALESCE(b.v, -1) FROM @ a LEFT JOIN @ b ON a.k = b.k AND b.v < 30 AND b.v > a.v % 40";
    let pairs = |k, a, values: &[i64]| {
        let found: Vec<_> = values.iter().filter(|b| (a % 40 + 1..30).contains(*b)).map(|b| [k, a, *b]).collect();
        if found.is_empty() { vec![[k, a, -1]] } else { found }
    };
    check(query, |k, values| values.iter().flat_map(|a| pairs(k, *a, values)).collect()).unwrap();
}

/// A key comes twice in a row, and twice more after it may have been evicted. Some rows are too long for a packed map.
#[test]
fn an_inner_join_stores_the_rows_of_new_and_known_keys() {
    let side = "(SELECT n / 2 % 225 AS k, REPEAT('x', IF(n % 100 = 0, 5000, 1)) AS s FROM t)";
    let query = format!("SELECT COUNT(*), SUM(CHAR_LENGTH(a.s || b.s)) FROM {side} a JOIN {side} b ON a.k = b.k");
    let length: i64 = (0..ROWS).map(|n| if n % 100 == 0 { 5000 } else { 1 }).sum();
    let expected = format!("[{},{}]", 4 * ROWS, 8 * length);
    for (cache, seed) in [("20 kb", None), ("20 kb", Some(3)), ("64 mb", None), ("64 mb", Some(4))] {
        let text = format!("SET 'table.exec.state.cache-size' = '{cache}'; {TABLES} {query}");
        let rows = run(&[File { name: String::new(), text }], None, 1, seed).unwrap();
        assert_eq!(rows.lines().nth(1), Some(&*expected), "{cache} with the seed {seed:?}");
    }
}

#[test]
fn top_n_ranks_all_rows() {
    for last in [4, 260] {
        let ranked = "SELECT k, v, ROW_NUMBER() OVER (PARTITION BY k ORDER BY v) AS r FROM @";
        let model = |k, values: &[i64]| values.iter().zip(1..=last).skip(1).map(|(v, rank)| [k, *v, rank]).collect();
        check(&format!("SELECT * FROM ({ranked}) WHERE r BETWEEN 2 AND {last}"), model).unwrap();
    }
}

#[test]
fn aggregates_know_all_values() {
    let model =
        |k, values: &[i64]| vec![[k, values[0], BTreeSet::from_iter(values.iter().map(|v| v / 3)).len() as i64]];
    check("SELECT k, MIN(v), COUNT(DISTINCT v / 3) FROM @ GROUP BY k", model).unwrap();
}

#[test]
fn joins_by_ranges_find_all_pairs() {
    type Condition = fn(i64, i64) -> bool;
    let conditions: [(&str, Condition); 3] = [
        ("b.v BETWEEN a.v + 1 AND a.v + 1 + a.v % 9", |a, b| (a + 1..=a + 1 + a % 9).contains(&b)),
        ("a.v - 990 > b.v", |a, b| a - 990 > b),
        ("-0.5e0 * a.v <= -0.5e0 * b.v AND -0.5e0 * b.v < 2 - 0.5e0 * a.v", |a, b| b <= a && a < b + 4),
    ];
    for (condition, holds) in conditions {
        let model = |k, values: &[i64]| {
            let pairs = values.iter().flat_map(|a| values.iter().map(move |b| [k, *a, *b]));
            pairs.filter(|[_, a, b]| holds(*a, *b)).collect()
        };
        check(&format!("SELECT a.k, a.v, b.v FROM @ a JOIN @ b ON a.k = b.k AND {condition}"), model).unwrap();
    }
}

#[test]
fn rows_follow_a_bound_that_moves_both_ways() {
    let query = "SELECT k, v, 0 FROM @ a WHERE v > (SELECT SUM(v) % 1009 FROM @ b WHERE a.k = b.k)";
    let model = |k, values: &[i64]| {
        values.iter().filter(|v| **v > values.iter().sum::<i64>() % 1009).map(|v| [k, *v, 0]).collect()
    };
    check(query, model).unwrap();
    // A bound that is no number matches nothing.
    let bound = "SELECT SUM(IF(n = 899, CAST('NaN' AS DOUBLE), 1e0)) FROM t";
    let text = format!("{TABLES} SELECT n FROM t WHERE v > ({bound})");
    assert_eq!(run(&[File { name: String::new(), text }], None, 1, Some(3)).unwrap().lines().count(), 1);
}

#[test]
fn a_large_top_without_ranks_has_the_first_rows() {
    let ranked = "SELECT k, v, ROW_NUMBER() OVER (PARTITION BY k ORDER BY v) AS r FROM @";
    let model = |k, values: &[i64]| values.iter().take(100).map(|v| [k, *v, 0]).collect();
    check(&format!("SELECT k, v, 0 FROM ({ranked}) WHERE r <= 100"), model).unwrap();
}

#[test]
fn over_reaches_across_its_segments() {
    type Function = fn(&[i64], usize) -> i64;
    let calls: [(&str, &str, Function); 4] = [
        ("SUM(v)", "", |values, at| values[..=at].iter().sum()),
        ("SUM(v)", "ROWS 20 PRECEDING", |values, at| values[at.saturating_sub(20)..=at].iter().sum()),
        ("LAG(v, 18, -1)", "", |values, at| at.checked_sub(18).map_or(-1, |earlier| values[earlier])),
        ("LEAD(v, 18, -1)", "", |values, at| values.get(at + 18).copied().unwrap_or(-1)),
    ];
    for (call, frame, result) in calls {
        let model = |k, values: &[i64]| (0..values.len()).map(|at| [k, values[at], result(values, at)]).collect();
        check(&format!("SELECT k, v, {call} OVER (PARTITION BY k ORDER BY v {frame}) FROM @"), model).unwrap();
    }
}

/// Rows are up to 40 ms out of order, so a value comes to a window from before and from behind.
#[test]
fn windows_that_overlap_count_each_value_once() {
    let time = |n: i64| n + value(n) % 40;
    let table = "CREATE TABLE numbers (n BIGINT, ts AS TO_TIMESTAMP_LTZ(n + n * 7919 % 1009 % 40, 3),
          WATERMARK FOR ts AS ts - INTERVAL '0.05' SECOND) WITH
        ('connector' = 'datagen', 'fields.n.kind' = 'sequence', 'fields.n.start' = '0', 'fields.n.end' = '899');";
    for (function, is_cumulative) in [("HOP", false), ("CUMULATE", true)] {
        let mut expected = Vec::new();
        for (k, end) in (0..2).flat_map(|k| (10..1100).step_by(10).map(move |end| (k, end))) {
            let start = if is_cumulative { (end - 1) / 70 * 70 } else { end - 70 };
            let rows = Vec::from_iter((0..ROWS).filter(|n| n % 2 == k && (start..end).contains(&time(*n))));
            let values = |step| BTreeSet::from_iter(rows.iter().filter(|n| *n % step == 0).map(|n| value(*n) % 23));
            let (count, distinct, sum) = (rows.len(), values(1).len(), values(3).iter().sum::<i64>());
            expected.extend((count > 0).then(|| format!("[{k},{count},{distinct},{sum}]")));
        }
        expected.sort();
        let text = format!(
            "{table} SELECT n % 2, COUNT(*), COUNT(DISTINCT n * 7919 % 1009 % 23),
               COALESCE(SUM(DISTINCT n * 7919 % 1009 % 23) FILTER (WHERE n % 3 = 0), 0)
             FROM TABLE({function}(TABLE numbers, DESCRIPTOR(ts), INTERVAL '0.01' SECOND, INTERVAL '0.07' SECOND))
             GROUP BY n % 2, window_start, window_end"
        );
        for seed in [1, 3, 4] {
            let rows = run(&[File { name: String::new(), text: text.clone() }], None, 1, Some(seed)).unwrap();
            assert_eq!(rows.lines().skip(1).collect::<Vec<_>>(), expected, "{function} with the seed {seed}");
        }
    }
}

/// Values that grow leave their old room behind, which is collected or evicted while they are in use.
#[test]
fn values_survive_the_blocks_that_they_were_in() {
    let long = "(SELECT n, n % 50 AS k, REPEAT('x', CAST(n * 40 AS INT)) AS s FROM t)";
    let newest = format!("SELECT k, s FROM {long} QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY n DESC) = 1");
    let query = format!("SELECT k, CHAR_LENGTH(MAX(s)), COUNT(*) FROM ({newest}) GROUP BY k");
    let expected = BTreeSet::from_iter((ROWS - 50..ROWS).map(|n| format!("[{},{},1]", n % 50, n * 40)));
    for cache in ["600 kb", "64 mb"] {
        let text = format!("SET 'table.exec.state.cache-size' = '{cache}'; {TABLES} {query}");
        let rows = run(&[File { name: String::new(), text }], None, 1, None).unwrap();
        assert_eq!(rows.lines().skip(1).collect::<Vec<_>>(), Vec::from_iter(&expected), "{cache}");
    }
}

#[test]
fn a_sum_fits_though_that_of_a_batch_does_not() {
    let most = "9".repeat(38);
    let signs = "CASE WHEN n = 0 THEN -1 WHEN n < 898 THEN 0 ELSE 1 END";
    let text = format!("{TABLES} SELECT SUM({most} * {signs}) FROM t");
    let rows = run(&[File { name: String::new(), text }], None, 1, Some(4)).unwrap();
    assert_eq!(rows.lines().nth(1), Some(&*format!("[{most}]")));
}

/// The rows of `zero` are too many to be kept beside the table.
#[test]
fn a_look_up_finds_all_rows_of_its_key() {
    let table = "CREATE TABLE side (n BIGINT, zero BIGINT) WITH ('connector' = 'datagen', 'fields.n.kind' = 'sequence',
      'fields.n.start' = '0', 'fields.n.end' = '899', 'fields.zero.min' = '0', 'fields.zero.max' = '0');";
    for (column, expected) in [("zero", "[2700,1213650]"), ("n", "[9,9]")] {
        let text = format!(
            "{TABLES} {table} SELECT COUNT(*), SUM(b.n) FROM (SELECT n % 3 AS k, PROCTIME() AS arrived FROM numbers WHERE n < 9) a
             JOIN side FOR SYSTEM_TIME AS OF a.arrived b ON a.k = b.{column}"
        );
        assert_eq!(
            run(&[File { name: String::new(), text }], None, 1, Some(3)).unwrap().lines().nth(1),
            Some(expected)
        );
    }
}

/// The division is first needed for some rows, and then for others. It would fail for a row that the conditions exclude.
#[test]
fn a_repeated_call_is_evaluated_for_the_rows_that_reach_it() {
    let text = format!(
        "{TABLES} SELECT SUM(a), SUM(b) FROM (SELECT IF(k > 3, 60 / k, 0) AS a, IF(k > 0, 60 / k, 0) AS b FROM t
           WHERE k < 5 OR 60 / k > 9)"
    );
    let kept = || (0..ROWS).map(key).filter(|k| *k < 5 || 60 / k > 9);
    let [a, b] = [3, 0].map(|least| kept().filter(|k| *k > least).map(|k| 60 / k).sum::<i64>());
    let rows = run(&[File { name: String::new(), text }], None, 1, Some(3)).unwrap();
    assert_eq!(rows.lines().nth(1), Some(&*format!("[{a},{b}]")));
}
