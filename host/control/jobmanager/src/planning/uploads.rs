//! Turns an upload into the bundle that is stored, and checks its components without compiling them.
//!
//! Invariants:
//! - A stored bundle is a bare component, or a zip of only a manifest and components. Files are inside their components, so
//!   nothing after the upload depends on how they arrived.
//! - An upload that has this form already is stored unchanged. For any other, the result depends only on names and contents.
//!   Only thin components change afterwards, when they are bound to a runtime.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_sandbox::{
    ComponentError, add_files, check_entry_point, describe_program, is_program, is_thin, split_files,
};
use millrace_storage::{
    Application, Bundle, BundleError, BundleLimits, Component, ComponentFiles, ComponentSpec, HandMade, MANIFEST_FILE,
    Manifest, SOURCE_MARKER, digest_of, normalize_path, read_bundle, select_paths, write_bundle,
};
use millrace_types::{Failure, Warning, WarningCode};

use crate::error::DispatcherError;

/// What a user has sent.
#[derive(Debug)]
pub struct BundleUpload {
    pub file_name: String,
    /// A zip, a component, a WASI program or a source file.
    pub bytes: Bytes,
    /// Further files for the entry component, with their paths.
    pub attached: Vec<(String, Bytes)>,
}

impl BundleUpload {
    /// Creates an upload without further files.
    pub fn new(file_name: &str, bytes: Bytes) -> Self {
        Self { file_name: file_name.to_owned(), bytes, attached: Vec::new() }
    }

    /// Returns the bundle to store, and warnings about its files. This is CPU-bound.
    pub fn into_bundle(self, limits: &BundleLimits) -> Result<(Bundle, Vec<Warning>), DispatcherError> {
        let mut bundle = read_bundle(self.bytes, &self.file_name, limits).map_err(|error| rejected(&error))?;
        let is_bare = bundle.components.values().any(|component| component.digest == bundle.digest);
        let needs_repacking = bundle.hand_made.is_some() || !self.attached.is_empty();
        let HandMade { mut files, skipped } = bundle.hand_made.take().unwrap_or_default();

        let mut warnings = Vec::new();
        if let Some(path) = skipped.first() {
            let text = format!("hidden files of Finder or Explorer were left out, such as {path:?}");
            warnings.push(WarningCode::UploadedFiles.warning(text));
        }

        for (path, content) in self.attached {
            if path == MANIFEST_FILE {
                warnings.push(WarningCode::UploadedFiles.warning(format!(
                    "{MANIFEST_FILE} was attached as an ordinary file: to use it as the manifest, upload a zip that \
                     contains it"
                )));
            }
            let receiver = receiver_of_attachments(&bundle.manifest)?;
            insert_file(files.entry(receiver.clone()).or_default(), &path, content.into())?;
        }

        for ((name, component), spec) in bundle.components.iter_mut().zip(bundle.manifest.components.values()) {
            let files = files.remove(name).unwrap_or_default();
            warnings.extend(missing_file_warning(spec, component, &files));
            if files.contains_key(SOURCE_MARKER) {
                let text = older_defaults_warning(&bundle.manifest.application, name, spec);
                warnings.extend(text.map(|text| WarningCode::ManifestDefaults.warning(text)));
            }
            if !files.is_empty() {
                *component = embed(name, component, files, limits)?;
            }
        }

        if needs_repacking {
            repack(&mut bundle, is_bare, limits).map_err(|error| rejected(&error))?;
        }
        Ok((bundle, warnings))
    }
}

/// Rejects a bundle with a component that nothing can call. Returns warnings about its WASI programs. This is CPU-bound.
pub fn inspect_components(bundle: &Bundle) -> Result<Vec<Warning>, Failure> {
    let mut warnings = Vec::new();
    for (name, component) in &bundle.components {
        if is_thin(&component.bytes) {
            continue;
        }
        check_entry_point(&component.bytes).map_err(|error| in_component(name, error))?;

        // The compiler explains best what is wrong with a damaged module.
        if is_program(&component.bytes)
            && let Ok(program) = describe_program(&component.bytes)
        {
            warnings.extend(
                program.warnings().iter().map(|text| WarningCode::ProgramImports.warning(format!("{name}: {text}"))),
            );
        }
    }
    Ok(warnings)
}

/// Returns whether a bundle has source that was uploaded without a build.
pub(crate) fn has_source(bundle: &Bundle) -> bool {
    let mut files = bundle.components.values().filter_map(|component| split_files(&component.bytes).ok());
    files.any(|(_, files)| files.contains_key(SOURCE_MARKER))
}

/// Adds a component's name to its error.
pub(crate) fn in_component(name: &str, error: ComponentError) -> Failure {
    let mut failure = Failure::from(error);
    failure.message = format!("the component \"{name}\": {}", failure.message);
    failure
}

pub(super) fn rejected(error: &BundleError) -> DispatcherError {
    DispatcherError::Bundle { code: error.code(), text: error.to_string() }
}

fn receiver_of_attachments(manifest: &Manifest) -> Result<&String, DispatcherError> {
    let only_component = manifest.components.keys().next().filter(|_| manifest.components.len() == 1);
    manifest.application.entry.as_ref().or(only_component).ok_or_else(|| {
        DispatcherError::Invalid(format!(
            "the bundle has no entry component to attach files to: list them under a component's `files` in \
             {MANIFEST_FILE}, and put them into the bundle"
        ))
    })
}

fn insert_file(files: &mut ComponentFiles, stated_path: &str, content: Vec<u8>) -> Result<(), DispatcherError> {
    let path = normalize_path(stated_path);
    if path.is_empty() || path.split('/').any(|part| part == "..") {
        return Err(DispatcherError::Invalid(format!(
            "a file cannot be attached as {stated_path:?}: give it a name such as prices.csv or lib/util.py, without \"..\""
        )));
    }

    if files.insert(path.clone(), content).is_some() {
        return Err(DispatcherError::Invalid(format!("two files would both be /{path}: rename or remove one of them")));
    }
    Ok(())
}

/// Reports the first entry of the manifest's `files` that the upload lacks.
fn missing_file_warning(spec: &ComponentSpec, component: &Component, files: &ComponentFiles) -> Option<Warning> {
    let missing = spec.files.iter().find(|listed| select_paths(files, &normalize_path(listed)).next().is_none())?;

    // `millrace build` has put the listed files, or what it made of them, into the component.
    let (_, embedded) = split_files(&component.bytes).ok()?;
    if spec.runtime.is_some() || !embedded.is_empty() {
        return None;
    }
    let text = format!("{MANIFEST_FILE} lists {missing:?} for {}, but the upload has no such file", spec.path);
    Some(WarningCode::UploadedFiles.warning(text))
}

/// Reports the settings that source has without a manifest, and loses if its manifest omits them. The manifest's defaults
/// cannot change, because stored state depends on them.
fn older_defaults_warning(application: &Application, name: &str, spec: &ComponentSpec) -> Option<String> {
    let mut omitted = Vec::new();
    if spec.values.is_none() {
        omitted.push(format!(
            "`values = \"exact\"` under [components.{name}], or else dates, tuples and bytes in records and state become \
             plain JSON"
        ));
    }
    if application.edition.is_none() {
        omitted.push(
            "`edition = 2027` under [application], or else each function gets its own copy of a record".to_owned(),
        );
    }

    if omitted.is_empty() {
        return None;
    }
    Some(format!("{MANIFEST_FILE} has other defaults than source without a manifest. Add {}", omitted.join(". Add ")))
}

/// Returns a component that has `files` besides those that it had before. They replace any with the same path.
fn embed(
    name: &str,
    component: &Component,
    mut files: ComponentFiles,
    limits: &BundleLimits,
) -> Result<Component, DispatcherError> {
    let (code, embedded) = split_files(&component.bytes).map_err(|error| in_component(name, error))?;
    for (path, content) in embedded {
        files.entry(path).or_insert_with(|| content.into());
    }

    if let Some(path) = files.keys().find(|path| select_paths(&files, path).any(|other| other != *path)) {
        return Err(DispatcherError::Invalid(format!("/{path} would be both a file and a directory: rename one")));
    }

    let mut bytes = code.to_vec();
    add_files(&mut bytes, &files).map_err(|error| in_component(name, error))?;
    if bytes.len() as u64 > limits.entry_bytes_max {
        return Err(rejected(&BundleError::ComponentTooLarge {
            component: name.to_owned(),
            limit: limits.entry_bytes_max,
        }));
    }
    Ok(Component::new(bytes.into()))
}

/// Makes a bundle's bytes match its components.
pub(super) fn repack(bundle: &mut Bundle, is_bare: bool, limits: &BundleLimits) -> Result<(), BundleError> {
    if is_bare && let Some(component) = bundle.components.values().next() {
        bundle.bytes = component.bytes.clone();
        bundle.digest = component.digest;
        return Ok(());
    }

    let components: BTreeMap<_, _> =
        bundle.components.iter().map(|(name, component)| (name.clone(), component.bytes.clone())).collect();
    bundle.bytes = write_bundle(&bundle.manifest, &components)?.into();
    bundle.digest = digest_of(&bundle.bytes);

    // Components that share a file each have a copy of it now.
    let size_bytes = bundle.bytes.len() as u64;
    if size_bytes > limits.bundle_bytes_max {
        return Err(BundleError::BundleTooLarge { actual: size_bytes, limit: limits.bundle_bytes_max });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const MODULE: Bytes = Bytes::from_static(b"\0asm\x01\0\0\0");

    fn upload(bytes: Bytes, paths: &[&str]) -> Result<(Bundle, Vec<Warning>), DispatcherError> {
        let attached = paths.iter().map(|path| ((*path).to_owned(), Bytes::from(vec![0; 100]))).collect();
        let limits = BundleLimits { entry_bytes_max: 300, ..BundleLimits::default() };
        BundleUpload { attached, ..BundleUpload::new("app.wasm", bytes) }.into_bundle(&limits)
    }

    #[test]
    fn the_same_files_give_the_same_bundle_however_they_arrive() {
        let (together, _) = upload(MODULE, &["a", "lib/b"]).unwrap();
        let (partial, _) = upload(MODULE, &["lib/b"]).unwrap();

        assert_ne!(partial.digest, together.digest);
        assert_eq!(upload(MODULE, &["/lib/b", "./a"]).unwrap().0, together);
        assert_eq!(upload(partial.bytes, &["a"]).unwrap().0, together);
        assert_eq!(upload(together.bytes.clone(), &[]).unwrap().0, together);
    }

    #[test]
    fn files_that_cannot_be_attached_are_rejected() {
        let cases: [(&[&str], &str); 5] = [
            (&["a", "./a"], "both be /a"),
            (&["lib", "lib/b"], "both a file and a directory"),
            (&["../a"], "cannot be attached"),
            (&[""], "cannot be attached"),
            (&["a", "b", "c"], "rest.upload.size-max"),
        ];
        for (paths, expected) in cases {
            let error = upload(MODULE, paths).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn a_manifest_for_source_causes_a_warning_until_it_states_the_edition_and_the_values() {
        let warning = |application: &str, component: &str| {
            let text = format!(
                "application = {{ name = 'app', version = '1', entry = 'app'{application} }}\n\
                 components.app = {{ path = 'app.wasm', runtime = 'python', files = ['app.py']{component} }}"
            );
            let manifest = Manifest::parse(&text).unwrap();
            older_defaults_warning(&manifest.application, "app", &manifest.components["app"]).unwrap_or_default()
        };

        assert!(warning("", "").contains("`values = ") && warning("", "").contains("`edition = "));
        assert!(!warning(", edition = 2026", "").contains("`edition = "));
        assert_eq!(warning(", edition = 2026", ", values = 'json'"), "");
        assert!(BundleUpload::new("app.py", "".into()).into_bundle(&BundleLimits::default()).unwrap().1.is_empty());
    }

    #[test]
    fn a_listed_file_causes_a_warning_until_it_is_supplied() {
        let manifest = "application = { name = 'app', version = '1', entry = 'app' }\n\
                        components.app = { path = 'app.wasm', files = ['lib'] }";
        let components = BTreeMap::from([("app".to_owned(), MODULE)]);
        let zip = Bytes::from(write_bundle(&Manifest::parse(manifest).unwrap(), &components).unwrap());

        let (unchanged, warnings) = upload(zip.clone(), &[]).unwrap();
        assert_eq!(unchanged.bytes, zip);
        assert!(warnings[0].text.contains("lists \"lib\""), "{warnings:?}");

        let (complete, warnings) = upload(zip, &["lib/b"]).unwrap();
        assert!(warnings.is_empty(), "{warnings:?}");
        assert_eq!(upload(complete.bytes.clone(), &[]).unwrap(), (complete, warnings));
    }
}
