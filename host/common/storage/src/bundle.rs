//! Bundles: a zip of `millrace.toml` and components, or one bare component. A WASI program counts as a component.
//!
//! A source file, or a zip of them, is read as a hand-made bundle whose component has files but no code.

mod archive;
mod error;
mod files;
mod limits;
mod sources;
mod wasm;
mod write;

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_types::Digest;

use crate::digest_of;
use crate::manifest::{Application, ComponentSpec, Manifest, Runtime, is_component_name};
pub use archive::unpacked_bytes;
use archive::{Archive, is_zip};
pub use error::BundleError;
pub use files::{ComponentFiles, normalize_path, select_paths};
pub use limits::BundleLimits;
pub use sources::{SOURCE_MARKER, is_generated_for_source};
pub use wasm::EMPTY_COMPONENT;
use wasm::Preamble;
pub use write::write_bundle;

/// Name of the manifest's file in a bundle.
pub const MANIFEST_FILE: &str = "millrace.toml";

/// A component of a bundle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Component {
    /// The SHA-256 of its bytes.
    pub digest: Digest,
    pub bytes: Bytes,
}

impl Component {
    /// Hashes the bytes.
    pub fn new(bytes: Bytes) -> Self {
        Self { digest: digest_of(&bytes), bytes }
    }

    fn empty() -> Self {
        Self::new(Bytes::from_static(EMPTY_COMPONENT))
    }
}

/// A parsed bundle.
#[derive(Debug, Clone, PartialEq)]
pub struct Bundle {
    pub manifest: Manifest,
    /// Its components, by their names in the manifest.
    pub components: BTreeMap<String, Component>,
    /// The SHA-256 of `bytes`.
    pub digest: Digest,
    /// The zip, or the bare component.
    pub bytes: Bytes,
    /// Set if the zip is not laid out as [`write_bundle`] does it. It has to be repacked before it is stored.
    pub hand_made: Option<HandMade>,
}

/// What a hand-made zip holds besides its manifest and components.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HandMade {
    /// The files that the manifest lists, by component.
    pub files: BTreeMap<String, ComponentFiles>,
    /// The paths of the hidden files that Finder or Explorer has added.
    pub skipped: Vec<String>,
}

/// Reads an untrusted bundle. Without a manifest, the application is named after `file_name`. Do not call this on an
/// async worker thread: it hashes and inflates the content.
///
/// # Errors
/// If the bundle is invalid. The error names the problem, its location and the remedy.
pub fn read_bundle(bytes: Bytes, file_name: &str, limits: &BundleLimits) -> Result<Bundle, BundleError> {
    let (manifest, archive) = open(&bytes, file_name, limits)?;
    let Some(mut archive) = archive else {
        if Preamble::of(&bytes).is_none() {
            return read_source_file(manifest, bytes);
        }

        let digest = digest_of(&bytes);
        let component = Component { digest, bytes: bytes.clone() };
        let components = manifest.components.keys().map(|name| (name.clone(), component.clone())).collect();
        return Ok(Bundle { manifest, components, digest, bytes, hand_made: None });
    };

    let mut components = BTreeMap::new();
    for (name, spec) in &manifest.components {
        if files::has_source(&archive, spec) {
            components.insert(name.clone(), Component::empty());
            continue;
        }

        let missing = || BundleError::MissingComponent { component: name.clone(), path: spec.path.clone() };
        let bytes = Bytes::from(archive.read(&spec.path)?.ok_or_else(missing)?);
        check_is_wasm(&spec.path, &bytes)?;
        components.insert(name.clone(), Component::new(bytes));
    }

    let files = files::read_listed(&mut archive, &manifest, limits)?;
    let is_hand_made = !files.is_empty() || !archive.skipped.is_empty() || archive.has_adjusted_paths;
    let hand_made = is_hand_made.then_some(HandMade { files, skipped: archive.skipped });
    Ok(Bundle { manifest, components, digest: digest_of(&bytes), bytes, hand_made })
}

/// Makes a single file the entry file of the manifest's only component.
fn read_source_file(manifest: Manifest, bytes: Bytes) -> Result<Bundle, BundleError> {
    let mut components = BTreeMap::new();
    let mut hand_made = HandMade::default();
    for (name, spec) in &manifest.components {
        let mut files = ComponentFiles::from(sources::generated_files(&manifest, name, spec)?);
        files.extend(spec.files.iter().map(|entry_file| (entry_file.clone(), bytes.to_vec())));
        hand_made.files.insert(name.clone(), files);
        components.insert(name.clone(), Component::empty());
    }
    Ok(Bundle { manifest, components, digest: digest_of(&bytes), bytes, hand_made: Some(hand_made) })
}

/// Returns a digest of a bundle's manifest and components. It does not depend on how or when they were packed.
///
/// # Errors
/// As [`read_bundle`].
pub fn content_digest(bytes: &[u8], file_name: &str, limits: &BundleLimits) -> Result<Digest, BundleError> {
    let (manifest, Some(mut archive)) = open(bytes, file_name, limits)? else { return Ok(digest_of(bytes)) };
    let mut digests = Vec::new();
    for path in manifest.components.values().map(|spec| spec.path.as_str()).chain([MANIFEST_FILE]) {
        digests.extend(digest_of(&archive.read(path)?.unwrap_or_default()).as_bytes());
    }
    Ok(digest_of(&digests))
}

/// Reads a bundle's manifest without its components.
///
/// # Errors
/// As [`read_bundle`].
pub fn read_manifest(bytes: &[u8], file_name: &str, limits: &BundleLimits) -> Result<Manifest, BundleError> {
    open(bytes, file_name, limits).map(|(manifest, _)| manifest)
}

/// Reads a bundle's manifest. There is no archive if the bundle is a bare component or a source file.
fn open<'a>(
    bytes: &'a [u8],
    file_name: &str,
    limits: &'a BundleLimits,
) -> Result<(Manifest, Option<Archive<'a>>), BundleError> {
    if bytes.len() as u64 > limits.bundle_bytes_max {
        let actual = bytes.len() as u64;
        return Err(BundleError::BundleTooLarge { actual, limit: limits.bundle_bytes_max });
    }
    if Preamble::of(bytes).is_some() {
        check_is_wasm(file_name, bytes)?;
        return Ok((manifest_of_bare(file_name), None));
    }

    // A stored source file is a zip that has kept its name.
    if !is_zip(bytes)
        && let Some(entry_file) = Runtime::entry_file_for(file_name)
    {
        return Ok((manifest_of_source(file_name, entry_file), None));
    }

    let mut archive = Archive::open(bytes, limits)?;
    let manifest = match archive.read(MANIFEST_FILE)? {
        Some(text) => Manifest::parse(&text)?,
        None => manifest_of_source(file_name, sources::entry_file_of(&archive)?),
    };
    Ok((manifest, Some(archive)))
}

fn check_is_wasm(path: &str, bytes: &[u8]) -> Result<(), BundleError> {
    let path = path.to_owned();
    match Preamble::of(bytes) {
        Some(Preamble::Component | Preamble::CoreModule) => Ok(()),
        Some(Preamble::Other) => Err(BundleError::UnknownWasm { path }),
        None => Err(BundleError::NotWasm { path }),
    }
}

fn manifest_of_source(file_name: &str, entry_file: &str) -> Manifest {
    let stem = file_name.rsplit_once('.').map_or(file_name, |(stem, _)| stem);
    sources::manifest_for(entry_file, manifest_of_bare(stem))
}

/// Returns the manifest of a bundle that is one component, named after its file.
fn manifest_of_bare(file_name: &str) -> Manifest {
    let stem = file_name.rsplit(['/', '\\']).next().unwrap_or_default();
    let stem = stem.strip_suffix(".wasm").unwrap_or(stem);
    let mut name: String =
        stem.chars().map(|c| if is_component_name(&c.to_string()) { c } else { '_' }).take(60).collect();
    if name.is_empty() {
        "component".clone_into(&mut name);
    }
    let spec = ComponentSpec { path: format!("{name}.wasm"), ..ComponentSpec::default() };
    Manifest {
        application: Application {
            name: name.clone(),
            version: sources::NO_VERSION.to_owned(),
            edition: None,
            entry: Some(name.clone()),
            parallelism: None,
        },
        components: BTreeMap::from([(name, spec)]),
        capabilities: Default::default(),
        graph: None,
    }
}
