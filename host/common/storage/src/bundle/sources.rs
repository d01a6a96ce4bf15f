//! Python and JavaScript applications that are uploaded as source, without `millrace build`.

use super::archive::Archive;
use super::error::BundleError;
use crate::manifest::{ComponentSpec, Manifest, ManifestError, Runtime, Values};

/// The edition of source without a manifest. Raising it would change the behaviour of unchanged source.
const EDITION: u16 = 2027;

/// The bridge's settings, which `sdk/core/src/settings.rs` defines.
const SETTINGS_FILE: &str = ".millrace/settings.json";

/// Tells the runtime that no build has bundled the files or checked their imports.
pub const SOURCE_MARKER: &str = ".millrace/source";

/// The version in the manifest of an upload that has none.
pub(super) const NO_VERSION: &str = "0.0.0";

/// Gives the manifest of a bare component the settings of a new project.
pub(super) fn manifest_for(entry_file: &str, mut manifest: Manifest) -> Manifest {
    manifest.application.edition = Some(EDITION);
    for spec in manifest.components.values_mut() {
        spec.runtime = Runtime::of_source_file(entry_file);
        spec.files.push(entry_file.to_owned());
        spec.values = Some(Values::Exact);
    }
    manifest
}

/// Returns whether a manifest was generated for source that had none. A client may have done that, so its content decides.
pub fn is_generated_for_source(manifest: &Manifest) -> bool {
    let is_source = |spec: &ComponentSpec| spec.runtime.is_some() && spec.sdk_version.is_none();
    manifest.application.version == NO_VERSION
        && manifest.application.edition == Some(EDITION)
        && manifest.components.values().all(is_source)
}

/// Returns the entry file of a zip without a manifest.
pub(super) fn entry_file_of(archive: &Archive<'_>) -> Result<&'static str, BundleError> {
    let exists = |file: &str| archive.files.contains_key(file);
    if exists("app.py") && exists("app.js") {
        return Err(BundleError::TwoLanguages);
    }
    Runtime::all_entry_files().find(|file| exists(file)).ok_or(BundleError::NoManifest)
}

/// Returns whether a file belongs to a package that npm has installed.
fn is_in_node_modules(path: &str) -> bool {
    directories_of(path).any(|name| name == "node_modules")
}

/// Returns whether a file is in a directory that tools create beside the source, such as `.git`.
pub(super) fn is_in_tool_directory(path: &str, runtime: Option<Runtime>) -> bool {
    if runtime != Some(Runtime::Javascript) && is_in_node_modules(path) {
        return true;
    }
    directories_of(path).any(|name| name.starts_with('.') || name == "__pycache__")
}

fn directories_of(path: &str) -> impl Iterator<Item = &str> {
    path.rsplit('/').skip(1)
}

/// Returns the files that a runtime needs besides the source of the component `name`.
pub(super) fn generated_files(
    manifest: &Manifest,
    name: &str,
    spec: &ComponentSpec,
) -> Result<[(String, Vec<u8>); 2], BundleError> {
    if !spec.locales.is_empty() {
        let reason = "locale data comes from Node.js: run `millrace build`, and upload its bundle";
        return Err(ManifestError::invalid(format!("components.{name}.locales"), reason).into());
    }

    let settings = serde_json::json!({
        "edition": manifest.application.edition,
        "hasExactValues": spec.values == Some(Values::Exact),
        "readsFiles": spec.runtime == Some(Runtime::Python),
    });
    Ok([(SETTINGS_FILE.to_owned(), settings.to_string().into_bytes()), (SOURCE_MARKER.to_owned(), b"1".to_vec())])
}
