//! Warnings for users who run a valid job.

use std::process::Command;

use anyhow::{Context, Result};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::hosted::Hosted;
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use reqwest::multipart::{Form, Part};

use super::deployments::{deploy, start_with_javascript};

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

/// Returns a job that copies each of these streams to the one that is paired with it.
fn copies(pairs: &[(&str, &str)]) -> Form {
    let mut steps = String::new();
    for (from, to) in pairs {
        steps += &format!(r#"env.read(streams.text("{from}")).write(streams.text("{to}"));"#);
    }
    let source = format!(
        r#"import {{ application, streams }} from "millrace";
export const functions = application((env) => {{ {steps} }});"#
    );
    Form::new().part("code", Part::text(source).file_name("app.js"))
}

#[tokio::test]
async fn a_job_that_feeds_itself_gets_a_warning_and_a_chain_does_not() -> Result<()> {
    let hosted = start_with_javascript(&[]).await?;
    let user = hosted.tenant("acme").await?;

    assert_eq!(deploy(&user, "loop", copies(&[("a", "a")])).await?.warning_codes, ["feedback-loop"]);
    assert_eq!(deploy(&user, "chain", copies(&[("b", "c"), ("c", "d")])).await?.warning_codes, [""; 0]);
    Ok(())
}

#[tokio::test]
async fn a_job_gets_the_shortest_checkpoint_interval_that_the_cluster_allows() -> Result<()> {
    let hosted = start_with_javascript(&["tenants.checkpoint-interval-min=500ms"]).await?;
    let user = hosted.tenant("acme").await?;
    assert_eq!(deploy(&user, "usual", copies(&[("a", "b")])).await?.warning_codes, [""; 0]);

    let eager = copies(&[("c", "d")]).text("option", "execution.checkpointing.interval=10ms");
    assert_eq!(deploy(&user, "eager", eager).await?.warning_codes, ["checkpoint-interval"]);

    let status = user.get("/deployments/eager").await?.ok()?;
    let job = status["jobId"].as_str().context("the job's id")?;
    assert_eq!(user.get(&format!("/jobs/{job}/checkpoints/config")).await?.ok()?["interval"], 500);
    Ok(())
}

#[tokio::test]
async fn a_cluster_with_tokens_and_no_default_quotas_warns_its_operator() -> Result<()> {
    for (options, warns) in [(&[][..], true), (&["tenants.default-quotas=jobs=10"], false)] {
        let hosted = Hosted::start(options)?;
        // The warning precedes the first response.
        hosted.tenant("acme").await?;

        let log = hosted.cluster.log()?;
        assert_eq!(log.contains("new tenants have no quotas"), warns, "{log}");
    }
    Ok(())
}
