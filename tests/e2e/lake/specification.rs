//! Rules of Iceberg's table and REST specifications, and of AWS's services as relays imitate them.

use anyhow::{Context, Result, ensure};
use millrace_types::SnapshotKind;
use serde_json::{Value, json};

use super::harness::{Lake, refused, with};
use super::job::{Job, numbered};

/// Rolls the files, whatever the interval.
const ROLLING: SnapshotKind = SnapshotKind::Upgrade;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_sink_follows_the_rules_of_tables_and_catalogs() -> Result<()> {
    let lake = &mut Lake::start()?;
    let outcomes = [
        a_replaced_table_gets_no_values_of_the_old_type(lake).await.context("replaced"),
        a_renamed_table_gets_its_rows(lake).await.context("renamed"),
        identifier_fields_follow_the_key(lake).await.context("identifiers"),
        missing_columns_are_projected(lake).await.context("projection"),
        manifest_lists_summarize_partitions(lake).await.context("summaries"),
        removed_equality_deletes_keep_their_ids(lake).await.context("equality deletes"),
        locations_may_have_hadoop_schemes(lake).await.context("s3a"),
        survives_a_restart(lake, Some("glue"), None).await.context("Glue"),
        survives_a_restart(lake, None, Some("table_bucket")).await.context("S3 Tables"),
        survives_a_restart(lake, None, Some("locked_bucket")).await.context("Object Lock"),
        survives_a_restart(lake, Some("irish_catalog"), Some("irish_bucket")).await.context("region"),
        survives_a_restart(lake, Some("table_tokens"), None).await.context("table token"),
        survives_a_restart(lake, Some("busy_once"), None).await.context("Retry-After"),
    ];

    let failures: Vec<_> = outcomes.into_iter().filter_map(Result::err).map(|error| format!("{error:#}")).collect();
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

fn job(lake: &Lake, table: &str, further: &Value) -> Job {
    let options = with(&json!({ "schema": "id BIGINT", "commit-interval": "100000 h" }), further);
    Job::new(&lake.table(table, &options), &lake.policy)
}

fn expect(lake: &mut Lake, function: &str, table: &str, expected: &Value) -> Result<()> {
    let found = lake.oracle.call(function, json!([table]))?;
    ensure!(found == *expected, "{function} of {table}: {found} instead of {expected}");
    Ok(())
}

async fn a_replaced_table_gets_no_values_of_the_old_type(lake: &mut Lake) -> Result<()> {
    let column = |id: u32, name: &str, of: &str| json!({ "id": id, "name": name, "type": of, "required": false });
    let required = with(&column(2, "more", "long"), &json!({ "required": true }));
    let cases = [
        (json!([column(1, "id", "timestamp")]), "has the type"),
        (json!([column(1, "id", "long"), required]), "is required"),
        (json!([column(2, "other", "long")]), "none of the columns"),
    ];
    for (number, (fields, words)) in cases.into_iter().enumerate() {
        let name = format!("rules.replaced{number}");
        let mut job = job(lake, &name, &json!({}));
        job.start(1, None).await?;
        job.write(0, &numbered(0..1)).await?;

        lake.oracle.call("iceberg.set_fields", json!([name, fields]))?;

        refused(job.complete(ROLLING).await, words)?;
        expect(lake, "iceberg.snapshots", &name, &json!(0))?;
    }
    Ok(())
}

async fn a_renamed_table_gets_its_rows(lake: &mut Lake) -> Result<()> {
    let mut job = job(lake, "rules.before", &json!({}));
    job.start(1, None).await?;
    job.write(0, &numbered(0..1)).await?;

    lake.oracle.call("iceberg.rename", json!(["rules.before", "rules.after"]))?;
    let saved = job.complete(ROLLING).await?;
    job.start(1, Some(&saved)).await?;
    job.write(0, &numbered(1..2)).await?;
    job.finish().await?;

    ensure!(job.log.text().contains("renamed to \"rules.after\""), "{}", job.log.text());
    expect(lake, "iceberg.ids", "rules.after", &json!([0, 1]))
}

async fn identifier_fields_follow_the_key(lake: &mut Lake) -> Result<()> {
    let name = "rules.keys";
    let mut job =
        job(lake, name, &json!({ "schema": "id INT NOT NULL, part INT NOT NULL", "format": "debezium-json" }));

    // The last job has no key of its own, and trusts the table.
    for (key, op, part) in [(json!(["id"]), "c", 1), (json!(["id", "part"]), "c", 2), (json!([]), "d", 1)] {
        let row = json!({ "id": 1, "part": part });
        job.options["key"] = key;
        job.start(1, None).await?;
        job.write(0, &[json!({ "op": op, "before": row, "after": row }).to_string()]).await?;
        job.finish().await?;
    }

    expect(lake, "iceberg.lines", name, &json!(["1 2"]))?;
    expect(lake, "iceberg.identifiers", name, &json!(["id", "part"]))
}

async fn missing_columns_are_projected(lake: &mut Lake) -> Result<()> {
    let name = "rules.projected";
    lake.oracle.call("iceberg.create_with_missing_columns", json!([name]))?;

    let row = json!({ "id": 1, "day": "1970-01-03", "mapped": "a", "added": 7 });
    let mut options = lake.table(name, &json!({ "format": "debezium-json" }));
    options["catalog"]["url"] = lake.oracle.call("relays.start", json!(["initial_default"]))?;
    Job::write_all(&options, &lake.policy, &[json!({ "op": "d", "before": row }).to_string()]).await?;

    expect(lake, "iceberg.ids", name, &json!([2]))
}

async fn manifest_lists_summarize_partitions(lake: &mut Lake) -> Result<()> {
    let options = json!({ "schema": "id BIGINT, ratio DOUBLE", "partition-by": ["id", "ratio"] });
    let rows = [r#"{"id":-1,"ratio":"NaN"}"#, r#"{"id":300,"ratio":-2.5}"#, r#"{"ratio":1}"#];
    Job::write_all(&lake.table("rules.summaries", &options), &lake.policy, &rows).await?;

    lake.oracle.call("iceberg.check_summaries", json!(["rules.summaries"])).map(drop)
}

async fn removed_equality_deletes_keep_their_ids(lake: &mut Lake) -> Result<()> {
    let name = "rules.equality";
    let mut job = job(lake, name, &json!({ "format": "debezium-json" }));
    job.start(1, None).await?;
    lake.oracle.call("iceberg.add_equality_deletes", json!([name]))?;

    job.write(0, &[r#"{"op":"t"}"#, r#"{"op":"c","after":{"id":1}}"#]).await?;
    job.finish().await?;

    expect(lake, "iceberg.equality_ids", name, &json!({ "DATA": null, "EQUALITY_DELETES": [1] }))?;
    expect(lake, "iceberg.lines", name, &json!(["1"]))
}

async fn locations_may_have_hadoop_schemes(lake: &mut Lake) -> Result<()> {
    let name = "rules.hadoop";
    let mut job = job(lake, name, &json!({ "key": ["id"] }));
    job.start(1, None).await?;
    let folder = lake.server.prefix("hadoop").replace("s3:", "s3a:");
    lake.oracle.call("iceberg.set_properties", json!([name, { "write.data.path": folder }]))?;
    lake.oracle.call("iceberg.append", json!([name, [0, 1]]))?;

    job.start(1, None).await?;
    job.write(0, &numbered(1..3)).await?;
    job.finish().await?;

    expect(lake, "iceberg.ids", name, &json!([0, 1, 2]))
}

/// Appends and upserts through relays with these rules of `relays.py`.
async fn survives_a_restart(lake: &mut Lake, catalog: Option<&str>, bucket: Option<&str>) -> Result<()> {
    let namespace = catalog.or(bucket).unwrap_or_default();
    lake.oracle.call("iceberg.create_namespace", json!([namespace]))?;

    for (table, key) in [("appended", json!([])), ("upserted", json!(["id"]))] {
        let name = format!("{namespace}.{table}");
        let mut job = job(lake, &name, &json!({ "key": key }));
        if let Some(rule) = catalog {
            job.options["catalog"]["url"] = lake.oracle.call("relays.start", json!([rule]))?;
        }
        if let Some(rule) = bucket {
            job.options["s3"]["endpoint"] = lake.oracle.call("relays.start", json!([rule]))?;
        }

        job.start(1, None).await?;
        job.write(0, &numbered(0..1)).await?;
        let journaled = job.complete(SnapshotKind::Checkpoint).await?;
        job.start(1, Some(&journaled)).await?;
        job.write(0, &numbered(1..2)).await?;
        job.finish().await?;

        expect(lake, "iceberg.ids", &name, &json!([0, 1]))?;
    }
    Ok(())
}
