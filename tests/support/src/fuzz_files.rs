//! Fuzz targets for the readers of the `file` source: lines, CSV and decompression.
//!
//! Their limits: a record has at most 16 MiB and 10,000 fields, and a zstd frame a window of at most 128 MiB. None of
//! the readers recurses. Each target panics if a file gives other rows when it is cut in splits, or read in other
//! batches by a new reader each.

#![allow(clippy::expect_used, reason = "a fuzz target reports a fault by a panic")]

use std::sync::Arc;

use millrace_connector_api::{AccessPolicy, ConnectorError, PollStatus, SourceContext, TaskLog};
use millrace_graph::NativeConnector;
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::{BatchBuilder, BatchFlags};
use serde_json::{Value, json};

/// A target stops after this many rows, since a small file may decompress to gigabytes.
const ROWS_MAX: usize = 10_000;

/// Reads lines in any encoding.
pub fn lines(bytes: &[u8]) {
    check("input", bytes, json!({}));
}

/// Reads CSV, with and without line ends in fields.
pub fn csv(bytes: &[u8]) {
    for multiline in [false, true] {
        check("input", bytes, json!({ "format": "csv", "multiline": multiline }));
    }
}

/// Reads the lines of a gzip or zstd file.
pub fn compressed(bytes: &[u8]) {
    check(if bytes.first() == Some(&0x1f) { "input.gz" } else { "input.zst" }, bytes, json!({}));
}

fn check(name: &str, bytes: &[u8], mut options: Value) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join(name);
    std::fs::write(&path, bytes).expect("a file");
    options["paths"] = json!([path]);
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    let rows = match runtime.block_on(read(&options, 1 << 16)) {
        Ok(rows) => rows,
        Err(error) => return assert!(error.remedy().is_some() && error.to_string().contains(name), "{error}"),
    };
    assert!(rows.iter().all(|row| row.len() <= RECORD_BYTES_MAX as usize));
    if rows.len() < ROWS_MAX {
        options["split-size"] = json!(bytes.len() / 3 + 1);
        let batch_bytes = rows.iter().map(Vec::len).sum::<usize>() / 4;
        assert!(runtime.block_on(read(&options, batch_bytes)).is_ok_and(|again| again == rows), "other rows in splits");
    }
}

struct Silent;

impl TaskLog for Silent {
    fn line(&self, _text: &str) {}
}

async fn read(options: &Value, batch_bytes: usize) -> Result<Vec<Vec<u8>>, ConnectorError> {
    let connector = NativeConnector { connector: "file".to_owned(), options: options.to_string() };
    let source = || millrace_connector_registry::source(&connector);
    let context = SourceContext::alone(AccessPolicy::unrestricted(), Arc::new(Silent));
    let mut rows = Vec::new();
    for split in source()?.splits(None, 1, &context.policy).await?.splits {
        let mut offset = Vec::new();
        while rows.len() < ROWS_MAX {
            let mut out = BatchBuilder::new(BatchFlags::default());
            let polled = source()?.reader(context.clone())?.poll(&split, &offset, &mut out, batch_bytes).await?;
            rows.extend(out.finish_view().rows().map(|row| row.payload.to_vec()));
            offset = polled.offset;
            if polled.status == PollStatus::Finished {
                break;
            }
        }
    }
    Ok(rows)
}
