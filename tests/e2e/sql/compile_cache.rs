//! The cache by which the clusters of `millrace sql` compile a component only once.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use anyhow::{Context, Result};
use millrace_tests::cluster::Cluster;
use millrace_tests::process::COMPILE_WRAPPER;
use millrace_tests::repository;

#[tokio::test]
async fn an_entry_is_used_only_if_it_is_intact_and_private() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cache = folder.path().join("cache");
    let option = format!("taskmanager.sandbox.compile.cache={}", cache.display());
    // Compiling replaces the entry with another file.
    let entry_after_upload = async || {
        let data = tempfile::tempdir()?;
        let unwrapped = vec![(COMPILE_WRAPPER.to_owned(), String::new())];
        let cluster = Cluster::start_in(data.path(), &["-D", &option], unwrapped)?;
        cluster.client.upload(&repository::bundle("wordcount")?).await?;
        let entry = fs::read_dir(&cache)?.next().context("an entry")??;
        anyhow::Ok((entry.path(), entry.metadata()?.ino()))
    };
    let (path, first) = entry_after_upload().await?;
    assert_eq!(entry_after_upload().await?.1, first);

    let mut code = fs::read(&path)?;
    code[10_000] ^= 1;
    fs::write(&path, code)?;
    let (_, second) = entry_after_upload().await?;
    assert_ne!(second, first);

    fs::set_permissions(&path, Permissions::from_mode(0o666))?;
    assert_ne!(entry_after_upload().await?.1, second);
    Ok(())
}
