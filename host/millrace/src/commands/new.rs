//! `millrace new`: creates a project that builds and passes its own test. The SDK and the contract are embedded in this
//! binary and copied into the project, so that it still builds after the binary is replaced.

use std::path::Path;

use anyhow::{Context, Result, bail};
use rust_embed::RustEmbed;

use crate::cli::{Language, New};
use crate::progress::print_lines;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/rust"]
#[include = "Cargo.toml"]
#[include = "README.md"]
#[include = "src/*"]
struct SdkRust;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/rust-macros"]
#[include = "Cargo.toml"]
#[include = "src/*"]
struct SdkRustMacros;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/wit"]
struct Wit;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/javascript"]
#[include = "package.json"]
#[include = "README.md"]
#[include = "*.js"]
#[include = "*.d.ts"]
#[exclude = "test/*"]
#[exclude = "runtime.js"]
struct SdkJavascript;

/// The source from which `millrace build` makes the JavaScript runtime.
#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/javascript"]
#[include = "runtime.js"]
pub(super) struct JavascriptRuntime;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/python"]
#[include = "pyproject.toml"]
#[include = "README.md"]
#[include = "millrace_runtime.py"]
#[include = "millrace/*.py"]
pub(super) struct SdkPython;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/go"]
#[exclude = "*_test.go"]
struct SdkGo;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/c"]
#[exclude = "test/*"]
struct SdkC;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/../../sdk/core/wit"]
pub(super) struct CoreWit;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/rust"]
struct Rust;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/javascript"]
struct Javascript;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/typescript"]
struct Typescript;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/python"]
struct Python;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/go"]
struct Go;

#[derive(RustEmbed)]
#[folder = "$CARGO_MANIFEST_DIR/templates/c"]
struct C;

/// The project's copy of the SDK.
const SDK_FOLDER: &str = ".millrace/sdk";

/// Maximum length of a project's name.
const NAME_LENGTH_MAX: usize = 60;

pub(crate) fn run(options: &New) -> Result<()> {
    check_name(&options.name)?;
    let project = options.into.join(&options.name);
    if project.exists() {
        bail!("{} exists already: choose another name, or another folder with --into", project.display());
    }
    let sdk = project.join(SDK_FOLDER);
    let test = match options.lang {
        Language::Rust => {
            copy::<SdkRust>(&sdk.join("rust"), "")?;
            copy::<SdkRustMacros>(&sdk.join("rust-macros"), "")?;
            copy::<Wit>(&sdk.join("wit"), "")?;
            copy::<Rust>(&project, &options.name)?;
            "cargo test"
        }
        Language::Js => {
            copy::<SdkJavascript>(&sdk.join("javascript"), "")?;
            copy::<Javascript>(&project, &options.name)?;
            "npm install && npm test"
        }
        Language::Ts => {
            copy::<SdkJavascript>(&sdk.join("javascript"), "")?;
            copy::<Typescript>(&project, &options.name)?;
            "npm install && npm test"
        }
        Language::Python => {
            copy::<SdkPython>(&sdk.join("python"), "")?;
            copy::<Python>(&project, &options.name)?;
            "pip install -r requirements.txt && python -m unittest"
        }
        Language::Go => {
            copy::<SdkGo>(&sdk.join("go"), "")?;
            copy::<Go>(&project, &options.name)?;
            "go test"
        }
        Language::C => {
            copy::<SdkC>(&sdk.join("c"), "")?;
            copy::<C>(&project, &options.name)?;
            "make test"
        }
    };
    let project = project.display();
    let name = &options.name;
    print_lines(&format!(
        "Made {project}. Now:\n  cd {project}\n  {test}\n  millrace build    # target/bundles/{name}.mrb"
    ));
    Ok(())
}

/// Validates a project's name, which also names a crate, a bundle and a component.
fn check_name(name: &str) -> Result<()> {
    let letters = name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    let begins = name.starts_with(|c: char| c.is_ascii_lowercase());
    if !letters || !begins || name.ends_with('-') || name.len() > NAME_LENGTH_MAX {
        bail!(
            "\"{name}\" is not a valid project name: use lower-case letters, digits and '-', a letter first, \
             {NAME_LENGTH_MAX} characters at most"
        );
    }
    if ["test", "core", "std", "alloc", "proc-macro", "millrace"].contains(&name) {
        bail!("\"{name}\" is the name of a crate that every project uses: choose another");
    }
    Ok(())
}

/// Writes embedded files, and removes the suffix `.template` from their names. The suffix keeps cargo from treating a
/// template as a project of its own.
pub(super) fn copy<Files: RustEmbed>(folder: &Path, name: &str) -> Result<()> {
    for path in Files::iter() {
        let Some(file) = Files::get(&path) else { continue };
        let target = folder.join(path.strip_suffix(".template").unwrap_or(&path));
        let parent = target.parent().unwrap_or(folder);
        std::fs::create_dir_all(parent).with_context(|| format!("cannot make {}", parent.display()))?;
        let text = String::from_utf8_lossy(&file.data);
        let text = text.replace("{{name}}", name).replace("{{crate}}", &name.replace('-', "_"));
        std::fs::write(&target, text).with_context(|| format!("cannot write {}", target.display()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// Extracts the word count pipeline from a text, from source to sink. Drops white space, names and comment markers.
    fn pipeline(text: &str, nth: usize) -> String {
        let from = text.match_indices("env.from_source").nth(nth).unwrap().0;
        let (found, _) = text[from..].split_once("\"rows\");").unwrap();
        let lines = found.lines().map(|line| line.trim_start_matches("# ").trim());
        lines.filter(|line| !line.starts_with(".name(")).collect()
    }

    /// The SDK's documentation and each new project run this example.
    #[test]
    fn the_first_example_is_the_same_wherever_it_is_shown() {
        let text = |path: &str| std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap();
        let template = pipeline(&text("templates/rust/src/lib.rs.template"), 0);
        assert_eq!(pipeline(&text("../../README.md"), 0), template);
        assert_eq!(pipeline(&text("../../sdk/rust/README.md"), 0), template);
        assert_eq!(pipeline(&text("../../sdk/rust/README.md"), 1), template);
    }
}
