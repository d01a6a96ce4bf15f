//! A cluster of the release without tokens is upgraded in place, and then requires tokens like any other.

use std::fs::File;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_client::{Client, ClientOptions, Token};
use millrace_tests::process::Process;
use millrace_tests::{repository, wait};
use rustix::fs::{FlockOperation, flock};

/// Unpacks the data folder that the release left.
fn unpack(folder: &Path) -> Result<()> {
    let archive = repository::root().join("tests/released/23854bc/disk.tar.gz");
    let unpacked = Command::new("tar").arg("-C").arg(folder).arg("-xzf").arg(archive).arg("cluster").status()?;
    ensure!(unpacked.success(), "the data folder cannot be unpacked");
    Ok(())
}

/// Starts a cluster that listens beyond loopback. Returns it with its address.
fn start(folder: &Path, name: &str, further: &[&str]) -> Result<(Process, String)> {
    let data = folder.join("cluster");
    let own = ["standalone", "--slots", "1", "--listen", "0.0.0.0:0", "--data-dir", data.to_str().context("a path")?];
    let arguments: Vec<String> = own.iter().chain(further).map(ToString::to_string).collect();
    let process = Process::start(folder, name, &arguments)?;
    let address = process.announced("http://")?.replace("0.0.0.0", "127.0.0.1");
    Ok((process, address))
}

fn client(address: &str, token: Option<&str>) -> Result<Client> {
    Ok(Client::new(address, &ClientOptions { token: token.map(Token::new), ..ClientOptions::default() })?)
}

async fn requires_tokens(address: &str) -> Result<bool> {
    Ok(client(address, None)?.overview().await.is_err_and(|error| error.is_status(401)))
}

#[tokio::test]
async fn a_data_folder_from_before_tokens_requires_them_and_prints_the_first() -> Result<()> {
    // The folder's unfinished job names checkpoints in the place that `released.rs` uses.
    let lock = File::create("/tmp/millrace-released.lock")?;
    flock(&lock, FlockOperation::LockExclusive)?;
    let folder = tempfile::tempdir()?;
    unpack(folder.path())?;

    let (process, address) = start(folder.path(), "open", &["-D", "security.authentication.enabled=false"])?;
    assert!(!requires_tokens(&address).await?);
    drop(process);

    let (process, address) = start(folder.path(), "default", &[])?;
    assert!(requires_tokens(&address).await?);
    let printed = async || Ok(process.output()?.split_once("not shown again: ").map(|(_, token)| token.to_owned()));
    let token = wait::until("the first token", printed).await?;
    client(&address, token.split_whitespace().next())?.overview().await?;
    Ok(())
}
