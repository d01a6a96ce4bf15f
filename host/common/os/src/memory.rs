//! The machine's memory, and this process's use of it.

#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod glibc;
mod linux;

use std::io;
use std::path::Path;

use rustix::process::{Resource, Rlimit, setrlimit};

use crate::system::is_linux;

/// Returns the total and the available memory, in bytes, or 0 for an unknown value. On Linux, a cgroup's limit lowers
/// both. Other systems report only the total.
pub fn machine_bytes() -> (u64, u64) {
    if is_linux() { linux::memory_below(Path::new("/")) } else { (physical_bytes(), 0) }
}

fn physical_bytes() -> u64 {
    let read = |name| {
        #[expect(unsafe_code, reason = "only C has a function for it")]
        // SAFETY: `sysconf` takes no pointers and changes nothing.
        let value = unsafe { libc::sysconf(name) };
        u64::try_from(value).unwrap_or(0)
    };
    read(libc::_SC_PHYS_PAGES).saturating_mul(read(libc::_SC_PAGESIZE))
}

/// Limits this process's address space on Linux. Does nothing elsewhere: macOS rejects limits below hundreds of GiB.
///
/// # Errors
/// If the process already has a lower hard limit.
pub fn limit_address_space(bytes_max: u64) -> io::Result<()> {
    if is_linux() {
        setrlimit(Resource::As, Rlimit { current: Some(bytes_max), maximum: Some(bytes_max) })?;
    }
    Ok(())
}

/// Limits the free memory that glibc's allocator keeps. Other allocators need no limits. Call it before starting threads.
pub fn limit_heaps() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    if is_linux() {
        glibc::limit_heaps();
    }
}

/// Returns the free memory of glibc's heaps to the system. Other allocators do that by themselves. The call may block
/// allocations in the whole process.
pub fn release_free() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    if is_linux() {
        glibc::release_free();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_memory_is_known_on_every_system() {
        assert!(physical_bytes() > 0);
        assert!(machine_bytes().0 > 0);
    }
}
