//! Carries a core module through the rewriter, the compiler and the cache, which all work on components.

use std::collections::HashSet;

use wasm_encoder::{ComponentExportKind, ComponentExportSection, ComponentSectionId, Encode, RawSection, SectionId};
use wasmparser::{BinaryReader, BinaryReaderError, Parser, TypeRef};
use wasmtime::component::{Component, Linker};
use wasmtime::{Module, Store};

/// The name under which the wrapper exports the module.
const EXPORT: &str = "program";

/// A module may import a name twice, as Go's do, but not inside a component. This mark and a number set the copies apart.
const COPY_MARK: &str = "#copy-";

/// Returns a component that only exports a valid module.
pub(crate) fn wrap(module: &[u8]) -> Result<Vec<u8>, BinaryReaderError> {
    let mut renamed = wasm_encoder::Module::new();
    for payload in Parser::new(0).parse_all(module) {
        let Some((id, range)) = payload?.as_section() else { continue };
        if id == SectionId::Import as u8 {
            renamed.section(&RawSection { id, data: &with_distinct_names(&module[range])? });
        } else {
            renamed.section(&RawSection { id, data: &module[range] });
        }
    }

    let mut exports = ComponentExportSection::new();
    exports.export(EXPORT, ComponentExportKind::Module, 0, None);

    let mut component = wasm_encoder::Component::new();
    component.section(&RawSection { id: ComponentSectionId::CoreModule as u8, data: renamed.as_slice() });
    component.section(&exports);
    Ok(component.finish())
}

fn with_distinct_names(imports: &[u8]) -> Result<Vec<u8>, BinaryReaderError> {
    let mut reader = BinaryReader::new(imports, 0);
    let mut seen = HashSet::new();
    let mut renamed = Vec::new();

    let count = reader.read_var_u32()?;
    count.encode(&mut renamed);
    for index in 0..count {
        let module = reader.read_string()?;
        let name = reader.read_string()?;
        let type_start = reader.current_position();
        reader.read::<TypeRef>()?;

        let suffix = if seen.insert((module, name)) { String::new() } else { format!("{COPY_MARK}{index}") };
        module.encode(&mut renamed);
        format!("{name}{suffix}").encode(&mut renamed);
        renamed.extend_from_slice(&imports[type_start..reader.current_position()]);
    }
    Ok(renamed)
}

/// Returns the module that a wrapper exports. The wrapper has no code of its own, so nothing runs.
pub(super) fn module_of(wrapper: &Component) -> wasmtime::Result<Module> {
    let mut store = Store::new(wrapper.engine(), ());
    let instance = Linker::new(wrapper.engine()).instantiate(&mut store, wrapper)?;
    instance.get_module(&mut store, EXPORT).ok_or_else(|| wasmtime::format_err!("the wrapper has no module"))
}
