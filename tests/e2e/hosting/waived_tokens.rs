//! A cluster of the release without tokens is upgraded in place: its clients go on working until it has a token.

use std::fs::File;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_client::api::NewToken;
use millrace_client::{Client, ClientOptions, Token};
use millrace_tests::process::Process;
use millrace_tests::{repository, wait};
use millrace_types::Role;
use rustix::fs::{FlockOperation, flock};

const WARNING: &str = "this cluster requires no tokens";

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
async fn a_data_folder_from_before_tokens_needs_none_until_it_has_one() -> Result<()> {
    // The folder's unfinished job names checkpoints in the place that `released.rs` uses.
    let lock = File::create("/tmp/millrace-released.lock")?;
    flock(&lock, FlockOperation::LockExclusive)?;
    let folder = tempfile::tempdir()?;
    unpack(folder.path())?;
    for name in ["first", "second"] {
        let (process, address) = start(folder.path(), name, &[])?;
        let session = client(&address, None)?.session().await?;
        assert!(session.tokens_waived && !session.authentication && session.role == Role::Admin, "{session:?}");
        wait::until("the warning", async || Ok(process.log()?.contains(WARNING).then_some(()))).await?;
    }

    let (process, address) = start(folder.path(), "third", &[])?;
    let wanted = NewToken { role: Some(Role::Admin), name: "first".to_owned(), ..NewToken::default() };
    let created = client(&address, None)?.create_token(&wanted).await?;
    assert!(requires_tokens(&address).await?);
    let admin = client(&address, Some(&created.token))?;
    assert!(!admin.session().await?.tokens_waived);
    admin.revoke_token(&created.info.id).await?;
    drop(process);
    let (process, address) = start(folder.path(), "without-any-token", &[])?;
    assert!(requires_tokens(&address).await? && !process.log()?.contains(WARNING));

    // A token in the options counts too, even after it is removed from them.
    let folder = tempfile::tempdir()?;
    unpack(folder.path())?;
    drop(start(folder.path(), "open", &[])?);
    let chosen = ["-D", "security.authentication.admin-token=0123456789abcdef0123456789abcdef"];
    for (name, options) in [("chosen", &chosen[..]), ("removed", &[])] {
        let (_process, address) = start(folder.path(), name, options)?;
        assert!(requires_tokens(&address).await?, "{name}");
    }
    Ok(())
}

#[tokio::test]
async fn a_new_data_folder_requires_tokens_even_if_it_has_served_without() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (process, address) = start(folder.path(), "open", &["-D", "security.authentication.enabled=false"])?;
    assert!(!client(&address, None)?.session().await?.tokens_waived);
    drop(process);
    let (_process, address) = start(folder.path(), "default", &[])?;
    assert!(requires_tokens(&address).await?);
    Ok(())
}
