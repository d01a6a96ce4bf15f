//! The file systems that are mounted.

use std::path::PathBuf;

use crate::system::is_linux;

/// Returns the mount points that this process sees. Only Linux lists them.
pub fn mount_points() -> Option<Vec<PathBuf>> {
    if !is_linux() {
        return None;
    }

    let table = std::fs::read("/proc/self/mountinfo").ok()?;
    Some(parse(&String::from_utf8_lossy(&table)))
}

fn parse(table: &str) -> Vec<PathBuf> {
    let paths = table.lines().filter_map(|line| line.split(' ').nth(4));
    // The kernel writes spaces and backslashes as octal escapes.
    paths.map(|path| path.replace("\\040", " ").replace("\\134", "\\").into()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_points_may_have_spaces() {
        let table = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 0:9 / /mnt/the\\040share rw - nfs4 server:/ rw\n";
        assert_eq!(parse(table), ["/", "/mnt/the share"].map(PathBuf::from));
    }
}
