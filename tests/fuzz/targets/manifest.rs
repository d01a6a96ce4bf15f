//! Fuzzes the manifest parser.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_targets::manifest(bytes));
