//! `wasi:http`, outgoing.
//!
//! Imports that are not provided, such as incoming requests, are linked to stubs that fail with the import's name. So a
//! guest still runs if its toolchain adds such imports without using them.

use wasmtime::component::{Component, Linker};
use wasmtime_wasi_http::{WasiHttpCtxView, WasiHttpView, p2};

use super::Capability;
use crate::store::StoreData;

/// The interfaces of `wasi:http` that are provided.
const PROVIDED: [&str; 2] = ["wasi:http/types@", "wasi:http/outgoing-handler@"];

/// Links failing stubs for the `wasi:http` imports that are not provided.
pub(crate) fn link_refusals(
    linker: &mut Linker<StoreData>,
    component: &Component,
    imports: &[String],
) -> wasmtime::Result<()> {
    let is_provided = |name: &str| PROVIDED.iter().any(|provided| name.starts_with(provided));
    // Links stubs only if needed, since they also replace imports that are newer than the linked version.
    if imports.iter().any(|name| name.starts_with("wasi:http/") && !is_provided(name)) {
        linker.define_unknown_imports_as_traps(component)?;
    }
    Ok(())
}

pub(super) struct Http;

impl Capability for Http {
    fn link(&self, linker: &mut Linker<StoreData>) -> wasmtime::Result<()> {
        p2::add_only_http_to_linker_async(linker)
    }
}

impl WasiHttpView for StoreData {
    fn http(&mut self) -> WasiHttpCtxView<'_> {
        WasiHttpCtxView { hooks: &mut self.outgoing, table: &mut self.resources, ctx: &mut self.http }
    }
}
