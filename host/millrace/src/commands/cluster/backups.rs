//! `millrace cluster backup`, `restore` and `recover`. The last two work on a data folder, without a running cluster.

use std::fs::DirBuilder;
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use millrace_metadata::{Backup, MemberAddresses, MemberId};
use millrace_types::TenantId;

use crate::cli::ClusterArgs;
use crate::commands::{client, print_done};
use crate::progress::{plural, println_stdout};
use crate::roles::KEY_FILE;

/// A member's file in its data folder.
const METADATA_FILE: &str = "metadata.redb";

pub(super) async fn back_up(file: &Path, cluster: &ClusterArgs) -> Result<()> {
    let bytes = client(cluster)?.backup().await?;
    let backup = Backup::decode(&bytes).map_err(|why| {
        anyhow!(
            "cannot decode the cluster's backup ({why})\nRetry with the same Millrace release that the cluster runs."
        )
    })?;
    write_private(file, &bytes).with_context(|| format!("cannot write {}", file.display()))?;
    let jobs = backup.state.unfinished_jobs().count() as u64;
    let done = serde_json::json!({ "file": file.to_string_lossy(), "bytes": bytes.len(), "unfinished-jobs": jobs });
    let jobs = plural(jobs, "unfinished job", "unfinished jobs");
    let note = note_on_secrets(&backup);
    print_done(cluster, &done, &format!("Saved the backup to {}. It contains {jobs}.{note}", file.display()))
}

/// Returns a sentence to append if a backup has secrets, since it does not have their key.
fn note_on_secrets(backup: &Backup) -> String {
    let state = &backup.state;
    let default = TenantId::default_tenant();
    let mut records = state.tenants().chain([&default]).filter_map(|tenant| state.tenant(tenant));
    if records.all(|record| record.secrets.is_empty()) {
        return String::new();
    }
    format!(
        " The backup does not include the key that decrypts its secrets. Keep a copy of security.secrets.key or, if \
         that is unset, of the file {KEY_FILE} in the data directory of `millrace standalone`."
    )
}

/// Replaces a file only once the new one is on the disk. Only its owner can read it.
fn write_private(file: &Path, bytes: &[u8]) -> Result<()> {
    // Renaming would replace a device or a link instead of writing to it.
    ensure!(!file.symlink_metadata().is_ok_and(|found| !found.is_file()), "the path exists and is not a regular file");
    let file = std::path::absolute(file)?;
    let folder = file.parent().context("the path has no file name")?;
    let mut new = tempfile::NamedTempFile::new_in(folder)?;
    new.write_all(bytes)?;
    new.as_file().sync_all()?;
    new.persist(&file)?;
    Ok(std::fs::File::open(folder)?.sync_all()?)
}

pub(super) fn restore(file: &Path, data_dir: &Path, id: MemberId) -> Result<()> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(data_dir);
    created.with_context(|| format!("cannot create the data directory {}", data_dir.display()))?;
    begin_group(&Backup::read(file, data_dir)?, data_dir, id)?;

    println_stdout(
        "Tokens, secrets, grants and quotas are now those of the backup. If you have revoked any since then, revoke \
         them again. Usage since the backup is no longer counted.",
    );
    Ok(())
}

pub(super) fn recover(data_dir: &Path) -> Result<()> {
    let backup = Backup::read(&data_dir.join(METADATA_FILE), data_dir)?;
    let (id, _) = backup.member.as_ref().context(
        "the data directory contains a backup instead of a member's metadata: use `millrace cluster restore`",
    )?;
    begin_group(&backup, data_dir, *id)
}

fn begin_group(backup: &Backup, data_dir: &Path, id: MemberId) -> Result<()> {
    let (needed, own) = (backup.state.version(), crate::versions::VERSIONS.max);
    ensure!(
        needed <= own,
        "this metadata has protocol version {needed}, but this release supports at most {own}\n\
         Nothing was changed. Use the newer release, or a backup from before the upgrade."
    );
    let member = backup.member.clone().filter(|(of, _)| *of == id).unwrap_or((id, MemberAddresses::default()));
    if let Some(kept) = backup.restore(&data_dir.join(METADATA_FILE), member, millrace_jobmanager::now())? {
        println_stdout(&format!("The previous metadata was saved as {}.", kept.display()));
    }
    println_stdout(&format!(
        "Member {id} in {} is now the only member of a new group. Start it with the cluster's storage, and the other \
         members with empty data directories.{}",
        data_dir.display(),
        note_on_secrets(backup)
    ));
    Ok(())
}
