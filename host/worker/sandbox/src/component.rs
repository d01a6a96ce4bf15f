//! Compiled and linked components.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_types::{Digest, TenantId};
use wasmtime::component::{Component, InstancePre, Linker};

use crate::bindings::diagnostics::exports::millrace::diagnostics::{caches, description, failures, stored_state};
use crate::bindings::exports::millrace::app::{operator, program};
use crate::capability;
use crate::error::ComponentError;
use crate::files::Files;
use crate::inspect::ComponentInfo;
use crate::program::code::CompiledProgram;
use crate::store::StoreData;

/// A component that is ready for instances. Cheap to clone.
#[derive(Clone)]
pub struct CompiledComponent {
    tenant: TenantId,
    digest: Digest,
    /// The digest without the attached files.
    code_digest: Digest,
    /// Shared by components that differ only in their files.
    linked: Arc<Linked>,
    files: Option<Files>,
    /// Set if the uploaded code is a WASI program. `linked` is then the adapter.
    program: Option<Arc<CompiledProgram>>,
}

millrace_types::prove_once!(CompiledComponent { tenant, digest, code_digest, linked, files, program }: Send + Sync);

pub(crate) struct Linked {
    info: ComponentInfo,
    pub(crate) instance: InstancePre<StoreData>,
    /// `None` for a component without a builder.
    pub(crate) program: Option<program::GuestIndices>,
    /// `None` for the PostgreSQL query engine.
    pub(crate) operator: Option<operator::GuestIndices>,
    pub(crate) caches: Option<caches::GuestIndices>,
    pub(crate) description: Option<description::GuestIndices>,
    pub(crate) failures: Option<failures::GuestIndices>,
    pub(crate) stored_state: Option<stored_state::GuestIndices>,
    loads_with_environment: bool,
}

millrace_types::prove_once!(Linked {
    info, instance, program, operator, caches, description, failures, stored_state, loads_with_environment
}: Send + Sync);

impl CompiledComponent {
    /// Resolves the component's imports and exports once for all its instances.
    pub(crate) fn link(
        tenant: TenantId,
        digest: Digest,
        info: ComponentInfo,
        component: &Component,
        linker: &Linker<StoreData>,
    ) -> Result<Self, ComponentError> {
        let link = |error: wasmtime::Error| ComponentError::Link { message: format!("{error:#}") };
        let mut linker = linker.clone();
        capability::link_refusals(&mut linker, component, &info.imports).map_err(link)?;
        let instance = linker.instantiate_pre(component).map_err(link)?;
        let program =
            if info.exports_program { Some(program::GuestIndices::new(&instance).map_err(link)?) } else { None };
        let operator =
            if info.exports_operator { Some(operator::GuestIndices::new(&instance).map_err(link)?) } else { None };
        let has = |interface| {
            info.exports.iter().any(|name| name.starts_with(&format!("millrace:diagnostics/{interface}@0.1.")))
        };
        let caches = has("caches").then(|| caches::GuestIndices::new(&instance)).transpose().map_err(link)?;
        let description =
            has("description").then(|| description::GuestIndices::new(&instance)).transpose().map_err(link)?;
        let failures = has("failures").then(|| failures::GuestIndices::new(&instance)).transpose().map_err(link)?;
        let stored_state =
            has("stored-state").then(|| stored_state::GuestIndices::new(&instance)).transpose().map_err(link)?;
        let loads_with_environment = has("loads-with-environment");

        let linked = Linked {
            info,
            instance,
            program,
            operator,
            caches,
            description,
            failures,
            stored_state,
            loads_with_environment,
        };
        Ok(Self { tenant, digest, code_digest: digest, linked: Arc::new(linked), files: None, program: None })
    }

    /// Returns a component that shares this component's code, but has the given digest and files.
    pub(crate) fn with_files(&self, digest: Digest, files: Files) -> Self {
        Self { digest, files: Some(files), ..self.clone() }
    }

    /// Returns this runtime as a tenant's component, so that its instances count towards that tenant.
    pub(crate) fn for_tenant(self, tenant: TenantId) -> Self {
        Self { tenant, ..self }
    }

    /// Returns this adapter, paired with the program that has the given digest.
    pub(crate) fn with_program(self, digest: Digest, program: CompiledProgram) -> Self {
        Self { digest, code_digest: digest, program: Some(Arc::new(program)), ..self }
    }

    /// Returns the WASI program, if the uploaded code is one.
    pub fn program(&self) -> Option<&Arc<CompiledProgram>> {
        self.program.as_ref()
    }

    /// Returns the builder's arguments for an instance whose operators have these configurations. An application gets
    /// the arguments of its run. The adapter of a program gets the steps that the planner has put in the configurations.
    pub fn builder_args<'a>(&self, run_args: &[String], configs: impl IntoIterator<Item = &'a str>) -> Vec<String> {
        if self.program.is_none() {
            return run_args.to_vec();
        }

        let steps: BTreeSet<&str> = configs.into_iter().collect();
        steps.into_iter().map(|step| format!("--step={step}")).collect()
    }

    /// Returns whether another component differs at most in its files.
    pub fn has_same_code(&self, other: &Self) -> bool {
        self.code_digest == other.code_digest
    }

    /// Returns the paths of its attached files, without a leading slash.
    pub fn file_paths(&self) -> BTreeSet<&str> {
        self.files.iter().flat_map(|files| files.keys()).map(String::as_str).collect()
    }

    /// Returns the size of its attached files and their names, in bytes.
    pub(crate) fn attached_bytes(&self) -> usize {
        self.files.iter().flat_map(|files| files.iter()).map(|(name, content)| name.len() + content.len()).sum()
    }

    pub(crate) fn files(&self) -> Option<Files> {
        self.files.clone()
    }

    /// Returns the component's imports and exports.
    pub fn info(&self) -> &ComponentInfo {
        &self.linked.info
    }

    /// Returns whether it exports the interface `failures`.
    pub fn explains_failures(&self) -> bool {
        self.linked.failures.is_some()
    }

    /// Returns whether it exports the interface `stored-state`.
    pub fn reads_stored_state(&self) -> bool {
        self.linked.stored_state.is_some()
    }

    /// Returns whether it exports the interface `loads-with-environment`, as the runtimes of release 0.7 and later do.
    pub fn loads_with_environment(&self) -> bool {
        self.linked.loads_with_environment
    }

    /// Returns the part of a job's variables that its builder sees.
    pub fn builder_variables(&self, variables: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        if self.loads_with_environment() { variables.clone() } else { BTreeMap::new() }
    }

    /// Returns the tenant that owns it.
    pub fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    /// Returns the SHA-256 of its bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    pub(crate) fn linked(&self) -> &Linked {
        &self.linked
    }
}

impl std::fmt::Debug for CompiledComponent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CompiledComponent").field("tenant", self.tenant()).field("digest", &self.digest).finish()
    }
}
