//! Reads the imports and exports of a core module, without validating or compiling it.

use wasmparser::{BinaryReaderError, CompositeInnerType, ExternalKind, Parser, Payload, SubType, TypeRef, ValType};

use super::provided;
use crate::error::ComponentError;
use crate::validate::{features, invalid};

pub(super) const COMMAND_ENTRY: &str = "_start";

/// Initialises a library. Kotlin runs `main` from here.
pub(super) const LIBRARY_ENTRY: &str = "_initialize";

/// Maximum number of types, functions, imports and exports that are read. The validator rejects a module with more.
const ITEMS_MAX: usize = 1_000_000;

const FUNCTION: &str = "function";

#[derive(Default)]
pub(super) struct Outline<'a> {
    /// In the module's order.
    pub imports: Vec<Import<'a>>,
    /// Only the functions.
    pub exports: Vec<Export<'a>>,
    has_start_section: bool,
}

pub(super) struct Import<'a> {
    pub module: &'a str,
    pub name: &'a str,
    kind: &'static str,
    /// Whether the host has a function with this name and signature.
    pub is_provided: bool,
}

pub(super) struct Export<'a> {
    pub name: &'a str,
    is_numeric: bool,
}

impl Import<'_> {
    pub(super) fn full_name(&self) -> String {
        format!("{}.{}", self.module, self.name)
    }
}

impl<'a> Outline<'a> {
    pub(super) fn read(module: &'a [u8]) -> Result<Self, ComponentError> {
        Self::parse(module).map_err(|error| invalid(module, &error))
    }

    fn parse(module: &'a [u8]) -> Result<Self, BinaryReaderError> {
        let mut outline = Self::default();
        let mut signatures: Vec<Option<String>> = Vec::new();
        let mut function_types: Vec<u32> = Vec::new();

        // This rules out compact imports, whose full names could take far more memory than the module.
        let mut parser = Parser::new(0);
        parser.set_features(features());

        for payload in parser.parse_all(module) {
            let signature_at = |index: u32| signatures.get(index as usize).and_then(Option::as_deref);

            match payload? {
                Payload::TypeSection(groups) => {
                    for group in groups {
                        let room = ITEMS_MAX - signatures.len();
                        signatures.extend(group?.types().take(room).map(signature_of));
                    }
                }
                Payload::ImportSection(imports) => {
                    for import in imports.into_imports().take(ITEMS_MAX - outline.imports.len()) {
                        let wasmparser::Import { module, name, ty } = import?;
                        let mut signature = None;
                        if let TypeRef::Func(index) | TypeRef::FuncExact(index) = ty {
                            function_types.push(index);
                            signature = signature_at(index);
                        }

                        let is_provided = signature.is_some() && signature == provided::signature(module, name);
                        outline.imports.push(Import { module, name, kind: kind_of(ty), is_provided });
                    }
                }
                Payload::FunctionSection(functions) => {
                    for index in functions.into_iter().take(ITEMS_MAX.saturating_sub(function_types.len())) {
                        function_types.push(index?);
                    }
                }
                Payload::ExportSection(exports) => {
                    for export in exports.into_iter().take(ITEMS_MAX - outline.exports.len()) {
                        let export = export?;
                        if export.kind == ExternalKind::Func {
                            let signature = function_types.get(export.index as usize).copied().and_then(signature_at);
                            let is_numeric = signature.is_some_and(has_one_result);
                            outline.exports.push(Export { name: export.name, is_numeric });
                        }
                    }
                }
                Payload::StartSection { .. } => outline.has_start_section = true,
                Payload::CodeSectionStart { .. } => break,
                _ => {}
            }
        }
        Ok(outline)
    }

    pub(super) fn has_export(&self, name: &str) -> bool {
        self.exports.iter().any(|export| export.name == name)
    }

    pub(super) fn can_read_stdin(&self) -> bool {
        self.imports.iter().any(|import| import.name == "fd_read")
    }

    /// Returns whether the module has `_start`, or other code that runs at its start and could read stdin.
    pub(super) fn is_command(&self) -> bool {
        let has_initializer = self.has_start_section || self.has_export(LIBRARY_ENTRY);
        self.has_export(COMMAND_ENTRY) || (has_initializer && self.can_read_stdin())
    }

    /// Returns the names of the exported functions that take numbers and return one number.
    pub(super) fn numeric_exports(&self) -> impl Iterator<Item = &'a str> {
        self.exports.iter().filter(|export| export.is_numeric).map(|export| export.name)
    }

    pub(super) fn missing_imports(&self) -> impl Iterator<Item = &Import<'a>> {
        self.imports.iter().filter(|import| !import.is_provided)
    }

    /// Fails if the module has an import for which there can be no stub.
    pub(super) fn check_imports(&self) -> Result<(), ComponentError> {
        match self.imports.iter().find(|import| import.kind != FUNCTION) {
            Some(import) => Err(ComponentError::ProgramImport { kind: import.kind, name: import.full_name() }),
            None => Ok(()),
        }
    }
}

fn kind_of(import: TypeRef) -> &'static str {
    match import {
        TypeRef::Func(_) | TypeRef::FuncExact(_) => FUNCTION,
        TypeRef::Table(_) => "table",
        TypeRef::Memory(_) => "memory",
        TypeRef::Global(_) => "global",
        TypeRef::Tag(_) => "exception tag",
    }
}

/// Writes a type in the notation of [`provided::WASI_FUNCTIONS`]. Returns `None` unless it is a function of numbers.
fn signature_of(declared: &SubType) -> Option<String> {
    let CompositeInnerType::Func(function) = &declared.composite_type.inner else { return None };
    let letter = |value: &ValType| match value {
        ValType::I32 => Some('i'),
        ValType::I64 => Some('I'),
        ValType::F32 => Some('f'),
        ValType::F64 => Some('F'),
        _ => None,
    };

    let parameters = function.params().iter().map(letter);
    parameters.chain([Some('>')]).chain(function.results().iter().map(letter)).collect()
}

fn has_one_result(signature: &str) -> bool {
    matches!(signature.as_bytes(), [.., b'>', _])
}
