//! Fuzzes the CSV reader.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_files::csv(bytes));
