//! `scripts/setup` on a system without apt.

use std::os::unix::fs::symlink;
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
