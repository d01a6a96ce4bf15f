//! Wrong options and damaged files get errors.

use std::fs::File;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Result, ensure};
use millrace_connector_api::AccessPolicy;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::harness::{Log, read, read_splits, refused, seeds, sink, source, source_context, with};
use super::job::Job;

#[test]
fn wrong_options_are_named() -> Result<()> {
    let parquet = json!({ "path": "/a", "format": "parquet", "schema": "id INT, at DATE, tags ARRAY<INT>" });
    let table = json!({ "catalog": { "url": "http://localhost" }, "table": "a.b", "schema": "id INT" });
    for (options, further, words) in [
        (&parquet, json!({ "schema": null }), "this format needs it"),
        (&parquet, json!({ "format": "csv" }), "CSV cannot have arrays"),
        (&parquet, json!({ "format": "avro", "schema": "`a b` INT" }), "Avro allows only"),
        (&parquet, json!({ "partition-by": ["tags"] }), "is an array"),
        (&parquet, json!({ "partition-by": ["day(id)"] }), "not a date or a timestamp"),
        (&parquet, json!({ "partition-by": ["at", "at"] }), "conflicts with a field or another"),
        (&parquet, json!({ "path": "s3://a", "s3": { "endpoint": "http://localhost/bucket" } }), "without a path"),
        (&parquet, json!({ "path": "s3://a", "s3": { "region": "a.example.com/" } }), "s3.region"),
        (&parquet, json!({ "path": "s3://a", "s3": { "access-key": "inline" } }), "must not be written inline"),
        (&table, json!({ "table": "b" }), "NAMESPACE.NAME"),
        (&table, json!({ "schema": "at TIMESTAMP(9)" }), "declare 6 digits"),
        (&table, json!({ "partition-by": ["hour(id)"] }), "not supported for INT"),
        (&table, json!({ "partition-by": ["bucket(0, id)"] }), "with a number"),
    ] {
        refused(sink(&with(options, &further)), words)?;
    }
    refused(source(&json!({ "paths": ["s3://a/b"], "follow": true })), "only local text files")?;
    refused(source(&json!({ "paths": ["/a"], "format": "avro", "compression": "gzip" })), "specify their own")
}

#[tokio::test]
async fn a_damaged_file_gives_an_error_that_names_it() -> Result<()> {
    let (folder, policy) = (tempfile::tempdir()?, AccessPolicy::unrestricted());
    let rows: Vec<_> = (0..60).map(|id| json!({ "id": id, "tags": { "a": vec!["x"; id % 3] } }).to_string()).collect();
    let damaged = folder.path().join("damaged");
    for (format, compression) in [("parquet", "none"), ("avro", "none"), ("avro", "snappy")] {
        let path = folder.path().join(format!("{format}-{compression}"));
        let schema = "id INT, tags MAP<STRING, ARRAY<STRING>>";
        let options = json!({ "path": path, "format": format, "schema": schema, "compression": compression });
        Job::write_all(&options, &policy, &rows).await?;
        let intact =
            std::fs::read_dir(&path)?.flatten().find_map(|entry| std::fs::read(entry.path()).ok()).unwrap_or_default();
        let options = json!({ "paths": [damaged], "format": format });
        for seed in seeds(200) {
            let (mut rng, mut bytes) = (StdRng::seed_from_u64(seed), intact.clone());
            bytes[rng.random_range(0..intact.len())] ^= rng.random_range(1..=u8::MAX);
            std::fs::write(&damaged, bytes)?;
            // Without checksums, another value is as good as the written one.
            match read(&options, &policy, seed).await {
                Ok(rows) => ensure!(rows.iter().all(|row| serde_json::from_str::<serde_json::Value>(row).is_ok())),
                Err(error) => ensure!(error.to_string().contains("damaged\" as"), "{format}, seed {seed}: {error}"),
            }
        }
        std::fs::write(&damaged, &intact[..intact.len() - 1])?;
        refused(read(&options, &policy, 0).await, if format == "avro" { "truncated" } else { "it is unfinished" })?;
    }
    Ok(())
}

#[tokio::test]
async fn a_monitor_skips_a_local_file_only_if_it_sees_the_removal() -> Result<()> {
    let (folder, policy, log) = (tempfile::tempdir()?, AccessPolicy::unrestricted(), Arc::new(Log::default()));
    let (path, days) = (folder.path().join("a"), |count: u64| UNIX_EPOCH + Duration::from_secs(count * 86_400));
    std::fs::write(&path, "PAR1")?;
    File::open(&path)?.set_modified(days(2))?;
    let options = json!({ "paths": [folder.path()], "format": "parquet", "monitor-interval": "1 s" });
    let (splits, context) = (source(&options)?.splits(None, 1, &policy).await?.splits, source_context(&policy, &log));
    std::fs::remove_file(path)?;
    ensure!(read_splits(&options, &splits, context.clone(), 0).await?.is_empty() && log.text().contains("was removed"));
    // As a mount point on which nothing is mounted.
    File::open(folder.path())?.set_modified(days(1))?;
    refused(read_splits(&options, &splits, context, 0).await, "it does not exist")
}

#[tokio::test]
async fn a_schema_that_is_too_deep_for_the_stack_is_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    // The version, and a list of 40,000 elements. Each is a required group "a" with one child.
    let footer = [&b"\x15\x02\x19\xfc\xc0\xb8\x02"[..], &b"\x35\x00\x18\x01a\x15\x02\x00".repeat(40_000)].concat();
    std::fs::write(
        folder.path().join("deep"),
        [b"PAR1", &footer[..], &(footer.len() as u32).to_le_bytes(), b"PAR1"].concat(),
    )?;
    let options = json!({ "paths": [folder.path()], "format": "parquet" });
    refused(read(&options, &AccessPolicy::unrestricted(), 0).await, "more than 66 levels")
}
