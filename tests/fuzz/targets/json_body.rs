//! Fuzzes the bodies of REST requests.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_jobs::json_body(bytes));
