//! Programs that are core modules.

use std::sync::Arc;

use wasmtime::component::Component;
use wasmtime::{InstancePre, Store};

use super::numeric;
use super::outline::{COMMAND_ENTRY, LIBRARY_ENTRY, Outline};
use super::preview1::{self, ModuleData};
use super::start::{Exit, Running, Start};
use super::stubs;
use super::wrapper::module_of;
use crate::error::ComponentError;

pub(super) struct ModuleProgram {
    code: InstancePre<ModuleData>,
    is_library: bool,
    numeric_exports: Vec<String>,
}

impl ModuleProgram {
    pub(super) fn link(bytes: &[u8], wrapper: &Component) -> Result<Self, ComponentError> {
        let outline = Outline::read(bytes)?;
        outline.check_imports()?;

        let host_error = |error: wasmtime::Error| ComponentError::Compiler { message: format!("{error:#}") };
        let module = module_of(wrapper).map_err(host_error)?;
        let mut linker = preview1::linker(module.engine()).map_err(host_error)?;

        let link_error = |error: wasmtime::Error| ComponentError::ProgramLink { message: format!("{error:#}") };
        stubs::link_module(&mut linker, &module, &outline).map_err(link_error)?;
        Ok(Self {
            code: linker.instantiate_pre(&module).map_err(link_error)?,
            is_library: !outline.is_command(),
            numeric_exports: outline.numeric_exports().map(str::to_owned).collect(),
        })
    }

    pub(super) fn has_main(&self) -> bool {
        self.code.module().get_export(COMMAND_ENTRY).is_some()
    }

    pub(super) fn is_library(&self) -> bool {
        self.is_library
    }

    pub(super) fn numeric_exports(&self) -> Vec<&str> {
        self.numeric_exports.iter().map(String::as_str).collect()
    }

    pub(super) fn start(&self, start: Start<'_>) -> Running {
        let code = self.code.clone();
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
