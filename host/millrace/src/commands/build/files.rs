//! Reads the files that a build embeds in a component, such as an application's Python modules. Also writes the build's
//! output.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result, bail};

/// Reads these files and folders, with paths relative to `folder`. In folders, files that are not text are skipped:
/// bytecode caches and native libraries.
pub(super) fn read(folder: &Path, paths: &[String]) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for path in paths {
        let file = folder.join(path);
        if file.is_dir() {
            read_folder(&file, path, &mut files)?;
            continue;
        }
        let content =
            fs::read(&file).with_context(|| format!("cannot read {}, which `files` names", file.display()))?;
        if std::str::from_utf8(&content).is_err() {
            bail!("{} is not UTF-8 text, and a component can only include text files", file.display());
        }
        files.insert(path.clone(), content);
    }
    Ok(files)
}

fn read_folder(folder: &Path, name: &str, files: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        let entry = entry?;
        let Ok(within) = entry.file_name().into_string() else { continue };
        let name = format!("{name}/{within}");
        if entry.path().is_dir() {
            read_folder(&entry.path(), &name, files)?;
        } else {
            let content = fs::read(entry.path())?;
            if std::str::from_utf8(&content).is_ok() {
                files.insert(name, content);
            }
        }
    }
    Ok(())
}

/// Writes a temporary file next to the target first, so that nobody reads an incomplete bundle.
pub(super) fn write(target: &Path, bytes: &[u8]) -> Result<()> {
    let folder = target.parent().context("it has no folder")?;
    fs::create_dir_all(folder)?;
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    file.write_all(bytes)?;
    file.persist(target)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn texts_are_found_by_their_paths() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join("packages/tool")).unwrap();
        for (path, content) in
            [("app.py", &b"x"[..]), ("packages/tool/__init__.py", b""), ("packages/tool/fast.so", b"\xff")]
        {
            fs::write(folder.path().join(path), content).unwrap();
        }
        let read = |paths: &[&str]| read(folder.path(), &paths.iter().map(ToString::to_string).collect::<Vec<_>>());
        let found = read(&["app.py", "packages"]).unwrap();
        assert_eq!(found.keys().collect::<Vec<_>>(), ["app.py", "packages/tool/__init__.py"]);
        assert!(read(&["none.py"]).unwrap_err().to_string().contains("none.py"));
        assert!(read(&["packages/tool/fast.so"]).unwrap_err().to_string().contains("not UTF-8"));
    }
}
