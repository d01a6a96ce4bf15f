//! Code that is built today restores the savepoints of a release, and completes their output.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::expected::{Expected, committed_rows};
use millrace_tests::jobs::Run;
use millrace_tests::project::Project;
use millrace_tests::{repository, rows, wait};
use serde_json::json;

use super::cluster::{PLACE, Upgraded, all_are_tallied, output, program};

/// How many numbers the recorded jobs generate.
const NUMBERS: u64 = 4_000;

/// How many records the WASI program had read when it was stopped.
const RECORDS_OF_THE_WASI_PROGRAM: u64 = 500;

/// Returns the savepoint with this name.
fn savepoint(name: &str) -> Result<String> {
    let entry = fs::read_dir(format!("{PLACE}/savepoints/{name}"))?.next().context("no savepoint")??;
    Ok(entry.path().to_string_lossy().into_owned())
}

/// Returns the file with a job's expected rows. They are stored, since those of Nexmark take minutes to compute.
fn expected(name: &str) -> PathBuf {
    repository::root().join(format!("tests/released/expected/{name}.rows"))
}

/// Builds a new project below a folder, in which a recorded program replaces the file `target`.
fn build(parent: &Path, language: &str, source: &str, target: &str) -> Result<PathBuf> {
    // Go reserves the module name `go`.
    let name = if language == "go" { "windows" } else { language };
    let project = Project::new(parent, language, name)?;
    fs::copy(program(source), project.folder.join(target))?;
    project.build()
}

/// Runs a bundle from the savepoint with this name to its end, with the output folder of the same name.
async fn finish(cluster: &Upgraded, name: &str, bundle: &Path, run: Run<'_>) -> Result<()> {
    let (from, output) = (savepoint(name)?, output(name));
    let args = [&run.args[..], &["--output", &output]].concat();
    let job = cluster.run(bundle, Run { args, from: Some(&from), ..run }).await.context(from.clone())?;
    cluster.wait_finished(&job).await.context(from).map(drop)
}

/// Restores a count by key on the disk backend, and sliding and tumbling windows in memory.
pub(super) async fn restore_rust_examples(cluster: &Upgraded, queries: &[&str]) -> Result<()> {
    let numbers = NUMBERS.to_string();
    let args = vec!["--rows", &numbers];
    let run = Run { args, options: vec![("state.backend.type", "disk")], ..Run::default() };
    finish(cluster, "tally", &repository::bundle("tally")?, run).await?;
    all_are_tallied("tally", NUMBERS)?;

    for &query in queries {
        // The input ends after the point at which any release was stopped.
        let args = vec!["--query", query, "--events", "6000000", "--events-per-second", "10000"];
        finish(cluster, query, &repository::bundle("nexmark")?, Run { args, parallelism: 2, ..Run::default() }).await?;
        Expected::read(query, &expected(query))?.compare(committed_rows(Path::new(&output(query)))?)?;
    }
    Ok(())
}

pub(super) async fn restore_python_and_javascript(cluster: &Upgraded) -> Result<()> {
    let folder = tempfile::tempdir()?;
    for (language, source) in [("js", "app.js"), ("python", "app.py")] {
        finish(cluster, language, &build(folder.path(), language, source, source)?, Run::default()).await?;
        all_are_tallied(language, NUMBERS)?;
    }
    Ok(())
}

/// Restores a query with each kind of state.
pub(super) async fn restore_sql(cluster: &Upgraded) -> Result<()> {
    let folder = tempfile::tempdir()?;
    finish(cluster, "sql", &build(folder.path(), "sql", "app.sql", "query.sql")?, Run::default()).await?;

    let expected = fs::read_to_string(expected("sql"))?;
    let mut expected: Vec<&str> = expected.lines().collect();
    expected.sort_unstable();
    let found = rows::sorted_output(&program("final.py"), &[Path::new(&output("sql"))])?;
    ensure!(found == expected, "the query gave other rows");
    Ok(())
}

/// Restores the state of `tally.go`, and gives it as many records again.
pub(super) async fn restore_wasi_program(cluster: &Upgraded) -> Result<()> {
    let module = Path::new(PLACE).join("tally.wasm");
    let status = Command::new("go")
        .envs([("GOOS", "wasip1"), ("GOARCH", "wasm")])
        .args(["build", "-trimpath", "-o"])
        .arg(&module)
        .arg(program("tally.go"))
        .status()?;
    ensure!(status.success(), "tally.go does not compile");

    let total = 2 * RECORDS_OF_THE_WASI_PROGRAM;
    let records: Vec<String> =
        (RECORDS_OF_THE_WASI_PROGRAM..total).map(|n| json!({ "class": n % 10, "n": n }).to_string()).collect();
    cluster.append("classes", records.join("\n")).await?;

    let (output, from) = (output("program"), savepoint("program")?);
    let args = vec!["--from", "stream:classes", "--key", "class", "--to", &output];
    cluster.run(&module, Run { args, from: Some(&from), ..Run::default() }).await?;

    let row_count = usize::try_from(total)?;
    let has_all_rows = async || Ok((rows::sorted_rows(Path::new(&output))?.len() >= row_count).then_some(()));
    wait::until("the rows of the WASI program", has_all_rows).await?;
    all_are_tallied("program", total)
}

/// Restores a program of `programs/windows` in a new project, which has exact values. The savepoints whose names end
/// with `-json` were written with `values = "json"`.
pub(super) async fn restore_windows(cluster: &Upgraded, language: &str) -> Result<()> {
    let (source, target, savepoints) = match language {
        "go" => ("windows/main.go", "main.go", vec!["windows-go", "windows-go-json"]),
        "java" => ("windows/WordCount.java", "src/main/java/app/WordCount.java", vec!["windows-java"]),
        "js" => ("windows/app.js", "app.js", vec!["windows-js-json"]),
        _ => ("windows/app.py", "app.py", vec!["windows-python-json"]),
    };
    let folder = tempfile::tempdir()?;
    let bundle = build(folder.path(), language, source, target)?;

    for name in savepoints {
        finish(cluster, name, &bundle, Run::default()).await?;
        assert_eq!(rows::sorted_rows(Path::new(&output(name)))?, rows_of_windows(), "{name}");
    }
    Ok(())
}

/// Returns the sorted rows of the programs in `programs/windows`.
fn rows_of_windows() -> Vec<String> {
    let mut rows = Vec::new();
    for hundred in 0..NUMBERS / 100 {
        for class in 0..10 {
            let total: u64 = (0..10).map(|ten| 100 * hundred + 10 * ten + class).sum();
            let seen = 10 * (hundred + 1);
            rows.push(format!("window,{class},{hundred},{total},10"));
            rows.push(format!("timer,{class},{hundred},{total},{seen}"));
        }
    }
    rows.sort_unstable();
    rows
}
