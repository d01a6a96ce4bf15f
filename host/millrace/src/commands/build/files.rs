//! Reads the files that a build embeds in a component, such as an application's Python modules. Also writes the build's
//! output.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use anyhow::{Context, Result};
use millrace_storage::normalize_path;

/// The endings of native libraries, which no guest can load.
const NATIVE: [&str; 5] = ["so", "pyd", "dylib", "dll", "node"];

/// Folders that tools fill. Of these and of hidden folders, only texts are read.
const OF_TOOLS: [&str; 3] = ["__pycache__", "node_modules", "target"];

/// Reads these files and folders, with paths relative to `folder`. Native libraries in folders are left out with a warning.
pub(crate) fn read(folder: &Path, paths: &[String]) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for path in paths {
        let file = folder.join(path);
        let name = normalize_path(path);
        if file.is_dir() {
            read_folder(&file, &name, false, &mut files)?;
        } else {
            files.insert(
                name,
                fs::read(&file).with_context(|| {
                    format!("cannot read {}, which is listed under `files` in millrace.toml", file.display())
                })?,
            );
        }
    }
    Ok(files)
}

fn read_folder(folder: &Path, name: &str, only_texts: bool, files: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        let entry = entry?;
        let path = entry.path();
        let Ok(within) = entry.file_name().into_string() else { continue };
        let name = if name.is_empty() { within.clone() } else { format!("{name}/{within}") };
        if path.is_dir() {
            read_folder(&path, &name, only_texts || belongs_to_tools(&within), files)?;
            continue;
        }
        let content = fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
        if path.extension().is_some_and(|end| NATIVE.iter().any(|native| end == *native)) && !is_wasm(&content) {
            eprintln!(
                "warning: {name} is native code, which cannot run in WebAssembly, and was skipped. Its package works \
                 only if the native code is optional"
            );
        } else if !only_texts || std::str::from_utf8(&content).is_ok() {
            files.insert(name, content);
        }
    }
    Ok(())
}

/// Returns whether a file or folder is hidden, or is written by compilers and package managers.
pub(crate) fn belongs_to_tools(name: &str) -> bool {
    name.starts_with('.') || OF_TOOLS.contains(&name)
}

/// Returns whether a file is a Python extension module that was built for WASI.
pub(super) fn is_extension_module(name: &str, content: &[u8]) -> bool {
    Path::new(name).extension().is_some_and(|end| end == "so") && is_wasm(content)
}

pub(super) fn is_wasm(content: &[u8]) -> bool {
    content.starts_with(b"\0asm")
}

/// Writes a temporary file next to the target first, so that nobody reads an incomplete bundle.
pub(crate) fn write(target: &Path, bytes: &[u8]) -> Result<()> {
    let folder = target.parent().context("the path has no parent directory")?;
    fs::create_dir_all(folder)?;
    // By default only its owner can read a temporary file. The umask applies to this mode, as for any new file.
    let mut file = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o666)).tempfile_in(folder)?;
    file.write_all(bytes)?;
    file.persist(target)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_bundle_has_the_permissions_of_any_new_file() {
        let folder = tempfile::tempdir().unwrap();
        let (bundle, usual) = (folder.path().join("app.mrb"), folder.path().join("usual"));
        write(&bundle, b"").unwrap();
        fs::write(&usual, b"").unwrap();
        assert_eq!(fs::metadata(bundle).unwrap().permissions(), fs::metadata(usual).unwrap().permissions());
    }

    #[test]
    fn files_are_found_by_their_paths_except_for_native_code_and_bytecode() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join("tool/__pycache__")).unwrap();
        for path in ["app.py", "tool/table.bin", "tool/fast.so", "tool/__pycache__/a.pyc"] {
            fs::write(folder.path().join(path), b"\xff").unwrap();
        }
        fs::write(folder.path().join("tool/wasi.so"), b"\0asm").unwrap();
        let read = |paths: &[&str]| read(folder.path(), &paths.iter().map(ToString::to_string).collect::<Vec<_>>());
        for paths in [&["./app.py", "tool/"][..], &["."]] {
            assert_eq!(read(paths).unwrap().keys().collect::<Vec<_>>(), ["app.py", "tool/table.bin", "tool/wasi.so"]);
        }
        assert!(read(&["none.py"]).unwrap_err().to_string().contains("none.py"));
    }
}
