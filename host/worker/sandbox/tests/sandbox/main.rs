//! Tests the sandbox with hand-written guests, which do what no SDK would.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

mod builders;
mod components;
mod entry_points;
mod failures;
mod garbage;
mod instances;
mod postgres;
mod support;
mod wasi;
mod wat;

/// The compile child of these tests. The sandbox starts this program with a request in its environment. Without a
/// request, the test just passes.
#[test]
#[allow(clippy::disallowed_methods, reason = "the exit code has to pass the test harness")]
fn compile_child() {
    if std::env::var_os("MILLRACE_COMPILE_REQUEST").is_some() {
        let code = millrace_sandbox::compile_child_main();
        std::process::exit(if code == std::process::ExitCode::SUCCESS { 0 } else { 3 });
    }
}
