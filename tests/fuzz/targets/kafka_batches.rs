//! Fuzzes the reader of Kafka's record batches.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_kafka::fuzzing::batches(bytes));
