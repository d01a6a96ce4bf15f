//! The packages that a Python runtime offers to all applications, and this machine's choice of such a runtime.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use millrace_storage::{Runtime, digest_of};

use super::{files, packages, runtimes};
use crate::cli::OfferedPackage;

/// Returns the files of packages and their dependencies, below `packages`. Compiles the wheels that are not cached.
pub(super) fn install(offered: &[OfferedPackage]) -> Result<BTreeMap<String, Vec<u8>>> {
    let lines: Vec<_> = offered.iter().map(|package| format!("{}=={}\n", package.name, package.version)).collect();
    let requirements = lines.concat();

    // The project stays in the cache, so that a repeated build gets the same dependencies, and so the same runtime.
    let project = runtimes::cache()?.join(format!("packages-{}", digest_of(requirements.as_bytes())));
    files::write(&project.join("requirements.txt"), requirements.as_bytes())
        .with_context(|| format!("cannot write to {}", project.display()))?;

    packages::build_wheels(&project)?;
    let mut installed = BTreeMap::new();
    packages::add_python(&project, &mut installed)?;

    installed.retain(|name, _| is_needed(Path::new(name)));
    Ok(installed)
}

/// Returns whether the runtime reads a file. NumPy's tests alone are larger than its code.
fn is_needed(file: &Path) -> bool {
    let is_code = file.extension().is_some_and(|end| end == "py" || end == "so");
    let is_test = file.iter().any(|part| part == "tests");
    (is_code && !is_test) || file.ends_with("METADATA")
}

/// Finds the runtime that [`select`] has stored.
pub(super) fn selected(runtime: Runtime) -> Option<PathBuf> {
    if runtime != Runtime::Python {
        return None;
    }
    selection().ok().filter(|file| file.is_file())
}

/// Makes a component this machine's Python runtime.
pub(crate) fn select(component: &[u8]) -> Result<()> {
    let file = selection()?;
    files::write(&file, component).with_context(|| format!("cannot write {}", file.display()))
}

/// Returns this machine to the runtime without packages. Returns whether it had another.
pub(crate) fn deselect() -> Result<bool> {
    let Some(file) = selected(Runtime::Python) else { return Ok(false) };
    fs::remove_file(&file).with_context(|| format!("cannot remove {}", file.display()))?;
    Ok(true)
}

/// The name depends on this binary's sources, so that no binary uses another release's runtime.
fn selection() -> Result<PathBuf> {
    Ok(runtimes::cache()?.join(format!("selected-{}.wasm", runtimes::plain_name(Runtime::Python)?)))
}
