//! Tests a complete TaskManager, driven only by messages.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

mod control;
mod graphs;
mod guests;
mod jobs;
mod processes;
mod relay;
mod splits;
mod support;

/// Acts as the compiler's child process if the environment requests it. Otherwise this test does nothing.
#[test]
#[allow(clippy::disallowed_methods, reason = "the exit code has to pass the test harness")]
fn compile_child() {
    if std::env::var_os("MILLRACE_COMPILE_REQUEST").is_some() {
        let code = millrace_sandbox::compile_child_main();
        std::process::exit(if code == std::process::ExitCode::SUCCESS { 0 } else { 3 });
    }
}
