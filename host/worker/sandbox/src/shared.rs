//! The state that all instances of a process share.

use std::sync::Arc;

use wasmtime::Engine;

use crate::compile::Compiler;
use crate::faults::FaultCounts;
use crate::memory_budget::MemoryBudget;
use crate::options::SandboxOptions;
use crate::shares::Shares;
use crate::ticker::Ticker;

/// The state behind the handles of a sandbox and its instances.
pub(crate) struct Shared {
    pub engine: Engine,
    pub ticker: Arc<Ticker>,
    pub options: SandboxOptions,
    pub faults: Arc<FaultCounts>,
    pub shares: Arc<Shares>,
    pub compiler: Arc<Compiler>,
    pub memory: MemoryBudget,
}

millrace_types::prove_once!(Shared { engine, ticker, options, faults, shares, compiler, memory }: Send + Sync);
