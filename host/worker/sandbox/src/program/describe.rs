//! Describes a WASI program to its user, without compiling it.

use std::collections::BTreeSet;

use wasmparser::Parser;

use super::detect::RUN_INTERFACE;
use super::outline::{Import, Outline};
use super::provided;
use crate::error::ComponentError;
use crate::files::read_files;
use crate::inspect::{check_header, top_level_names};

/// Maximum number of imports that a warning names.
const LISTED_IMPORTS_MAX: usize = 200;

/// How much of an import's name a warning shows, in characters.
const LISTED_NAME_CHARS_MAX: usize = 200;

/// What a WASI program offers and needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProgramInfo {
    /// Whether it is a component, as opposed to a core module.
    pub is_component: bool,
    /// Whether it has an entry point, as opposed to being only a library.
    pub is_command: bool,
    /// The exported functions that SQL can call.
    pub numeric_exports: Vec<String>,
    /// The functions of a module, or the interfaces of a component, that the host lacks. Sorted.
    pub missing_imports: Vec<String>,
    /// The name and the size in bytes of each attached file.
    pub files: Vec<(String, u64)>,
}

impl ProgramInfo {
    /// Returns what the user should know before running the program.
    pub fn warnings(&self) -> Vec<String> {
        if self.missing_imports.is_empty() {
            return Vec::new();
        }

        let listed = self.missing_imports.iter().take(LISTED_IMPORTS_MAX);
        let mut names: Vec<String> = listed.map(|name| format!("`{name:.LISTED_NAME_CHARS_MAX$}`")).collect();
        if self.missing_imports.len() > LISTED_IMPORTS_MAX {
            names.push(format!("and {} more", self.missing_imports.len() - LISTED_IMPORTS_MAX));
        }

        let names = names.join(", ");
        vec![format!("the program has imports that Millrace does not provide, and fails if it calls one: {names}")]
    }
}

/// Describes a core module or a `wasi:cli` component. Does not validate it.
///
/// # Errors
/// If its imports, exports or files cannot be read.
pub fn describe_program(bytes: &[u8]) -> Result<ProgramInfo, ComponentError> {
    let files = read_files(bytes)?.into_iter().map(|(name, content)| (name.to_owned(), content.len() as u64)).collect();

    if Parser::is_core_wasm(bytes) {
        let outline = Outline::read(bytes)?;
        return Ok(ProgramInfo {
            is_component: false,
            is_command: outline.is_command(),
            numeric_exports: outline.numeric_exports().map(str::to_owned).collect(),
            missing_imports: distinct(outline.missing_imports().map(Import::full_name)),
            files,
        });
    }

    check_header(bytes)?;
    let names = top_level_names(bytes)?;
    Ok(ProgramInfo {
        is_component: true,
        is_command: names.exports.iter().any(|name| name.starts_with(RUN_INTERFACE)),
        numeric_exports: Vec::new(),
        missing_imports: distinct(names.imports.into_iter().filter(|name| provided::interface(name).is_none())),
        files,
    })
}

fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    names.collect::<BTreeSet<_>>().into_iter().collect()
}
