//! `scripts/setup` on a system without apt.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use millrace_tests::repository;

#[test]
fn a_missing_tool_is_named_with_the_command_of_the_package_manager() -> Result<()> {
    for (manager, advice) in [("dnf", "sudo dnf install python3 python3-pip"), ("pacman", "sudo pacman -S git")] {
        let path = tempfile::tempdir()?;
        for program in ["bash", "chmod", "dirname", "mktemp", "rm", "sed"] {
            symlink(Path::new("/bin").join(program), path.path().join(program))?;
        }
        symlink("/bin/false", path.path().join(manager))?;

        let mut setup = Command::new(repository::root().join("scripts/setup"));
        let printed = String::from_utf8(setup.arg("--check").env("PATH", path.path()).output()?.stdout)?;

        assert!(printed.contains(advice), "{printed}");
        assert!(printed.contains("the demo counts the words of the manual"), "{printed}");
    }
    Ok(())
}

#[test]
fn a_just_that_is_too_old_for_the_justfile_counts_as_missing() -> Result<()> {
    let path = tempfile::tempdir()?;
    for program in ["bash", "chmod", "cut", "dirname", "mktemp", "rm", "sed", "sort"] {
        symlink(Path::new("/bin").join(program), path.path().join(program))?;
    }
    let just = path.path().join("just");
    fs::write(&just, "#!/bin/sh\necho just 1.40.0\n")?;
    fs::set_permissions(&just, Permissions::from_mode(0o755))?;

    let mut setup = Command::new(repository::root().join("scripts/setup"));
    let printed = String::from_utf8(setup.arg("--check").env("PATH", path.path()).output()?.stdout)?;

    assert!(printed.lines().any(|line| line.starts_with("missing") && line.contains("1.40.0")), "{printed}");
    Ok(())
}
