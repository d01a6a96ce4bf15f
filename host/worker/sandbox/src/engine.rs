//! The engine: one per process, with the same configuration for compiling and running.
//!
//! Invariants:
//! - Code generation is configured only in [`base_config`], so that the compile child's output fits this process.
//! - The component model's concurrency support is off, which makes a call three times cheaper.
//! - The engine does not inline. The guests' compilers already do, and more inlining made no Nexmark query faster.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::num::NonZeroUsize;

use wasmtime::{Config, Enabled, Engine, InstanceAllocationStrategy, PoolingAllocationConfig, WasmBacktraceDetails};

use crate::limiter::{CORE_INSTANCES_MAX, MEMORIES_MAX, TABLES_MAX};

/// Maximum stack size of a guest's own frames, in bytes.
const GUEST_STACK_BYTES: usize = 1024 * 1024;
/// Size of a call's whole stack: the guest's frames, then those of the host's functions.
const STACK_BYTES: usize = 2 * 1024 * 1024;
/// Maximum number of frames read from a guest's stack, innermost first.
const FRAMES_MAX: NonZeroUsize = NonZeroUsize::MIN.saturating_add(127);
/// Core instances of a typical component: toolchains create a main module, an adapter and two glue modules.
const CORE_INSTANCES_PER_INSTANCE: u32 = 16;
/// Memories of a typical component: those of a language, the core and the services.
const MEMORIES_PER_INSTANCE: u32 = 3;
/// Tables of a typical component.
const TABLES_PER_INSTANCE: u32 = 6;
/// Maximum number of elements in a table, enough for interpreters' function tables.
const TABLE_ELEMENTS_MAX: usize = 100_000;
/// Reserved address space of a linear memory: everything that 32 bits can address.
const MEMORY_RESERVATION_BYTES: usize = 1 << 32;
/// Maximum size of the host's record of a core or component instance, in bytes.
const INSTANCE_RECORD_BYTES_MAX: usize = 4 * 1024 * 1024;
/// How much of a freed memory and table is reset in place instead of being returned to the kernel. A WASI program gets a new
/// instance for each batch, and would otherwise fault in the same pages every time.
const RESIDENT_MEMORY_BYTES: usize = 1024 * 1024;
const RESIDENT_TABLE_BYTES: usize = 64 * 1024;

/// Returns the settings that affect generated code, shared by the compile child and the process that runs the code.
fn base_config() -> Config {
    let mut config = Config::new();
    config
        .concurrency_support(false)
        .epoch_interruption(true)
        .max_wasm_stack(GUEST_STACK_BYTES)
        .async_stack_size(STACK_BYTES)
        .wasm_component_model(true)
        .wasm_memory64(false)
        .relaxed_simd_deterministic(true)
        // Names come from the module's name section. For line numbers, the host would have to parse the guest's debug
        // information at a trap, and no limit would apply to that work.
        .wasm_backtrace_details(WasmBacktraceDetails::Disable)
        .wasm_backtrace_max_frames(Some(FRAMES_MAX));
    config
}

/// Creates the compile child's engine. It allocates on demand: the pool's reservations would exceed the child's limit
/// on address space.
pub(crate) fn compile_engine() -> wasmtime::Result<Engine> {
    Engine::new(&base_config())
}

/// Creates the engine that runs guests, with room for `instances_max` instances and at least `memories_min` memories.
pub(crate) fn run_engine(instances_max: u32, memories_min: u32) -> wasmtime::Result<Engine> {
    let times = |factor: u32| instances_max.saturating_mul(factor).max(CORE_INSTANCES_MAX);
    let mut pool = PoolingAllocationConfig::new();
    pool.total_component_instances(instances_max)
        .total_core_instances(times(CORE_INSTANCES_PER_INSTANCE))
        .total_memories(instances_max.saturating_mul(MEMORIES_PER_INSTANCE).max(memories_min))
        .total_tables(times(TABLES_PER_INSTANCE))
        .total_gc_heaps(instances_max)
        .total_stacks(instances_max)
        .max_core_instances_per_component(CORE_INSTANCES_MAX)
        .max_memories_per_component(MEMORIES_MAX)
        .max_tables_per_component(TABLES_MAX)
        .max_memories_per_module(MEMORIES_MAX)
        .max_tables_per_module(TABLES_MAX)
        .max_core_instance_size(INSTANCE_RECORD_BYTES_MAX)
        .max_component_instance_size(INSTANCE_RECORD_BYTES_MAX)
        .linear_memory_keep_resident(RESIDENT_MEMORY_BYTES)
        .table_keep_resident(RESIDENT_TABLE_BYTES)
        .pagemap_scan(Enabled::Auto)
        .table_elements(TABLE_ELEMENTS_MAX)
        .max_memory_size(MEMORY_RESERVATION_BYTES);
    let mut config = base_config();
    config.allocation_strategy(InstanceAllocationStrategy::Pooling(pool));
    Engine::new(&config)
}

/// Returns an id of the engine's configuration. Code that was compiled for another configuration does not load.
fn compatibility(engine: &Engine) -> String {
    let mut hasher = DefaultHasher::new();
    engine.precompile_compatibility_hash().hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// Returns an id of everything that machine code depends on: Wasmtime's version and settings, the CPU's features, and
/// this build of Millrace. The program's file stands for the validator and the rewriter, which have no version.
pub(crate) fn compiler_id(engine: &Engine) -> std::io::Result<String> {
    let program = std::fs::metadata(std::env::current_exe()?)?;

    let mut hasher = DefaultHasher::new();
    compatibility(engine).hash(&mut hasher);
    env!("CARGO_PKG_VERSION").hash(&mut hasher);
    program.len().hash(&mut hasher);
    program.modified()?.hash(&mut hasher);
    Ok(format!("{:016x}", hasher.finish()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn what_the_child_compiles_fits_what_runs_it() {
        assert_eq!(compatibility(&compile_engine().unwrap()), compatibility(&run_engine(3, MEMORIES_MAX).unwrap()));
    }
}
