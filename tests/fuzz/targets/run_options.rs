//! Fuzzes the options of a run.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_jobmanager::fuzzing::run_options(bytes));
