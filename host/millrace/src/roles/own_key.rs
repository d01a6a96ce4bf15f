//! The key for secrets that `millrace standalone` keeps in its data folder, so that it needs no option.
//!
//! Invariants:
//! - The file is complete and durable before its key encrypts anything. It is never replaced or deleted.
//! - A configured key comes first. The folder's key then only decrypts, and the leader encrypts its secrets anew.
//! - Only a standalone process encrypts with it: the other members of a group would not have it.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_jobmanager::SecretKeys;

use crate::config::{CHOSEN_LENGTH_MIN, Configuration};

/// The key's file in the data folder. Its text is a valid value of `security.secrets.key`.
pub(crate) const KEY_FILE: &str = "standalone-secrets.key";

/// The name of that file while it is written.
pub(crate) const NEW_KEY_FILE: &str = "standalone-secrets.key.new";

/// Returns the keys of a JobManager. The caller has locked the data folder by opening its metadata.
pub(crate) fn secret_keys(configuration: &Configuration, data_dir: &Path, is_standalone: bool) -> Result<SecretKeys> {
    let keys = keys(configuration.secret_keys()?, data_dir, is_standalone)?;
    Ok(SecretKeys::new(keys.iter().map(String::as_str)))
}

/// Returns the texts of the keys. The first encrypts.
fn keys(mut configured: Vec<String>, data_dir: &Path, is_standalone: bool) -> Result<Vec<String>> {
    let path = data_dir.join(KEY_FILE);
    match read(&path)? {
        Some(_) if configured.is_empty() && !is_standalone => tracing::warn!(
            file = %path.display(),
            "if `millrace standalone` has stored secrets here, set security.secrets.key on all JobManagers to the \
             contents of this file"
        ),
        Some(own) if !configured.contains(&own) => configured.push(own),
        None if configured.is_empty() && is_standalone => {
            let own = SecretKeys::generate();
            create(data_dir, &own).with_context(|| {
                format!("cannot create {}: make the directory writable, or set security.secrets.key", path.display())
            })?;
            tracing::info!(file = %path.display(), "created an encryption key for secrets: back up this file");
            configured.push(own);
        }
        Some(_) | None => {}
    }
    Ok(configured)
}

/// Returns `None` only if there is no file: a new key must not take the place of one that could be recovered.
fn read(path: &Path) -> Result<Option<String>> {
    const REMEDY: &str = "restore the file from a backup, or move it away and set all secrets again";

    let text = match fs::read_to_string(path) {
        // A link whose target is missing may lead to a volume that is not mounted yet.
        Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => return Ok(None),
        read => read.with_context(|| format!("cannot read the key for secrets in {}: {REMEDY}", path.display()))?,
    };
    let key = text.trim();
    let is_whole = key.len() >= CHOSEN_LENGTH_MIN && !key.contains(char::is_control);
    ensure!(is_whole, "the key for secrets in {} is damaged: {REMEDY}", path.display());
    Ok(Some(key.to_owned()))
}

fn create(data_dir: &Path, key: &str) -> io::Result<()> {
    let new = data_dir.join(NEW_KEY_FILE);
    // A crash may have left one, whose key has encrypted nothing.
    fs::remove_file(&new).or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    writeln!(file, "{key}")?;
    file.sync_all()?;
    fs::rename(&new, data_dir.join(KEY_FILE))?;
    File::open(data_dir)?.sync_all()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_standalone_process_creates_one_private_key_even_after_a_crash() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(NEW_KEY_FILE), "half").unwrap();
        let first = keys(Vec::new(), folder.path(), true).unwrap();
        assert_eq!(first.len(), 1);
        assert_eq!(keys(Vec::new(), folder.path(), true).unwrap(), first);
        assert_eq!(fs::metadata(folder.path().join(KEY_FILE)).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn the_folders_key_comes_after_configured_ones_and_never_encrypts_for_a_group() {
        let folder = tempfile::tempdir().unwrap();
        let stated = || vec!["stated".to_owned()];
        assert_eq!(keys(stated(), folder.path(), true).unwrap(), stated());
        assert!(keys(Vec::new(), folder.path(), false).unwrap().is_empty());
        assert!(!folder.path().join(KEY_FILE).exists());
        let own = keys(Vec::new(), folder.path(), true).unwrap();
        for is_standalone in [true, false] {
            assert_eq!(keys(stated(), folder.path(), is_standalone).unwrap(), ["stated", own[0].as_str()]);
            assert_eq!(keys(own.clone(), folder.path(), is_standalone).unwrap(), own);
        }
        assert!(keys(Vec::new(), folder.path(), false).unwrap().is_empty());
    }

    #[test]
    fn a_damaged_key_is_reported_and_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(KEY_FILE);
        for damaged in [&b""[..], b"0123", &[0; 65], &[0xff; 65]] {
            fs::write(&path, damaged).unwrap();
            let error = keys(Vec::new(), folder.path(), true).unwrap_err().to_string();
            assert!(error.contains(KEY_FILE) && error.contains("restore the file"), "{error}");
            assert_eq!(fs::read(&path).unwrap(), damaged);
        }
    }
}
