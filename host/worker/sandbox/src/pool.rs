//! Chooses the size of the engine's pool of instances.
//!
//! Each memory of the pool reserves 4 GiB of address space, about 13 TiB in total by default. Some Arm kernels give a
//! process only 512 GiB, so the default pool shrinks until it fits. A configured size is never changed.

use wasmtime::Engine;

use crate::engine::run_engine;
use crate::error::SandboxError;
use crate::limiter::MEMORIES_MAX;

/// The default limit on instances, if the address space allows it.
const DEFAULT_INSTANCES: u32 = 1_000;

/// A smaller pool would have no room for a builder and a small job.
const SHRUNK_INSTANCES_MIN: u32 = 7;

/// A low configured limit still leaves room for instances with many memories.
const CONFIGURED_MEMORIES_MIN: u32 = 100;

/// Creates the engine that runs guests. Also returns its limit on instances.
pub(crate) fn reserve(configured: Option<u32>) -> Result<(Engine, u32), SandboxError> {
    if let Some(instances_max) = configured {
        return Ok((engine_for(instances_max, CONFIGURED_MEMORIES_MIN)?, instances_max));
    }

    let mut instances_max = DEFAULT_INSTANCES;
    let engine = loop {
        match engine_for(instances_max, MEMORIES_MAX) {
            Ok(engine) => break engine,
            Err(error) if instances_max / 2 < SHRUNK_INSTANCES_MIN => return Err(error),
            Err(_) => instances_max /= 2,
        }
    };

    if instances_max < DEFAULT_INSTANCES {
        tracing::warn!(
            "the address space of this process is too small for {DEFAULT_INSTANCES} Wasm instances, so \
             taskmanager.sandbox.max-instances was lowered to {instances_max}"
        );
    }
    Ok((engine, instances_max))
}

/// Returns the size of the pool. Tenants with few instances use the rest of it if other tenants exhaust the limit.
pub(crate) fn size_for(instances_max: u32) -> u32 {
    instances_max.saturating_add(instances_max / 10)
}

fn engine_for(instances_max: u32, memories_min: u32) -> Result<Engine, SandboxError> {
    run_engine(size_for(instances_max), memories_min)
        .map_err(|error| SandboxError::Engine(format!("{error:#}"), instances_max))
}
