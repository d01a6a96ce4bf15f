//! Adds to an interpreted application what its language's own tools provide: packages for Python, locales for JavaScript.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use super::{files, programs, runtimes};
use crate::commands::embedded::{JavascriptBuild, PythonBuild, copy};

/// The folder of packages among a component's files, and below the project's `target`.
const PACKAGES: &str = "packages";

/// The file with the locales of `Intl`.
const LOCALES: &str = ".millrace/locales.json";

/// Runs a script, whose messages go to the user. Returns its output.
fn run(project: &Path, program: &str, script: &Path, arguments: &[String]) -> Result<Vec<u8>> {
    let path = programs::find(project, program)
        .with_context(|| format!("the build needs {program}, which is not installed"))?;
    let mut command = Command::new(path);
    command.arg(script).args(arguments).current_dir(project).stdin(Stdio::null());
    let output = command.output().with_context(|| format!("cannot run {program}"))?;
    let messages = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{}", messages.trim_end());
    eprint!("{messages}");
    Ok(output.stdout)
}

/// Installs the dependencies of a Python project, and adds them to its files.
pub(super) fn add_python(project: &Path, to: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    let tools = tempfile::tempdir()?;
    copy::<PythonBuild>(tools.path(), "")?;
    let target = project.join("target");
    run(project, "python3", &tools.path().join("install.py"), &[target.join(PACKAGES).display().to_string()])?;
    for (name, content) in files::read(&target, &[PACKAGES.to_owned()])? {
        to.entry(name).or_insert(content);
    }
    Ok(())
}

/// Has Node.js describe its locales, if the application may use them.
pub(super) fn add_locales(project: &Path, locales: &[String], to: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    let may_use = |script: &[u8]| {
        let script = String::from_utf8_lossy(script);
        ["Intl", "toLocale", "localeCompare"].iter().any(|word| script.contains(word))
    };
    if !to.iter().any(|(name, content)| Path::new(name).extension().is_some_and(|end| end == "js") && may_use(content))
    {
        return Ok(());
    }
    let tools = tempfile::tempdir()?;
    copy::<JavascriptBuild>(tools.path(), "")?;
    let arguments = [&[runtimes::cache()?.display().to_string()], locales].concat();
    to.insert(LOCALES.to_owned(), run(project, "node", &tools.path().join("locales.mjs"), &arguments)?);
    Ok(())
}
