//! The cluster supplies the interpreter for uploaded source. The test uses JavaScript, whose runtime compiles faster.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use bytes::Bytes;
use millrace_tests::jobs::Run;
use millrace_tests::processes::Processes;
use millrace_tests::project::Project;
use millrace_tests::{checkpoints, wait};

use crate::cli::commands::{fails, succeeds};

/// Numbers its records, so that a lost or repeated one shows in the output.
const SOURCE: &str = r#"import { application, native } from "millrace";

export const functions = application((env) => {
  env
    .read(native("stream", { name: "in" }), { uid: "in" })
    .map((record) => {
      if (record === "poison") throw new Error("a poisoned record");
      return record;
    })
    .keyBy()
    .fold((count = 0) => count + 1, { uid: "count" })
    .map(([, count]) => `${count}`)
    .write(native("stream", { name: "out" }), { uid: "out" });
});
"#;

const RUNTIME_FILE: &str = concat!("javascript-", env!("CARGO_PKG_VERSION"), ".wasm");
const RECORDS_PER_STEP: usize = 20;

/// A custom section, which gives a runtime another digest.
const PADDING: &[u8] = b"\0\x04\x03new";

struct Counter {
    cluster: Processes,
    project: PathBuf,
    job: String,
    appended: usize,
}

impl Counter {
    fn command(&self, arguments: &[&str]) -> Result<String> {
        let address = self.cluster.address();
        succeeds(&self.project, &[arguments, &["-m", address.as_str()]].concat())
    }

    async fn append(&mut self) -> Result<()> {
        self.cluster.client.append("in", "record\n".repeat(RECORDS_PER_STEP).into()).await?;
        self.appended += RECORDS_PER_STEP;
        Ok(())
    }

    /// Checks the output after more input. Then leaves records in flight for the next step.
    async fn check_exact(&mut self) -> Result<()> {
        self.append().await?;
        let rows = wait::until("all counts", async || {
            Ok(self.cluster.client.read_stream("out", 0).await.ok().filter(|rows| rows.len() >= self.appended))
        })
        .await?;

        let expected: Vec<_> = (1..=self.appended).map(|count| count.to_string()).collect();
        ensure!(rows == expected, "{rows:?}");
        self.append().await
    }

    async fn delete_bundles(&self) -> Result<()> {
        for bundle in self.cluster.client.bundles().await?.files {
            self.cluster.client.delete_bundle(&bundle.id).await?;
        }
        Ok(())
    }

    /// Uploads source, and returns the digest of the runtime that it gets.
    async fn runtime_for(&self, source: &'static str) -> Result<serde_json::Value> {
        let bundle = self.cluster.client.upload_bundle("app.js", source.into()).await?.id;
        let manifest = checkpoints::get(&self.cluster.client, &format!("/jars/{bundle}/manifest")).await?;
        Ok(manifest["components"]["app"]["runtime"].clone())
    }

    /// Loses the JobManager's disk and the TaskManager, and restores the project's file `backup`.
    fn restore(&mut self, data: &Path) -> Result<()> {
        self.cluster.job_manager().kill()?;
        self.cluster.kill_task_manager(0)?;
        fs::remove_dir_all(data)?;

        succeeds(&self.project, &["cluster", "restore", "backup", "--data-dir", &data.to_string_lossy()])?;
        self.cluster.start_job_manager(0, &[])?;
        self.cluster.add_task_manager()
    }
}

#[tokio::test]
async fn a_job_stays_exact_through_an_upgrade_to_source_a_kill_a_new_runtime_and_a_restore() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let project = Project::new(folder.path(), "js", "counter")?;
    fs::write(project.folder.join("app.js"), SOURCE)?;
    project.run(&["millrace", "build", "--self-contained"])?;
    project.run(&["millrace", "runtimes", "build", "javascript", "--output", "."])?;
    let runtime = Bytes::from(fs::read(project.folder.join(RUNTIME_FILE))?);

    let cluster = Processes::start_group(folder.path(), 1, 1, 2, &["-D", "jobmanager.adoption.timeout=1 s"]).await?;
    let client = cluster.client.clone();
    let options =
        vec![("execution.checkpointing.interval", "200 ms"), ("execution.failed-records.careful-time", "always")];
    let run = Run { parallelism: 1, options, ..Run::default() };
    let job = cluster.run(&project.folder.join("target/bundles/counter.mrb"), run).await?;
    let mut counter = Counter { cluster, project: project.folder.clone(), job, appended: 0 };
    counter.check_exact().await?;

    let no_runtime = counter.runtime_for(SOURCE).await.unwrap_err();
    assert!(no_runtime.to_string().contains("millrace runtimes install"), "{no_runtime}");
    let wrong_language = client.install_runtime("python", runtime.clone()).await.unwrap_err();
    assert!(wrong_language.to_string().contains("not a runtime for python"), "{wrong_language}");

    let first = client.install_runtime("javascript", runtime.clone()).await?.digest;
    counter.command(&["upgrade", &counter.job, "app.js"])?;
    counter.command(&["cluster", "backup", "backup"])?;
    counter.check_exact().await?;

    // From here on, only the job keeps the first runtime.
    counter.delete_bundles().await?;
    let second = client.install_runtime("javascript", [&runtime[..], PADDING].concat().into()).await?.digest;
    counter.cluster.kill_task_manager(0)?;
    counter.cluster.restart_job_manager().await?;
    counter.cluster.add_task_manager()?;
    counter.check_exact().await?;
    assert_eq!(counter.runtime_for(SOURCE).await?, first);
    assert_eq!(counter.runtime_for("// changed").await?, second);

    counter.command(&["upgrade", &counter.job, "app.js", "--rebind"])?;
    counter.check_exact().await?;
    counter.delete_bundles().await?;
    wait::until("the first runtime to be deleted", async || {
        Ok((client.runtimes().await?.runtimes.len() == 1).then_some(()))
    })
    .await?;

    // The backup knows only the deleted runtime.
    counter.restore(&folder.path().join("job-manager-1"))?;
    counter.check_exact().await?;
    assert_eq!(counter.runtime_for(SOURCE).await?, second);

    client.append("in", "poison\n".into()).await?;
    wait::until("a capture", async || Ok(counter.command(&["capture", &counter.job, "-o", "capture"]).ok())).await?;
    let replayed = fails(&project.folder, &["replay", "capture"])?;
    assert!(replayed.contains("a poisoned record"), "{replayed}");
    Ok(())
}
