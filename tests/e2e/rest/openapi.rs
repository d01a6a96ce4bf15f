//! `/openapi.json` is correct: an OpenAPI tester generates requests from it, sends them to a busy cluster, and checks
//! the answers against it.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::checkpoints;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::process::PATIENCE;
use millrace_tests::{python, repository};
use millrace_types::JobStatus;
use serde_json::{Value, json};

/// A fixed seed, so that every run generates the same requests.
const SEED: &str = "2026";

/// Number of random requests per operation, besides those for the bounds of its parameters.
const EXAMPLES_MAX: &str = "5";

/// Checks of each answer: it must not be a server error, and must match the description.
const CHECKS: &str = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance";

/// Operations that change a job or a bundle. They use a different job and bundle than the read-only operations.
const HARMFUL: [&str; 8] = [
    "applications_cancel",
    "bundles_remove",
    "jobs_cancel",
    "jobs_cancel_by_get",
    "rescaling_require",
    "savepoints_stop",
    "savepoints_trigger",
    "upgrades_trigger",
];

/// Existing objects on the cluster, so that requests find something.
struct Found {
    jobs: Vec<String>,
    jars: Vec<String>,
    vertices: Vec<String>,
}

impl Found {
    /// Returns ids that the tester uses with this probability; otherwise it generates ids or takes them from other
    /// answers.
    fn parameters(&self, of: &str, probability: f64) -> (Value, Value) {
        let names = [
            // An application has the id of its job.
            ("applicationid", &self.jobs),
            ("jobid", &self.jobs),
            ("jarid", &self.jars),
            ("vertexid", &self.vertices),
        ];
        let dictionaries = names.iter().map(|(name, values)| (format!("{of}-{name}"), json!({ "values": values })));
        let taken = |name: &str| json!({ "dictionary": format!("{of}-{name}"), "probability": probability });
        let parameters = names.iter().map(|(name, _)| (format!("path.{name}"), taken(name)));
        (Value::Object(dictionaries.collect()), Value::Object(parameters.collect()))
    }
}

/// Runs a job with this many events: endless or short.
async fn run(cluster: &Cluster, folder: &Path, name: &str, events: &str) -> Result<String> {
    let output = folder.join(name);
    let output = output.to_str().context("a path")?;
    let args = vec!["--query", "wc", "--events", events, "--rate", "50", "--output", output];
    let options = vec![("execution.checkpointing.interval", "500ms")];
    cluster.run(&repository::bundle("nexmark")?, Run { args, parallelism: 1, options, ..Run::default() }).await
}

/// Runs the tester and returns its output.
fn test(folder: &Path, address: &str, configuration: &Value) -> Result<String> {
    let path = folder.join("schemathesis.toml");
    std::fs::write(&path, toml::to_string(configuration)?)?;
    let output = Command::new("python3")
        .args(["-m", "schemathesis.cli", "--config-file"])
        .arg(&path)
        .args(["run", &format!("http://{address}/openapi.json"), "--checks", CHECKS, "--seed", SEED])
        .args(["--max-examples", EXAMPLES_MAX, "--phases", "coverage,fuzzing", "--generation-database", "none"])
        // The speed of generating requests only depends on this machine.
        .args(["--continue-on-failure", "--no-color", "--suppress-health-check=too_slow"])
        // The first request for SQL waits until its module is compiled.
        .args(["--request-timeout", &PATIENCE.as_secs().to_string()])
        .current_dir(folder)
        .env("PYTHONPATH", python::packages()?)
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .output()?;
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(output.status.success(), "{stdout}\n{}", String::from_utf8_lossy(&output.stderr));
    Ok(stdout)
}

#[tokio::test]
async fn no_request_that_the_description_allows_or_forbids_is_answered_by_a_fault() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let root = folder.path().to_str().context("a path")?;
    let cluster = Cluster::start(folder.path(), &["--slots", "4", "--file-root", root])?;
    let running = run(&cluster, folder.path(), "running", "100000000").await?;
    let victim = run(&cluster, folder.path(), "victim", "100000000").await?;
    let finished = run(&cluster, folder.path(), "finished", "25").await?;
    cluster.wait_finished(&finished).await?;
    cluster.wait_running(&victim).await?;
    let vertices: Vec<String> =
        cluster.wait_running(&running).await?.vertices.into_iter().map(|vertex| vertex.id).collect();
    checkpoints::wait_for(&cluster, &running, |stats| stats.latest.is_some()).await?;
    let jar = cluster.client.upload(&repository::bundle("nexmark")?).await?;
    let other_jar = cluster.client.upload(&repository::bundle("faulty")?).await?;

    let looked_at = Found { jobs: vec![running.clone(), finished], jars: vec![jar], vertices: vertices.clone() };
    let harmed = Found { jobs: vec![victim], jars: vec![other_jar], vertices };
    let (mut dictionaries, mut parameters) = looked_at.parameters("looked-at", 0.8);
    let (others, harmed) = harmed.parameters("harmed", 1.0);
    if let (Value::Object(dictionaries), Value::Object(others)) = (&mut dictionaries, others) {
        dictionaries.extend(others);
    }
    // Limits the time that requests wait for results.
    dictionaries["waits"] = json!({ "values": [0, 10] });
    parameters["query.wait-ms"] = json!({ "dictionary": "waits", "probability": 1.0 });
    // A response that follows a stream has no end.
    parameters["query.follow"] = json!("false");
    // Requests for a random tenant would never reach their handlers.
    parameters["header.Millrace-Tenant"] = json!("default");
    let configuration = json!({
        // A stream of events has no end: only its beginning is checked.
        "max-stream-events": 1,
        "dictionaries": dictionaries,
        "parameters": parameters,
        "operations": [{ "include-operation-id": HARMFUL, "parameters": harmed }],
    });
    let stdout = test(folder.path(), &cluster.address(), &configuration)?;
    println!("seed {SEED}: {}", stdout.lines().rev().take(12).collect::<Vec<_>>().join("\n"));
    assert_eq!(cluster.client.job(&running).await?.state, JobStatus::Running);
    Ok(())
}

/// Compares the dashboard's types with those that `scripts/api-types` generates from the description.
#[tokio::test]
async fn the_dashboard_is_written_for_the_api_that_there_is() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let document = folder.path().join("openapi.json");
    let description = reqwest::get(format!("http://{}/openapi.json", cluster.address())).await?.error_for_status()?;
    std::fs::write(&document, description.bytes().await?)?;
    let output = Command::new("node")
        .arg(repository::root().join("web-ui/api-types.js"))
        .stdin(std::fs::File::open(&document)?)
        .output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let written = std::fs::read_to_string(repository::root().join("web-ui/src/api/schema.ts"))?;
    assert!(String::from_utf8(output.stdout)? == written, "the REST API has changed: run scripts/api-types");
    Ok(())
}
