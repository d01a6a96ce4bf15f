//! The SDKs and the templates of projects, which are embedded in this binary.

use std::path::Path;

use anyhow::{Context, Result};
use rust_embed::RustEmbed;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/rust"]
#[include = "Cargo.toml"]
#[include = "README.md"]
#[include = "src/*"]
pub(super) struct SdkRust;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/rust-macros"]
#[include = "Cargo.toml"]
#[include = "src/*"]
pub(super) struct SdkRustMacros;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/inspect"]
#[include = "Cargo.toml"]
#[include = "src/*"]
pub(super) struct SdkInspect;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/wit"]
pub(super) struct Wit;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/javascript"]
#[include = "package.json"]
#[include = "README.md"]
#[include = "*.js"]
#[include = "*.d.ts"]
#[exclude = "test/*"]
#[exclude = "runtime*"]
#[exclude = "build/*"]
pub(super) struct SdkJavascript;

/// The source from which `millrace build` makes the JavaScript runtime.
#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/javascript"]
#[include = "*.js"]
#[include = "build/*"]
#[include = "native/*"]
#[exclude = "test*"]
pub(super) struct JavascriptRuntime;

/// The scripts that `millrace build` runs in Node.js.
#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/javascript/build"]
pub(super) struct JavascriptBuild;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/python"]
#[include = "pyproject.toml"]
#[include = "README.md"]
#[include = "millrace/*.py"]
#[include = "millrace/py.typed"]
#[include = "wheels/*.py"]
#[include = "wheels/*.c"]
#[include = "wheels/requirements.txt"]
pub(super) struct SdkPython;

/// The source from which `millrace build` makes the Python runtime.
#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/python"]
#[include = "millrace/*.py"]
#[include = "runtime/*.py"]
pub(super) struct PythonRuntime;

/// The scripts that `millrace build` runs in the user's Python.
#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/python/build"]
#[include = "*.py"]
pub(super) struct PythonBuild;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/go"]
#[exclude = "*_test.go"]
#[exclude = "sdktest/*"]
pub(super) struct SdkGo;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/java"]
#[include = "pom.xml"]
#[include = "README.md"]
#[include = "src/*"]
pub(super) struct SdkJava;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/c"]
#[exclude = "test/*"]
pub(super) struct SdkC;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/core/wit"]
pub(super) struct CoreWit;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/rust"]
pub(super) struct Rust;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/javascript"]
pub(super) struct Javascript;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/typescript"]
pub(super) struct Typescript;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/python"]
pub(super) struct Python;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/go"]
pub(super) struct Go;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/java"]
pub(super) struct Java;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/c"]
pub(super) struct C;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/sql"]
pub(super) struct Sql;

/// Writes embedded files, and removes the suffix `.template` from their names. The suffix keeps cargo from treating a
/// template as a project of its own.
pub(super) fn copy<Files: RustEmbed>(folder: &Path, name: &str) -> Result<()> {
    for path in Files::iter() {
        let Some(file) = Files::get(&path) else { continue };
        let target = folder.join(path.strip_suffix(".template").unwrap_or(&path));
        let parent = target.parent().unwrap_or(folder);
        std::fs::create_dir_all(parent).with_context(|| format!("cannot create {}", parent.display()))?;
        let text = String::from_utf8_lossy(&file.data);
        let text = text.replace("{{name}}", name).replace("{{crate}}", &name.replace('-', "_"));
        std::fs::write(&target, text).with_context(|| format!("cannot write {}", target.display()))?;
    }
    Ok(())
}
