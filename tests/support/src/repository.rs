//! Paths in the repository.

use std::path::PathBuf;

use anyhow::{Result, ensure};
pub use millrace_test_servers::{cache, programs};

pub fn root() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Returns the binary that was built with the tests, or the one that `MILLRACE_TEST_BINARY` names. With an earlier
/// release's binary, a new test shows that it finds that release's fault.
pub fn millrace() -> Result<PathBuf> {
    let binary = match std::env::var_os("MILLRACE_TEST_BINARY") {
        Some(path) => PathBuf::from(path),
        None => programs()?.join("millrace"),
    };
    ensure!(binary.exists(), "{} is not there: `just compile` makes it", binary.display());
    Ok(binary)
}

/// Returns an empty folder that has the same path in each run. The path of a Rust project is among its compiler's flags,
/// so in a temporary folder all its dependencies would be compiled again.
pub fn fixed_folder(name: &str) -> Result<PathBuf> {
    let folder = programs()?.with_file_name("tmp").join(name);
    if folder.exists() {
        std::fs::remove_dir_all(&folder)?;
    }
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}

/// Returns the bundle of an example.
pub fn bundle(name: &str) -> Result<PathBuf> {
    let path = root().join("target/bundles").join(format!("{name}.mrb"));
    ensure!(path.exists(), "{} is not there: `just bundles` makes it", path.display());
    Ok(path)
}

/// Returns a data file that `scripts/setup` fetches.
pub fn data(name: &str) -> Result<PathBuf> {
    let path = root().join("data").join(name);
    ensure!(path.exists(), "{} is not there: `scripts/setup` fetches it", path.display());
    Ok(path.canonicalize()?)
}
