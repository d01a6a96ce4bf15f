//! Outages and odd answers of a catalog or a bucket pause no table. A table that is really gone or refused pauses alone.

use anyhow::{Context, Result, ensure};
use millrace_types::SnapshotKind;
use serde_json::{Value, json};

use super::harness::{Lake, with};
use super::job::{Job, Snapshot};
use super::replicas::{Source, start};

/// Rolls the files, whatever the interval.
const ROLLING: SnapshotKind = SnapshotKind::Upgrade;

const CATALOG_ERROR: &str = r#"{"error": {"message": "no", "type": "RESTException"}}"#;
const ALWAYS: u32 = 1_000_000;

/// Returns the fields of a `Fault` in `relays.py`.
fn fault(requests: &str, count: u32, status: u16, body: &str) -> Value {
    json!({ "requests": requests, "count": count, "status": status, "body": body })
}

/// A job with two tables, behind relays. Its catalog answers for a missing table with an empty body.
struct Mirror {
    job: Job,
    tables: [Source; 2],
    saved: Snapshot,
    last_id: u32,
}

impl Mirror {
    async fn start(lake: &mut Lake, name: &str) -> Result<Self> {
        let mut job = start(lake).await?;
        job.options["catalog"]["url"] = lake.oracle.call("relays.start", json!(["faulty_catalog"]))?;
        job.options["s3"]["endpoint"] = lake.oracle.call("relays.start", json!(["faulty_bucket"]))?;
        job.options["owner"] = json!(name);
        job.start(1, None).await?;

        let tables = ["a", "b"].map(|suffix| Source::new(&format!("{name}_{suffix}"), &[("id", "INT")]));
        for table in &tables {
            job.write(0, &table.snapshot(&json!({ "id": 0 }))).await?;
        }
        let saved = job.complete(ROLLING).await?;
        Ok(Self { job, tables, saved, last_id: 0 })
    }

    async fn insert(&mut self) -> Result<()> {
        self.last_id += 1;
        let row = json!({ "id": self.last_id });
        self.job.write(0, &self.tables.each_ref().map(|table| table.insert(&row))).await?;

        let prepared = self.job.prepare(ROLLING).await;
        self.saved = prepared.inspect_err(|_| self.last_id -= 1)?;
        self.job.notify(&self.saved, || true).await
    }

    /// Inserts a row during a fault, and restarts the job afterwards if it may fail.
    async fn survive(&mut self, lake: &mut Lake, fault: Value, may_fail: bool) -> Result<()> {
        lake.oracle.call("relays.inject", json!([fault]))?;
        let outcome = self.insert().await;
        ensure!(lake.oracle.call("relays.repair", json!([]))? != 0, "{fault} matches no request");

        if outcome.is_err() && may_fail {
            self.job.start(1, Some(&self.saved)).await?;
            self.job.write(0, &self.tables.each_ref().map(|table| table.describe("none"))).await?;
        } else {
            outcome.with_context(|| fault.to_string())?;
        }

        ensure!(!self.job.log.text().contains("paused"), "{fault}: {}", self.job.log.text());
        Ok(())
    }

    fn expect_all_rows(&self, lake: &mut Lake, table: usize) -> Result<()> {
        let found = lake.oracle.call("iceberg.ids", self.tables[table].copy())?;
        ensure!(found == (0..=self.last_id).collect::<Value>(), "{found} instead of 0 to {}", self.last_id);
        Ok(())
    }

    async fn expect_one_pause(&mut self, lake: &mut Lake, words: &str) -> Result<()> {
        self.insert().await?;
        self.tables[0].expect_status(&self.job, words)?;
        self.expect_all_rows(lake, 1)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_persistent_problem_pauses_a_table() -> Result<()> {
    let lake = &mut Lake::start()?;
    let mut mirror = Mirror::start(lake, "brief").await?;

    for retried in [
        fault(" /v1/", 6, 404, "404 page not found"),
        fault(" /v1/", 3, 403, ""),
        fault(" /v1/", 2, 200, "<html>maintenance</html>"),
        fault("GET .*/tables/", 1, 200, "{}"),
        fault("GET .*/tables/", 1, 400, ""),
        fault("GET .*/tables/", 5, 404, ""),
        fault("GET .*/tables/", 3, 404, CATALOG_ERROR),
        fault("POST .*/tables/", 1, 200, "<html>maintenance</html>"),
        fault("POST .*/tables/", 1, 400, CATALOG_ERROR),
        fault("POST .*/tables/", 5, 403, ""),
        with(&fault("POST .*/tables/", 5, 400, CATALOG_ERROR), &json!({ "changes_table": "copies.brief_a" })),
        fault("PUT .*/metadata/", 1, 403, ""),
        fault("PUT .*/metadata/", 2, 200, "<html>maintenance</html>"),
        fault("PUT .*/metadata/", 1, 200, ""),
        fault("POST .*uploadId", 1, 200, "<html>maintenance</html>"),
        fault("HEAD .*/metadata/", 1, 404, ""),
        fault("(HEAD|GET) .*/metadata/", 2, 200, "<html>maintenance</html>"),
    ] {
        mirror.survive(lake, retried, false).await?;
    }
    for failing in [fault("PUT /lake/", 1, 403, ""), fault("HEAD .*(avro|probe)", ALWAYS, 404, "")] {
        mirror.survive(lake, failing, true).await?;
    }
    mirror.expect_all_rows(lake, 0)?;

    // The search for a renamed table must not skip it.
    lake.oracle.call("iceberg.rename", json!(["copies.brief_a", "copies.renamed"]))?;
    mirror.survive(lake, fault("GET .*/tables/renamed", 1, 403, ""), false).await?;

    lake.oracle.call("iceberg.drop", json!(["copies.renamed"]))?;
    mirror.expect_one_pause(lake, "dropped").await?;

    let mut mirror = Mirror::start(lake, "refused").await?;
    lake.oracle.call("relays.inject", json!([fault("POST .*/tables/refused_a", ALWAYS, 400, CATALOG_ERROR)]))?;
    mirror.expect_one_pause(lake, "400").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "waits for all retries"]
async fn an_ambiguous_answer_pauses_a_table_if_it_persists() -> Result<()> {
    let lake = &mut Lake::start()?;
    for (name, persistent, words) in [
        ("blocked", fault("POST .*/tables/blocked_a", ALWAYS, 403, ""), "403"),
        ("lost", fault("HEAD .*/lost_a/metadata/", ALWAYS, 404, ""), "does not exist"),
    ] {
        let mut mirror = Mirror::start(lake, name).await?;
        lake.oracle.call("relays.inject", json!([persistent]))?;
        mirror.expect_one_pause(lake, words).await.context(name)?;
    }

    // Before the first commit, no other table shows whether the bucket works.
    lake.oracle.call("relays.inject", json!([fault("PUT .*/denied_a/", ALWAYS, 403, "")]))?;
    Mirror::start(lake, "denied").await?.expect_one_pause(lake, "403").await?;

    let mut mirror = Mirror::start(lake, "long").await?;
    mirror.survive(lake, fault(" /v1/", ALWAYS, 404, "404 page not found"), true).await?;
    mirror.expect_all_rows(lake, 0)
}
