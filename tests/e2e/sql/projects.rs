//! A SQL project builds to an ordinary bundle, and an upgrade keeps the state of its unchanged parts.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::rows::sorted_rows;
use millrace_tests::wait;
use serde_json::{Value, json};

use super::command::{error, millrace, printed};

const BUNDLE: &str = "target/bundles/shop.mrb";

const TABLES: &str = "
    CREATE TABLE sales (item STRING, n INT) WITH
      ('connector' = 'filesystem', 'path' = '${dir}/in', 'format' = 'csv', 'source.monitor-interval' = '100 ms');
    CREATE TABLE kept (n INT) WITH ('connector' = 'filesystem', 'path' = '${dir}/kept', 'format' = 'debezium-json');
    CREATE TABLE changed (n INT) WITH ('connector' = 'filesystem', 'path' = '${dir}/changed', 'format' = 'debezium-json');";

/// One test, since the first build compiles the runtime for the others.
#[tokio::test]
async fn a_new_project_runs_and_is_checked_and_upgraded() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "4"])?;
    printed(millrace(folder.path(), &["new", "shop", "--lang", "sql"])?.output()?)?;
    let project = folder.path().join("shop");
    the_template_runs(&cluster, &project)?;
    for (text, expected) in [
        ("SELECT\n  nothing", "query.sql:2:3"),
        ("SET 'execution.checkpointing.interval' = '1 s'; SELECT 1", "query.sql:1:5: a bundle cannot set"),
        (TABLES, "do not define a job"),
    ] {
        fs::write(project.join("query.sql"), text)?;
        let refusal = error(millrace(&project, &["build"])?.output()?)?;
        ensure!(refusal.contains(expected), "{refusal}");
    }
    an_upgrade_keeps_what_is_unchanged(&cluster, &project).await?;
    a_group_that_expires_after_an_upgrade_forgets_its_values(&cluster, &project).await
}

fn the_template_runs(cluster: &Cluster, project: &Path) -> Result<()> {
    printed(millrace(project, &["build"])?.env("PATH", "").output()?)?;
    let mut run = millrace(project, &["run", "-m", &cluster.address(), BUNDLE, "--", "--input", "orders.csv"])?;
    let refusal = error(run.output()?)?;
    ensure!(refusal.contains("--output VALUE"), "{refusal}");
    printed(run.args(["--output", "totals"]).output()?)?;
    let rows = sorted_rows(&project.join("totals"))?;
    assert_eq!(rows.len(), 3);
    let expected = json!({ "hour_start": "2026-03-01 09:00:00", "item": "tea", "revenue": 13.5 });
    assert_eq!(serde_json::from_str::<Value>(&rows[1])?, expected);
    Ok(())
}

async fn an_upgrade_keeps_what_is_unchanged(cluster: &Cluster, project: &Path) -> Result<()> {
    let build = |inserts: [&str; 2]| {
        fs::write(project.join("query.sql"), format!("{TABLES}\n{}", inserts.join(";\n")))?;
        printed(millrace(project, &["build"])?.output()?)
    };
    let kept = "INSERT INTO kept SELECT SUM(n) FROM sales GROUP BY item";
    build([kept, "INSERT INTO changed SELECT MIN(n) FROM sales GROUP BY item"])?;
    fs::create_dir(project.join("in"))?;
    fs::write(project.join("in/a.csv"), "tea,40\n")?;
    let args = vec!["--dir", project.to_str().context("a path")?];
    let options = vec![("execution.checkpointing.interval", "300 ms")];
    let job = cluster.run(&project.join(BUNDLE), Run { args, options, parallelism: 2, ..Run::default() }).await?;
    wait_for_row(&project.join("kept"), 40).await?;

    // The state of MIN would fit MAX byte for byte, and would make the maximum 40.
    build(["INSERT INTO changed SELECT MAX(n) FROM sales GROUP BY item", kept])?;
    let mut upgrade =
        millrace(project, &["upgrade", "-m", &cluster.address(), &job, BUNDLE, "--savepoint-path", "saved"])?;
    let refusal = error(upgrade.output()?)?;
    ensure!(refusal.contains("MIN") && !refusal.contains("SUM"), "{refusal}");
    printed(upgrade.arg("--allow-non-restored-state").output()?)?;
    fs::write(project.join("in/b.csv"), "tea,2\n")?;
    wait_for_row(&project.join("kept"), 42).await?;
    wait_for_row(&project.join("changed"), 2).await
}

async fn a_group_that_expires_after_an_upgrade_forgets_its_values(cluster: &Cluster, project: &Path) -> Result<()> {
    let build = |ttl: &str| {
        let insert = "INSERT INTO kept SELECT CAST(10 * COUNT(*) + COUNT(DISTINCT n) AS INT) FROM sales GROUP BY item";
        fs::write(project.join("query.sql"), format!("SET 'table.exec.state.ttl' = '{ttl}'; {TABLES}\n{insert}"))?;
        printed(millrace(project, &["build"])?.output()?)
    };
    let folder = project.join("expiry");
    fs::create_dir_all(folder.join("in"))?;
    let add = async |rows: &str, expected: u32| {
        fs::write(folder.join(format!("in/{expected}.csv")), rows)?;
        wait_for_row(&folder.join("kept"), expected).await
    };
    build("0 s")?;
    let args = vec!["--dir", folder.to_str().context("a path")?];
    let options = vec![("execution.checkpointing.interval", "300 ms")];
    let job = cluster.run(&project.join(BUNDLE), Run { args, options, parallelism: 1, ..Run::default() }).await?;
    add("tea,1\ntea,2\n", 22).await?;
    build("1 ms")?;
    printed(millrace(project, &["upgrade", "-m", &cluster.address(), &job, BUNDLE])?.output()?)?;
    // The group now expires, but the entry of the value 2 is from before the upgrade, and does not.
    add("tea,1\n", 32).await?;
    add("tea,2\n", 11).await
}

async fn wait_for_row(folder: &Path, n: u32) -> Result<()> {
    let added = format!(r#""after":{{"n":{n}}}"#);
    wait::until(&format!("{added} in {}", folder.display()), async || {
        Ok((folder.exists() && sorted_rows(folder)?.iter().any(|row| row.contains(&added))).then_some(()))
    })
    .await
}
