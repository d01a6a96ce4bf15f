//! Adds to an interpreted application what its language's own tools provide: modules and packages for Python,
//! locales for JavaScript.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use super::{files, programs, runtimes};
use crate::commands::embedded::{JavascriptBuild, PythonBuild, PythonRuntime, SdkPython, copy};

/// The folder of packages among a component's files, and below the project's `target`.
pub(super) const PACKAGES: &str = "packages";

/// The module of Python's runtime that the build's scripts also import.
const SHARED_MODULE: &str = "millrace_statements.py";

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

/// Runs a script of `sdk/python/build`.
pub(super) fn run_python(project: &Path, script: &str, arguments: &[String]) -> Result<Vec<u8>> {
    let tools = tempfile::tempdir()?;
    copy::<PythonBuild>(tools.path(), "")?;

    let shared = PythonRuntime::get(&format!("runtime/{SHARED_MODULE}")).context("this binary lacks Python's SDK")?;
    files::write(&tools.path().join(SHARED_MODULE), &shared.data)?;
    run(project, "python3", &tools.path().join(script), arguments)
}

/// Adds the project's modules that the Python files import.
pub(super) fn add_python_modules(project: &Path, to: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    // Packages that were installed by hand can have thousands of files, and do not import the project's modules.
    let is_own_source = |name: &&String| {
        let path = Path::new(name.as_str());
        let is_installed = path.starts_with(PACKAGES) || name.starts_with('.') || name.starts_with("target/");
        path.extension().is_some_and(|end| end == "py") && !is_installed && project.join(path).is_file()
    };
    let sources: Vec<String> = to.keys().filter(is_own_source).cloned().collect();

    let found = run_python(project, "modules.py", &sources)?;
    let modules: Vec<String> = serde_json::from_slice(&found).context("cannot list the project's Python modules")?;
    to.extend(files::read(project, &modules)?);
    Ok(())
}

/// Returns the folder of the wheels that [`build_wheels`] has compiled. All projects share it.
pub(super) fn wheel_cache() -> Result<PathBuf> {
    crate::paths::cache("wheels")
        .context("cannot determine the cache directory for wheels: set HOME, or XDG_CACHE_HOME")
}

/// Compiles the wheels that a Python project needs and the cache lacks. Returns their names and versions.
pub(super) fn build_wheels(project: &Path) -> Result<Vec<String>> {
    let cache = wheel_cache()?;
    let missing = run_python(project, "install.py", &["--missing-wheels".to_owned(), cache.display().to_string()])?;
    let releases: Vec<String> = String::from_utf8_lossy(&missing).split_whitespace().map(str::to_owned).collect();

    let sdk = tempfile::tempdir()?;
    copy::<SdkPython>(sdk.path(), "")?;
    let python = programs::find(project, "python3").context("the build needs python3, which is not installed")?;

    // The compilers run for minutes, so their messages go straight to the terminal.
    let mut command = Command::new(python);
    command.arg(sdk.path().join("wheels/cached.py")).arg(&cache).args(&releases).stdin(Stdio::null());
    let status = command.status().context("cannot run python3")?;
    ensure!(status.success(), "cannot compile {}: see the messages above", releases.join(" and "));
    Ok(releases)
}

/// Installs the dependencies of a Python project, and adds them to its files.
pub(super) fn add_python(project: &Path, to: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    let target = project.join("target");
    let folders = [target.join(PACKAGES), wheel_cache()?].map(|folder| folder.display().to_string());
    run_python(project, "install.py", &folders)?;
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
