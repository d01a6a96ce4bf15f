//! A sink through seeded random checkpoints, savepoints, failures and changes of parallelism.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_connector_api::AccessPolicy;
use millrace_types::SnapshotKind;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::harness::{read, refused, seeds, with};
use super::job::{Job, numbered};

pub const SAVEPOINT: SnapshotKind = SnapshotKind::Savepoint { stop: false };

/// Returns the sorted ids in the visible files of a sink `file`.
pub async fn visible(sink: &Value, policy: &AccessPolicy) -> Result<Vec<u64>> {
    let format = if sink["format"].is_null() { &json!("json-lines") } else { &sink["format"] };
    let rows = match read(&json!({ "paths": [sink["path"]], "format": format, "s3": sink["s3"] }), policy, 0).await {
        Err(error)
            if ["no files to read", "no file or directory", "no object"]
                .iter()
                .any(|it| error.to_string().contains(it)) =>
        {
            Vec::new()
        }
        rows => rows?,
    };
    let id = |row: &String| serde_json::from_str::<Value>(row)?["id"].as_u64().context("no id");
    let mut ids = rows.iter().map(id).collect::<Result<Vec<_>>>()?;
    ids.sort_unstable();
    Ok(ids)
}

/// Runs a job whose source counts. No row may ever be seen twice or before its checkpoint, and all must be in the end.
pub async fn story(mut job: Job, seed: u64, steps: u32, mut seen: impl AsyncFnMut() -> Result<Vec<u64>>) -> Result<()> {
    let mut rng = StdRng::seed_from_u64(seed);
    // The source's position: now, at the newest complete checkpoint, and at those that are not complete.
    let (mut next, mut complete, mut pending) = (0, None, Vec::new());
    job.start(2, None).await?;
    for step in 0..steps {
        for subtask in 0..rng.random_range(0..4) {
            let count = rng.random_range(1..40);
            job.write(subtask, &numbered(next..next + count)).await?;
            next += count;
        }
        match rng.random_range(0..10) {
            0..4 => pending.push((job.prepare(SnapshotKind::Checkpoint).await?, next)),
            4 => pending.push((job.prepare(SnapshotKind::Upgrade).await?, next)),
            5 => drop(job.prepare(SAVEPOINT).await?),
            6..8 => {}
            _ => {
                if rng.random() {
                    job.abort().await;
                }
                job.start(rng.random_range(1..4), complete.as_ref().map(|(snapshot, _)| snapshot)).await?;
                next = complete.as_ref().map_or(0, |(_, position)| *position);
                pending.clear();
            }
        }
        if !pending.is_empty() && rng.random_ratio(2, 3) {
            complete = pending.drain(..=rng.random_range(0..pending.len())).next_back();
            job.notify(&complete.as_ref().context("a checkpoint")?.0, || rng.random_ratio(2, 3)).await?;
        }
        if step % 8 == 7 {
            let (ids, covered) = (seen().await?, complete.as_ref().map_or(0, |(_, position)| *position));
            ensure!(
                ids.is_sorted_by(|a, b| a < b) && ids.iter().all(|id| *id < covered),
                "seed {seed}, step {step}: {ids:?}"
            );
        }
    }
    job.finish().await?;
    let ids = seen().await?;
    ensure!(
        ids.iter().copied().eq(0..next) && job.log.text().is_empty(),
        "seed {seed}: {ids:?} of {next}; {}",
        job.log.text()
    );
    Ok(())
}

/// Returns the options of a sink for a seed: with or without a journal, and with files that are full at once or never.
pub fn varied(seed: u64) -> Value {
    let format = ["parquet", "json-lines", "avro"][seed as usize % 3];
    let roll_size = if seed % 5 == 4 { "300 b" } else { "1 GiB" };
    json!({ "format": format, "schema": "id BIGINT", "roll-interval": (seed % 4 != 3).then_some("100000 h"), "roll-size": roll_size })
}

fn work_files(folder: &Path, ending: &str) -> Vec<std::path::PathBuf> {
    let paths = std::fs::read_dir(folder.join("_millrace")).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(|path| path.to_string_lossy().ends_with(ending)).collect()
}

#[tokio::test]
async fn each_row_appears_once_and_no_journal_is_left() -> Result<()> {
    let policy = AccessPolicy::unrestricted();
    for seed in seeds(12) {
        let folder = tempfile::tempdir()?;
        let options = with(&varied(seed), &json!({ "path": folder.path() }));
        story(Job::new(&options, &policy), seed, 40, async || visible(&options, &policy).await).await?;
        ensure!(work_files(folder.path(), ".journal").is_empty(), "seed {seed}");
        ensure!(work_files(folder.path(), ".pending").is_empty(), "seed {seed}");
    }
    Ok(())
}

#[tokio::test]
async fn files_stay_open_across_checkpoints_until_their_time_is_over() -> Result<()> {
    let (folder, policy) = (tempfile::tempdir()?, AccessPolicy::unrestricted());
    let options = with(&varied(0), &json!({ "path": folder.path() }));
    let mut job = Job::new(&options, &policy);
    job.start(1, None).await?;
    let mut newest = None;
    for id in 0..5 {
        job.write(0, &numbered(id..id + 1)).await?;
        newest = Some(job.complete(SnapshotKind::Checkpoint).await?);
    }
    ensure!(visible(&options, &policy).await?.is_empty());
    job.finish().await?;
    ensure!(visible(&options, &policy).await? == [0, 1, 2, 3, 4] && std::fs::read_dir(folder.path())?.count() == 2);
    refused(job.start(1, newest.as_ref()).await, "a later checkpoint has published them, or it was removed")?;

    // Without further rows, too.
    job.options["roll-interval"] = json!("20 ms");
    job.start(1, None).await?;
    job.write(0, &numbered(5..6)).await?;
    millrace_tests::wait::until("the file to roll", async || {
        job.complete(SnapshotKind::Checkpoint).await?;
        Ok((visible(&options, &policy).await? == [5]).then_some(()))
    })
    .await
}

/// The job goes back to before a savepoint, and is cancelled. The savepoint must still have its rows, once.
pub async fn a_savepoint_outlives_a_rollback(
    mut job: Job,
    mut seen: impl AsyncFnMut() -> Result<Vec<u64>>,
) -> Result<()> {
    job.start(2, None).await?;
    job.write(0, &numbered(0..3)).await?;
    let checkpoint = job.complete(SnapshotKind::Upgrade).await?;
    job.write(1, &numbered(3..6)).await?;
    job.prepare(SnapshotKind::Checkpoint).await?;
    let savepoint = job.prepare(SAVEPOINT).await?;
    job.abort().await;
    job.start(1, Some(&checkpoint)).await?;
    ensure!(seen().await? == [0, 1, 2]);
    for _ in 0..2 {
        job.start_anew(3, &savepoint).await?;
        job.finish().await?;
        ensure!(seen().await? == [0, 1, 2, 3, 4, 5]);
    }
    Ok(())
}

/// The job goes back to before a savepoint and writes its rows again. A copy of the job with other options then starts
/// from the savepoint.
pub async fn a_copy_repeats_nothing_in_the_original_output(
    mut job: Job,
    of_copy: Value,
    mut seen: impl AsyncFnMut() -> Result<Vec<u64>>,
) -> Result<()> {
    job.start(2, None).await?;
    let checkpoint = job.complete(SnapshotKind::Upgrade).await?;
    job.write(1, &numbered(0..3)).await?;
    let savepoint = job.prepare(SAVEPOINT).await?;

    job.start(1, Some(&checkpoint)).await?;
    job.write(0, &numbered(0..3)).await?;
    job.finish().await?;

    job.options = of_copy;
    job.start_anew(1, &savepoint).await?;
    ensure!(seen().await? == [0, 1, 2] && job.log.text().contains("writes to another destination"));
    Ok(())
}

#[tokio::test]
async fn a_copy_of_a_job_repeats_no_rows_in_the_original_folder() -> Result<()> {
    let policy = AccessPolicy::unrestricted();
    for format in [json!({}), varied(0)] {
        let folder = tempfile::tempdir()?;
        let [options, of_copy] = ["a", "b"].map(|name| with(&format, &json!({ "path": folder.path().join(name) })));
        let seen = async || visible(&options, &policy).await;
        a_copy_repeats_nothing_in_the_original_output(Job::new(&options, &policy), of_copy, seen).await?;
    }
    Ok(())
}

pub async fn a_job_without_checkpoints_may_start_over(
    mut job: Job,
    mut seen: impl AsyncFnMut() -> Result<Vec<u64>>,
) -> Result<()> {
    job.checkpointed = false;
    for parallelism in [3, 2] {
        job.start(parallelism, None).await?;
        job.write(2, &numbered(0..4)).await?;
        job.finish().await?;
        ensure!(seen().await? == [0, 1, 2, 3]);
    }
    Ok(())
}

#[tokio::test]
async fn savepoints_and_jobs_without_checkpoints_are_exact() -> Result<()> {
    let (folder, policy) = (tempfile::tempdir()?, AccessPolicy::unrestricted());
    let options = with(&varied(0), &json!({ "path": folder.path().join("a") }));
    a_savepoint_outlives_a_rollback(Job::new(&options, &policy), async || visible(&options, &policy).await).await?;
    let options = with(&varied(0), &json!({ "path": folder.path().join("b") }));
    a_job_without_checkpoints_may_start_over(Job::new(&options, &policy), async || visible(&options, &policy).await)
        .await
}

#[tokio::test]
async fn a_sink_may_change_from_plain_lines_and_back() -> Result<()> {
    let (folder, policy) = (tempfile::tempdir()?, AccessPolicy::unrestricted());
    let plain = json!({ "path": folder.path() });
    let mut job = Job::new(&plain, &policy);
    job.start(1, None).await?;
    for (id, options) in (0..).zip([with(&plain, &json!({ "compression": "gzip" })), plain.clone()]) {
        job.write(0, &numbered(id..id + 1)).await?;
        let savepoint = job.prepare(SAVEPOINT).await?;
        job.options = options;
        job.start_anew(1, &savepoint).await?;
        ensure!(visible(&plain, &policy).await?.into_iter().eq(0..=id));
    }
    Ok(())
}
