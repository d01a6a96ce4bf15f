//! Operations on open files.

use std::fs::File;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::path::PathBuf;

use crate::system::is_linux;

/// Linux's numbers for NFS, SMB2, CIFS, FUSE, Ceph, Lustre, GPFS and 9P.
const NETWORK_FILE_SYSTEMS: [u32; 8] =
    [0x6969, 0xfe53_4d42, 0xff53_4d42, 0x6573_5546, 0x00c3_6400, 0x0bd0_0bd0, 0x4750_4653, 0x0102_1997];

/// Returns a path that leads to the file while it is open, even if it has been deleted. Only Linux has one.
pub fn descriptor_path(file: &File) -> Option<PathBuf> {
    is_linux().then(|| PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd())))
}

/// Returns the file's path without symbolic links, if the kernel reports it.
#[cfg(not(target_os = "macos"))]
pub fn path_of(file: &File) -> Option<PathBuf> {
    descriptor_path(file)?.read_link().ok()
}

/// Returns the file's path without symbolic links, if the kernel reports it.
#[cfg(target_os = "macos")]
pub fn path_of(file: &File) -> Option<PathBuf> {
    use std::ffi::OsString;
    use std::os::unix::ffi::OsStringExt;

    let path = rustix::fs::getpath(file).ok()?;
    Some(OsString::from_vec(path.into_bytes()).into())
}

/// Returns whether the file is on a network file system. Without Linux, every file counts as local. Blocks.
#[allow(clippy::unnecessary_cast, reason = "the field's type depends on the system")]
pub fn is_on_network(file: &File) -> bool {
    is_linux() && rustix::fs::fstatfs(file).is_ok_and(|system| NETWORK_FILE_SYSTEMS.contains(&(system.f_type as u32)))
}

/// Asks Linux to start writing these bytes to the disk, which shortens a later sync. Does nothing elsewhere.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux takes this advice"))]
pub fn start_write_back(file: &File, bytes: Range<u64>) {
    // A length of zero would mean the rest of the file.
    #[cfg(target_os = "linux")]
    if is_linux() && !bytes.is_empty() {
        let length = std::num::NonZeroU64::new(bytes.end - bytes.start);
        let _only_advice = rustix::fs::fadvise(file, bytes.start, length, rustix::fs::Advice::DontNeed);
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_path_of_an_open_file_has_no_symbolic_links() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().canonicalize().unwrap().join("target");
        let link = folder.path().join("link");
        fs::write(&target, "text").unwrap();
        std::os::unix::fs::symlink(&target, &link).unwrap();

        let is_reported = is_linux() || cfg!(target_os = "macos");
        assert_eq!(path_of(&File::open(link).unwrap()), is_reported.then_some(target));
    }

    #[test]
    fn a_descriptor_path_leads_to_a_deleted_file() {
        let named = tempfile::NamedTempFile::new().unwrap();
        fs::write(named.path(), "text").unwrap();
        let deleted = named.into_file();

        let contents = descriptor_path(&deleted).map(|path| fs::read_to_string(path).unwrap());
        assert_eq!(contents.as_deref(), is_linux().then_some("text"));
    }
}
