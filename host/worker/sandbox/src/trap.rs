//! Turns wasmtime's errors about failed calls into helpful ones.

use wasmtime::{Trap, WasmBacktrace};
use wasmtime_wasi::I32Exit;

use crate::error::{GuestError, GuestErrorKind, Stop};
use crate::host::HostError;
use crate::limiter::Refusal;

/// Maximum number of frames kept of a guest's stack.
pub(crate) const FRAMES_MAX: usize = 64;

/// Details that the instance recorded during the failed call.
#[derive(Default)]
pub(crate) struct Circumstances {
    /// A growth of memory that was refused during the call.
    pub refusal: Option<Refusal>,
    /// The panic message that the guest reported before it trapped.
    pub panic: Option<String>,
}

impl Circumstances {
    fn is_over_memory_quota(&self) -> bool {
        matches!(self.refusal, Some(Refusal::TenantMemory { .. }))
    }
}

/// Explains a call that wasmtime ended with an error. The caller adds the call and the operator.
pub(crate) fn explain(error: &wasmtime::Error, circumstances: &Circumstances) -> GuestError {
    // The program's stack matters, not that of its adapter.
    if let Some(Stop::Program(failure)) = error.downcast_ref() {
        return GuestError::clone(failure);
    }

    let (kind, message) = cause(error, circumstances);
    let exceeds_quota = kind == GuestErrorKind::Memory && circumstances.is_over_memory_quota();
    GuestError { kind, call: "", node: None, operator: None, message, backtrace: backtrace(error), exceeds_quota }
}

/// Explains an error that the guest returned.
pub(crate) fn explain_returned(message: String, circumstances: &Circumstances) -> GuestError {
    // A guest that reports a panic and then returns an error says the same thing twice.
    let circumstances = Circumstances { refusal: circumstances.refusal, panic: None };
    let (kind, message) = with_panic(GuestErrorKind::Returned, message, &circumstances);
    let exceeds_quota = circumstances.is_over_memory_quota();
    GuestError { kind, call: "", node: None, operator: None, message, backtrace: Vec::new(), exceeds_quota }
}

fn cause(error: &wasmtime::Error, circumstances: &Circumstances) -> (GuestErrorKind, String) {
    if let Some(stop) = error.downcast_ref::<Stop>() {
        return (stop_kind(stop), stop.to_string());
    }
    if let Some(exit) = error.downcast_ref::<I32Exit>() {
        return with_panic(GuestErrorKind::Trap, format!("the guest exited with code {}", exit.0), circumstances);
    }
    if error.downcast_ref::<wasmtime::PoolConcurrencyLimitError>().is_some() {
        return (GuestErrorKind::Capacity, format!("this process has reached its instance limit: {error}"));
    }
    if error.is::<wasmtime::ThrownException>() {
        return with_panic(GuestErrorKind::Trap, "the guest did not catch an exception".to_owned(), circumstances);
    }
    match error.downcast_ref::<Trap>() {
        Some(Trap::StackOverflow) => (GuestErrorKind::Stack, "the guest's stack overflowed".to_owned()),
        Some(trap) => with_panic(GuestErrorKind::Trap, format!("the guest trapped: {trap}"), circumstances),
        None => with_panic(GuestErrorKind::Contract, format!("{}", error.root_cause()), circumstances),
    }
}

fn stop_kind(stop: &Stop) -> GuestErrorKind {
    match stop {
        Stop::Deadline { .. } => GuestErrorKind::Deadline,
        Stop::MissingImport { .. } => GuestErrorKind::MissingImport,
        Stop::Program(failure) => failure.kind,
        Stop::Output { .. } | Stop::Stdout { .. } => GuestErrorKind::OutputLimit,
        Stop::NotWhileBuilding { .. } | Stop::NotWhileFlushing { .. } => GuestErrorKind::Contract,
        Stop::Host { error: HostError::Contract(_), .. } => GuestErrorKind::Contract,
        Stop::Host { error: HostError::Failed(_), .. } => GuestErrorKind::Host,
        Stop::Host { error: HostError::Cancelled, .. } => GuestErrorKind::Cancelled,
    }
}

/// Adds a refused allocation or a panic message to an error. The refusal takes precedence, because a guest that runs
/// out of memory often aborts through a panic.
fn with_panic(kind: GuestErrorKind, message: String, circumstances: &Circumstances) -> (GuestErrorKind, String) {
    match (circumstances.refusal, &circumstances.panic) {
        (Some(refusal), panic) => {
            let then = panic.as_ref().unwrap_or(&message);
            (GuestErrorKind::Memory, format!("the guest {}; then: {then}", refusal.message()))
        }
        (None, Some(panic)) => (GuestErrorKind::Panic, format!("the guest panicked: {panic}")),
        (None, None) => (kind, message),
    }
}

/// Returns the guest's frames, one per line: the demangled names of its functions.
fn backtrace(error: &wasmtime::Error) -> Vec<String> {
    let Some(backtrace) = error.downcast_ref::<WasmBacktrace>() else { return Vec::new() };
    let mut frames = functions(backtrace);
    frames.truncate(FRAMES_MAX);
    frames
}

/// Returns the demangled names of the functions on a stack, innermost first.
pub(crate) fn functions(backtrace: &WasmBacktrace) -> Vec<String> {
    // wasmtime demangles only when it prints: ` 0: 0x1f - module!function`, after a line of introduction.
    let text = backtrace.to_string();
    let frames = text.lines().skip(1).map(|line| {
        let frame = line.split_once(": ").map_or(line, |(_, frame)| frame);
        let name = frame.split_once(" - ").map_or(frame, |(_, name)| name).trim();
        without_hash(name.strip_prefix("<unknown>!").unwrap_or(name)).to_owned()
    });
    frames.collect()
}

/// Returns a Rust function's name without the hash that its compiler appended.
fn without_hash(name: &str) -> &str {
    match name.rsplit_once("::h") {
        Some((path, hash)) if hash.len() == 16 && hash.bytes().all(|byte| byte.is_ascii_hexdigit()) => path,
        _ => name,
    }
}
