//! Adds the packages that a single Python file declares (PEP 723) to its upload. `sdk/python/build/script.py` decides
//! whether the file needs them, and installs them.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result};

use super::packages::{PACKAGES, run_python};
use super::{files, programs};

/// The first line of the block that declares the dependencies.
const BLOCK_START: &str = "# /// script";

pub(crate) fn add_dependencies(source: &[u8], attached: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    if !has_block(source) {
        return Ok(());
    }

    // The file may work without its dependencies, so this is no error.
    let work = tempfile::tempdir()?;
    if programs::find(work.path(), "python3").is_none() {
        eprintln!("warning: the file's dependencies are not installed, because that needs python3 with pip");
        return Ok(());
    }

    for (name, content) in &*attached {
        files::write(&work.path().join(name), content)?;
    }
    files::write(&work.path().join("app.py"), source)?;

    let cache = crate::paths::cache("scripts")
        .context("cannot determine the cache directory for packages: set HOME, or XDG_CACHE_HOME")?;
    let cache = std::path::absolute(cache)?.display().to_string();
    let output = String::from_utf8(run_python(work.path(), "script.py", &[cache])?)?;

    if let Some(folder) = output.lines().next() {
        for (name, content) in files::read(Path::new(folder), &[PACKAGES.to_owned()])? {
            attached.entry(name).or_insert(content);
        }
    }
    Ok(())
}

fn has_block(source: &[u8]) -> bool {
    String::from_utf8_lossy(source).trim_start_matches('\u{feff}').lines().any(|line| line == BLOCK_START)
}
