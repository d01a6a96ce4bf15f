//! The folders that file connectors may reach. They keep a tenant's jobs away from the rest of the machine.
//!
//! Invariants:
//! - A path is judged by its target, after all symbolic links and `..`, never by its spelling.
//! - After a file is opened, the path that the kernel reports for it is checked too. This catches a link that was
//!   swapped after the first check.
//! - Outside the roots, existing and missing paths give the same error.
//! - The cluster's own files are out of reach, even inside a root.

use std::fs::File;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use millrace_protocol::OwnFolder;
use millrace_types::TenantId;
use rustix::fs::{Mode, OFlags};

use crate::ConnectorError;
use crate::reserved::{Contents, Reserved};

/// The beginning of paths in the tenant's own folder.
pub const OWN_FOLDER_SCHEME: &str = "files://";

/// The folders that file connectors may reach. Cheap to clone.
#[derive(Debug, Clone)]
pub struct FileRoots {
    roots: Roots,
    /// The cluster's own folders, with canonical paths.
    reserved: Arc<[Reserved]>,
    /// A tenant that may use its part of the reserved folders with these contents.
    admitted: Option<(TenantId, &'static [Contents])>,
    /// The canonical path of the tenant's own folder, and whether it lies in the cluster's storage.
    own: Option<(Arc<Path>, bool)>,
}

#[derive(Debug, Clone)]
enum Roots {
    /// Everything that the process's user may read and write.
    Unrestricted,
    /// These canonical folders; an empty list forbids every path.
    Only(Arc<[PathBuf]>),
}

impl FileRoots {
    fn new(roots: Roots) -> Self {
        Self { roots, reserved: Arc::from([]), admitted: None, own: None }
    }

    /// Allows everything that the process's user may read and write.
    pub fn unrestricted() -> Self {
        Self::new(Roots::Unrestricted)
    }

    /// Allows nothing.
    pub fn none() -> Self {
        Self::new(Roots::Only(Arc::from([])))
    }

    /// Returns whether only the permissions of the process's user limit access.
    pub fn is_unrestricted(&self) -> bool {
        matches!(self.roots, Roots::Unrestricted)
    }

    /// Returns the roots for a tenant's jobs. The default tenant gets all roots. Any other tenant gets the subfolder
    /// with its name in each root.
    #[must_use]
    pub fn of_tenant(&self, tenant: &TenantId) -> Self {
        let roots = match &self.roots {
            _ if *tenant == TenantId::default_tenant() => self.roots.clone(),
            Roots::Unrestricted => Roots::Only(Arc::from([])),
            Roots::Only(roots) => {
                // A folder with another root in it has the files of other tenants.
                let own = roots.iter().map(|root| root.join(tenant.as_str()));
                Roots::Only(own.filter(|own| !roots.iter().any(|root| root.starts_with(own))).collect())
            }
        };
        Self { roots, ..self.clone() }
    }

    /// Returns the same roots, with this folder for `files://`. Resolves its links, which takes a few system calls.
    #[must_use]
    pub fn with_own(&self, folder: Option<&OwnFolder>) -> Self {
        let own = folder.map(|own| (Reserved::whole(&own.path).canonical().path.into(), own.is_stored));
        Self { own, ..self.clone() }
    }

    /// Returns the tenant's own folder.
    pub fn own_folder(&self) -> Option<&Path> {
        self.own.as_ref().map(|(path, _)| &**path)
    }

    /// Returns the folders that are named as roots.
    pub fn folders(&self) -> &[PathBuf] {
        match &self.roots {
            Roots::Unrestricted => &[],
            Roots::Only(roots) => roots,
        }
    }

    /// Returns the canonical paths of the cluster's own folders.
    pub fn reserved_paths(&self) -> impl Iterator<Item = &Path> {
        self.reserved.iter().map(|reserved| reserved.path.as_path())
    }

    /// Returns whether a canonical path lies in an own folder that the cluster keeps for the tenant.
    fn is_stored(&self, canonical: &Path) -> bool {
        self.own.as_ref().is_some_and(|(own, is_stored)| *is_stored && canonical.starts_with(own))
    }

    /// Splits a path from an option into the folder that its scheme stands for, if any, and the rest.
    pub fn split_scheme<'a>(&self, path: &'a str) -> Result<(PathBuf, &'a str), ConnectorError> {
        let Some(rest) = path.strip_prefix(OWN_FOLDER_SCHEME) else {
            return Ok((PathBuf::new(), without_scheme(path)));
        };
        let none = "this cluster has no directory for tenant files; an administrator can configure one with \
                    --file-root";
        let own = self.own_folder().ok_or_else(|| refuse(Path::new(path), none))?;
        Ok((own.to_owned(), rest.trim_start_matches('/')))
    }

    /// Returns the same roots without the cluster's own folders. Does blocking IO.
    #[must_use]
    pub fn without(&self, reserved: impl IntoIterator<Item = Reserved>) -> Self {
        Self { reserved: reserved.into_iter().map(Reserved::canonical).collect(), ..self.clone() }
    }

    /// Returns the roots for the folders of checkpoints and savepoints that a tenant names. They include the tenant's
    /// part of the cluster's folders with these contents. Not for connectors.
    #[must_use]
    pub fn for_state_of(&self, tenant: &TenantId, contents: &'static [Contents]) -> Self {
        Self { admitted: Some((tenant.clone(), contents)), ..self.of_tenant(tenant) }
    }

    /// Returns whether a folder may be meant for the files of jobs: a root lies in it, or every folder is allowed. Does
    /// blocking IO.
    pub fn may_have_files_in(&self, folder: &Path) -> bool {
        let Roots::Only(roots) = &self.roots else { return true };
        let folder = Reserved::whole(folder).canonical().path;
        roots.iter().any(|root| root.starts_with(&folder) || root.parent().is_none())
    }

    /// Returns whether a canonical path, or a location in S3, is the cluster's own.
    pub fn is_reserved(&self, path: &Path) -> bool {
        let admits = |reserved: &Reserved| {
            let admitted = self.admitted.as_ref().filter(|(_, contents)| contents.contains(&reserved.contents));
            admitted.is_some_and(|(tenant, _)| reserved.is_part_of(tenant, path))
        };
        !self.is_stored(path) && self.reserved.iter().any(|reserved| reserved.holds(path) && !admits(reserved))
    }

    /// Returns whether deleting a folder would delete one of the cluster's.
    pub fn encloses_reserved(&self, folder: &Path) -> bool {
        self.reserved.iter().any(|reserved| reserved.path.starts_with(folder))
    }

    /// Returns whether a folder has a root or files of the cluster in it, or is one of the cluster's entries in a shared
    /// folder. Does blocking IO.
    pub fn overlaps(&self, folder: &Path) -> bool {
        let folder = Reserved::whole(folder).canonical().path;
        let mut with_entries = self.reserved.iter().filter(|reserved| matches!(reserved.contents, Contents::Named(_)));
        self.encloses_reserved(&folder)
            || self.folders().iter().any(|root| root.starts_with(&folder))
            || with_entries.any(|reserved| Reserved { is_shared: true, ..reserved.clone() }.holds(&folder))
    }

    /// Allows these folders and all below them. Does blocking IO.
    ///
    /// # Errors
    /// If a path does not exist, or is not a folder.
    pub fn only(folders: impl IntoIterator<Item = impl AsRef<Path>>) -> Result<Self, ConnectorError> {
        let canonical = |folder: &Path| {
            let path = folder.canonicalize().map_err(ConnectorError::io("use the file root", folder))?;
            if path.is_dir() { Ok(path) } else { Err(refuse(folder, "a file root must be a directory")) }
        };
        let roots: Result<Vec<_>, _> = folders.into_iter().map(|folder| canonical(folder.as_ref())).collect();
        Ok(Self::new(Roots::Only(roots?.into())))
    }

    /// Returns whether the canonical path may be reached.
    fn covers(&self, canonical: &Path) -> bool {
        self.contains(canonical) && !self.is_reserved(canonical)
    }

    fn contains(&self, canonical: &Path) -> bool {
        match &self.roots {
            Roots::Unrestricted => true,
            Roots::Only(roots) => self.is_stored(canonical) || roots.iter().any(|root| canonical.starts_with(root)),
        }
    }

    /// Returns the error for a path whose target may not be reached.
    fn outside(&self, path: &Path, target: &Path) -> ConnectorError {
        if self.contains(target) {
            return refuse(path, "the cluster keeps its own files there");
        }
        let roots = match &self.roots {
            Roots::Only(roots) if !roots.is_empty() => {
                roots.iter().map(|root| root.display().to_string()).collect::<Vec<_>>().join(", ")
            }
            _ => "none are configured for this process".to_owned(),
        };
        ConnectorError::OutsideRoots { path: path.display().to_string(), roots }
    }

    /// Canonicalizes a path from an option: a local path, `file:/path`, `file:///path` or `files://path`. A relative path starts at the
    /// process's working folder. If the path does not exist, resolves its nearest existing ancestor and appends the
    /// rest. Does blocking IO.
    ///
    /// # Errors
    /// [`ConnectorError::OutsideRoots`], or the error of a path that cannot be followed.
    pub fn resolve(&self, path: &str) -> Result<PathBuf, ConnectorError> {
        let (own, local) = self.split_scheme(path)?;
        if own.is_absolute() && !local.contains('\0') {
            return self.resolve_path(&own.join(local));
        }
        let scheme = local.split_once("://").map_or("", |(scheme, _)| scheme);
        if !scheme.is_empty() && scheme.bytes().all(|c| c.is_ascii_alphanumeric()) {
            return Err(refuse(Path::new(path), "only local files can be read and written"));
        }
        if local.is_empty() || local.contains('\0') {
            return Err(refuse(Path::new(path), "it is empty"));
        }
        self.resolve_path(Path::new(local))
    }

    /// [`FileRoots::resolve`] for a path that does not come from an option.
    pub fn resolve_path(&self, path: &Path) -> Result<PathBuf, ConnectorError> {
        let absolute = std::path::absolute(path).map_err(ConnectorError::io("find", path))?;
        let mut missing = Vec::new();
        let mut existing = absolute.as_path();
        loop {
            match existing.symlink_metadata() {
                Ok(_) => break,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(self.unreachable(path, &absolute, error)),
            }
            let (Some(parent), Some(last)) = (existing.parent(), existing.components().next_back()) else { break };
            if last == Component::ParentDir {
                return Err(refuse(path, "it has \"..\" after a directory that does not exist"));
            }
            missing.push(last.as_os_str());
            existing = parent;
        }
        // A dangling link exists but cannot be followed: creating its target could leave the roots.
        let mut canonical = existing.canonicalize().map_err(|error| self.unreachable(path, &absolute, error))?;
        canonical.extend(missing.into_iter().rev());
        if self.covers(&canonical) { Ok(canonical) } else { Err(self.outside(path, &canonical)) }
    }

    /// Returns the error for a path that cannot be followed. It must not reveal what exists outside the roots.
    fn unreachable(&self, path: &Path, absolute: &Path, error: io::Error) -> ConnectorError {
        if self.covers(absolute) { ConnectorError::io("follow", path)(error) } else { self.outside(path, absolute) }
    }

    /// Opens a regular file for reading. Fails instead of blocking if the path is a named pipe.
    ///
    /// # Errors
    /// If it is outside the roots, or cannot be opened.
    pub fn open_file(&self, path: &Path) -> Result<File, ConnectorError> {
        let canonical = self.resolve_path(path)?;
        let file = self.open_checked(&canonical, OFlags::RDONLY | OFlags::NONBLOCK)?;
        let metadata = file.metadata().map_err(ConnectorError::io("open", path))?;
        if metadata.is_file() { Ok(file) } else { Err(refuse(path, "it is not a regular file")) }
    }

    /// Creates a file that must not exist, in a canonical folder.
    ///
    /// # Errors
    /// If it is outside the roots, or cannot be created.
    pub fn create_file(&self, path: &Path) -> Result<File, ConnectorError> {
        self.open_checked(path, OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL)
    }

    /// Creates a folder and its parents durably. Returns its canonical path.
    ///
    /// # Errors
    /// If it is outside the roots, or cannot be created.
    pub fn create_folder(&self, path: &str) -> Result<PathBuf, ConnectorError> {
        let planned = self.resolve(path)?;
        let created: Vec<&Path> = planned.ancestors().take_while(|folder| !folder.exists()).collect();
        std::fs::create_dir_all(&planned).map_err(ConnectorError::io("create the directory", &planned))?;
        for parent in created.iter().filter_map(|folder| folder.parent()) {
            match File::open(parent).and_then(|parent| parent.sync_all()) {
                // An unreadable folder cannot be synced. Without the sync, only a machine crash can lose output.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
                synced => synced.map_err(ConnectorError::io("write to the directory", parent))?,
            }
        }
        let folder = self.resolve_path(&planned)?;
        if folder.is_dir() { Ok(folder) } else { Err(refuse(&planned, "it is not a directory")) }
    }

    fn open_checked(&self, path: &Path, flags: OFlags) -> Result<File, ConnectorError> {
        let (action, mode) = if flags.contains(OFlags::CREATE) {
            ("create", Mode::from_raw_mode(0o666))
        } else {
            ("open", Mode::empty())
        };
        let file = rustix::fs::open(path, flags | OFlags::CLOEXEC, mode)
            .map(File::from)
            .map_err(|errno| ConnectorError::io(action, path)(errno.into()))?;

        let opened = match millrace_os::files::path_of(&file) {
            Some(reported) => reported,
            // Checking the path itself again still narrows the race window.
            None => path.canonicalize().map_err(ConnectorError::io(action, path))?,
        };
        if self.covers(&opened) {
            return Ok(file);
        }
        if flags.contains(OFlags::CREATE) {
            // The file was just created, through a folder that was swapped for a link.
            std::fs::remove_file(path).map_err(ConnectorError::io("remove", path))?;
        }
        Err(self.outside(path, &opened))
    }
}

fn refuse(path: &Path, reason: &str) -> ConnectorError {
    ConnectorError::Path { path: path.display().to_string(), reason: reason.to_owned() }
}

/// Returns the local path of `file:///a`, and of `file:/a` as Flink writes it.
fn without_scheme(path: &str) -> &str {
    match path.strip_prefix("file:") {
        Some(rest) if rest.starts_with("///") => &rest[2..],
        Some(rest) if rest.starts_with('/') && !rest.starts_with("//") => rest,
        _ => path,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    fn outside(result: &Result<PathBuf, ConnectorError>) -> bool {
        matches!(result, Err(ConnectorError::OutsideRoots { .. }))
    }

    #[test]
    fn paths_are_judged_by_where_they_lead() {
        let temp = tempfile::tempdir().unwrap();
        let base = temp.path().canonicalize().unwrap();
        let root = base.join("root");
        let other = base.join("root-2");
        fs::create_dir_all(root.join("in")).unwrap();
        fs::create_dir_all(&other).unwrap();
        fs::write(other.join("secret"), "x").unwrap();
        symlink(&other, root.join("link")).unwrap();
        symlink(root.join("in"), root.join("inner")).unwrap();
        symlink(other.join("new"), root.join("dangling")).unwrap();
        let roots = FileRoots::only([&root]).unwrap();
        let resolve = |path: &str| roots.resolve(&root.join(path).display().to_string());

        assert_eq!(resolve("in/a/b").unwrap(), root.join("in/a/b"));
        assert_eq!(resolve("inner/x").unwrap(), root.join("in/x"));
        assert_eq!(resolve("in/../in").unwrap(), root.join("in"));
        assert_eq!(roots.resolve(&format!("file://{}/in", root.display())).unwrap(), root.join("in"));
        assert_eq!(roots.resolve(&format!("file:{}/in", root.display())).unwrap(), root.join("in"));
        assert!(roots.resolve("file://host/in").is_err());
        for path in ["..", "../root-2/secret", "../root-2/none", "link/secret", "link/none", "in/../../root-2", "/etc"]
        {
            assert!(outside(&resolve(path)), "{path}");
        }
        assert!(outside(&resolve("inner/../../root-2/secret")));
        for path in ["dangling", "none/../../root-2/secret", ""] {
            let path = if path.is_empty() { String::new() } else { root.join(path).display().to_string() };
            assert!(roots.resolve(&path).is_err(), "{path}");
        }
        assert!(roots.resolve("s3://bucket/key").is_err());
    }

    #[test]
    fn without_roots_nothing_is_reachable_and_without_limits_everything() {
        assert!(outside(&FileRoots::none().resolve("/")));
        assert_eq!(FileRoots::unrestricted().resolve("/none/x").unwrap(), Path::new("/none/x"));
        let temp = tempfile::tempdir().unwrap();
        assert!(FileRoots::only([temp.path().join("none")]).is_err());
    }

    #[test]
    fn a_tenant_reaches_the_folder_of_its_name() {
        let temp = tempfile::tempdir().unwrap();
        let base = temp.path().canonicalize().unwrap();
        fs::create_dir(base.join("acme")).unwrap();
        let roots = FileRoots::only([&base]).unwrap();
        let acme = roots.of_tenant(&TenantId::new("acme").unwrap());
        let resolve = |roots: &FileRoots, path: &str| roots.resolve(&base.join(path).display().to_string());
        assert_eq!(resolve(&acme, "acme/in").unwrap(), base.join("acme/in"));
        for path in ["rival/in", "in", "acme/../rival", "acme-2", ""] {
            assert!(outside(&resolve(&acme, path)), "{path}");
        }
        assert!(resolve(&roots.of_tenant(&TenantId::default_tenant()), "rival/in").is_ok());
        assert!(outside(&FileRoots::unrestricted().of_tenant(&TenantId::new("acme").unwrap()).resolve("/")));
    }

    #[test]
    fn the_clusters_folders_are_refused_under_every_name() {
        let temp = tempfile::tempdir().unwrap();
        let base = temp.path().canonicalize().unwrap();
        fs::create_dir_all(base.join("storage/blob")).unwrap();
        fs::write(base.join("storage/blob/bundle"), "x").unwrap();
        symlink(base.join("storage"), base.join("link")).unwrap();
        let reserved = ["link/blob", "link/later"].map(|path| Reserved::whole(base.join(path)));
        for roots in [FileRoots::only([&base]).unwrap(), FileRoots::unrestricted()] {
            let roots = roots.without(reserved.clone());
            for path in ["storage/blob", "link/blob/bundle", "storage/../storage/blob/none", "storage/later/a"] {
                let error = roots.resolve_path(&base.join(path)).unwrap_err().to_string();
                assert!(error.contains("the cluster keeps its own files there"), "{path}: {error}");
            }
            assert!(roots.open_checked(&base.join("link/blob/bundle"), OFlags::RDONLY).is_err());
            assert!(roots.resolve_path(&base.join("storage/out")).is_ok());
        }
    }

    #[test]
    fn what_is_opened_is_checked_again() {
        let temp = tempfile::tempdir().unwrap();
        let base = temp.path().canonicalize().unwrap();
        let root = base.join("root");
        let other = base.join("other");
        fs::create_dir_all(&root).unwrap();
        fs::create_dir_all(&other).unwrap();
        fs::write(other.join("secret"), "x").unwrap();
        symlink(&other, root.join("swapped")).unwrap();
        let roots = FileRoots::only([&root]).unwrap();
        // As if the folder had been swapped for a link after the first check.
        let swapped = root.join("swapped/secret");
        assert!(matches!(roots.open_checked(&swapped, OFlags::RDONLY), Err(ConnectorError::OutsideRoots { .. })));
        let created = root.join("swapped/new");
        assert!(matches!(roots.create_file(&created), Err(ConnectorError::OutsideRoots { .. })));
        assert!(!created.exists());
    }

    #[test]
    fn pipes_and_folders_are_refused_without_waiting() {
        let temp = tempfile::tempdir().unwrap();
        let pipe = temp.path().join("pipe");
        assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        for path in [&pipe, &temp.path().to_path_buf()] {
            assert!(matches!(FileRoots::unrestricted().open_file(path), Err(ConnectorError::Path { .. })));
        }
    }
}
