//! Finds programs on `PATH`, or in the folders of a project's package manager.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Folders where npm and Python's virtual environments install programs, relative to a project or one of its parents.
const PROJECT_FOLDERS: [&str; 2] = ["node_modules/.bin", ".venv/bin"];

/// Finds a program in the project, or else on `PATH`.
pub(super) fn find(project: &Path, program: &str) -> Option<PathBuf> {
    let folders = project.ancestors().flat_map(|folder| PROJECT_FOLDERS.map(|within| folder.join(within)));
    folders.map(|folder| folder.join(program)).find(|file| file.is_file()).or_else(|| on_path(program))
}

/// Finds a program on `PATH`.
pub(super) fn on_path(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|folder| folder.join(program)).find(|file| file.is_file())
}

/// Returns a Python that has this module.
pub(super) fn python_with(module: &str) -> Option<PathBuf> {
    let python = on_path("python3")?;
    let mut command = Command::new(&python);
    command.args(["-c", &format!("import {module}")]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success()).then_some(python)
}
