//! Fuzzes the reader of Debezium's JSON.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_formats::debezium_json(bytes));
