//! Flink's clients can send run options in several ways. Each parameter must either take effect or be refused.

use anyhow::{Context, Result, bail};
use millrace_tests::checkpoints::Savepoint;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::{checkpoints, repository};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

/// Requests a run, and returns the job's id or the refusal.
async fn run(cluster: &Cluster, path: &str, body: &Value) -> Result<Result<String, String>> {
    let (status, text) = cluster.client.raw(Method::POST, path, Some(body.to_string())).await?;
    if status != StatusCode::OK {
        return Ok(Err(text));
    }
    let answer: Value = serde_json::from_str(&text)?;
    Ok(Ok(answer["jobid"].as_str().context("a job")?.to_owned()))
}

#[tokio::test]
async fn a_savepoint_is_named_in_the_query_and_state_left_behind() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let bundle = repository::bundle("nexmark")?;
    let output = folder.path().join("rows");
    let savepoints = folder.path().join("savepoints");
    let output = output.to_str().context("a path")?;
    let args =
        |query: &'static str| vec!["--query", query, "--events", "100000000", "--rate", "2000", "--output", output];
    let job = cluster.run(&bundle, Run { args: args("wc"), ..Run::default() }).await?;
    cluster.wait_running(&job).await?;
    let request = checkpoints::stop(&cluster.client, &job, &format!("file:{}", savepoints.display())).await?;
    let savepoint = match checkpoints::ended(&cluster.client, &job, &request).await? {
        Savepoint::Complete(location) => location,
        other => bail!("there is no savepoint: {other:?}"),
    };
    assert!(savepoint.starts_with(savepoints.to_str().context("a path")?), "{savepoint}");

    let id = cluster.client.upload(&bundle).await?;
    let other = json!({ "programArgsList": args("q5") });
    let path = format!("/jars/{id}/run?savepointPath=file:{savepoint}");
    let refused = run(&cluster, &path, &other).await?;
    let refused = match refused {
        Err(text) => text,
        Ok(job) => cluster.wait_failed(&job).await?,
    };
    assert!(refused.contains("--allow-non-restored-state"), "{refused}");
    let job =
        run(&cluster, &format!("{path}&allowNonRestoredState=true"), &other).await?.map_err(anyhow::Error::msg)?;
    cluster.wait_running(&job).await?;
    assert_eq!(checkpoints::stats(&cluster.client, &job).await?.restored, 1);
    Ok(())
}

#[tokio::test]
async fn arguments_may_be_quoted_and_repeated() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let id = cluster.client.upload(&repository::bundle("nexmark")?).await?;
    let output = folder.path().join("two words");
    let arguments = json!(["--query", "wc", "--events", "10", "--output", output]);
    let text = format!("--query wc --events '10' --output \"{}\"", output.display());
    let encoded = text.replace(' ', "%20").replace('"', "%22");
    let listed = format!("programArg=--query,wc&programArg=--events,10&programArg=--output,{}", output.display());
    let cases = [
        (String::new(), json!({ "programArgs": text })),
        (format!("?program-args={encoded}"), json!({})),
        (format!("?{}", listed.replace(' ', "%20")), json!({})),
    ];
    for (query, body) in cases {
        let job = run(&cluster, &format!("/jars/{id}/run{query}"), &body).await?.map_err(anyhow::Error::msg)?;
        let config = checkpoints::get(&cluster.client, &format!("/jobs/{job}/config")).await?;
        assert!(config.as_object().context("fields")?.values().any(|value| *value == arguments), "{query}: {config}");
        cluster.wait_finished(&job).await?;
    }
    let open = run(&cluster, &format!("/jars/{id}/run"), &json!({ "programArgs": "--query \"wc" })).await?;
    assert!(open.is_err_and(|text| text.contains("not closed")));
    Ok(())
}

#[tokio::test]
async fn a_parameter_that_a_path_does_not_take_is_named() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let job = "f".repeat(32);
    let cases = [
        (Method::PATCH, format!("/jobs/{job}?mod=cancel"), "did you mean \\\"mode\\\""),
        (Method::GET, "/jobs/overview?running=true".to_owned(), "running"),
        (Method::GET, format!("/jobs/{job}/exceptions?max-exceptions=1"), "maxExceptions"),
        (Method::POST, "/jars/x/run?allow-non-restored-state=true".to_owned(), "allowNonRestoredState"),
    ];
    for (method, path, expected) in cases {
        let (status, text) = cluster.client.raw(method, &path, None).await?;
        assert!(status == StatusCode::BAD_REQUEST && text.contains(expected), "{path}: {status} {text}");
    }
    Ok(())
}
