//! Fuzzes the options of connectors, with their patterns and templates.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_jobs::connector_options(bytes));
