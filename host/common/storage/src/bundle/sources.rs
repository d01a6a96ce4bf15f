//! Python and JavaScript applications that are uploaded as source, without `millrace build`.

use super::archive::Archive;
use super::error::BundleError;
use crate::manifest::{ComponentSpec, Manifest, ManifestError, Runtime, Values};

/// The edition of source without a manifest. Raising it would change the behaviour of unchanged source.
const EDITION: u16 = 2027;

/// The bridge's settings, which `sdk/core/src/settings.rs` defines.
const SETTINGS_FILE: &str = ".millrace/settings.json";

/// Tells the runtime that no build has bundled the files or checked their imports.
const SOURCE_MARKER: &str = ".millrace/source";

/// Gives the manifest of a bare component the settings of a new project.
pub(super) fn manifest_for(runtime: Runtime, mut manifest: Manifest) -> Manifest {
    manifest.application.edition = Some(EDITION);
    for spec in manifest.components.values_mut() {
        spec.runtime = Some(runtime);
        spec.files.extend(runtime.entry_file().map(str::to_owned));
        spec.values = Some(Values::Exact);
    }
    manifest
}

/// Returns the language of a zip without a manifest.
pub(super) fn language_of(archive: &Archive<'_>) -> Result<Runtime, BundleError> {
    let has_entry = |runtime: &Runtime| runtime.entry_file().is_some_and(|file| archive.files.contains_key(file));
    let found: Vec<_> = Runtime::INTERPRETERS.into_iter().filter(has_entry).collect();
    match found[..] {
        [] => Err(BundleError::NoManifest),
        [runtime] => Ok(runtime),
        _ => Err(BundleError::TwoLanguages),
    }
}

/// Returns whether a file is in a directory that tools create beside the source, such as `.git`.
pub(super) fn is_in_tool_directory(path: &str) -> bool {
    let mut directories = path.rsplit('/').skip(1);
    directories.any(|name| name.starts_with('.') || matches!(name, "__pycache__" | "node_modules"))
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
