//! Links a stub for each function that a program imports and the host lacks. A stub traps with the import's name.
//!
//! Published programs often import hooks for the host that they were packaged for, and run well without calling them.

use wasmtime::component::types::ComponentItem;
use wasmtime::component::{self, Component, LinkerInstance, ResourceType};
use wasmtime::{ExternType, Linker, Module};

use super::outline::Outline;
use super::preview1::ModuleData;
use super::provided::{self, INTERFACE_VERSION};
use crate::error::Stop;
use crate::store::StoreData;

/// Maximum number of a module's missing functions, or of the items in a component's imported interfaces.
const STUBS_MAX: usize = 10_000;

/// How much of an interface's name and of a function's name each stub keeps, in characters.
const NAME_CHARS_MAX: usize = 200;

fn trap(name: &str) -> wasmtime::Result<()> {
    Err(Stop::MissingImport { name: name.to_owned() }.into())
}

fn check_count(stubs: usize) -> wasmtime::Result<()> {
    if stubs > STUBS_MAX {
        wasmtime::bail!("it has more than {STUBS_MAX} imports");
    }
    Ok(())
}

/// Completes the linker of a module. `outline` has the imports' names from before the wrapper renamed duplicates.
pub(super) fn link_module(
    linker: &mut Linker<ModuleData>,
    module: &Module,
    outline: &Outline<'_>,
) -> wasmtime::Result<()> {
    check_count(outline.missing_imports().count())?;
    linker.allow_shadowing(true);

    // Duplicates come first, because a stub replaces the host's function of the same name.
    for (import, original) in module.imports().zip(&outline.imports) {
        if original.is_provided && import.name() != original.name {
            linker.alias(original.module, original.name, import.module(), import.name())?;
        }
    }

    for (import, original) in module.imports().zip(&outline.imports) {
        if !original.is_provided
            && let ExternType::Func(signature) = import.ty()
        {
            let name = original.full_name();
            linker.func_new(import.module(), import.name(), signature, move |_, _, _| trap(&name))?;
        }
    }
    Ok(())
}

/// Completes the linker of a component. Wasmtime's own stubs would hide the WASI interfaces of other versions 0.2.x,
/// and their error could not be told from others.
pub(super) fn link_component(linker: &mut component::Linker<StoreData>, code: &Component) -> wasmtime::Result<()> {
    let mut resources = Vec::new();
    let mut items = 0;

    for (name, import) in code.component_type().imports(code.engine()) {
        let provided = provided::interface(name);
        // The linker also has the interfaces of SDKs and of the adapter, which a program must not reach.
        linker.allow_shadowing(provided.is_none());

        let ComponentItem::ComponentInstance(interface) = &import.ty else {
            link_item(&mut linker.root(), name, name.to_owned(), &import.ty, &mut resources);
            continue;
        };
        items += interface.exports(code.engine()).len();
        check_count(items)?;

        let linked_name = provided.map_or_else(|| name.to_owned(), |name| format!("{name}@{INTERFACE_VERSION}"));
        let mut instance = linker.instance(&linked_name)?;
        for (item_name, item) in interface.exports(code.engine()) {
            let full_name = format!("{name:.NAME_CHARS_MAX$}#{item_name:.NAME_CHARS_MAX$}");
            link_item(&mut instance, item_name, full_name, &item.ty, &mut resources);
        }
    }
    Ok(())
}

fn link_item(
    instance: &mut LinkerInstance<'_, StoreData>,
    name: &str,
    full_name: String,
    item: &ComponentItem,
    seen_resources: &mut Vec<ResourceType>,
) {
    // A linker cannot be asked what it has, but it refuses to replace an item of a provided interface.
    let _fails_if_provided = match item {
        ComponentItem::ComponentFunc(_) => instance.func_new(name, move |_, _, _, _| trap(&full_name)),
        // A resource that an interface takes from an earlier one must keep its type.
        ComponentItem::Resource(resource) if !seen_resources.contains(resource) => {
            seen_resources.push(*resource);
            instance.resource(name, ResourceType::host::<()>(), |_, _| Ok(()))
        }
        _ => Ok(()),
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capability::link_all;
    use crate::engine::compile_engine;
    use crate::program::preview1;
    use crate::program::provided::{ENV_FUNCTIONS, INTERFACES, WASI, WASI_FUNCTIONS, WASI_UNSTABLE};

    #[test]
    fn every_listed_function_is_linked_with_its_signature() {
        let mut imports = Vec::new();
        for (module, functions) in [(WASI, WASI_FUNCTIONS), (WASI_UNSTABLE, WASI_FUNCTIONS), ("env", ENV_FUNCTIONS)] {
            for (name, signature) in functions {
                let types = signature.replace('i', " i32").replace('I', " i64").replace('F', " f64");
                let (parameters, results) = types.split_once('>').unwrap();
                imports.push(format!(r#"(import "{module}" "{name}" (func (param {parameters}) (result {results})))"#));
            }
        }
        let bytes = wat::parse_str(format!("(module {})", imports.concat())).unwrap();
        assert_eq!(Outline::read(&bytes).unwrap().missing_imports().count(), 0);

        let engine = compile_engine().unwrap();
        preview1::linker(&engine).unwrap().instantiate_pre(&Module::new(&engine, &bytes).unwrap()).unwrap();
    }

    #[test]
    fn every_listed_interface_is_linked_with_the_listed_version() {
        let mut linker = component::Linker::new(&compile_engine().unwrap());
        link_all(&mut linker).unwrap();

        for interface in INTERFACES {
            let name = format!("{interface}@{INTERFACE_VERSION}");
            let is_taken = linker.root().func_new(&name, |_, _, _, _| Ok(())).is_err();
            assert!(is_taken, "{name} is not linked: has an update of Wasmtime changed INTERFACE_VERSION?");
        }
    }
}
