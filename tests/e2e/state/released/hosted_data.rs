//! The tenants, streams, files, secrets and materialized tables of a recorded cluster.

use anyhow::{Context, Result, ensure};
use millrace_tests::answer::Answer;
use millrace_tests::wait;
use reqwest::Method;
use serde_json::json;

use super::cluster::Upgraded;

pub(super) async fn has_the_tenant(cluster: &Upgraded) -> Result<()> {
    let (_, tenants) = cluster.client.raw(Method::GET, "/tenants", None).await?;
    ensure!(tenants.contains("\"acme\"") && tenants.contains("\"jobs\":7"), "{tenants}");
    Ok(())
}

pub(super) async fn has_the_stream_the_file_and_the_secret(cluster: &Upgraded) -> Result<()> {
    let numbers: Vec<String> = (1..=1_000).map(|number: u32| number.to_string()).collect();
    ensure!(cluster.get("/files/in/numbers.txt").await?.lines()? == numbers, "the file has other lines");

    // The stream remembers the key of the recorded request, and appends nothing.
    let repeated = cluster.request(Method::POST, "/streams/numbers").header("Idempotency-Key", "first");
    Answer::to(repeated.body(numbers.join("\n") + "\n")).await?.ok()?;
    ensure!(cluster.get("/streams/numbers").await?.lines()? == numbers, "the stream has other records");

    // Setting a webhook decrypts its secret.
    let webhook = json!({ "url": cluster.origin, "secret": "password" });
    cluster.json(Method::PUT, "/alerts/webhook", webhook).await?.ok().map(drop)
}

/// Reads the stored tables, and resumes them on the current SQL runtime. The release's own runtime is too large for the
/// repository, so the job that was running on it has failed.
pub(super) async fn resume_materialized_tables(cluster: &Upgraded) -> Result<()> {
    cluster.append("orders", r#"{"item": "i0", "amount": 1000}"#).await?;

    for (table, column, stored) in [("totals", "total", 5_050), ("large_orders", "amount", 955)] {
        ensure!(sum(cluster, table, column).await? == stored, "{table} has other rows");

        let statement = format!("USE CATALOG millrace; ALTER MATERIALIZED TABLE {table} RESUME;");
        cluster.json(Method::POST, "/sql/run", json!({ "statement": statement })).await?.ok()?;
        let has_new_order = async || Ok((sum(cluster, table, column).await? == stored + 1_000).then_some(()));
        wait::until(&format!("the new order in {table}"), has_new_order).await?;
    }
    Ok(())
}

async fn sum(cluster: &Upgraded, table: &str, column: &str) -> Result<u64> {
    let mut sum = 0;
    for line in cluster.get(&format!("/tables/{table}")).await?.lines()? {
        let row: serde_json::Value = serde_json::from_str(&line)?;
        sum += row[column].as_u64().context("a number")?;
    }
    Ok(sum)
}
