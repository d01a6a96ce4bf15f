//! Paths in the repository.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

pub fn root() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}

/// Returns cargo's output folder for this build. Test executables are in a subfolder.
pub fn programs() -> Result<PathBuf> {
    let own = std::env::current_exe().context("this program's own path")?;
    let folder = own.parent().context("this program's folder")?;
    let folder = if folder.ends_with("deps") { folder.parent().context("the target folder")? } else { folder };
    Ok(folder.to_owned())
}

/// Returns the binary that was built with the tests, or the one that `MILLRACE_TEST_BINARY` names. With an earlier
/// release's binary, a new test shows that it finds that release's fault.
pub fn millrace() -> Result<PathBuf> {
    let binary = match std::env::var_os("MILLRACE_TEST_BINARY") {
        Some(path) => PathBuf::from(path),
        None => programs()?.join("millrace"),
    };
    ensure!(binary.exists(), "{} is not there: `just build` makes it", binary.display());
    Ok(binary)
}

/// Returns the bundle of an example.
pub fn bundle(name: &str) -> Result<PathBuf> {
    let path = root().join("target/bundles").join(format!("{name}.mrb"));
    ensure!(path.exists(), "{} is not there: `just guests` makes it", path.display());
    Ok(path)
}

/// Returns a data file that `scripts/setup` fetches.
pub fn data(name: &str) -> Result<PathBuf> {
    let path = root().join("data").join(name);
    ensure!(path.exists(), "{} is not there: `scripts/setup` fetches it", path.display());
    Ok(path.canonicalize()?)
}

/// Returns the folder where `scripts/setup` puts files that outlive a clean clone.
pub fn cache() -> Result<PathBuf> {
    let home = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let cache = std::env::var_os("XDG_CACHE_HOME").filter(|folder| !folder.is_empty()).map(PathBuf::from).or_else(home);
    Ok(cache.context("HOME is not set")?.join("millrace"))
}
