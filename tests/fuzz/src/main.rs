//! All fuzz targets in one program; `MILLRACE_FUZZ_TARGET` names one. `just fuzz NAME` searches it with libFuzzer. Without
//! that feature, the program runs the target on the files that its arguments name, such as those that a search has left.
#![cfg_attr(feature = "libfuzzer", no_main)]

use std::sync::LazyLock;

use millrace_tests::fuzz_targets::{self, FuzzTarget};
use millrace_tests::{fuzz_files, fuzz_formats, fuzz_jobs, fuzz_records};

const TARGETS: [(&str, FuzzTarget); 21] = [
    ("avro", fuzz_formats::avro),
    ("batch", fuzz_targets::batch),
    ("bundle", fuzz_targets::bundle),
    ("checkpoint-metadata", millrace_jobmanager::fuzzing::checkpoint_metadata),
    ("component", millrace_sandbox::fuzzing::component),
    ("compressed", fuzz_files::compressed),
    ("connector-options", fuzz_jobs::connector_options),
    ("csv", fuzz_files::csv),
    ("debezium-json", fuzz_formats::debezium_json),
    ("form", millrace_rest::fuzzing::form),
    ("frame", fuzz_targets::frame),
    ("graph", fuzz_jobs::graph),
    ("json-body", fuzz_jobs::json_body),
    ("json-schema", fuzz_formats::json_schema),
    ("kafka-batches", millrace_kafka::fuzzing::batches),
    ("lines", fuzz_files::lines),
    ("manifest", fuzz_targets::manifest),
    ("protobuf", fuzz_formats::protobuf),
    ("request-head", millrace_rest::fuzzing::request_head),
    ("run-options", millrace_jobmanager::fuzzing::run_options),
    ("rust-json", fuzz_records::rust_json),
];

static TARGET: LazyLock<FuzzTarget> = LazyLock::new(|| {
    let wanted = std::env::var("MILLRACE_FUZZ_TARGET").unwrap_or_default();
    let Some((_, target)) = TARGETS.into_iter().find(|(name, _)| *name == wanted) else {
        panic!("set MILLRACE_FUZZ_TARGET to one of {}", TARGETS.map(|(name, _)| name).join(", "))
    };
    target
});

#[cfg(feature = "libfuzzer")]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| TARGET(bytes));

#[cfg(not(feature = "libfuzzer"))]
fn main() -> std::io::Result<()> {
    let target = *TARGET;
    std::env::args_os().skip(1).try_for_each(|path| std::fs::read(path).map(|bytes| target(&bytes)))
}
