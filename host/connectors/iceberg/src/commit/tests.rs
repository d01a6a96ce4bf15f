//! Commits to a table in a temporary directory. The tests play the catalog's part on the JSON of each request.

use std::sync::Arc;

use millrace_connector_api::AccessPolicy;
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::format::parquet::ParquetOutput;
use millrace_connector_file::format::{Columns, OutputFormat, Records};
use millrace_connector_file::sink::options::SinkCompression;
use millrace_formats::typed::{Cell, Chunk};
use serde_json::Value;
use tempfile::TempDir;

use super::*;
use crate::data_file::{DataFile, Key, Removed, Target};
use crate::keys;
use crate::live::manifests_of;
use crate::manifest::DATA;
use crate::projection::Projection;

const NAME: &str = "db.t";
const COMPRESSION: SinkCompression = SinkCompression::Zstd;

/// An unpartitioned table whose only column is the key `k`.
struct TestTable {
    directory: TempDir,
    metadata: Value,
    systems: FileSystems,
    live: Live,
}

fn schema(schema_id: i64, column_id: i64, column: &str) -> Value {
    json!({ "schema-id": schema_id, "fields": [{ "id": column_id, "name": column, "required": true, "type": "long" }] })
}

impl TestTable {
    fn new() -> Self {
        let directory = TempDir::new().unwrap();
        let metadata = json!({
            "format-version": 2, "table-uuid": "uuid", "location": directory.path(),
            "current-schema-id": 0, "schemas": [schema(0, 1, "k")],
            "default-spec-id": 0, "partition-specs": [{ "spec-id": 0, "fields": [] }],
        });
        Self {
            directory,
            metadata,
            systems: FileSystems::new(&AccessPolicy::unrestricted(), None),
            live: Live::default(),
        }
    }

    fn load(&self) -> Table {
        serde_json::from_value(self.metadata.clone()).unwrap()
    }

    fn chunk(&self, rows: &[i64]) -> Chunk {
        let mut chunk = Chunk::new(Arc::new(self.load().rows().unwrap().0));
        for row in rows {
            chunk.push_json(json!({ "k": row }).to_string().as_bytes()).unwrap();
        }
        chunk
    }

    fn store(&self, content: &[u8]) -> String {
        let path = format!("{}/{}", self.directory.path().display(), rand::random::<u64>());
        std::fs::write(&path, content).unwrap();
        path
    }

    fn insert(&self, rows: &[i64]) -> ChangeSet {
        let chunk = self.chunk(rows);
        let mut encoder =
            ParquetOutput::new(Columns::without(&chunk.schema, &[]), COMPRESSION).unwrap().begin().unwrap();
        encoder.write(&Records { payloads: &[], chunk: Some(&chunk) }, 0..rows.len()).unwrap();
        let mut content: Vec<u8> = Vec::new();
        content.extend(encoder.flush().unwrap());
        content.extend(encoder.finish().unwrap().0);

        let file = DataFile {
            path: self.store(&content),
            bytes: content.len() as u64,
            rows: rows.len() as u64,
            partition: Vec::new(),
            columns: Vec::new(),
        };
        let partition_schema = self.load().rows().unwrap().1.avro_schema;
        let target = Target { name: NAME.into(), uuid: "uuid".into(), schema_id: 0, spec_id: 0, partition_schema };
        ChangeSet::of_append(target, vec![file])
    }

    fn upsert(&self, row: i64) -> ChangeSet {
        let mut key = Vec::new();
        keys::set(&mut key, &self.chunk(&[row]), &[0], 0);
        let path = self.store(&keys::encode_list([key.as_slice()].into_iter()).unwrap());

        let removed = Removed { path, key: Key { field_ids: vec![1], is_unique: true } };
        ChangeSet { removed: Some(removed), ..self.insert(&[row]) }
    }

    fn delete(&self, row: i64) -> ChangeSet {
        ChangeSet { files: Vec::new(), ..self.upsert(row) }
    }

    /// Returns the request for the change sets of consecutive checkpoints, unless all are committed.
    fn prepare(&mut self, first_checkpoint: u64, sets: &[ChangeSet]) -> Option<Value> {
        let batch = |checkpoint| BatchId { run: "run".into(), attempt: 0, checkpoint, made_at_ms: 5_000 };
        let sets: Vec<_> = (first_checkpoint..).map(batch).zip(sets.to_vec()).collect();

        let table = &self.load();
        let changes = &Uncommitted::select(table, &sets).unwrap()?;
        let options = &Options::parse(&json!({ "catalog": { "url": "" }, "table": NAME }).to_string()).unwrap();
        let next = &NextSchema::new(table, &changes.sets, options).unwrap();
        let writer = SnapshotWriter { name: NAME, table, changes, systems: &self.systems, next, options };
        Some(json!(writer.write(&mut self.live).unwrap()))
    }

    /// Applies a request as a catalog does, and expires all older snapshots. Returns false for a conflict.
    fn apply(&mut self, request: &Value) -> bool {
        if request["requirements"][2]["snapshot-id"] != self.metadata["current-snapshot-id"] {
            return false;
        }

        for update in request["updates"].as_array().unwrap() {
            match update["action"].as_str().unwrap() {
                "add-snapshot" => {
                    self.metadata["snapshots"] = json!([update["snapshot"]]);
                    self.metadata["last-sequence-number"] = update["snapshot"]["sequence-number"].clone();
                }
                "set-snapshot-ref" => self.metadata["current-snapshot-id"] = update["snapshot-id"].clone(),
                "set-properties" => self.metadata["properties"] = update["updates"].clone(),
                other => panic!("unexpected action {other}"),
            }
        }
        true
    }

    /// Returns the summary of the new snapshot.
    fn commit(&mut self, first_checkpoint: u64, sets: &[ChangeSet]) -> Value {
        let request = self.prepare(first_checkpoint, sets).unwrap();
        assert!(self.apply(&request));
        self.metadata["snapshots"][0]["summary"].clone()
    }

    /// Reads the current snapshot without the committer's cache.
    fn rows(&self) -> Vec<i64> {
        let table = self.load();
        let (schema, _) = table.rows().unwrap();
        let mut live = Live::default();
        live.list((NAME, &table), &manifests_of(NAME, &table, &self.systems).unwrap(), None, &self.systems).unwrap();
        let projection = Projection::new(NAME, &table, &self.systems).unwrap();
        live.apply_deletes(&projection).unwrap();

        let mut rows = Vec::new();
        for data in live.files().filter(|file| file.content == DATA) {
            let deleted = live.deleted(&data.file.path).unwrap();
            let collect = |first: u64, chunk: &Chunk| {
                for row in (0..chunk.len()).filter(|row| !deleted.contains(first + *row as u64)) {
                    let Cell::Integer(key) = chunk.get(0, row) else { panic!("the key is not an integer") };
                    rows.push(key);
                }
                Ok(())
            };
            projection.scan(data.stored(), schema.fields(), collect).unwrap();
        }
        rows.sort_unstable();
        rows
    }
}

#[tokio::test]
async fn the_first_commit_requires_the_same_table_without_a_branch() {
    let mut table = TestTable::new();
    table.metadata["current-snapshot-id"] = json!(-1);

    let request = table.prepare(1, &[table.insert(&[1])]).unwrap();

    let expected = json!([
        { "type": "assert-table-uuid", "uuid": "uuid" },
        { "type": "assert-current-schema-id", "current-schema-id": 0 },
        { "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": null },
    ]);
    assert_eq!(request["requirements"], expected);
    assert_eq!(request["updates"][0]["snapshot"].get("parent-snapshot-id"), None);
}

#[tokio::test]
async fn committed_batches_are_skipped() {
    let mut table = TestTable::new();
    let sets = [table.insert(&[1]), table.insert(&[2]), table.insert(&[3])];
    table.commit(1, &sets[..1]);

    let summary = table.commit(1, &sets);

    assert_eq!(table.rows(), [1, 2, 3]);
    assert_eq!([&summary["operation"], &summary["added-records"], &summary["total-records"]], ["append", "2", "3"]);
    assert_eq!(table.prepare(1, &sets), None);
}

#[tokio::test]
async fn a_request_that_arrives_after_its_retry_conflicts() {
    let mut table = TestTable::new();
    table.commit(1, &[table.insert(&[1, 2])]);
    let sets = [table.upsert(1)];
    let delayed = table.prepare(2, &sets).unwrap();

    table.commit(2, &sets);

    assert!(!table.apply(&delayed));
    assert_eq!(table.rows(), [1, 2]);
}

#[tokio::test]
async fn changes_replace_rows_of_the_table_and_of_the_same_commit() {
    let mut table = TestTable::new();
    table.commit(1, &[table.insert(&[1, 2, 3])]);

    let summary = table.commit(2, &[table.upsert(1), table.upsert(4), table.upsert(1), table.delete(4)]);
    assert_eq!(table.rows(), [1, 2, 3]);
    assert_eq!([&summary["operation"], &summary["added-position-deletes"]], ["overwrite", "3"]);

    let summary = table.commit(6, &[table.delete(1)]);
    assert_eq!(table.rows(), [2, 3]);
    assert_eq!([&summary["operation"], &summary["added-position-deletes"]], ["delete", "1"]);
}

#[tokio::test]
async fn a_truncate_discards_earlier_rows_and_resets_the_totals() {
    let mut table = TestTable::new();
    table.commit(1, &[table.insert(&[1, 2]), table.delete(1)]);
    let truncate = ChangeSet { truncates: true, ..table.insert(&[4]) };

    let summary = table.commit(3, &[table.insert(&[3]), truncate, table.upsert(2)]);

    assert_eq!(table.rows(), [2, 4]);
    assert_eq!(
        [&summary["operation"], &summary["total-records"], &summary["total-delete-files"]],
        ["overwrite", "2", "0"]
    );
}

#[tokio::test]
async fn many_data_files_share_a_delete_file() {
    for (data_files, delete_files) in [(8, "8"), (9, "1")] {
        let mut table = TestTable::new();
        let sets: Vec<_> = (0..data_files).flat_map(|row| [table.insert(&[row]), table.delete(row)]).collect();

        assert_eq!(table.commit(1, &sets)["added-delete-files"], delete_files);
        assert!(table.rows().is_empty());
    }
}

#[tokio::test]
async fn a_commit_respects_the_retention_clock_and_missing_totals_of_another_writer() {
    const FUTURE_MS: i64 = 1 << 60;
    let mut table = TestTable::new();
    table.commit(1, &[table.insert(&[1])]);
    table.metadata["refs"] =
        json!({ "main": { "type": "branch", "min-snapshots-to-keep": 7, "max-ref-age-ms": null } });
    table.metadata["snapshots"][0]["timestamp-ms"] = json!(FUTURE_MS);
    table.metadata["snapshots"][0]["summary"] = json!({});

    let request = table.prepare(2, &[table.insert(&[2])]).unwrap();

    let snapshot = &request["updates"][0]["snapshot"];
    assert_eq!(snapshot["timestamp-ms"], FUTURE_MS + 1);
    assert_eq!(snapshot["summary"].get("total-records"), None);
    let expected = json!({
        "action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": snapshot["snapshot-id"],
        "min-snapshots-to-keep": 7,
    });
    assert_eq!(request["updates"][1], expected);
}

#[tokio::test]
async fn the_oldest_mark_makes_room_for_a_new_one() {
    let mut table = TestTable::new();
    for attempt in 1..=1_000 {
        table.metadata["properties"][format!("millrace.committed.other.{attempt}")] = json!(format!("9@{attempt}"));
    }

    let request = table.prepare(3, &[table.insert(&[1])]).unwrap();

    assert_eq!(
        request["updates"][2],
        json!({ "action": "remove-properties", "removals": ["millrace.committed.other.1"] })
    );
    let expected = json!({ "millrace.committed.run.0": "3@5000", "millrace.forgotten-until": "1" });
    assert_eq!(request["updates"][3]["updates"], expected);
}

#[tokio::test]
async fn malformed_metadata_that_is_not_in_use_does_not_prevent_a_commit() {
    let mut table = TestTable::new();
    table.metadata["schemas"] = json!([{ "schema-id": 5, "fields": [{}] }, schema(0, 1, "k")]);
    table.metadata["partition-specs"] = json!([{ "fields": 1 }, { "spec-id": 0, "fields": null }]);

    table.commit(1, &[table.upsert(1), table.upsert(1)]);

    assert_eq!(table.rows(), [1]);
}

#[test]
fn a_column_is_replaced_only_if_its_name_has_a_new_id() {
    let parsed = |id, name| serde_json::from_value(schema(0, id, name)).unwrap();

    for (id, name, expected) in [(2, "k", Some("k")), (1, "renamed", None), (2, "other", None)] {
        assert_eq!(replaced_column(&parsed(id, name), &parsed(1, "k")), expected);
    }
}

#[tokio::test]
async fn a_batch_is_read_in_each_form_that_a_release_has_stored() {
    use millrace_connector_file::stored::encode;

    let id = BatchId { run: "run".into(), attempt: 0, checkpoint: 1, made_at_ms: 0 };
    let batch = Batch { id, sets: vec![TestTable::new().upsert(1)] };
    let set = &batch.sets[0];
    let of_appends = encode(&(&batch.id, vec![(&set.target, &set.files)])).to_vec();
    let of_changes = [b"changes 1", &encode(&batch)[..]].concat();

    for (stored, removes) in [(of_appends, false), (of_changes, true), (batch.encode().to_vec(), true)] {
        let read = &Batch::decode(&stored).unwrap().sets[0];
        assert_eq!((&read.target, read.files.len(), read.removed.is_some()), (&set.target, set.files.len(), removes));
    }
}
