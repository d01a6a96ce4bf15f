//! The options of a sandbox, with their defaults.

use std::path::PathBuf;
use std::time::Duration;

use millrace_types::SandboxLimits;

use crate::inspect::InspectLimits;

/// The compiler program, which is started for every component. It has to call [`crate::compile_child_main`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompilerCommand {
    /// The program, usually the running one.
    pub program: PathBuf,
    /// Its arguments, usually a hidden subcommand. The request itself is in the environment.
    pub args: Vec<String>,
}

/// Limits for compiling one component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompileLimits {
    /// Processor time, in seconds.
    pub cpu_seconds_max: u64,
    /// Address space of the compiler's process, in bytes.
    pub address_space_bytes_max: u64,
    /// Elapsed time.
    pub wall_time_max: Duration,
    /// The compiled code, in bytes.
    pub artifact_bytes_max: u64,
    /// Number of concurrent compilers; further components wait. A tenant with no running compiler may use one extra.
    pub children_max: usize,
}

impl Default for CompileLimits {
    fn default() -> Self {
        Self {
            cpu_seconds_max: 300,
            address_space_bytes_max: 4 * 1024 * 1024 * 1024,
            wall_time_max: Duration::from_secs(600),
            artifact_bytes_max: 512 * 1024 * 1024,
            children_max: 2,
        }
    }
}

/// Limits of the cache of compiled components.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CacheLimits {
    /// Number of components kept ready in memory. Components that are in use may exceed this limit.
    pub components_max: usize,
    /// Total size of those components' attached files, in bytes. The newest component may exceed this limit.
    pub attached_bytes_max: usize,
    /// Compiled code kept on disk, in bytes.
    pub file_bytes_max: u64,
}

impl Default for CacheLimits {
    fn default() -> Self {
        Self { components_max: 256, attached_bytes_max: 128 * 1024 * 1024, file_bytes_max: 2 * 1024 * 1024 * 1024 }
    }
}

/// Limits for a builder and its results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuilderLimits {
    /// Memory, running time and log of the builder's own instance.
    pub sandbox: SandboxLimits,
    /// Nodes of a graph.
    pub nodes_max: usize,
    /// Edges of a graph.
    pub edges_max: usize,
    /// All texts of a graph, in bytes.
    pub text_bytes_max: usize,
    /// Splits of a source.
    pub splits_max: usize,
    /// All splits of a source, in bytes.
    pub split_bytes_max: usize,
}

impl Default for BuilderLimits {
    fn default() -> Self {
        let sandbox =
            SandboxLimits { call_deadline_ms: 5_000, log_lines_per_second_max: 100, ..SandboxLimits::default() };
        Self {
            sandbox,
            nodes_max: 1_000,
            edges_max: 10_000,
            text_bytes_max: 4 * 1024 * 1024,
            splits_max: 100_000,
            split_bytes_max: 16 * 1024 * 1024,
        }
    }
}

/// The options of a sandbox.
#[derive(Debug, Clone)]
pub struct SandboxOptions {
    /// The parent of the private directory into which compile children write.
    pub scratch_dir: PathBuf,
    /// Where compiled code is kept across restarts. Several processes of one user may share this directory.
    pub cache_dir: PathBuf,
    pub compiler: CompilerCommand,
    pub inspect: InspectLimits,
    pub compile: CompileLimits,
    pub cache: CacheLimits,
    pub builder: BuilderLimits,
    /// Maximum number of concurrent instances, including builders. Each reserves address space, not memory. `None` means
    /// a default that fits the address space.
    pub instances_max: Option<u32>,
    /// Memory for all builders and compilers, and for the other work of a [`crate::MemoryBudget`], in bytes.
    pub memory_budget_bytes: u64,
    /// Number of guests that run concurrently if several tenants compete.
    pub processors: usize,
    /// Time after which a running guest yields to others.
    ///
    /// Longer slices save a little processor time but leave processors idle: Tokio runs a task that a guest has woken
    /// on the same thread, after the guest yields.
    pub slice: Duration,
    /// Total time that a call may be blocked in WASI functions: operators should not sleep, but some languages'
    /// runtimes poll.
    pub blocked_time_max: Duration,
    /// Whether all tenants share the machine code of the included components. If so, the program must compile these at
    /// startup with [`crate::Sandbox::share`].
    pub shares_included: bool,
    /// Returns the component with the connectors that the program includes, and its digest.
    pub included_connectors: fn() -> Result<(millrace_types::Digest, bytes::Bytes), String>,
    /// Returns the component that makes operators of WASI programs, and its digest.
    pub included_program_adapter: fn() -> Result<(millrace_types::Digest, bytes::Bytes), String>,
    /// Returns the component that runs SQL, and its digest.
    pub included_sql: fn() -> Result<(millrace_types::Digest, bytes::Bytes), String>,
    /// Returns the component that answers PostgreSQL's dialect.
    pub included_postgres: fn() -> Result<(millrace_types::Digest, bytes::Bytes), String>,
}

impl SandboxOptions {
    /// Creates the default options with a cache in `cache_dir` and this compiler.
    pub fn new(cache_dir: impl Into<PathBuf>, compiler: CompilerCommand) -> Self {
        let cache_dir = cache_dir.into();
        Self {
            scratch_dir: cache_dir.clone(),
            cache_dir,
            compiler,
            inspect: InspectLimits::default(),
            compile: CompileLimits::default(),
            cache: CacheLimits::default(),
            builder: BuilderLimits::default(),
            instances_max: None,
            memory_budget_bytes: u64::MAX,
            processors: std::thread::available_parallelism().map_or(1, usize::from),
            slice: Duration::from_millis(1),
            blocked_time_max: Duration::from_secs(10),
            shares_included: false,
            included_connectors: || Err("this binary includes no connectors that run as guest code".to_owned()),
            included_postgres: || Err("this binary includes no PostgreSQL query engine".to_owned()),
            included_program_adapter: || Err("this binary includes no adapter for WASI programs".to_owned()),
            included_sql: || Err("this binary includes no SQL runtime".to_owned()),
        }
    }
}
