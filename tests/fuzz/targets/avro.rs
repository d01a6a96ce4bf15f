//! Fuzzes the parser of Avro schemas, and the conversion of their values.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_formats::avro(bytes));
