//! Fuzzes the validation and chaining of graphs.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_jobs::graph(bytes));
