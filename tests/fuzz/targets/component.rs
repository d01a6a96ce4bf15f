//! Fuzzes what a server parses of a component.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_sandbox::fuzzing::component(bytes));
