//! A compiled program.

use super::component::ComponentProgram;
use super::module::ModuleProgram;
use super::start::{Running, Start};
use crate::error::ComponentError;
use crate::store::StoreData;

/// A compiled and linked WASI program.
pub struct CompiledProgram(Kind);

enum Kind {
    Module(ModuleProgram),
    Component(ComponentProgram),
}

impl CompiledProgram {
    /// Links the machine code of `bytes`. For a core module, that is the code of its wrapper.
    pub(crate) fn link(
        bytes: &[u8],
        code: &wasmtime::component::Component,
        linker: &wasmtime::component::Linker<StoreData>,
    ) -> Result<Self, ComponentError> {
        if wasmparser::Parser::is_core_wasm(bytes) {
            Ok(Self(Kind::Module(ModuleProgram::link(bytes, code)?)))
        } else {
            Ok(Self(Kind::Component(ComponentProgram::link(bytes, code, linker)?)))
        }
    }

    /// Returns whether the program is only a library of functions, with no entry point that could read stdin.
    pub fn is_library(&self) -> bool {
        matches!(&self.0, Kind::Module(module) if module.is_library())
    }

    /// Returns false for a module without `_start`. Its initializer may still be a main function, as in Kotlin.
    pub(super) fn has_main(&self) -> bool {
        !matches!(&self.0, Kind::Module(module) if !module.has_main())
    }

    /// Returns whether the exact exit status is known. A component reports only success or failure.
    pub fn has_exit_statuses(&self) -> bool {
        matches!(self.0, Kind::Module(_))
    }

    /// Returns the names of the exported functions that take numbers and return one number.
    pub fn numeric_exports(&self) -> Vec<&str> {
        match &self.0 {
            Kind::Module(module) => module.numeric_exports(),
            Kind::Component(_) => Vec::new(),
        }
    }

    pub(super) fn start(&self, start: Start<'_>) -> Running {
        match &self.0 {
            Kind::Module(module) => module.start(start),
            Kind::Component(component) => component.start(&start),
        }
    }
}
