//! Warnings for users who run a valid job.

use std::process::Command;

use anyhow::Result;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::processes::Processes;
use millrace_tests::repository;

use millrace_tests::native_bundle::write_bundle;

#[tokio::test]
async fn files_of_an_endless_job_need_checkpoints() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let output = folder.path().join("out");
    let graph = format!(
        "[graph.nodes.from]\nnative-source = {{ connector = \"datagen\", options = {{ rows-per-second = 10 }} }}\n\n\
         [graph.nodes.to]\nnative-sink = {{ connector = \"file\", options = {{ path = {output:?} }} }}\n\n\
         [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"raw\"\n"
    );
    let bundle = write_bundle(folder.path(), &graph)?;
    for (interval, warns) in [(None, true), (Some("execution.checkpointing.interval=1 s"), false)] {
        for json in [false, true] {
            let mut run = Command::new(repository::millrace()?);
            run.args(["run", "-d", "-m", &cluster.address()]).args(json.then_some("--json"));
            run.args(interval.map(|interval| ["-D", interval]).into_iter().flatten()).arg(&bundle);
            let output = run.output()?;
            let text = String::from_utf8_lossy(&output.stdout);
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            assert_eq!(text.contains("takes no checkpoints"), warns, "{text}");
        }
    }
    Ok(())
}

/// The jobs only wait for slots.
#[tokio::test]
async fn wide_jobs_are_checked_for_uneven_key_groups_and_too_many_channels() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 0, 1, &["-D", "jobmanager.job.channels-max=360000"]).await?;
    let bundle = cluster.client.upload(&repository::bundle("nexmark")?).await?;
    let run = async |query: &str, parallelism: u32| {
        let run = Run { args: vec!["--query", query], parallelism, ..Run::default() };
        cluster.client.run(&bundle, &run.request()).await
    };

    let warnings = run("wc", 500).await?.warnings.concat();
    assert!(warnings.contains("46% more keys") && warnings.contains("such as 512"), "{warnings}");
    for (query, parallelism) in [("wc", 3), ("wc", 512), ("q0x", 500)] {
        let warnings = run(query, parallelism).await?.warnings.concat();
        assert!(!warnings.contains("key groups"), "{warnings}");
    }

    run("wc", 600).await?;
    let error = run("wc", 601).await.unwrap_err().to_string();
    assert!(error.contains("360000") && error.contains("jobmanager.job.channels-max"), "{error}");
    Ok(())
}
