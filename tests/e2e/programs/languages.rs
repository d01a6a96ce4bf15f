//! One job counts in one language after another, and stays exact through a kill and a rescale in each. Only curl
//! uploads, starts, feeds and changes the job.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::Cluster;
use millrace_tests::{checkpoints, repository, wait};
use serde_json::{Map, json};

use super::curl::{curl, response_field, upload_form, wait_for_rows};
use super::example;

const KEYS: usize = 20;
const RECORDS_PER_APPEND: usize = 200;

/// Text that a careless JSON parser or writer would damage.
const AWKWARD: &str = "é🌊 \"}],[{\\";

/// Uploads the count in a language, and returns its id.
fn upload(cluster: &Cluster, language: &str) -> Result<String> {
    let form = format!("jarfile=@{}", example(language)?.display());
    upload_form(cluster, &[form])
}

fn arguments(language: &str) -> Result<Vec<String>> {
    let mut arguments =
        ["--from", "stream:orders", "--key", "user", "--to", "stream:counts"].map(str::to_owned).to_vec();
    if language == "lua" {
        let script = std::fs::read_to_string(repository::root().join("guest-examples/programs/count.lua"))?;
        // Lua would take a separate argument that begins with a comment for an option.
        arguments.extend(["--resident".to_owned(), "--".to_owned(), format!("-e{script}")]);
    }
    Ok(arguments)
}

/// A running count, and the output that its input so far should give.
struct Count {
    cluster: Cluster,
    job: String,
    expected: Vec<String>,
}

impl Count {
    async fn start(folder: &Path, language: &str) -> Result<Self> {
        let cluster = Cluster::start(folder, &["--slots", "3"])?;
        let request = json!({
            "programArgsList": arguments(language)?,
            "parallelism": 1,
            "flinkConfiguration": { "jobmanager.scheduler": "adaptive", "execution.checkpointing.interval": "300 ms" },
        });
        let path = format!("/jars/{}/run", upload(&cluster, language)?);
        let job = response_field(&cluster, &path, &["--json", &request.to_string()], "jobid")?;

        cluster.wait_running(&job).await?;
        Ok(Self { cluster, job, expected: Vec::new() })
    }

    fn append(&mut self) -> Result<()> {
        let mut records = Vec::new();
        for _ in 0..RECORDS_PER_APPEND {
            let number = self.expected.len();
            let user = format!("{AWKWARD}{}", number % KEYS);
            records.push(json!({ "user": user, "items": [{ "state": AWKWARD, "price": 1.5 }, null] }).to_string());
            self.expected.push(format!("{user},{}", number / KEYS + 1));
        }
        curl(&self.cluster, "/streams/orders", &["--data-binary", &records.join("\n")]).map(drop)
    }

    /// Appends records, which shows whether the state is right, and compares all committed output.
    async fn check(&mut self) -> Result<()> {
        self.cluster.wait_running(&self.job).await?;
        self.append()?;
        checkpoints::wait_for(&self.cluster, &self.job, |stats| stats.completed > 0).await?;
        wait_for_rows(&self.cluster, "counts", &self.expected).await
    }

    async fn rescale(&self, parallelism: u32) -> Result<()> {
        let vertices = self.cluster.client.job(&self.job).await?.vertices;
        let mut requirements = Map::new();
        for (index, vertex) in vertices.into_iter().enumerate() {
            // The first vertex reads the stream, with one subtask.
            let bound = if index == 0 { 1 } else { parallelism };
            requirements.insert(vertex.id, json!({ "parallelism": { "lowerBound": bound, "upperBound": bound } }));
        }

        let path = format!("/jobs/{}/resource-requirements", self.job);
        curl(&self.cluster, &path, &["--request", "PUT", "--json", &json!(requirements).to_string()])?;
        self.cluster.wait_for(&self.job, |job| job.vertices[1].parallelism == parallelism).await.map(drop)
    }

    async fn upgrade(&mut self, language: &str) -> Result<()> {
        let request = json!({ "jarId": upload(&self.cluster, language)?, "programArgsList": arguments(language)? });
        self.append()?;
        let path = format!("/jobs/{}/upgrade", self.job);
        let id = response_field(&self.cluster, &path, &["--json", &request.to_string()], "request-id")?;

        let outcome = wait::until("the upgrade", async || {
            Ok(self.cluster.client.upgrade_status(&self.job, &id).await?.operation)
        })
        .await?;
        ensure!(outcome.failure_cause.is_none() && outcome.mode.as_deref() == Some("barrier"), "{outcome:?}");
        Ok(())
    }
}

async fn counts_stay_exact(languages: &[&str]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut count = Count::start(folder.path(), languages[0]).await?;

    for (index, language) in languages.iter().enumerate() {
        if index > 0 {
            count.upgrade(language).await.with_context(|| format!("upgrading to {language}"))?;
        }
        count.check().await.with_context(|| format!("{language}, at its start"))?;

        // Each disruption comes while records are on their way.
        count.append()?;
        count.cluster.kill_and_restart()?;
        count.check().await.with_context(|| format!("{language}, after a kill"))?;

        count.append()?;
        count.rescale([3, 2][index % 2]).await?;
        count.check().await.with_context(|| format!("{language}, after a rescale"))?;
    }
    Ok(())
}

#[tokio::test]
async fn a_count_stays_exact_in_zig_and_then_in_go() -> Result<()> {
    counts_stay_exact(&["zig", "go"]).await
}

#[tokio::test]
#[ignore = "needs `scripts/setup --programs`: `just acceptance programs`"]
async fn a_count_stays_exact_through_five_languages() -> Result<()> {
    counts_stay_exact(&["kotlin", "lua", "assemblyscript", "go", "zig"]).await
}
