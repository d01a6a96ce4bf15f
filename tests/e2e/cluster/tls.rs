//! A cluster whose processes and clients use TLS.

mod names;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_client::{Client, ClientOptions};
use millrace_tests::access::Access;
use millrace_tests::jobs::Run;
use millrace_tests::process::{Process, run_to_end};
use millrace_tests::processes::Processes;
use millrace_tests::{expected, repository};

/// Time that a process without certificates looks for the others.
const GIVES_UP: [&str; 2] = ["-D", "taskmanager.registration.timeout=2 s"];

/// Starts a TaskManager that must be refused, and returns its log after it gives up.
fn refused(folder: &Path, name: &str, rpc: &str, further: &[String]) -> Result<String> {
    let data = folder.join(name);
    let own = ["taskmanager", "--jobmanager", rpc, "--data-dir", data.to_str().context("a path")?];
    let arguments: Vec<String> =
        own.into_iter().chain(GIVES_UP).map(str::to_owned).chain(further.iter().cloned()).collect();
    let mut process = Process::launch(folder, name, &repository::millrace()?, &arguments)?;
    ensure!(!process.wait()?, "{name} was taken");
    process.log()
}

#[tokio::test]
async fn processes_and_clients_without_the_clusters_certificates_are_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let access = Access::secured(folder.path())?;
    let cluster = Processes::start_group_with(access.clone(), folder.path(), 3, 2, 2, &["--file-root", "/"]).await?;

    // Uses all connections: records between two TaskManagers, checkpoints, and members that forward requests to their
    // leader.
    let output = folder.path().join("rows").to_string_lossy().into_owned();
    let args = vec!["--query", "wc", "--events", "40000", "--output", &output];
    let options = vec![("execution.checkpointing.interval", "100 ms")];
    let run = Run { args, parallelism: 4, options, ..Run::default() };
    let job = cluster.run(&repository::bundle("nexmark")?, run).await?;
    cluster.wait_finished(&job).await?;
    let rows = expected::committed_rows(Path::new(&output))?;
    expected::Expected::of("wc", 40_000, 1_000)?.compare(rows)?;
    for member in &cluster.job_managers {
        assert_eq!(access.jobs(&member.rest)?.client.jobs().await?.jobs.len(), 1);
    }

    let rpc = cluster.rpc_address().to_owned();
    let plain = refused(folder.path(), "plain", &rpc, &[])?;
    let foreign = tempfile::tempdir()?;
    let of_another = Access::secured(foreign.path())?;
    let foreigner = refused(folder.path(), "foreigner", &rpc, &of_another.process_arguments())?;
    assert!(foreigner.contains("another authority"), "{foreigner}");
    assert!(!plain.is_empty());
    // A JobManager without certificates cannot join.
    let storage = format!("high-availability.storageDir={}", folder.path().join("shared").display());
    let own = ["jobmanager", "--id", "4", "--join", "--listen", "127.0.0.1:0", "--rpc", "127.0.0.1:0", "-D", &storage];
    let data = folder.path().join("intruder").to_string_lossy().into_owned();
    let arguments: Vec<String> = own.into_iter().chain(["--data-dir", &data]).map(str::to_owned).collect();
    let intruder = Process::start(folder.path(), "intruder", &arguments)?;
    let its_rpc = intruder.announced("TaskManagers at ")?;
    let wanted = millrace_client::api::NewMember { id: 4, rpc: its_rpc, rest: String::new() };
    let added = cluster.client.add_member(&wanted).await;
    assert!(added.is_err(), "a JobManager without certificates was added");

    // Clients that use HTTP, do not know the authority, or have no token.
    let address = cluster.job_managers[0].rest.clone();
    let client = |url: String, options: ClientOptions| Client::new(&url, &options);
    let error = client(address.clone(), access.options().clone())?.jobs().await.err().context("HTTP was served")?;
    assert!(error.to_string().contains("https://"), "{error}");
    let unknown = ClientOptions { certificate_authority: None, ..access.options().clone() };
    assert!(client(format!("https://{address}"), unknown)?.jobs().await.is_err());
    let anonymous = ClientOptions { token: None, ..access.options().clone() };
    let error = client(format!("https://{address}"), anonymous)?.jobs().await.err().context("nobody was served")?;
    assert!(error.is_status(401), "{error}");
    let authority = access.options().certificate_authority.as_ref().and_then(|path| path.to_str()).context("a path")?;
    let listed = run_to_end(&["list", "-m", &format!("https://{address}"), "--certificate-authority", authority])?;
    assert!(!listed.0 && listed.1.contains("token"), "{}", listed.1);
    Ok(())
}
