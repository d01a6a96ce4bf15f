//! Programs that are core modules.

use std::sync::Arc;

use wasmtime::component::Component;
use wasmtime::{InstancePre, Store, UnknownImportError};

use super::numeric;
use super::preview1::{self, ModuleData};
use super::start::{Exit, Running, Start};
use super::wrapper::{module_of, original_name};
use crate::error::ComponentError;

const COMMAND_ENTRY: &str = "_start";

/// Initialises a library. Kotlin runs `main` from here.
const LIBRARY_ENTRY: &str = "_initialize";

pub(super) struct ModuleProgram(InstancePre<ModuleData>);

impl ModuleProgram {
    pub(super) fn link(wrapper: &Component) -> Result<Self, ComponentError> {
        let host_error = |error: wasmtime::Error| ComponentError::Compiler { message: format!("{error:#}") };
        let module = module_of(wrapper).map_err(host_error)?;
        let mut linker = preview1::linker(module.engine()).map_err(host_error)?;
        for import in module.imports() {
            if let Some(original) = original_name(import.name()) {
                // If the original is unknown, linking reports that below.
                drop(linker.alias(import.module(), original, import.module(), import.name()));
            }
        }

        linker.instantiate_pre(&module).map(Self).map_err(|error| match error.downcast_ref::<UnknownImportError>() {
            Some(import) => ComponentError::ProgramImport { name: format!("{}.{}", import.module(), import.name()) },
            None => ComponentError::ProgramLink { message: format!("{error:#}") },
        })
    }

    pub(super) fn is_library(&self) -> bool {
        let module = self.0.module();
        module.get_export(COMMAND_ENTRY).is_none() && !module.imports().any(|import| import.name() == "fd_read")
    }

    pub(super) fn numeric_exports(&self) -> Vec<&str> {
        let exports = self.0.module().exports();
        exports
            .filter(|export| export.ty().func().is_some_and(numeric::is_numeric))
            .map(|export| export.name())
            .collect()
    }

    pub(super) fn start(&self, start: Start<'_>) -> Running {
        let code = self.0.clone();
        let function = start.command.function.clone();
        let meter = Arc::clone(&start.adapter.meter);

        let mut store = Store::new(code.module().engine(), ModuleData::new(start));
        store.limiter(|data| &mut data.limiter);
        store.epoch_deadline_callback(move |_| meter.end_epoch());
        store.set_epoch_deadline(1);

        Box::pin(async move {
            let outcome = run(&code, &mut store, &function).await;
            Exit { outcome, refusal: store.data_mut().limiter.take_refusal() }
        })
    }
}

async fn run(code: &InstancePre<ModuleData>, store: &mut Store<ModuleData>, function: &str) -> wasmtime::Result<()> {
    let instance = code.instantiate_async(&mut *store).await?;

    let is_command = function.is_empty() && code.module().get_export(COMMAND_ENTRY).is_some();
    let entry_name = if is_command { COMMAND_ENTRY } else { LIBRARY_ENTRY };
    // A module without either entry has run its start function during instantiation.
    if let Some(entry) = instance.get_func(&mut *store, entry_name) {
        entry.typed::<(), ()>(&*store)?.call_async(&mut *store, ()).await?;
    }

    if function.is_empty() {
        return Ok(());
    }
    numeric::call_for_each_line(store, instance, function).await
}
