//! Finds the files that a manifest's `files` lists among the entries of a zip.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::Archive;
use super::sources::{generated_files, is_in_tool_directory};
use super::{BundleError, BundleLimits, MANIFEST_FILE};
use crate::manifest::{ComponentSpec, Manifest, Runtime};

/// The contents of files, by the paths under which a component reads them.
pub type ComponentFiles = BTreeMap<String, Vec<u8>>;

/// Removes the empty parts and the `.` parts of a path.
pub fn normalize_path(path: &str) -> String {
    path.split('/').filter(|part| !matches!(*part, "" | ".")).collect::<Vec<_>>().join("/")
}

/// Returns the paths that equal a normalized `path` or are below it. The empty path selects all.
pub fn select_paths<'a, T>(
    files: &'a BTreeMap<String, T>,
    path: &str,
) -> impl Iterator<Item = &'a String> + use<'a, T> {
    let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
    let below = files.range(prefix.clone()..).take_while(move |(found, _)| found.starts_with(&prefix));
    files.get_key_value(path).into_iter().chain(below).map(|(found, _)| found)
}

/// Returns whether a zip has a component's source instead of its Wasm.
pub(super) fn has_source(archive: &Archive<'_>, spec: &ComponentSpec) -> bool {
    let folder = spec.folder.as_deref().unwrap_or_default();
    let exists = |entry_file: &&str| archive.files.contains_key(&normalize_path(&format!("{folder}/{entry_file}")));

    let entry_files = spec.runtime.map(Runtime::entry_files).unwrap_or_default();
    !archive.files.contains_key(&spec.path) && entry_files.iter().any(exists)
}

/// Reads the listed files, by component. A bundle from `millrace build` has none, because its components contain them.
pub(super) fn read_listed(
    archive: &mut Archive<'_>,
    manifest: &Manifest,
    limits: &BundleLimits,
) -> Result<BTreeMap<String, ComponentFiles>, BundleError> {
    let code: BTreeSet<&str> = manifest.components.values().map(|spec| spec.path.as_str()).collect();
    let is_data = |path: &&String| *path != MANIFEST_FILE && !code.contains(path.as_str());

    let mut files = BTreeMap::<String, ComponentFiles>::new();
    let mut from_source = BTreeSet::new();
    let mut selected = Vec::new();
    for (component, spec) in &manifest.components {
        let folder = normalize_path(spec.folder.as_deref().unwrap_or_default());
        if folder.len() > limits.path_bytes_max {
            continue;
        }

        let mut wanted: Vec<&str> = spec.files.iter().map(String::as_str).collect();
        if has_source(archive, spec) {
            // No build has followed the imports, so the application may need any file of its folder.
            wanted = vec!["."];
            from_source.insert(component);
            files.insert(component.clone(), generated_files(manifest, component, spec)?.into());
        }

        for listed in wanted {
            let listed = normalize_path(&format!("{folder}/{listed}"));
            for path in select_paths(&archive.files, &listed).filter(is_data) {
                selected.push((component, normalize_path(&path[folder.len()..]), path.clone()));
            }
            // A manifest can list the same folder many times.
            if selected.len() > limits.entries_max {
                return Err(BundleError::TooManyEntries { actual: selected.len(), limit: limits.entries_max });
            }
        }
    }

    let used: BTreeSet<&String> = selected.iter().map(|(_, _, path)| path).collect();
    if let Some(path) = archive.files.keys().filter(is_data).find(|path| !used.contains(path)) {
        return Err(BundleError::UnknownFile { path: path.clone() });
    }

    for (component, name, path) in BTreeSet::from_iter(selected) {
        let runtime = manifest.components.get(component).and_then(|spec| spec.runtime);
        if from_source.contains(component) && is_in_tool_directory(&name, runtime) {
            continue;
        }
        let content = archive.read(&path)?.unwrap_or_default();
        files.entry(component.clone()).or_default().insert(name, content);
    }
    Ok(files)
}
