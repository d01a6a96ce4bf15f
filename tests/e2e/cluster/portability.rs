//! Imitates other systems on Linux: a small address space, few open files, and the portable code that macOS uses.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::process::{COMPILE_WRAPPER, Process};
use millrace_tests::{repository, wait};

/// Limits the address space to that of a Raspberry Pi: 512 GiB, in KiB.
const SMALL_ADDRESS_SPACE: &str = "ulimit -v 536870912";
const PORTABLE: &str = "export MILLRACE_TEST_PORTABLE=1";

const STANDALONE: &str = r#""$0" standalone --listen 127.0.0.1:0 --data-dir "$1""#;

/// Runs a shell script that starts a server. `$0` is the binary, and `$1` a data directory.
fn start(folder: &Path, script: &str) -> Result<Process> {
    // MILLRACE_TEST_BINARY may be a release build, which cannot switch to the portable code.
    let binary = repository::programs()?.join("millrace").display().to_string();
    let data = folder.join("data").display().to_string();

    let arguments = ["-c".to_owned(), script.to_owned(), binary, data];
    let mut process = Process::launch(folder, "server", Path::new("bash"), &arguments)?;
    process.wait_until_ready(|| Ok(()))?;
    Ok(process)
}

async fn run_a_job(server: &Process) -> Result<()> {
    let jobs = Jobs::at(&server.announced("http://")?)?;
    let job = jobs.run(&repository::bundle("faulty")?, Run { args: vec!["unbounded"], ..Run::default() }).await?;
    jobs.wait_running(&job).await?;
    Ok(())
}

#[tokio::test]
async fn the_default_pool_shrinks_to_fit_the_address_space() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let server = start(folder.path(), &format!("{SMALL_ADDRESS_SPACE}; exec {STANDALONE}"))?;
    run_a_job(&server).await?;

    let log = server.log()?;
    assert!(log.contains("max-instances was lowered to 31"), "{log}");
    Ok(())
}

#[test]
fn a_configured_pool_that_does_not_fit_is_an_error() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let script = format!("{SMALL_ADDRESS_SPACE}; exec {STANDALONE} -D taskmanager.sandbox.max-instances=1000");

    let error = start(folder.path(), &script).err().unwrap().to_string();
    assert!(error.contains("address space for 1000 instances"), "{error}");
    Ok(())
}

#[tokio::test]
async fn the_portable_code_compiles_a_job_and_loads_it_from_the_cache() -> Result<()> {
    let folder = tempfile::tempdir()?;

    // The compiler would exceed this limit if it used Linux's code.
    let compiling =
        format!("{PORTABLE}; unset {COMPILE_WRAPPER}; exec {STANDALONE} -D taskmanager.sandbox.compile.memory=1mb");
    let mut server = start(folder.path(), &compiling)?;
    run_a_job(&server).await?;
    server.kill()?;

    let without_compiler = format!("{PORTABLE} {COMPILE_WRAPPER}=/bin/false; exec {STANDALONE} --slots 4");
    run_a_job(&start(folder.path(), &without_compiler)?).await
}

#[tokio::test]
async fn the_portable_code_ends_a_temporary_cluster_with_its_parent() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut parent = start(folder.path(), &format!("{PORTABLE}; {STANDALONE} --end-with $$ & wait"))?;
    let jobs = Jobs::at(&parent.announced("http://")?)?;
    jobs.client.bundles().await?;

    parent.kill()?;
    wait::until("the end of the cluster", async || Ok(std::net::TcpStream::connect(jobs.address()).err())).await?;
    Ok(())
}

#[test]
fn the_portable_code_rejects_native_mode() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let native = r#""$0" jobmanager --native --listen 127.0.0.1:0 --rpc 127.0.0.1:0 --data-dir "$1""#;

    let error = start(folder.path(), &format!("{PORTABLE}; exec {native}")).err().unwrap().to_string();
    assert!(error.contains("requires Linux"), "{error}");
    Ok(())
}

#[tokio::test]
async fn a_client_command_raises_a_low_limit_on_open_files() -> Result<()> {
    // The command keeps running, because this listener never answers.
    let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    let script = format!(r#"ulimit -Sn 256; exec "$0" list -m {}"#, listener.local_addr()?);
    let binary = repository::programs()?.join("millrace");
    let mut client = Command::new("bash").arg("-c").arg(script).arg(binary).spawn()?;

    let _connection = wait::until("the command's request", async || Ok(listener.accept().ok())).await?;
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", client.id()))?;
    client.kill()?;
    client.wait()?;

    let open_files = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    assert_ne!(open_files.split_whitespace().next(), Some("256"));
    Ok(())
}
