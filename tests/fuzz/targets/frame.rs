//! Fuzzes the parsers of the data plane's frames and handshake.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_tests::fuzz_targets::frame(bytes));
