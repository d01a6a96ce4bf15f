//! The source and the sink `file` on a real S3 server.

use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use millrace_connector_api::Saved;
use millrace_types::SnapshotKind;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::exactly_once::{
    a_copy_repeats_nothing_in_the_original_output, a_job_without_checkpoints_may_start_over,
    a_savepoint_outlives_a_rollback, story, varied, visible,
};
use super::formats::read_to_file;
use super::harness::{Lake, Log, read, read_splits, refused, seeds, source, source_context, with};
use super::interleavings::interleave;
use super::job::{Job, numbered};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_are_read_and_written_in_s3() -> Result<()> {
    let lake = &mut Lake::start()?;
    text_is_read_as_local_text_is(lake).await.context("text")?;
    each_way_to_save_text_gives_the_same_rows(lake).await.context("encodings")?;
    folders_and_globs_find_objects(lake).await.context("paths")?;
    errors_name_the_option_to_change(lake).await.context("advice")?;
    a_monitor_reads_each_version_once(lake).await.context("monitor")?;
    large_files_go_both_ways(lake).await.context("large files")?;
    each_row_appears_once(lake).await.context("exactly once")?;
    an_aborted_upload_is_reported(lake).await.context("aborted upload")
}

async fn errors_name_the_option_to_change(lake: &mut Lake) -> Result<()> {
    let irish = lake.oracle.call("relays.start", json!(["irish_bucket"]))?;
    for (path, s3, words) in [
        ("s3://Old_Name/a", json!({ "endpoint": irish }), "in the region eu-west-1"),
        ("s3://bucket/a", json!({ "path-style": false }), "invalid URL"),
    ] {
        let options = json!({ "paths": [path], "s3": with(&lake.s3(), &s3) });
        refused(read(&options, &lake.policy, 0).await, words)?;
    }
    Ok(())
}

async fn text_is_read_as_local_text_is(lake: &mut Lake) -> Result<()> {
    for seed in seeds(2) {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut line = |id| {
            format!(
                "{id},\"{}\"{}",
                "é,".repeat(rng.random_range(0..60)),
                ["\n", "\r\n", "\n\n"][rng.random_range(0..3)]
            )
        };
        let text = format!("\u{feff}id,text\n{}7,last", (0..1_000).map(&mut line).collect::<String>());
        let (url, path) = (lake.put("text/a.csv", &text)?, lake.folder.path().join("a.csv"));
        std::fs::write(&path, text)?;
        lake.oracle.call("formats.compress", json!([path]))?;
        let compressed = lake.put("text/a.csv.gz", std::fs::read(lake.folder.path().join("a.csv.gz"))?)?;
        for options in [json!({ "format": "lines" }), json!({ "format": "csv", "schema": "text STRING, id INT" })] {
            let expected = read(&with(&options, &json!({ "paths": [path] })), &lake.policy, seed).await?;
            for url in [&url, &compressed] {
                let options = with(&options, &json!({ "paths": [url], "s3": lake.s3(), "split-size": 5_000 + seed }));
                ensure!(expected.len() > 1_000 && read(&options, &lake.policy, seed).await? == expected, "{options}");
            }
        }
    }
    // Each byte begins a split.
    let options = json!({ "paths": [lake.put("text/b", "a\n\nbc\r\nd\n")?], "s3": lake.s3(), "split-size": 1 });
    ensure!(read(&options, &lake.policy, 0).await? == ["a", "", "bc", "d"]);
    Ok(())
}

async fn each_way_to_save_text_gives_the_same_rows(lake: &mut Lake) -> Result<()> {
    let (folder, mut count) = (lake.folder.path().join("saved/p=7"), 0);
    std::fs::create_dir_all(&folder)?;
    for (at, end) in ["\n", "\r\n", "\r"].into_iter().enumerate() {
        let text = format!("id,name{end}1,Zoë{end}2,\"🐕, b\"{}", if at == 1 { "" } else { end });
        let marked = format!("\u{feff}{text}");
        let utf16 = |bytes_of: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes_of).collect();
        let encoded =
            [text.into_bytes(), marked.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)];
        for (encoding, bytes) in encoded.into_iter().enumerate() {
            let name = format!("{at}-{encoding}");
            std::fs::write(folder.join(&name), bytes)?;
            lake.oracle.call("formats.compress", json!([folder.join(&name)]))?;
            for name in ["", ".gz", ".zst"].map(|suffix| format!("{name}{suffix}")) {
                lake.put(&format!("saved/p=7/{name}"), std::fs::read(folder.join(&name))?)?;
                count += 1;
            }
        }
    }
    let (local, remote) = (lake.folder.path().join("saved"), lake.server.prefix("saved"));
    for place in [json!({ "paths": [local] }), json!({ "paths": [remote], "s3": lake.s3() })] {
        for (more, added) in [(json!({}), ""), (json!({ "partitions": "p INT" }), r#","p":7"#)] {
            let csv = json!({ "format": "csv", "schema": "id INT, name STRING", "split-size": 11 });
            let options = with(&with(&place, &csv), &more);
            let rows = [format!(r#"{{"id":1,"name":"Zoë"{added}}}"#), format!(r#"{{"id":2,"name":"🐕, b"{added}}}"#)];
            let found = read(&options, &lake.policy, 0).await?;
            ensure!(found == vec![rows; count].concat(), "{options}: {found:?}");
        }
    }
    Ok(())
}

async fn folders_and_globs_find_objects(lake: &mut Lake) -> Result<()> {
    for key in ["in/a.txt", "in/b c%20+é.log", "in/sub/d.txt", "in/_hidden/e.txt", "in/.f.txt", "input"] {
        lake.put(key, key)?;
    }
    for (path, expected) in [
        ("in", &["in/a.txt", "in/b c%20+é.log", "in/sub/d.txt"][..]),
        ("in/*.txt", &["in/a.txt"]),
        ("in/**/*.txt", &["in/a.txt", "in/sub/d.txt"]),
        ("in/s*", &["in/sub/d.txt"]),
        ("in/_h*/*", &["in/_hidden/e.txt"]),
        ("in/.f.txt", &["in/.f.txt"]),
    ] {
        let found = read(&json!({ "paths": [lake.server.prefix(path)], "s3": lake.s3() }), &lake.policy, 0).await?;
        ensure!(found == expected, "{path}: {found:?}");
    }
    let options = json!({ "paths": [lake.server.prefix("i")], "s3": lake.s3() });
    refused(read(&options, &lake.policy, 0).await, "no object matches")?;
    let wrong_key = with(&lake.s3(), &json!({ "secret-key": { "secret": "access" } }));
    refused(read(&with(&options, &json!({ "s3": wrong_key })), &lake.policy, 0).await, "403")
}

async fn a_monitor_reads_each_version_once(lake: &mut Lake) -> Result<()> {
    let options = json!({ "paths": [lake.server.prefix("new")], "s3": lake.s3(), "monitor-interval": "1 s" });
    let (log, policy) = (Arc::new(Log::default()), lake.policy.clone());
    let context = source_context(&policy, &log);
    let mut listing = source(&options)?.splits(None, 1, &policy).await?;
    for (key, content, expected) in [("a", "1", &["1"][..]), ("b", "2", &["2"]), ("a", "3", &["3"]), ("_c", "4", &[])] {
        lake.put(&format!("new/{key}"), content)?;
        listing = source(&options)?.splits(listing.seen.as_deref(), 1, &policy).await?;
        ensure!(read_splits(&options, &listing.splits, context.clone(), 0).await? == expected);
    }
    let (replaced, removed) = (lake.put("new/d", "5")?, lake.put("new/e", "6")?);
    listing = source(&options)?.splits(listing.seen.as_deref(), 1, &policy).await?;
    lake.put("new/d", "7")?;
    lake.oracle.call("servers.delete", json!([removed]))?;
    ensure!(read_splits(&options, &listing.splits, context.clone(), 0).await?.is_empty());
    ensure!(log.text().contains(&replaced) && log.text().contains(&removed), "{}", log.text());
    let strict = with(&options, &json!({ "lost-files": "fail" }));
    refused(read_splits(&strict, &listing.splits, context.clone(), 0).await, "it was replaced")?;

    let saved =
        Saved { splits: listing.splits.into_iter().map(|split| (split, Vec::new())).collect(), seen: listing.seen };
    let changed = with(&options, &json!({ "paths": [lake.server.prefix("new/[ab]"), lake.put("other", "8")?] }));
    let revision = source(&changed)?.revise(&saved, &policy).await?.context("no revision")?;
    let splits: Vec<_> = revision.saved.splits.into_iter().map(|(split, _)| split).collect();
    ensure!(read_splits(&changed, &splits, context, 0).await? == ["8"] && revision.notes[0].contains(&replaced));
    Ok(())
}

/// Larger than a part of an upload, than a request that reads ahead, and than a segment of a journal.
async fn large_files_go_both_ways(lake: &mut Lake) -> Result<()> {
    let path = lake.folder.path().join("large.parquet");
    lake.oracle.call("formats.write_large_parquet", json!([path, 0, 3_300]))?;
    let url = lake.put("large.parquet", std::fs::read(&path)?)?;
    let rows = read_to_file(
        lake.folder.path(),
        &json!({ "paths": [url], "format": "parquet", "s3": lake.s3() }),
        &lake.policy,
        1,
    )
    .await?;
    lake.oracle.call("formats.check_read", json!([rows, path]))?;

    let rows: Vec<_> = std::fs::read_to_string(rows)?.lines().map(str::to_owned).collect();
    let options = json!({ "path": lake.server.prefix("large"), "s3": lake.s3(), "roll-interval": "100000 h" });
    let mut job = Job::new(&options, &lake.policy);
    job.start(1, None).await?;
    job.write(0, &rows).await?;
    let checkpoint = job.complete(SnapshotKind::Checkpoint).await?;
    job.start(1, Some(&checkpoint)).await?;
    job.finish().await?;
    ensure!(read(&json!({ "paths": [options["path"]], "s3": lake.s3() }), &lake.policy, 1).await? == rows);
    Ok(())
}

async fn each_row_appears_once(lake: &mut Lake) -> Result<()> {
    let (policy, s3, folder) = (&lake.policy, lake.s3(), lake.server.prefix("once"));
    let at = |name: &str, seed| with(&varied(seed), &json!({ "path": format!("{folder}/{name}"), "s3": s3 }));
    for seed in seeds(2).map(|number| 3 * number) {
        let options = at(&seed.to_string(), seed);
        story(Job::new(&options, policy), seed, 24, async || visible(&options, policy).await).await?;
    }
    for seed in seeds(2) {
        interleave(&json!({ "path": format!("{folder}/mixed{seed}"), "s3": s3 }), policy, seed).await?;
    }
    let keys = lake.oracle.call("servers.keys", json!([folder]))?.to_string();
    ensure!(keys.contains(".parquet") && !keys.contains(".journal"), "{keys}");
    let options = at("savepoint", 0);
    a_savepoint_outlives_a_rollback(Job::new(&options, policy), async || visible(&options, policy).await).await?;
    let options = at("original", 0);
    let seen = async || visible(&options, policy).await;
    a_copy_repeats_nothing_in_the_original_output(Job::new(&options, policy), at("copy", 0), seen).await?;
    let options = at("over", 0);
    a_job_without_checkpoints_may_start_over(Job::new(&options, policy), async || visible(&options, policy).await).await
}

async fn an_aborted_upload_is_reported(lake: &mut Lake) -> Result<()> {
    let folder = lake.server.prefix("aborted");
    let mut job = Job::new(&json!({ "path": folder, "s3": lake.s3() }), &lake.policy);
    job.start(1, None).await?;
    job.write(0, &numbered(0..1)).await?;
    let checkpoint = job.prepare(SnapshotKind::Checkpoint).await?;
    lake.oracle.call("servers.abort_uploads", json!([folder]))?;
    refused(job.notify(&checkpoint, || true).await, "its pending file is missing")?;
    refused(job.start(1, Some(&checkpoint)).await, "its upload was aborted")?;

    // A savepoint's marker outlasts a rollback.
    job.start(1, None).await?;
    job.write(0, &numbered(0..1)).await?;
    let savepoint = job.prepare(SnapshotKind::Savepoint { stop: false }).await?;
    job.start(1, None).await?;
    lake.oracle.call("servers.abort_uploads", json!([folder]))?;
    refused(job.start(1, Some(&savepoint)).await, "its upload was aborted")?;

    // Neither the rollback nor a commit leaves the marker of a checkpoint, so a missing file is then no error.
    job.write(0, &numbered(0..1)).await?;
    job.complete(SnapshotKind::Checkpoint).await?;
    let keys = lake.oracle.call("servers.keys", json!([folder]))?.to_string();
    ensure!(!keys.contains(".upload"), "{keys}");
    job.start_anew(1, &checkpoint).await?;
    ensure!(job.log.text().contains("is part of the restored checkpoint but is missing"));

    // A journal has the last copy of the rows, and has to stay.
    let folder = lake.server.prefix("journaled");
    let mut job = Job::new(&json!({ "path": folder, "s3": lake.s3(), "roll-interval": "100000 h" }), &lake.policy);
    job.start(1, None).await?;
    job.write(0, &numbered(0..1)).await?;
    let journaled = job.complete(SnapshotKind::Checkpoint).await?;
    let savepoint = job.prepare(SnapshotKind::Savepoint { stop: false }).await?;
    lake.oracle.call("servers.abort_uploads", json!([folder]))?;
    refused(job.start(1, Some(&savepoint)).await, "its rows are only in")?;
    job.start(1, Some(&journaled)).await?;
    Ok(())
}
