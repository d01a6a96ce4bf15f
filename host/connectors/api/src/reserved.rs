//! The folders in which the cluster keeps its own files. No job may reach them, even inside a file root.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use millrace_types::TenantId;

/// What the cluster keeps in a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contents {
    /// Entries with these names. A final `#` stands for hexadecimal digits.
    Named(&'static [&'static str]),
    /// A folder for each job, named by its id. Tenants other than the default one have a subfolder for theirs.
    Checkpoints,
    /// Folders `savepoint-…`. Tenants other than the default one have a subfolder for theirs.
    Savepoints,
}

/// A folder of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reserved {
    /// An absolute path, or `s3://bucket/prefix`.
    pub path: PathBuf,
    pub contents: Contents,
    /// Whether jobs have files in the folder too. Only the contents are reserved then.
    pub is_shared: bool,
}

impl Reserved {
    /// Reserves a file, or a folder with everything in it.
    pub fn whole(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into(), contents: Contents::Named(&[]), is_shared: false }
    }

    /// Returns whether a path is the cluster's. Follows no links.
    pub(crate) fn holds(&self, path: &Path) -> bool {
        let Ok(below) = path.strip_prefix(&self.path) else { return false };
        let mut names = below.iter().filter_map(OsStr::to_str);
        !self.is_shared
            || match self.contents {
                Contents::Named(known) => names.next().is_some_and(|name| known.iter().any(|it| is_named(name, it))),
                Contents::Checkpoints => names.take(2).any(|name| name.len() == JOB_ID_DIGITS && is_named(name, "#")),
                Contents::Savepoints => names.take(2).any(is_savepoint),
            }
    }

    /// Returns whether a path lies in the part of the folder that holds a tenant's checkpoints or savepoints.
    pub(crate) fn is_part_of(&self, tenant: &TenantId, path: &Path) -> bool {
        *tenant == TenantId::default_tenant() || path.starts_with(self.path.join(tenant.as_str()))
    }

    /// Resolves the links in the part of a local path that exists. Does blocking IO.
    pub(crate) fn canonical(self) -> Self {
        let resolved = self.path.ancestors().filter(|above| above.is_absolute()).find_map(|above| {
            let missing = self.path.strip_prefix(above).ok()?;
            Some(above.canonicalize().ok()?.join(missing).components().collect())
        });
        Self { path: resolved.unwrap_or(self.path), ..self }
    }
}

const JOB_ID_DIGITS: usize = 32;

fn is_named(name: &str, pattern: &str) -> bool {
    let Some(prefix) = pattern.strip_suffix('#') else { return name == pattern };
    let digits = name.strip_prefix(prefix).filter(|digits| !digits.is_empty());
    digits.is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

fn is_savepoint(name: &str) -> bool {
    name.rsplit_once('-').is_some_and(|(job, random)| is_named(job, "savepoint-#") && is_named(random, "#"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_folder_reserves_only_what_the_cluster_puts_there() {
        let job = "0123456789abcdef0123456789abcdef";
        let cases: [(Contents, &[&str], &[&str]); 3] = [
            (Contents::Named(&["blobs", "tm-#"]), &["blobs", "blobs/a", "tm-12/a"], &["", "blobs2", "tm-", "a/blobs"]),
            (Contents::Checkpoints, &[job, &format!("acme/{job}/chk-1")], &["", "acme/out", &format!("a/b/{job}")]),
            (Contents::Savepoints, &["savepoint-ab12cd-0f", "acme/savepoint-a-b/x"], &["savepoint-list", "acme"]),
        ];
        for (contents, reserved, free) in cases {
            let holds = |is_shared, below: &str| {
                Reserved { path: "/data".into(), contents, is_shared }.holds(&Path::new("/data").join(below))
            };
            assert!(reserved.iter().all(|below| holds(true, below)), "{contents:?}");
            assert!(free.iter().all(|below| !holds(true, below) && holds(false, below)), "{contents:?}");
            assert!(!holds(false, "/data-2"));
        }
    }
}
