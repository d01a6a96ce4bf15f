//! Copies files and folders to the tenant's folder, and from it. All files are found before the first is copied.
//!
//! Invariant: whatever the cluster lists, a download writes only below its target.

use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use millrace_client::{Client, file_path};

use crate::progress::Progress;

/// How jobs and the command line mark a path in the tenant's folder.
pub(super) const SCHEME: &str = "files://";

/// A file to copy, in either direction.
pub(super) struct Transfer {
    pub(super) local: PathBuf,
    pub(super) remote: String,
    pub(super) bytes: u64,
}

/// Returns the files that make `remote` a copy of a local file or folder.
pub(super) fn plan_upload(local: &Path, remote: &str, progress: &Progress) -> Result<Vec<Transfer>> {
    let unreadable = |path: &Path| format!("cannot read {}", path.display());
    let mut files = Vec::new();
    let mut open = vec![(local.to_owned(), remote.to_owned())];
    while let Some((path, remote)) = open.pop() {
        let found = path.metadata().with_context(|| unreadable(&path))?;
        if found.is_file() {
            files.push(Transfer { local: path, remote: file_path(&remote)?, bytes: found.len() });
        } else if path == local && !found.is_dir() {
            bail!("{} is neither a regular file nor a directory", path.display());
        } else if path != local && (!found.is_dir() || path.is_symlink()) {
            // A link to a folder could lead in a circle.
            progress
                .warn(&format!("Skipped {}: it is a special file or a symbolic link to a directory.", path.display()));
        } else {
            for entry in path.read_dir().with_context(|| unreadable(&path))? {
                let entry = entry.with_context(|| unreadable(&path))?;
                let (name, path) = (entry.file_name(), entry.path());
                if name.as_encoded_bytes().starts_with(b".") {
                    progress.warn(&format!("Skipped {}: its name starts with '.'.", path.display()));
                    continue;
                }
                let name = name.to_str().with_context(|| format!("the name of {} is not UTF-8", path.display()))?;
                open.push((path, format!("{remote}/{name}")));
            }
        }
    }
    files.sort_by(|a, b| a.remote.cmp(&b.remote));
    Ok(files)
}

/// Returns the files that make `local` a copy of a file or folder on the cluster, and creates their folders.
pub(super) async fn plan_download(client: &Client, remote: &str, local: &Path) -> Result<Vec<Transfer>> {
    let remote = file_path(remote)?;
    let listed = client.files(&remote, true).await?;
    if let [file] = listed.as_slice()
        && file.path == remote
        && !file.is_folder
    {
        return Ok(vec![Transfer { local: local.to_owned(), remote, bytes: file.bytes }]);
    }
    make_folder(local)?;
    let mut files = Vec::new();
    for file in listed.into_iter().filter(|file| !file.is_folder) {
        let Some(relative) = below(&remote, &file.path) else {
            bail!("the cluster returned the path \"{}\", which is not in {SCHEME}{remote}", file.path);
        };
        let mut folder = local.to_owned();
        for part in relative.parent().into_iter().flat_map(Path::components) {
            folder.push(part);
            ensure!(!folder.is_symlink(), "{} is a link and may point outside {}", folder.display(), local.display());
            make_folder(&folder)?;
        }
        files.push(Transfer { local: local.join(relative), remote: file.path, bytes: file.bytes });
    }
    Ok(files)
}

/// Returns a listed path relative to its folder, unless it could name something outside.
fn below(folder: &str, path: &str) -> Option<PathBuf> {
    let relative = if folder.is_empty() { path } else { path.strip_prefix(folder)?.strip_prefix('/')? };
    let is_inside = Path::new(relative).components().all(|part| matches!(part, Component::Normal(_)));
    (is_inside && !relative.is_empty()).then(|| PathBuf::from(relative))
}

pub(super) fn make_folder(folder: &Path) -> Result<()> {
    std::fs::create_dir_all(folder).with_context(|| format!("cannot create the directory {}", folder.display()))
}

pub(super) fn total_bytes(files: &[Transfer]) -> u64 {
    files.iter().fold(0, |sum, file| sum.saturating_add(file.bytes))
}

pub(super) async fn upload(client: &Client, files: &[Transfer], progress: &Progress) -> Result<()> {
    let (total, mut before) = (total_bytes(files), 0u64);
    for Transfer { local, remote, bytes } in files {
        let shown = progress.transfer(&format!("uploading {}", local.display()), before, Some(total));
        client.put_file(local, remote, shown).await.with_context(|| format!("cannot upload {}", local.display()))?;
        before = before.saturating_add(*bytes);
    }
    Ok(())
}

pub(super) async fn download(client: &Client, files: &[Transfer], progress: &Progress) -> Result<()> {
    let (total, mut before) = (total_bytes(files), 0u64);
    for Transfer { local, remote, bytes } in files {
        let shown = progress.transfer(&format!("downloading {remote}"), before, Some(total));
        client.get_file(remote, local, shown).await.with_context(|| format!("cannot download {SCHEME}{remote}"))?;
        before = before.saturating_add(*bytes);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_path_stays_below_the_target() {
        assert_eq!(below("out", "out/a/b c"), Some("a/b c".into()));
        assert_eq!(below("", "a/..b"), Some("a/..b".into()));
        for path in ["out", "out/", "outer/a", "other/a", "out//etc/a", "out/../a", "out/a/../../b", "out/.", "/out/a"]
        {
            assert_eq!(below("out", path), None, "{path}");
        }
        assert!(["", "/etc/a", "../a", "."].iter().all(|path| below("", path).is_none()));
    }
}
