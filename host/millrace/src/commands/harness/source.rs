//! Tests of an `app.py` or `app.js` that has no project around it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use millrace_core::settings::{self, Settings};
use millrace_sandbox::{add_files, split_files};
use millrace_storage::{Runtime, write_bundle};

use crate::commands::build::{ForTest, files};
use crate::commands::uploading::pack;

/// Returns the application's source file in a folder.
pub(super) fn find(folder: &Path) -> Option<PathBuf> {
    Runtime::all_entry_files().map(|name| folder.join(name)).find(|file| file.is_file())
}

/// Returns a bundle for a test, with a source file and the files beside it.
pub(super) fn bundle(source: &Path, test: &ForTest) -> Result<Vec<u8>> {
    let (bundle, _) = pack(source, &siblings(source)?)?;
    let settings = Settings {
        has_exact_values: test.has_exact_values,
        edition: test.edition,
        reads_files: Runtime::of_source_file(&source.to_string_lossy()) == Some(Runtime::Python),
        test: Some(test.test.clone()),
    };

    let mut components = BTreeMap::new();
    for (name, component) in bundle.components {
        let (code, files) = split_files(&component.bytes)?;
        let mut files: BTreeMap<_, _> = files.into_iter().map(|(path, content)| (path, content.to_vec())).collect();
        files.insert(settings::FILE.to_owned(), serde_json::to_vec(&settings)?);

        let mut bytes = code.to_vec();
        add_files(&mut bytes, &files)?;
        components.insert(name, bytes.into());
    }
    Ok(write_bundle(&bundle.manifest, &components)?)
}

fn siblings(source: &Path) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(source.with_file_name(""))? {
        let entry = entry?;
        if entry.path() != source && !files::belongs_to_tools(&entry.file_name().to_string_lossy()) {
            paths.push(entry.path());
        }
    }
    Ok(paths)
}
