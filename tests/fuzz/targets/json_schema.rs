//! Fuzzes the compiler of JSON Schemas, and the check of values.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_formats::json_schema(bytes));
