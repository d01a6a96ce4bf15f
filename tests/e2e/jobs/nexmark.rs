//! Compares the rows of Nexmark's queries and of the word count with those of a computation that shares no code with
//! the example.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::Cluster;
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use sha2::{Digest, Sha256};

/// Input of a query: the number of records, and their number per second of event time.
#[derive(Clone, Copy)]
struct Input {
    records: &'static str,
    per_second: &'static str,
}

/// A few dozen windows.
const EVENTS: Input = Input { records: "100000", per_second: "2000" };
/// Enough for full batches and full channels, as under a high load.
const MANY_EVENTS: Input = Input { records: "500000", per_second: "25000" };
const ACCEPTANCE_EVENTS: Input = Input { records: "2000000", per_second: "100000" };
const SENTENCES: Input = Input { records: "10000", per_second: "2000" };

/// The number of rows, and the sum of their hashes: independent of the rows' order.
#[derive(Debug, Default, PartialEq, Eq)]
struct Summary {
    rows: u64,
    sum: u64,
}

impl Summary {
    fn add(&mut self, row: &str) {
        let hash = Sha256::digest(row.as_bytes());
        self.rows += 1;
        self.sum = self.sum.wrapping_add(hash.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes)));
    }
}

fn expected(query: &str, input: Input) -> Result<Summary> {
    let program = repository::root().join("tests/oracles/expected/nexmark.py");
    let arguments = [query, input.records, input.per_second, "--digest"];
    let output = Command::new("python3").arg(program).args(arguments).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout)?;
    let (rows, sum) = text.trim().split_once(' ').context("no digest")?;
    Ok(Summary { rows: rows.parse()?, sum: sum.parse()? })
}

/// Calls a function for each row in the files of a folder.
fn each_row(folder: &Path, mut look: impl FnMut(&str) -> Result<()>) -> Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        ensure!(!path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.')), "{}", path.display());
        for row in BufReader::new(std::fs::File::open(path)?).lines() {
            look(&row?)?;
        }
    }
    Ok(())
}

fn found(query: &str, folder: &Path) -> Result<Summary> {
    let mut summary = Summary::default();
    if query != "wc" {
        each_row(folder, |row| {
            summary.add(row);
            Ok(())
        })?;
        return Ok(summary);
    }
    // Running counts are emitted: only the largest count of each word can be compared.
    let mut largest: BTreeMap<String, u64> = BTreeMap::new();
    each_row(folder, |row| {
        let (word, count) = row.split_once(',').with_context(|| format!("not a count: {row}"))?;
        let count: u64 = count.parse()?;
        match largest.get_mut(word) {
            Some(known) => *known = count.max(*known),
            None => {
                largest.insert(word.to_owned(), count);
            }
        }
        Ok(())
    })?;
    largest.iter().for_each(|(word, count)| summary.add(&format!("{word},{count}")));
    Ok(summary)
}

async fn runs(cluster: &Jobs, query: &str, input: Input, parallelism: u32, folder: &Path) -> Result<Summary> {
    let output = folder.join("rows");
    let mut args = vec!["--query", query, "--events", input.records, "--output", output.to_str().context("a path")?];
    args.extend(["--events-per-second", input.per_second]);
    let job = cluster.run(&repository::bundle("nexmark")?, Run { args, parallelism, ..Run::default() }).await?;
    cluster.wait_finished(&job).await?;
    let found = found(query, &output)?;
    std::fs::remove_dir_all(&output)?;
    Ok(found)
}

/// Checks that the rows are the same at every parallelism, in one process and in three.
async fn gives_the_expected_rows(query: &str, input: Input) -> Result<()> {
    let expected = expected(query, input)?;
    assert!(expected.rows > 0);
    let folder = tempfile::tempdir()?;
    let one = Cluster::start(folder.path(), &["--slots", "4"])?;
    let three = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let clusters: [(&str, &Jobs); 2] = [("one process", &one), ("three processes", &three)];
    for (place, cluster) in clusters {
        for parallelism in [1, 2, 4] {
            let found = runs(cluster, query, input, parallelism, folder.path()).await?;
            assert_eq!(found, expected, "{query} at parallelism {parallelism} in {place}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn q1() -> Result<()> {
    gives_the_expected_rows("q1", EVENTS).await
}

#[tokio::test]
async fn q2() -> Result<()> {
    gives_the_expected_rows("q2", EVENTS).await
}

#[tokio::test]
async fn q5() -> Result<()> {
    gives_the_expected_rows("q5", EVENTS).await
}

/// Each batch spans many slides, so a watermark makes timers due both in the host and in the guest.
#[tokio::test]
async fn sliding_windows_fire_in_order_on_sparse_input() -> Result<()> {
    let sparse = Input { records: "20000", per_second: "100" };
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["-D", "restart-strategy.type=none"])?;

    assert_eq!(runs(&cluster, "q5", sparse, 1, folder.path()).await?, expected("q5", sparse)?);
    Ok(())
}

#[tokio::test]
async fn q7() -> Result<()> {
    gives_the_expected_rows("q7", EVENTS).await
}

#[tokio::test]
async fn q8() -> Result<()> {
    gives_the_expected_rows("q8", EVENTS).await
}

#[tokio::test]
async fn wc() -> Result<()> {
    gives_the_expected_rows("wc", SENTENCES).await
}

#[tokio::test]
async fn many_events() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let events = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { ACCEPTANCE_EVENTS } else { MANY_EVENTS };
    for query in ["q1", "q8"] {
        let found = runs(&cluster, query, events, 4, folder.path()).await?;
        assert_eq!(found, expected(query, events)?, "{query}");
    }
    Ok(())
}
