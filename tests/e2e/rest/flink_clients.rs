//! Public clients of Flink work with Millrace unchanged: Flink's own command line, and a client library of its REST
//! API.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use millrace_client::api::NewToken;
use millrace_client::{Client, ClientOptions, Token};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::{checkpoints, flink, python, repository};
use millrace_types::{JobStatus, Role};

/// Flink's command line, configured for a cluster.
struct Flink {
    jars: String,
    conf: PathBuf,
    /// Sent with each request, as `NAME:VALUE`.
    headers: String,
}

impl Flink {
    fn new(folder: &Path, address: &str) -> Result<Self> {
        let (host, port) = address.rsplit_once(':').context("HOST:PORT")?;
        let conf = folder.join("flink-conf");
        std::fs::create_dir_all(&conf)?;
        std::fs::write(conf.join("config.yaml"), format!("rest.address: {host}\nrest.port: {port}\n"))?;
        Ok(Self { jars: flink::class_path()?, conf, headers: String::new() })
    }

    fn output(&self, arguments: &[&str]) -> Result<Output> {
        Command::new("java")
            .args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-cp", &self.jars])
            .arg("org.apache.flink.client.cli.CliFrontend")
            .args(arguments)
            .env("FLINK_CONF_DIR", &self.conf)
            .env("FLINK_REST_CLIENT_HEADERS", &self.headers)
            .output()
            .context("java: `scripts/setup` installs it")
    }

    /// Runs a command that must succeed, and returns its output.
    fn run(&self, arguments: &[&str]) -> Result<String> {
        let output = self.output(arguments)?;
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "flink {arguments:?}: {stdout}\n{stderr}");
        Ok(stdout)
    }
}

/// Returns the text after a word, up to the end of the line.
fn after<'a>(text: &'a str, word: &str) -> Result<&'a str> {
    let rest = text.split_once(word).with_context(|| format!("no \"{word}\" in: {text}"))?.1;
    Ok(rest.lines().next().unwrap_or_default().trim())
}

#[tokio::test]
async fn the_command_line_of_flink_steers_jobs() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2", "--file-root", "/"])?;
    let flink = Flink::new(folder.path(), &cluster.address())?;
    let path = |name: &str| folder.path().join(name).to_string_lossy().into_owned();
    let output = path("rows");
    let savepoints = path("savepoints");
    let args = vec!["--query", "wc", "--events", "100000000", "--rate", "50", "--output", &output];
    let bundle = repository::bundle("nexmark")?;
    let run = |from| Run { args: args.clone(), parallelism: 2, from, ..Run::default() };
    let job = cluster.run(&bundle, run(None)).await?;
    cluster.wait_running(&job).await?;
    let listed = flink.run(&["list"])?;
    assert!(listed.contains(&job) && listed.contains("(RUNNING)"), "{listed}");

    let saved = flink.run(&["savepoint", &job, &savepoints])?;
    let saved = after(&saved, "Savepoint completed. Path: ")?.to_owned();
    assert!(saved.contains(&savepoints), "{saved}");
    let disposed = flink.run(&["savepoint", "-d", &saved])?;
    assert!(disposed.contains("disposed") && !Path::new(saved.trim_start_matches("file:")).exists(), "{disposed}");

    let stopped = flink.run(&["stop", "-p", &savepoints, &job])?;
    let stopped = after(&stopped, "Savepoint completed. Path: ")?.to_owned();
    assert_eq!(cluster.client.job(&job).await?.state, JobStatus::Finished);
    let again = cluster.run(&bundle, run(Some(stopped.trim_start_matches("file:")))).await?;
    cluster.wait_running(&again).await?;
    assert_eq!(checkpoints::stats(&cluster.client, &again).await?.restored, 1);
    flink.run(&["cancel", &again])?;
    cluster.wait_for(&again, |details| details.state == JobStatus::Canceled).await?;

    let listed = flink.run(&["list", "-a"])?;
    assert!(listed.contains("No running jobs") && listed.contains("(FINISHED)"), "{listed}");
    assert!(listed.contains(&format!("{again} : ")) && listed.contains("(CANCELED)"), "{listed}");
    let refused = flink.output(&["cancel", &"f".repeat(32)])?;
    let stderr = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && stderr.contains("not found"), "{stderr}");
    Ok(())
}

#[tokio::test]
async fn a_client_library_of_flinks_rest_api_has_its_session() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2", "--file-root", "/"])?;
    let address = cluster.address();
    let (host, port) = address.rsplit_once(':').context("HOST:PORT")?;
    let output = Command::new("python3")
        .arg(repository::root().join("tests/oracles/clients/rest_session.py"))
        .args([host, port])
        .arg(repository::bundle("nexmark")?)
        .arg(folder.path())
        .env("PYTHONPATH", python::packages()?)
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && output.stdout == b"ok\n", "{stderr}");
    Ok(())
}

/// Flink's command line can send a token through its own environment variable for headers.
#[tokio::test]
async fn the_command_line_of_flink_shows_the_jobs_of_its_token() -> Result<()> {
    const ADMIN: &str = "mrt_0123456789abcdef0123456789abcdef";
    let folder = tempfile::tempdir()?;
    let root = folder.path().to_str().context("a path")?;
    let admin = format!("security.authentication.admin-token={ADMIN}");
    let asks = "security.authentication.enabled=true";
    let cluster = Cluster::start(folder.path(), &["-D", asks, "-D", &admin, "--slots", "2", "--file-root", root])?;
    let acting_for = |tenant: Option<&str>| {
        let token = Some(Token::new(ADMIN));
        let tenant = tenant.map(str::to_owned);
        Client::new(&cluster.address(), &ClientOptions { token, tenant, ..ClientOptions::default() })
    };
    acting_for(None)?.add_tenant("acme").await?;
    let acme = acting_for(Some("acme"))?;
    for (client, tenant) in [(acting_for(None)?, "default"), (acme.clone(), "acme")] {
        let output = folder.path().join(tenant).to_string_lossy().into_owned();
        let args = vec!["--query", "wc", "--events", "100000000", "--rate", "50", "--output", &output];
        let options = vec![("pipeline.name", tenant)];
        let bundle = client.upload(&repository::bundle("nexmark")?).await?;
        client.run(&bundle, &Run { args, parallelism: 1, options, ..Run::default() }.request()).await?;
    }
    let wanted = NewToken { role: Some(Role::Viewer), name: "flink".to_owned(), ..NewToken::default() };
    let token = acme.create_token(&wanted).await?.token;
    let mut flink = Flink::new(folder.path(), &cluster.address())?;
    let refused = flink.output(&["list"])?;
    assert!(!refused.status.success(), "no token was asked for");
    flink.headers = format!("Authorization:Bearer {token}");
    let listed = flink.run(&["list"])?;
    assert!(listed.contains(": acme (") && !listed.contains(": default ("), "{listed}");
    Ok(())
}
