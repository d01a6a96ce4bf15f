//! Writes bundles: the same input gives the same bytes, on every machine.

use std::collections::BTreeMap;
use std::io::{Cursor, Write};

use bytes::Bytes;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, System, ZipWriter};

use super::archive::Archive;
use super::{BundleError, BundleLimits, MANIFEST_FILE, check_is_wasm};
use crate::manifest::Manifest;

/// The deflate level. It is fixed so that bundles are reproducible.
const COMPRESSION_LEVEL: i64 = 6;

/// Everybody may read, nobody may execute.
const PERMISSIONS: u32 = 0o644;

/// Builds a bundle from a manifest and the components that it names. The manifest comes first, then the components in
/// the order of their paths; time stamps, permissions and compression are fixed.
///
/// # Errors
/// [`BundleError::MissingComponent`], [`BundleError::UnknownComponent`], [`BundleError::NotWasm`] and the like, or
/// an error in the manifest.
pub fn write_bundle(manifest: &Manifest, components: &BTreeMap<String, Bytes>) -> Result<Vec<u8>, BundleError> {
    let text = manifest.to_toml()?;
    if let Some(component) = components.keys().find(|name| !manifest.components.contains_key(*name)) {
        return Err(BundleError::UnknownComponent { component: component.clone() });
    }
    let mut files = BTreeMap::new();
    for (name, spec) in &manifest.components {
        let missing = || BundleError::MissingComponent { component: name.clone(), path: spec.path.clone() };
        let bytes = components.get(name).ok_or_else(missing)?;
        check_is_wasm(&spec.path, bytes)?;
        files.insert(spec.path.as_str(), bytes.as_ref());
    }
    let files: Vec<_> = std::iter::once((MANIFEST_FILE, text.as_bytes())).chain(files).collect();
    let write = |method| {
        write_zip(&files, method).map_err(|cause| BundleError::BrokenZip(format!("it cannot be written: {cause}")))
    };

    let deflated = write(CompressionMethod::Deflated)?;
    // Very repetitive data would be rejected as a zip bomb.
    if Archive::open(&deflated, &BundleLimits::highest())?.exceeds_ratio() {
        return write(CompressionMethod::Stored);
    }
    Ok(deflated)
}

fn write_zip(files: &[(&str, &[u8])], method: CompressionMethod) -> zip::result::ZipResult<Vec<u8>> {
    let options = SimpleFileOptions::default()
        .compression_method(method)
        .compression_level((method == CompressionMethod::Deflated).then_some(COMPRESSION_LEVEL))
        // The earliest time that a zip can state.
        .last_modified_time(DateTime::default())
        .system(System::Unix)
        .unix_permissions(PERMISSIONS);
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for &(path, content) in files {
        zip.start_file(path, options)?;
        zip.write_all(content)?;
    }
    Ok(zip.finish()?.into_inner())
}
