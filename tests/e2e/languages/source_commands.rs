//! The commands that take source files and thin bundles. They treat both languages alike, and JavaScript is cheaper.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use millrace_tests::cluster::Cluster;
use millrace_tests::processes::Processes;
use millrace_tests::project::Project;
use millrace_tests::rows;
use serde_json::Value;

use crate::cli::commands::{fails, succeeds};

const THIN_BYTES_MAX: u64 = 100_000;

const ENDLESS: &str = r#"import { application, native } from "millrace";
import { suffix } from "./suffix.js";

export const functions = application((env) => {
  env.read(native("stream", { name: "in" })).map((line) => line + suffix).write(native("stream", { name: "out" }));
});
"#;

const JOBS: &str = r#"owner = "tests"

[jobs.marks]
bundle = "app.js"
attach = ["suffix.js"]
options = { "execution.checkpointing.interval" = "100 ms" }
"#;

#[tokio::test]
async fn only_a_self_contained_bundle_runs_before_the_runtime_is_installed() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 1, 2, &["--file-root", "/"]).await?;
    let address = cluster.job_manager().rest.clone();

    let project = Project::new(folder.path(), "js", "words")?;
    let here = &project.folder;
    assert!(project.build()?.metadata()?.len() < THIN_BYTES_MAX);
    project.run(&["millrace", "build", "--self-contained", "--output", "whole"])?;

    fs::write(here.join("in.txt"), "two two\n")?;
    let counts_words = |bundle: &str| -> Result<()> {
        succeeds(here, &["run", "-m", &address, bundle, "--", "--input", "in.txt", "--output", "out"])?;
        assert_eq!(rows::sorted_rows(&here.join("out"))?, ["two,2"], "{bundle}");
        Ok(fs::remove_dir_all(here.join("out"))?)
    };

    counts_words("whole/words.mrb")?;
    assert!(fails(here, &["run", "-m", &address, "app.js"])?.contains("millrace runtimes install"));

    succeeds(here, &["runtimes", "install", "javascript", "-m", &address])?;
    assert!(succeeds(here, &["runtimes", "list", "-m", &address])?.starts_with("javascript"));
    counts_words("app.js")?;
    counts_words("target/bundles/words.mrb")
}

/// Applies the jobs file, and returns the action taken for its job.
fn apply(folder: &Path, address: &str, flags: &[&str]) -> Result<String> {
    let arguments = [&["apply", "-f", "jobs.toml", "--json", "-m", address], flags].concat();
    let report: Value = serde_json::from_str(&succeeds(folder, &arguments)?)?;
    Ok(report["jobs"][0]["action"].as_str().context("an action")?.to_owned())
}

#[test]
fn apply_upgrades_source_only_if_it_has_changed() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let here = folder.path();
    let savepoints = format!("execution.checkpointing.savepoint-dir={}", here.join("savepoints").display());
    let cluster = Cluster::start(here, &["-D", &savepoints])?;
    let address = cluster.address();
    succeeds(here, &["runtimes", "build", "javascript"])?;

    fs::write(here.join("app.js"), ENDLESS)?;
    fs::write(here.join("suffix.js"), "export const suffix = '!';")?;
    fs::write(here.join("jobs.toml"), JOBS)?;
    assert_eq!(apply(here, &address, &[])?, "start");
    assert_eq!(apply(here, &address, &["--check"])?, "keep");
    assert_eq!(apply(here, &address, &["--rebind"])?, "keep");

    fs::write(here.join("suffix.js"), "export const suffix = '?';")?;
    assert_eq!(apply(here, &address, &[])?, "upgrade");
    Ok(())
}

const DIVIDING: &str = r#"import { application } from "millrace";

export const functions = application((env) => env.scalarFunction("divide", (a, b) => a / b));
"#;

/// The function fails for 600, and is not called for 1.
const QUOTIENTS: &str = "
    CREATE FUNCTION quotient(a BIGINT, b BIGINT) RETURNS BIGINT AS 'dividing.divide';
    CREATE TABLE numbers (i BIGINT) WITH (
        'connector' = 'datagen', 'fields.i.kind' = 'sequence', 'fields.i.start' = '1', 'fields.i.end' = '1000');
    SELECT COUNT(*), SUM(i) FROM numbers WHERE CASE WHEN i = 1 THEN 1 ELSE quotient(i * (i - 600), i - 600) END = i;";

#[test]
fn only_the_row_on_which_a_sql_function_fails_is_skipped() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let here = folder.path();
    let cluster = Cluster::start(here, &[])?;
    let address = cluster.address();
    succeeds(here, &["runtimes", "build", "javascript"])?;

    fs::write(here.join("dividing.js"), DIVIDING)?;
    fs::write(here.join("query.sql"), QUOTIENTS)?;
    let skip = "-Dexecution.failed-records=skip";
    let query = ["sql", "-m", &address, "-f", "query.sql", "--functions", "dividing.js", "--json", skip];

    let result: Value = serde_json::from_str(&succeeds(here, &query)?)?;
    assert_eq!(result["rows"].to_string(), "[[999,499900]]");
    Ok(())
}
