//! Where cargo and `scripts/setup` put programs.

use std::path::PathBuf;

use anyhow::{Context, Result};

/// Returns cargo's output folder for this build. Test executables are in a subfolder.
pub fn programs() -> Result<PathBuf> {
    let own = std::env::current_exe().context("this program's own path")?;
    let folder = own.parent().context("this program's folder")?;
    let folder = if folder.ends_with("deps") { folder.parent().context("the target folder")? } else { folder };
    Ok(folder.to_owned())
}

/// Returns the folder where `scripts/setup` puts files that outlive a clean clone.
pub fn cache() -> Result<PathBuf> {
    let home = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let cache = std::env::var_os("XDG_CACHE_HOME").filter(|folder| !folder.is_empty()).map(PathBuf::from).or_else(home);
    Ok(cache.context("HOME is not set")?.join("millrace"))
}

/// Returns a path in the temporary folder that all test processes of this user agree on.
pub(crate) fn shared(name: &str) -> PathBuf {
    std::env::temp_dir().join(format!("millrace-test-{}-{name}", rustix::process::geteuid().as_raw()))
}
