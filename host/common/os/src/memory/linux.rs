//! Finds out how much memory this process may use on Linux: the machine's memory, or a lower cgroup limit as set by
//! containers and systemd units. Unknown values are 0.

use std::fs;
use std::path::Path;

/// The paths and names that a version of control groups uses for memory.
struct ControlGroups {
    folder: &'static str,
    limit: &'static str,
    usage: &'static str,
    /// The keys in `memory.stat` for the file cache, which the kernel gives back before the group runs out of memory.
    files: [&'static str; 2],
}

const V1: ControlGroups = ControlGroups {
    folder: "sys/fs/cgroup/memory",
    limit: "memory.limit_in_bytes",
    usage: "memory.usage_in_bytes",
    files: ["total_active_file", "total_inactive_file"],
};

const V2: ControlGroups = ControlGroups {
    folder: "sys/fs/cgroup",
    limit: "memory.max",
    usage: "memory.current",
    files: ["active_file", "inactive_file"],
};

/// Returns the total and available memory of the machine whose files are below `root`.
pub(super) fn memory_below(root: &Path) -> (u64, u64) {
    let text = fs::read_to_string(root.join("proc/meminfo")).unwrap_or_default();
    let kib = |name| figure(&text, name).unwrap_or(0).saturating_mul(1024);
    let mut total = kib("MemTotal:");
    let mut available = kib("MemAvailable:");
    for (limit, free) in limits(root) {
        if total == 0 || limit < total {
            total = limit;
        }
        available = if available == 0 { free } else { available.min(free) };
    }
    (total, available)
}

/// Returns the memory limit and the remaining memory for each of this process's control groups.
fn limits(root: &Path) -> Vec<(u64, u64)> {
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let mut found = Vec::new();
    // A line is `NUMBER:CONTROLLERS:PATH`; version 2 names no controllers.
    for line in groups.lines() {
        let mut parts = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else { continue };
        let version = match controllers {
            "" => V2,
            _ if controllers.split(',').any(|name| name == "memory") => V1,
            _ => continue,
        };
        // The limits of parent groups apply as well. In a container the path may be the host's. Then only the root
        // group exists, which is the container's own.
        for group in Path::new(path.trim_start_matches('/')).ancestors() {
            found.extend(limit_of(&root.join(version.folder).join(group), &version));
        }
    }
    found
}

fn limit_of(group: &Path, version: &ControlGroups) -> Option<(u64, u64)> {
    let read = |name| fs::read_to_string(group.join(name)).ok();
    // `max` means no limit.
    let limit: u64 = read(version.limit)?.trim().parse().ok()?;
    let usage: u64 = read(version.usage).and_then(|text| text.trim().parse().ok()).unwrap_or(0);
    let statistics = read("memory.stat").unwrap_or_default();
    let files: u64 = version.files.iter().filter_map(|key| figure(&statistics, key)).sum();

    // For a full group, 0 would mean that the value is unknown.
    let free = limit.saturating_sub(usage.saturating_sub(files)).max(1);
    Some((limit, free))
}

/// Returns the number in a line such as `MemTotal:       16384256 kB`.
fn figure(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_whitespace);
    lines.find_map(|mut words| if words.next() == Some(name) { words.next()?.parse().ok() } else { None })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const MIB: u64 = 1 << 20;

    /// A machine with 2 GiB, 1 GiB of them available, and these files.
    #[track_caller]
    fn check(files: &[(&str, &str)], expected_mib: (u64, u64)) {
        let root = tempfile::tempdir().unwrap();
        let machine = ("proc/meminfo", "MemTotal:  2097152 kB\nMemFree:  10 kB\nMemAvailable:  1048576 kB\n");
        for (path, text) in files.iter().chain([&machine]) {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let (total, available) = memory_below(root.path());
        assert_eq!((total / MIB, available / MIB), expected_mib);
    }

    #[test]
    fn without_a_limit_it_is_the_machines() {
        check(&[], (2048, 1024));
        check(&[("proc/self/cgroup", "0::/"), ("sys/fs/cgroup/memory.max", "max\n")], (2048, 1024));
        // Version 1 uses this value to mean "no limit".
        let none =
            [("proc/self/cgroup", "3:memory:/"), ("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712")];
        check(&none, (2048, 1024));
    }

    #[test]
    fn the_limit_of_a_group_above_holds_too() {
        let files = [
            ("proc/self/cgroup", "0::/system.slice/millrace.service\n"),
            ("sys/fs/cgroup/system.slice/millrace.service/memory.max", "1073741824\n"),
            ("sys/fs/cgroup/system.slice/millrace.service/memory.current", "629145600\n"),
            (
                "sys/fs/cgroup/system.slice/millrace.service/memory.stat",
                "active_file 52428800\ninactive_file 52428800\n",
            ),
            ("sys/fs/cgroup/system.slice/memory.max", "536870912\n"),
        ];
        check(&files, (512, 512));
        check(&files[..4], (1024, 1024 - 600 + 100));
    }

    #[test]
    fn a_container_of_version_1_sees_its_own_group_under_the_machines_path() {
        let files = [
            ("proc/self/cgroup", "12:cpu,cpuacct:/docker/0a1b\n4:memory:/docker/0a1b\n0::/\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456"),
            ("sys/fs/cgroup/memory/memory.usage_in_bytes", "134217728"),
            ("sys/fs/cgroup/memory/memory.stat", "inactive_file 7\ntotal_inactive_file 33554432\n"),
        ];
        check(&files, (256, 256 - 128 + 32));
    }
}
