//! The sink `iceberg` on a real catalog, with PyIceberg and DuckDB as readers and as other writers.

use std::sync::{Arc, Mutex};

use anyhow::{Context, Result, ensure};
use axum::body::Bytes;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use millrace_types::SnapshotKind;
use serde_json::{Value, json};

use super::exactly_once::{
    SAVEPOINT, a_copy_repeats_nothing_in_the_original_output, a_job_without_checkpoints_may_start_over,
    a_savepoint_outlives_a_rollback, story,
};
use super::formats::random_rows;
use super::harness::{Lake, Oracle, refused, seeds, sink, with};
use super::job::{Job, numbered};
use super::upserts;

/// Rolls the files, whatever the interval.
const ROLLING: SnapshotKind = SnapshotKind::Upgrade;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_are_appended_to_tables() -> Result<()> {
    let lake = &mut Lake::start()?;
    every_type_and_partition_is_read_back(lake).await.context("types")?;
    each_row_appears_once(lake).await.context("exactly once")?;
    checkpoints_and_subtasks_share_a_commit(lake).await.context("commits")?;
    maintenance_does_not_stop_a_job_or_go_unnoticed(lake).await.context("maintenance")?;
    others_may_change_the_table(lake).await.context("other writers")?;
    journaled_rows_reach_no_other_column(lake).await.context("renamed columns")?;
    an_unknown_outcome_is_looked_up(lake).await.context("unknown outcomes")?;
    what_cannot_be_known_is_an_error(lake).await.context("errors")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_of_tables_are_changed() -> Result<()> {
    upserts::changes_are_applied(&mut Lake::start()?).await
}

fn job(lake: &Lake, table: &str) -> Job {
    Job::new(&lake.table(table, &json!({ "schema": "id BIGINT", "commit-interval": "100000 h" })), &lake.policy)
}

fn ids(oracle: &mut Oracle, table: &str) -> Result<Vec<u64>> {
    Ok(serde_json::from_value(oracle.call("iceberg.ids", json!([table]))?)?)
}

async fn every_type_and_partition_is_read_back(lake: &mut Lake) -> Result<()> {
    let specs = [
        json!(["flag", "bucket(3, exact)"]),
        json!([
            "year(day)",
            "month(local)",
            "day(instant)",
            "truncate(2, text)",
            "truncate(9, sum)",
            "truncate(10, id)"
        ]),
        json!(["bucket(999, text)", "bucket(999, instant)", "bucket(999, day)", "bucket(999, token)", "hour(local)"]),
        json!(["price", "text", "day", "instant", "local", "clock", "big"]),
    ];
    for seed in seeds(4) {
        let (spec, table) = (&specs[seed as usize % 4], format!("types.t{seed}"));
        let count = if seed % 4 == 0 { 300 } else { 16 };
        let (rows, schema) = random_rows(&mut lake.oracle, lake.folder.path(), "iceberg", seed, count)?;
        Job::write_all(&lake.table(&table, &json!({ "schema": schema, "partition-by": spec })), &lake.policy, &rows)
            .await?;
        let files = lake
            .oracle
            .call("iceberg.check_iceberg", json!([table, seed, count]))
            .with_context(|| format!("seed {seed}"))?;
        ensure!(files.as_u64() > Some(5), "{files}");
    }
    Ok(())
}

async fn each_row_appears_once(lake: &mut Lake) -> Result<()> {
    for seed in seeds(1) {
        let table = format!("once.t{seed}");
        story(job(lake, &table), seed, 32, async || ids(&mut lake.oracle, &table)).await?;
    }
    a_savepoint_outlives_a_rollback(job(lake, "once.saved"), async || ids(&mut lake.oracle, "once.saved")).await?;
    let (original, of_copy) = (job(lake, "once.original"), job(lake, "once.copy").options);
    let seen = async || ids(&mut lake.oracle, "once.original");
    a_copy_repeats_nothing_in_the_original_output(original, of_copy, seen).await?;
    a_job_without_checkpoints_may_start_over(job(lake, "once.over"), async || ids(&mut lake.oracle, "once.over")).await
}

async fn checkpoints_and_subtasks_share_a_commit(lake: &mut Lake) -> Result<()> {
    let mut job = job(lake, "a.few");
    job.start(3, None).await?;
    for id in 0..12 {
        job.write(id as usize, &numbered(id..id + 1)).await?;
        job.complete(SnapshotKind::Checkpoint).await?;
    }
    job.finish().await?;
    ensure!(
        ids(&mut lake.oracle, "a.few")?.into_iter().eq(0..12)
            && lake.oracle.call("iceberg.snapshots", json!(["a.few"]))? == 1
    );
    let keys = lake.oracle.call("servers.keys", json!(["s3://lake/a/few/"]))?.to_string();
    ensure!(keys.matches(".parquet").count() == 3 && !keys.contains(".journal"), "{keys}");
    Ok(())
}

async fn others_may_change_the_table(lake: &mut Lake) -> Result<()> {
    let (mut job, name) = (job(lake, "a.shared"), "a.shared");
    job.start(1, None).await?;
    job.write(0, &numbered(0..2)).await?;
    let savepoint = job.prepare(SAVEPOINT).await?;
    lake.oracle.call("iceberg.append", json!([name, [2]]))?;
    lake.oracle.call("iceberg.evolve", json!([name]))?;
    job.write(0, &numbered(3..4)).await?;
    job.complete(ROLLING).await?;
    // Neither a snapshot nor a file shows now that the savepoint's files were committed.
    lake.oracle.call("iceberg.maintain", json!([name]))?;
    ensure!(lake.oracle.call("iceberg.snapshots", json!([name]))? == 1);
    // The new run's checkpoint has the number of one that the first run has committed.
    job.start_anew(1, &savepoint).await?;
    lake.oracle.call("iceberg.retain", json!([name]))?;
    job.write(0, &[r#"{"id": 4, "note": "new"}"#]).await?;
    job.finish().await?;
    ensure!(lake.oracle.call("iceberg.retention", json!([name]))? == json!([9000, 7]));
    ensure!(ids(&mut lake.oracle, name)? == [0, 1, 2, 3, 4]);
    Ok(())
}

async fn maintenance_does_not_stop_a_job_or_go_unnoticed(lake: &mut Lake) -> Result<()> {
    let (mut job, name) = (job(lake, "a.kept"), "a.kept");
    job.start(1, None).await?;
    job.write(0, &numbered(0..1)).await?;
    job.complete(ROLLING).await?;
    lake.oracle.call("iceberg.replace_schema", json!([name]))?;
    job.write(0, &numbered(1..2)).await?;
    job.complete(ROLLING).await?;
    job.write(0, &numbered(2..3)).await?;
    let newest = job.complete(ROLLING).await?;
    job.start_anew(1, &newest).await?;
    ensure!(ids(&mut lake.oracle, name)? == [0, 1, 2, 9] && !job.log.text().contains("rolled back"));
    lake.oracle.call("iceberg.roll_back", json!([name]))?;
    job.start_anew(1, &newest).await?;
    ensure!(job.log.text().contains("rolled back"), "{}", job.log.text());
    Ok(())
}

async fn journaled_rows_reach_no_other_column(lake: &mut Lake) -> Result<()> {
    let options = json!({ "schema": "id BIGINT, other BIGINT", "commit-interval": "100000 h" });
    let mut job = Job::new(&lake.table("a.renamed", &options), &lake.policy);
    job.start(1, None).await?;
    job.write(0, &numbered(0..2)).await?;
    let checkpoint = job.complete(SnapshotKind::Checkpoint).await?;
    let swap = json!(["a.renamed", "id", "other"]);
    lake.oracle.call("iceberg.swap_names", swap.clone())?;
    refused(job.start(1, Some(&checkpoint)).await, "another column now has that name")?;
    lake.oracle.call("iceberg.swap_names", swap)?;
    job.start(1, Some(&checkpoint)).await?;
    job.finish().await?;
    ensure!(ids(&mut lake.oracle, "a.renamed")? == [0, 1]);
    Ok(())
}

/// What a proxy does to the next commits.
enum Mishap {
    LoseAnswer,
    /// Answers with an error, and passes the request on just before the next one.
    Delay,
}

async fn an_unknown_outcome_is_looked_up(lake: &mut Lake) -> Result<()> {
    let state = Arc::new(Mutex::new((Vec::new(), None::<reqwest::RequestBuilder>)));
    let (shared, catalog) = (Arc::clone(&state), lake.server.catalog());
    let client = millrace_http::client(Default::default(), &Default::default())?.build()?;
    let forward = async move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| {
        let is_commit = body.windows(12).any(|word| word == b"add-snapshot");
        let request = client.request(method, format!("{catalog}{uri}")).headers(headers).body(body);
        let taken = shared.lock().ok().filter(|_| is_commit).map(|mut state| (state.0.pop(), state.1.take()));
        let (mishap, delayed) = taken.unwrap_or_default();
        if let Some(delayed) = delayed {
            delayed.send().await.map_err(|_| StatusCode::BAD_GATEWAY)?;
        }
        if let (Some(Mishap::Delay), Ok(mut state)) = (&mishap, shared.lock()) {
            state.1 = request.try_clone();
            return Err(StatusCode::GATEWAY_TIMEOUT);
        }
        let response = request.send().await.ok().filter(|_| mishap.is_none()).ok_or(StatusCode::GATEWAY_TIMEOUT)?;
        Ok((response.status(), response.bytes().await.unwrap_or_default()))
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let mut job = job(lake, "a.unknown");
    job.options["catalog"]["url"] = json!(format!("http://{}", listener.local_addr()?));
    let proxy = tokio::spawn(axum::serve(listener, axum::Router::new().fallback(forward)).into_future());
    job.start(1, None).await?;
    for (id, mishap) in (0..).zip([Mishap::Delay, Mishap::LoseAnswer, Mishap::Delay]) {
        state.lock().ok().context("the proxy")?.0.push(mishap);
        job.write(0, &numbered(id..id + 1)).await?;
        job.complete(ROLLING).await?;
        ensure!(state.lock().is_ok_and(|state| state.0.is_empty() && state.1.is_none()));
        ensure!(ids(&mut lake.oracle, "a.unknown")?.into_iter().eq(0..=id));
    }
    proxy.abort();
    Ok(())
}

async fn what_cannot_be_known_is_an_error(lake: &mut Lake) -> Result<()> {
    let (mut job, name) = (job(lake, "a.old"), "a.old");
    let without_schema = with(&job.options, &json!({ "schema": null }));
    refused(sink(&without_schema)?.probe(&lake.policy).await.map_err(Into::into), "the table does not exist")?;
    job.start(1, None).await?;
    job.write(0, &numbered(0..1)).await?;
    let old = job.complete(ROLLING).await?;
    let later =
        |number| (format!("millrace.committed.other.{number}"), format!("1@{}", millrace_connector_api::now_ms()));
    lake.oracle.call("iceberg.set_properties", json!([name, (0..999).map(later).collect::<Value>()]))?;
    job.start(1, Some(&old)).await?;
    job.write(0, &numbered(1..2)).await?;
    let new = job.complete(ROLLING).await?;
    ensure!(
        lake.oracle.call("iceberg.properties", json!([name]))?.to_string().matches("millrace.committed.").count()
            == 1_000
    );
    refused(job.start_anew(1, &old).await, "no longer records whether it contains the files of checkpoint 1")?;
    job.start_anew(1, &new).await?;
    ensure!(ids(&mut lake.oracle, name)? == [0, 1]);
    lake.oracle.call("iceberg.drop", json!([name]))?;
    refused(job.start_anew(1, &new).await, "dropped or replaced")
}
