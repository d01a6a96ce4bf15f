//! `scripts/install`, which puts a program on the user's path.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use millrace_tests::repository;

#[test]
fn installing_replaces_the_old_program_and_warns_if_the_shell_would_not_find_it() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let program = directory.path().join("some-program");
    let first = directory.path().join("first bin");
    let second = directory.path().join("second");
    let path = format!("{}:{}:/usr/bin:/bin", first.display(), second.display());

    let install = |target: &std::path::Path, contents: &str| -> Result<String> {
        fs::write(&program, contents)?;
        let mut script = Command::new(repository::root().join("scripts/install"));
        let output = script.arg(&program).env("PATH", &path).env("MILLRACE_INSTALL_DIR", target).output()?;
        ensure!(output.status.success(), "{output:?}");
        ensure!(fs::read_to_string(target.join("some-program"))? == contents);
        Ok(String::from_utf8(output.stderr)?)
    };

    assert!(install(&directory.path().join("elsewhere"), "old")?.contains("is not on PATH"));
    assert_eq!(install(&first, "old")?, "");
    assert_eq!(install(&first, "new")?, "");
    assert!(install(&second, "new")?.contains("your shell finds"));
    Ok(())
}
