//! Fuzzes the reader of lines.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_files::lines(bytes));
