//! Fuzzes the batch parser.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_targets::batch(bytes));
