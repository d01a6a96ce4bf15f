//! Fuzzes the form of an upload.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_rest::fuzzing::form(bytes));
