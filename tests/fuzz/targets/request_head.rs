//! Fuzzes queries, arguments and tokens.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_rest::fuzzing::request_head(bytes));
