//! The errors of the sandbox, with causes and remedies.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use millrace_types::{Failure, FailureDetail, FailureKind, NodeId};

use crate::host::HostError;
use crate::memory_budget::MemoryError;

/// Why a sandbox cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The engine or the machine refuses the configuration.
    #[error(
        "the Wasm engine cannot be set up: {0}. It reserves address space for {1} instances; allow the process more \
         (ulimit -v). If taskmanager.sandbox.max-instances is not set, 96 GiB are enough"
    )]
    Engine(String, u32),
    /// The private cache directory cannot be created.
    #[error("the compile cache in {} cannot be set up: {source}", path.display())]
    CacheDirectory {
        /// The parent directory of the cache.
        path: PathBuf,
        source: std::io::Error,
    },
    /// A thread cannot be started.
    #[error("the sandbox's clock thread cannot be started: {0}")]
    Thread(std::io::Error),
}

/// Why a component is refused or cannot be compiled.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ComponentError {
    /// The component is too large.
    #[error("the component has {bytes} bytes, limit {limit}")]
    TooLarge { bytes: u64, limit: u64 },
    /// The component's files are too large.
    #[error("the component's files have {bytes} bytes, limit {limit}")]
    FilesTooLarge { bytes: usize, limit: usize },
    /// The bytes are not WebAssembly.
    #[error("this is not WebAssembly: it does not begin with the bytes 00 61 73 6d")]
    NotWasm,
    /// The bytes are a core module, but not a WASI program.
    #[error("MR-BUNDLE-CORE-MODULE: this core module was built with a Millrace SDK, or exports no function")]
    CoreModule,
    /// The code is neither a command nor a library of numeric functions.
    #[error("this is {what}, and has no entry point that Millrace can run")]
    NoEntryPoint { what: String, remedy: &'static str },
    /// A WASI program imports something other than a function, for which there can be no stub.
    #[error("the program imports the {kind} `{name}`, but a WASI program can import only functions")]
    ProgramImport { kind: &'static str, name: String },
    /// A WASI program's imports or exports have the wrong types.
    #[error("the program is incompatible with WASI: {message}")]
    ProgramLink { message: String },
    /// This binary cannot run WASI programs.
    #[error("{message}")]
    NoAdapter { message: String },
    /// A thin component's runtime is not loaded.
    #[error("the component is thin, and needs a cluster's runtime")]
    NoRuntime,
    /// The bytes end too early.
    #[error(
        "the component is truncated: it ends at byte {length}, inside an item that begins at or before byte {offset}"
    )]
    Truncated {
        /// Number of bytes.
        length: usize,
        /// Offset at which reading stopped.
        offset: usize,
    },
    /// The component is invalid.
    #[error("the component is invalid at byte {offset}: {message}")]
    Invalid { offset: usize, message: String },
    /// The component has an import that guests cannot have.
    #[error("the component imports `{name}`, which is neither `millrace:app@0.4` nor WASI 0.2")]
    ForeignImport { name: String },
    /// An import or export belongs to another version of the contract.
    #[error("the component was built against `{name}`; this Millrace knows millrace:app@0.4")]
    UnknownVersion { name: String },
    /// The component has no operators.
    #[error("the component exports no `millrace:app/operator@0.4`, and no `wasi:cli/run` either")]
    NoOperator,
    /// The bytes do not have the requested digest.
    #[error("the component's bytes do not have the digest {expected}: they were damaged in transit")]
    DigestMismatch { expected: String },
    /// The compiler refuses the component.
    #[error("the component does not compile: {message}")]
    Compile { message: String },
    /// The compiler exceeded a limit.
    #[error("compiling the component took more than {limit}")]
    CompileLimit {
        /// The exceeded limit.
        limit: String,
    },
    /// The compiler cannot run, or its result cannot be stored.
    #[error("the component could not be compiled because of a problem on the host: {message}")]
    Compiler { message: String },
    /// The compiler got no memory.
    #[error("the component could not be compiled: {0}")]
    Budget(#[from] MemoryError),
    /// The component does not fit the contract.
    #[error("the component is incompatible with the guest contract: {message}")]
    Link { message: String },
}

impl ComponentError {
    /// Returns what the user can do about the error.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::CoreModule => {
                "for an SDK's application, run `millrace build` in its directory and upload the bundle. Compile any \
                 other program as a WASI command, with a main function"
            }
            Self::NoEntryPoint { remedy, .. } => remedy,
            Self::ProgramImport { .. } => {
                "link the program statically for the target wasip1 or wasip2, without threads or an imported memory"
            }
            Self::ProgramLink { .. } => {
                "compile for the target wasip1 or wasip2, without threads or bindings for JavaScript or another host"
            }
            Self::NoRuntime => "upload it to a cluster, or build a self-contained bundle",
            Self::NoAdapter { .. } => "run the cluster with a complete binary",
            Self::NotWasm | Self::Truncated { .. } | Self::Invalid { .. } | Self::DigestMismatch { .. } => {
                "build the component again and upload it again"
            }
            Self::TooLarge { .. } => "strip debug information and names, or split the application",
            Self::ForeignImport { .. } => {
                "remove the code that needs this import: a guest may import only millrace:app and WASI 0.2"
            }
            Self::UnknownVersion { .. } | Self::Link { .. } | Self::NoOperator => {
                "build the component with the SDK for this Millrace version"
            }
            Self::Compile { .. } => "compile for plain WebAssembly, without the feature that the message names",
            Self::CompileLimit { .. } => {
                "make the component's functions smaller, or raise taskmanager.sandbox.compile.*"
            }
            Self::Budget(error) => error.remedy(),
            Self::FilesTooLarge { .. } => "leave out files that the application does not need",
            Self::Compiler { .. } => "look at the TaskManager's disk and memory, then try again",
        }
    }
}

impl From<ComponentError> for Failure {
    fn from(error: ComponentError) -> Self {
        let kind = match error {
            ComponentError::Compiler { .. } | ComponentError::DigestMismatch { .. } => FailureKind::Internal,
            ComponentError::Compile { .. } | ComponentError::CompileLimit { .. } => FailureKind::Compile,
            ComponentError::Budget(error) => error.failure_kind(),
            _ => FailureKind::InvalidApplication,
        };
        Failure::new(kind, error.to_string()).with_remedy(error.remedy())
    }
}

/// The kind of a guest's error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum GuestErrorKind {
    /// It trapped.
    Trap,
    /// It panicked with a message.
    Panic,
    /// It returned an error.
    Returned,
    /// Its stack overflowed.
    Stack,
    /// A call ran for too long.
    Deadline,
    /// A call was blocked for too long.
    Blocked,
    /// A connector waited for the network for too long.
    Unanswered,
    /// It was refused memory and could not continue.
    Memory,
    /// A call handed over too many bytes.
    OutputLimit,
    /// It broke the contract.
    Contract,
    /// A resident program has kept output in its buffer. No record is to blame for that.
    Unflushed,
    /// A program has called an import that the host lacks. No record is to blame for that.
    MissingImport,
    /// A program has exited before its first read of stdin, so it has not seen any record.
    Startup,
    /// Its graph, splits or state descriptors exceed a limit.
    TooMuch,
    /// Its builder returned a different graph than before.
    NonDeterministicGraph,
    /// The host failed to do what the guest requested.
    Host,
    /// The task is being cancelled.
    Cancelled,
    /// The process cannot run another instance.
    Capacity,
    /// The instance was discarded before.
    Discarded,
    /// The work alone needs more than the process's memory budget.
    OverBudget,
    /// The work has waited too long for a part of that budget.
    BudgetBusy,
}

/// A failed call into a guest. The guest's instance is discarded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GuestError {
    pub kind: GuestErrorKind,
    /// The export that was called, or `instantiate`.
    pub call: &'static str,
    /// The node for which it was called.
    pub node: Option<NodeId>,
    /// That node's name.
    pub operator: Option<String>,
    /// A sentence that describes the error.
    pub message: String,
    /// The guest's stack, innermost frame first.
    pub backtrace: Vec<String>,
    /// Whether the limit that was reached is one of the tenant's quotas.
    pub exceeds_quota: bool,
}

impl fmt::Display for GuestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.operator {
            Some(operator) => write!(f, "`{}` of operator \"{operator}\": {}", self.call, self.message),
            None => write!(f, "`{}`: {}", self.call, self.message),
        }
    }
}

impl std::error::Error for GuestError {}

impl GuestError {
    /// Returns what the user can do about the error.
    pub fn remedy(&self) -> Option<&'static str> {
        Some(match self.kind {
            GuestErrorKind::Trap | GuestErrorKind::Panic => {
                "check the top frames of the stack trace, and run your code on the same record in a test"
            }
            GuestErrorKind::Stack => "check the stack trace for infinite recursion",
            GuestErrorKind::Deadline => {
                "look for an infinite loop. If the call needs this much time, raise taskmanager.sandbox.call-deadline \
                 (and limits.call-deadline in millrace.toml, if that is lower), or do less work per call"
            }
            GuestErrorKind::Blocked => {
                "do not sleep or poll in an operator; use timers to wait, and `lookup` for many slow requests"
            }
            GuestErrorKind::Unanswered => "check that the connector's server answers, and give each wait a timeout",
            GuestErrorKind::Memory => {
                "reduce the operator's memory use, or raise the limit, which is the lowest of \
                 taskmanager.sandbox.memory, limits.memory in millrace.toml and the tenant's quota"
            }
            GuestErrorKind::OutputLimit => {
                "emit less data per input record, or raise taskmanager.sandbox.output-per-call, and \
                 limits.output-per-call in millrace.toml if that is lower"
            }
            GuestErrorKind::Contract => "build the component with the SDK for this Millrace version",
            GuestErrorKind::Unflushed => {
                "with --resident, the program must flush stdout before it reads stdin again. \
                 If it reads all of stdin at once, remove --resident"
            }
            GuestErrorKind::Startup => {
                "the program ended before it read any record: check its arguments after `--` and its variables, and \
                 upload the files that it needs, with --attach or as parts of the form"
            }
            GuestErrorKind::MissingImport => {
                "avoid the feature that calls this function, or use a build of the program that needs only standard \
                 WASI. `millrace info FILE` lists the missing imports"
            }
            GuestErrorKind::TooMuch => "declare fewer or smaller operators, splits or states",
            GuestErrorKind::NonDeterministicGraph => {
                "the builder must return the same graph whenever it is given the same arguments: remove iteration \
                 over hash maps and other nondeterminism from it, and let no secret or variable of the machine shape the graph"
            }
            GuestErrorKind::Capacity => {
                "raise taskmanager.sandbox.max-instances or add TaskManagers, or raise the tenant's quota if that was reached"
            }
            GuestErrorKind::OverBudget => MemoryError::TOO_LARGE_REMEDY,
            GuestErrorKind::BudgetBusy => MemoryError::BUSY_REMEDY,
            GuestErrorKind::Returned | GuestErrorKind::Host | GuestErrorKind::Cancelled | GuestErrorKind::Discarded => {
                return None;
            }
        })
    }
}

impl From<MemoryError> for GuestError {
    fn from(error: MemoryError) -> Self {
        let kind = match error {
            MemoryError::TooLarge { .. } => GuestErrorKind::OverBudget,
            MemoryError::Busy => GuestErrorKind::BudgetBusy,
        };
        Self {
            kind,
            call: "build",
            node: None,
            operator: None,
            message: error.to_string(),
            backtrace: Vec::new(),
            exceeds_quota: false,
        }
    }
}

impl From<GuestError> for Failure {
    fn from(error: GuestError) -> Self {
        let kind = match error.kind {
            GuestErrorKind::Trap | GuestErrorKind::Panic | GuestErrorKind::Stack => FailureKind::Trap,
            GuestErrorKind::Returned | GuestErrorKind::Startup => FailureKind::GuestError,
            GuestErrorKind::Deadline | GuestErrorKind::Blocked | GuestErrorKind::Unanswered => FailureKind::Deadline,
            GuestErrorKind::Memory => FailureKind::Memory,
            GuestErrorKind::OutputLimit => FailureKind::OutputLimit,
            GuestErrorKind::Contract => FailureKind::Contract,
            GuestErrorKind::TooMuch | GuestErrorKind::Unflushed | GuestErrorKind::MissingImport => {
                FailureKind::InvalidApplication
            }
            GuestErrorKind::NonDeterministicGraph => FailureKind::NonDeterministicGraph,
            GuestErrorKind::Capacity => FailureKind::NoResources,
            GuestErrorKind::OverBudget => FailureKind::Memory,
            GuestErrorKind::BudgetBusy => MemoryError::Busy.failure_kind(),
            GuestErrorKind::Host | GuestErrorKind::Cancelled | GuestErrorKind::Discarded => FailureKind::Internal,
        };
        let remedy = error.remedy();
        let mut failure = Failure::new(kind, format!("`{}`: {}", error.call, error.message));
        failure.operator = error.operator;
        failure.remedy = remedy.map(str::to_owned);
        if error.exceeds_quota {
            failure.detail = Some(FailureDetail::SandboxQuota);
        }

        // Users cannot act on the frames of Millrace's own code, nor on a remedy that refers to those frames.
        let is_user_code = !error.backtrace.iter().any(|frame| is_included_frame(frame));
        if is_user_code {
            failure.with_backtrace(error.backtrace)
        } else if kind == FailureKind::Trap {
            failure.with_remedy(INCLUDED_CODE_REMEDY)
        } else {
            failure
        }
    }
}

/// The crate names of the modules that Millrace includes, such as the SQL runtime.
/// A digest would not identify them, because the bundle of a SQL project has the runtime of the release that built it.
const INCLUDED_MODULES: [&str; 4] = ["millrace_sql", "connectors_module", "postgres_module", "programs_module"];

const INCLUDED_CODE_REMEDY: &str =
    "Millrace's own code failed. Unless the error points to a problem in your query or data, report it as a bug";

/// Returns whether a frame, `CRATE.wasm!FUNCTION` or `CRATE-HASH.wasm!FUNCTION`, belongs to an included module.
fn is_included_frame(frame: &str) -> bool {
    frame.split_once(['.', '-']).is_some_and(|(module, _)| INCLUDED_MODULES.contains(&module))
}

/// Why the host stops a guest during a call.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Stop {
    #[error("deadline exceeded: the call ran longer than {} ms", budget.as_millis())]
    Deadline { budget: Duration },
    #[error("the call output {bytes} bytes, limit {limit}")]
    Output { bytes: u64, limit: u64 },
    #[error(
        "the program wrote more than {limit} bytes to stdout for one batch (the lower of the output limit and a \
         quarter of the memory limit)"
    )]
    Stdout { limit: u64 },
    #[error("the program called its import `{name}`, but Millrace has no function with that name and signature")]
    MissingImport { name: String },
    /// The WASI program that the guest runs has failed.
    #[error(transparent)]
    Program(Box<GuestError>),
    #[error(
        "`{function}` was called while the graph was being built: `build` and `splits` may call no host functions \
         except `log` and `report-panic`"
    )]
    NotWhileBuilding { function: &'static str },
    #[error("`{function}` was called in `flush`, where nothing may be emitted; emit in `pre-barrier`")]
    NotWhileFlushing { function: &'static str },
    #[error("`{function}`: {error}")]
    Host { function: &'static str, error: HostError },
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure_at(kind: GuestErrorKind, frame: &str) -> Failure {
        let backtrace = vec!["wit-component:shim!emit".to_owned(), frame.to_owned()];
        GuestError {
            kind,
            call: "process",
            node: None,
            operator: None,
            message: "boom".to_owned(),
            backtrace,
            exceeds_quota: false,
        }
        .into()
    }

    #[test]
    fn a_failure_in_user_code_keeps_its_stack() {
        for frame in ["shop.wasm!shop::checkout", "millrace_sql_functions.wasm!score", "checkout"] {
            assert_eq!(failure_at(GuestErrorKind::Panic, frame).backtrace.len(), 2, "{frame}");
        }
    }

    #[test]
    fn a_failure_in_included_code_has_no_stack() {
        for frame in ["millrace_sql.wasm!decode", "connectors_module-0123456789abcdef.wasm!poll"] {
            let failure = failure_at(GuestErrorKind::Panic, frame);
            assert!(failure.backtrace.is_empty(), "{failure}");
            assert_eq!(failure.remedy.as_deref(), Some(INCLUDED_CODE_REMEDY));
        }
    }

    #[test]
    fn a_limit_in_included_code_still_names_its_option() {
        let failure = failure_at(GuestErrorKind::Memory, "millrace_sql.wasm!grow");
        assert!(failure.backtrace.is_empty(), "{failure}");
        assert!(failure.to_string().contains("taskmanager.sandbox.memory"), "{failure}");
    }
}
