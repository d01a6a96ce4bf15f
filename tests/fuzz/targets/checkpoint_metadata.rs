//! Fuzzes the metadata of checkpoints and savepoints.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| millrace_jobmanager::fuzzing::checkpoint_metadata(bytes));
