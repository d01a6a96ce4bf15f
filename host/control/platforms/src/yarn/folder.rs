//! The folder of a cluster, which all nodes have under the same path.
//!
//! Invariants:
//! - Its path has no character that YARN or a shell would interpret, since launch commands contain it. Everything else
//!   that users state reaches the containers in a file.
//! - Files are replaced atomically, and only their owner and group may read them.

use std::fs::{self, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Containers may run as another user than the one who starts the cluster. The two then share a group, which new files
/// inherit.
const FOLDER_MODE: u32 = 0o2770;
const FILE_MODE: u32 = 0o660;
const PROGRAM_MODE: u32 = 0o750;

#[derive(Debug, Clone)]
pub struct ClusterFolder(PathBuf);

impl ClusterFolder {
    /// # Errors
    /// If the path has characters that a launch command cannot carry.
    pub fn at(path: &Path) -> io::Result<Self> {
        let path: PathBuf = std::path::absolute(path)?.components().collect();
        let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"/._-".contains(byte);
        if !path.as_os_str().as_encoded_bytes().iter().all(is_plain) {
            let what = format!(
                "the path {} is used in YARN launch commands, so it may contain only letters, digits and /._-",
                path.display()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
        }
        Ok(Self(path))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Returns the default of `high-availability.storageDir`.
    pub fn storage(&self) -> PathBuf {
        self.0.join("storage")
    }

    /// Returns the folder with the files below, which jobs must not reach.
    pub fn private(&self) -> PathBuf {
        self.0.join("service")
    }

    pub fn program(&self) -> PathBuf {
        self.private().join("millrace")
    }

    pub fn configuration(&self) -> PathBuf {
        self.private().join("millrace.toml")
    }

    pub fn admin_token(&self) -> PathBuf {
        self.private().join("admin-token")
    }

    /// Returns the file with the id of the service's application.
    pub fn application(&self) -> PathBuf {
        self.private().join("application")
    }

    /// Returns the file that the running JobManager has locked.
    pub fn lock(&self) -> PathBuf {
        self.private().join("lock")
    }

    /// Returns the JobManager's data folder.
    pub fn data(&self) -> PathBuf {
        self.private().join("jobmanager")
    }

    /// Returns the file with the `HOST:PORT` at which the JobManager accepts TaskManagers.
    pub fn rpc_address(&self) -> PathBuf {
        self.private().join("rpc-address")
    }

    /// Returns the file with the `HOST:PORT` of the REST API.
    pub fn rest_address(&self) -> PathBuf {
        self.private().join("rest-address")
    }

    /// Returns the folder with a file for each container of a TaskManager. The file has the id of its worker.
    pub fn workers(&self) -> PathBuf {
        self.private().join("workers")
    }

    /// Prepares the folder for a new service: installs the program, and forgets the containers of an earlier one.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn prepare(&self, program: &Path) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        for folder in [self.private(), self.workers(), self.storage()] {
            if !folder.try_exists()? {
                fs::create_dir(&folder)?;
                fs::set_permissions(&folder, Permissions::from_mode(FOLDER_MODE))?;
            }
        }
        for entry in fs::read_dir(self.workers())? {
            fs::remove_file(entry?.path())?;
        }
        if self.application().try_exists()? {
            fs::remove_file(self.application())?;
        }
        if !self.lock().try_exists()? {
            self.write(&self.lock(), "")?;
        }
        self.replace(&self.program(), fs::File::open(program)?, PROGRAM_MODE)
    }

    /// Replaces one of the files.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write(&self, path: &Path, text: &str) -> io::Result<()> {
        self.replace(path, text.as_bytes(), FILE_MODE)
    }

    fn replace(&self, path: &Path, mut content: impl Read, mode: u32) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(self.private())?;
        io::copy(&mut content, file.as_file_mut())?;
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        file.as_file().sync_all()?;
        Ok(file.into_temp_path().persist(path)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_that_yarn_or_a_shell_would_interpret_is_refused() {
        for path in ["/a b", "/a\"b", "/a'b", "/$HOME", "/{{PWD}}", "/<LOG_DIR>", "/a;b", "/a\nb", "/a,b", "/é"] {
            assert!(ClusterFolder::at(Path::new(path)).is_err(), "{path}");
        }
        assert_eq!(ClusterFolder::at(Path::new("/srv//a_b/./c-1.0/")).unwrap().path().as_os_str(), "/srv/a_b/c-1.0");
    }
}
