//! Compares the results of nexmark's queries, record for record, with those of `tests/oracles/expected/nexmark.py`.
//!
//! For a running count, every value up to the final one must occur exactly once.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use sha2::{Digest, Sha256};

use crate::repository;

/// Maximum number of missing and surplus rows that an error names.
const NAMED_MAX: usize = 5;

/// The expected rows of a query over a number of records.
pub struct Expected {
    query: String,
    rows: Vec<String>,
}

impl Expected {
    /// Computes the rows, or reads those of an earlier run of the same program.
    pub fn of(query: &str, records: u64, events_per_second: u64) -> Result<Self> {
        let program = repository::root().join("tests/oracles/expected/nexmark.py");
        let digest = Sha256::digest(fs::read(&program)?);
        let version: String = digest.iter().take(8).map(|byte| format!("{byte:02x}")).collect();
        let folder = repository::programs()?.with_file_name("tmp").join("expected");
        let cached = folder.join(format!("{query}-{records}-{events_per_second}-{version}"));
        fs::create_dir_all(&folder)?;
        // Several tests need the same rows; only one computes them.
        let one_at_a_time = File::create(cached.with_extension("lock"))?;
        one_at_a_time.lock()?;
        if !cached.exists() {
            compute(&program, query, records, events_per_second, &cached)?;
        }
        Self::read(query, &cached)
    }

    /// Reads rows that the program has computed.
    pub fn read(query: &str, path: &Path) -> Result<Self> {
        let text = fs::read_to_string(path).with_context(|| path.display().to_string())?;
        let rows: Vec<String> = text.lines().map(str::to_owned).collect();
        ensure!(!rows.is_empty(), "{} has no rows: nothing could be compared", path.display());
        Ok(Self { query: query.to_owned(), rows })
    }

    /// Compares the rows in any order and returns their number. On a difference, the error names some of the missing
    /// and surplus rows.
    pub fn compare(&self, mut found: Vec<String>) -> Result<usize> {
        found.sort_unstable();
        let mut expected = match self.query.as_str() {
            "wc" => every_count(&self.rows)?,
            _ => self.rows.clone(),
        };
        expected.sort_unstable();
        if expected != found {
            bail!("{} gave {} rows of {}: {}", self.query, found.len(), expected.len(), difference(&expected, &found));
        }
        Ok(found.len())
    }
}

fn compute(program: &Path, query: &str, records: u64, events_per_second: u64, cached: &Path) -> Result<()> {
    let numbers = [records.to_string(), events_per_second.to_string()];
    let output = Command::new("python3").arg(program).arg(query).args(numbers).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let unfinished = cached.with_extension("new");
    fs::write(&unfinished, output.stdout)?;
    Ok(fs::rename(unfinished, cached)?)
}

/// Returns all running counts up to the final ones.
fn every_count(rows: &[String]) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for row in rows {
        let (word, last) = row.split_once(',').with_context(|| format!("not a count: {row}"))?;
        let last: u64 = last.parse()?;
        all.extend((1..=last).map(|count| format!("{word},{count}")));
    }
    Ok(all)
}

/// Names rows of one sorted list that are missing in the other.
fn difference(expected: &[String], found: &[String]) -> String {
    let missing = without(expected, found);
    let surplus = without(found, expected);
    let name = |rows: &[&String]| {
        let named: Vec<&str> = rows.iter().take(NAMED_MAX).map(|row| row.as_str()).collect();
        format!("{} ({}{})", rows.len(), named.join("; "), if rows.len() > NAMED_MAX { "; …" } else { "" })
    };
    format!("missing {}, too many {}", name(&missing), name(&surplus))
}

/// Returns the multiset difference `rows - others`. Both lists must be sorted.
fn without<'a>(rows: &'a [String], others: &[String]) -> Vec<&'a String> {
    let mut others = others.iter().peekable();
    let mut left = Vec::new();
    for row in rows {
        while others.next_if(|other| *other < row).is_some() {}
        if others.next_if(|other| *other == row).is_none() {
            left.push(row);
        }
    }
    left
}

/// Returns all rows of a folder of committed files. A hidden file was never committed and is an error: a finished job
/// leaves none behind.
pub fn committed_rows(folder: &Path) -> Result<Vec<String>> {
    let mut rows = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path: PathBuf = entry?.path();
        let hidden = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
        // `.kept` files are allowed: a job that returns to an earlier checkpoint keeps them for savepoints.
        if hidden && path.extension().is_some_and(|ending| ending == "kept") {
            continue;
        }
        ensure!(!hidden, "{} was left behind", path.display());
        rows.extend(fs::read_to_string(&path)?.lines().map(str::to_owned));
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn expected(query: &str, rows: &[&str]) -> Expected {
        Expected { query: query.to_owned(), rows: strings(rows) }
    }

    fn strings(rows: &[&str]) -> Vec<String> {
        rows.iter().map(|row| (*row).to_owned()).collect()
    }

    #[test]
    fn a_row_that_is_lost_doubled_or_wrong_is_named() {
        let expected = expected("q8", &["1,a,2", "1,a,2", "3,b,4"]);
        assert_eq!(expected.compare(strings(&["3,b,4", "1,a,2", "1,a,2"])).unwrap(), 3);
        let error = |found: &[&str]| expected.compare(strings(found)).unwrap_err().to_string();
        assert!(error(&["3,b,4", "1,a,2"]).contains("missing 1 (1,a,2), too many 0"));
        assert!(error(&["3,b,4", "1,a,2", "1,a,2", "3,b,4"]).contains("too many 1 (3,b,4)"));
        assert!(error(&["3,b,5", "1,a,2", "1,a,2"]).contains("missing 1 (3,b,4), too many 1 (3,b,5)"));
    }

    #[test]
    fn every_running_count_is_there_once() {
        let expected = expected("wc", &["a,2", "b,1"]);
        assert!(expected.compare(strings(&["b,1", "a,1", "a,2"])).is_ok());
        assert!(expected.compare(strings(&["b,1", "a,2", "a,2"])).is_err());
        assert!(expected.compare(strings(&["b,1", "a,2"])).is_err());
    }
}
