//! Writes manifests, which list data files or delete files, and manifest lists. Both are Avro files whose fields Iceberg knows by id.

use bytes::Bytes;
use millrace_connector_file::format::ColumnStatistics;
use millrace_connector_file::format::avro::Container;
use millrace_connector_file::sink::options::SinkCompression;
use millrace_formats::avro::Schema as AvroSchema;
use millrace_formats::avro::encode::put_bytes;
use millrace_formats::varint::put as put_long;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::data_file::{DataFile, Target};
use super::partition_values::PartitionType;
use super::table::{FORMAT_VERSION, Table};

/// The status of a file that its snapshot has added, or removed.
const ADDED: i64 = 1;
pub const DELETED: i64 = 2;

/// The content of a file. A manifest of either kind of deletes has the second.
pub const DATA: i64 = 0;
pub const POSITION_DELETES: i64 = 1;

/// The format of all data files and delete files that the sink writes.
pub const PARQUET: &str = "PARQUET";

/// A file in a new manifest.
pub struct Listed<'a> {
    pub file: &'a DataFile,
    pub content: i64,
    pub format: &'a str,
    /// The fields by which a file of equality deletes matches rows. Empty for other files.
    pub equality_ids: &'a [i32],
    /// If the snapshot removes the file: its data sequence number and its file sequence number.
    pub removed: Option<[i64; 2]>,
}

impl<'a> Listed<'a> {
    pub fn added(file: &'a DataFile, content: i64) -> Self {
        Self { file, content, format: PARQUET, equality_ids: &[], removed: None }
    }
}

/// Returns the content of a manifest. Its files have all rows, or all deletes.
fn content_of(files: &[Listed<'_>]) -> i64 {
    files.first().map_or(DATA, |listed| listed.content.min(POSITION_DELETES))
}

/// The branches of an optional field.
const ABSENT: i64 = 0;
const PRESENT: i64 = 1;

fn required(name: &str, id: u32, of: impl Into<Value>) -> Value {
    json!({ "name": name, "field-id": id, "type": of.into() })
}

fn optional(name: &str, id: u32, of: impl Into<Value>) -> Value {
    json!({ "name": name, "field-id": id, "type": ["null", of.into()], "default": null })
}

fn record(name: &str, fields: impl Into<Value>) -> Value {
    json!({ "type": "record", "name": name, "fields": fields.into() })
}

/// A map from the id of a column. The id of its values follows that of its keys.
fn by_column(name: &str, id: u32, key_id: u32, values: &str) -> Value {
    let fields = vec![required("key", key_id, "int"), required("value", key_id + 1, values)];
    let entry = record(&format!("k{key_id}_v{}", key_id + 1), fields);
    optional(name, id, json!({ "type": "array", "logicalType": "map", "items": entry }))
}

fn file_of(schema: &Value, metadata: &[(&str, String)], count: usize, values: &[u8]) -> Result<Bytes, String> {
    let mut file = Vec::new();
    let container = Container::begin(&schema.to_string(), SinkCompression::Gzip, metadata, &mut file);
    container.put_block(count as u64, values, &mut file).map(|()| file.into())
}

pub fn manifest(table: &Table, target: &Target, snapshot_id: i64, files: &[Listed<'_>]) -> Result<Bytes, String> {
    let partition: Value = serde_json::from_str(&target.partition_schema).map_err(|error| error.to_string())?;
    let data_file = vec![
        required("content", 134, "int"),
        required("file_path", 100, "string"),
        required("file_format", 101, "string"),
        required("partition", 102, partition),
        required("record_count", 103, "long"),
        required("file_size_in_bytes", 104, "long"),
        by_column("value_counts", 109, 119, "long"),
        by_column("null_value_counts", 110, 121, "long"),
        by_column("lower_bounds", 125, 126, "bytes"),
        by_column("upper_bounds", 128, 129, "bytes"),
        optional("equality_ids", 135, json!({ "type": "array", "element-id": 136, "items": "int" })),
    ];
    let entry = vec![
        required("status", 0, "int"),
        optional("snapshot_id", 1, "long"),
        optional("sequence_number", 3, "long"),
        optional("file_sequence_number", 4, "long"),
        required("data_file", 2, record("r2", data_file)),
    ];
    let mut values = Vec::new();
    for listed in files {
        let head: &[i64] = match listed.removed {
            // The sequence numbers are inherited from the manifest list.
            None => &[ADDED, PRESENT, snapshot_id, ABSENT, ABSENT],
            Some([data, file]) => &[DELETED, PRESENT, snapshot_id, PRESENT, data, PRESENT, file],
        };
        head.iter().for_each(|number| put_long(&mut values, *number));
        put_data_file(&mut values, listed);
    }
    // Expiring snapshots may remove the schema that the files were written with. Readers go by the ids of fields.
    let schema = table.schema(target.schema_id).or_else(|_| table.current_schema())?;
    let metadata = [
        ("schema", json!(schema).to_string()),
        ("schema-id", json!(schema.schema_id).to_string()),
        ("partition-spec", json!(table.spec(target.spec_id)?.fields).to_string()),
        ("partition-spec-id", target.spec_id.to_string()),
        ("format-version", FORMAT_VERSION.to_string()),
        ("content", if content_of(files) == DATA { "data" } else { "deletes" }.to_owned()),
    ];
    file_of(&record("manifest_entry", entry), &metadata, files.len(), &values)
}

fn put_data_file(out: &mut Vec<u8>, Listed { file, content, format, equality_ids, .. }: &Listed<'_>) {
    put_long(out, *content);
    put_bytes(out, file.path.as_bytes());
    put_bytes(out, format.as_bytes());
    out.extend_from_slice(&file.partition);
    put_long(out, file.rows as i64);
    put_long(out, file.bytes as i64);
    let columns = |value: fn(&DataFile, &ColumnStatistics) -> u64| {
        file.columns.iter().map(move |it| (it.id, value(file, it) as i64))
    };
    put_map(out, &columns(|file, _| file.rows).collect::<Vec<_>>(), |out, count| put_long(out, *count));
    put_map(out, &columns(|_, column| column.nulls).collect::<Vec<_>>(), |out, count| put_long(out, *count));
    let bounds: Vec<_> = file.columns.iter().filter_map(|column| Some((column.id, column.bounds.as_ref()?))).collect();
    put_map(out, &bounds, |out, (lower, _)| put_bytes(out, lower));
    put_map(out, &bounds, |out, (_, upper)| put_bytes(out, upper));

    if equality_ids.is_empty() {
        put_long(out, ABSENT);
    } else {
        put_long(out, PRESENT);
        put_long(out, equality_ids.len() as i64);
        equality_ids.iter().for_each(|id| put_long(out, (*id).into()));
        put_long(out, 0);
    }
}

fn put_map<T>(out: &mut Vec<u8>, entries: &[(i32, T)], put: impl Fn(&mut Vec<u8>, &T)) {
    put_long(out, PRESENT);
    if !entries.is_empty() {
        put_long(out, entries.len() as i64);
    }
    for (id, value) in entries {
        put_long(out, (*id).into());
        put(out, value);
    }
    put_long(out, 0);
}

/// The snapshot that a manifest list is for.
#[derive(Clone, Copy)]
pub struct NewSnapshot {
    pub id: i64,
    pub parent: Option<i64>,
    pub sequence_number: i64,
}

/// An entry of a manifest list.
///
/// A table that was upgraded from format version 1 may have entries without content, sequence numbers or counts, and
/// older writers use other names for the file counts.
#[derive(Serialize, Deserialize)]
pub struct ManifestFile {
    pub manifest_path: String,
    manifest_length: i64,
    pub partition_spec_id: i64,
    #[serde(default)]
    content: i64,
    #[serde(default)]
    pub sequence_number: i64,
    #[serde(default)]
    min_sequence_number: i64,
    added_snapshot_id: Option<i64>,
    #[serde(alias = "added_data_files_count")]
    added_files_count: Option<i64>,
    #[serde(alias = "existing_data_files_count")]
    existing_files_count: Option<i64>,
    #[serde(alias = "deleted_data_files_count")]
    deleted_files_count: Option<i64>,
    added_rows_count: Option<i64>,
    existing_rows_count: Option<i64>,
    deleted_rows_count: Option<i64>,
    /// For each partition field, the range of its values.
    partitions: Option<Value>,
    /// The sink only copies this from one list to the next.
    key_metadata: Option<Value>,
}

impl ManifestFile {
    /// Describes a new manifest that lists `files`.
    pub fn new(path: &str, bytes: usize, target: &Target, snapshot: NewSnapshot, files: &[Listed<'_>]) -> Self {
        let (added, deleted): (Vec<_>, Vec<_>) = files.iter().partition(|listed| listed.removed.is_none());
        let rows = |files: &[&Listed<'_>]| files.iter().map(|listed| listed.file.rows as i64).sum();
        let partitions = files.iter().map(|listed| listed.file.partition.as_slice());

        Self {
            manifest_path: path.to_owned(),
            manifest_length: bytes as i64,
            partition_spec_id: target.spec_id,
            content: content_of(files),
            sequence_number: snapshot.sequence_number,
            min_sequence_number: snapshot.sequence_number,
            added_snapshot_id: Some(snapshot.id),
            added_files_count: Some(added.len() as i64),
            existing_files_count: Some(0),
            deleted_files_count: Some(deleted.len() as i64),
            added_rows_count: Some(rows(&added)),
            existing_rows_count: Some(0),
            deleted_rows_count: Some(rows(&deleted)),
            partitions: PartitionType::parse(&target.partition_schema).and_then(|of| of.summarize(partitions)),
            key_metadata: None,
        }
    }

    /// Returns false if the manifest is known to list only removed files.
    pub fn may_have_live_files(&self) -> bool {
        self.added_files_count != Some(0) || self.existing_files_count != Some(0)
    }

    /// Returns the number of added and existing files, as far as it is known.
    pub fn live_files(&self) -> usize {
        let counts = [self.added_files_count, self.existing_files_count];
        counts.into_iter().filter_map(|count| usize::try_from(count?).ok()).sum()
    }
}

/// Writes a manifest list from new entries, and from those that any writer has put into an earlier list.
pub fn manifest_list(snapshot: NewSnapshot, entries: &[ManifestFile]) -> Result<Bytes, String> {
    let summary = vec![
        required("contains_null", 509, "boolean"),
        optional("contains_nan", 518, "boolean"),
        optional("lower_bound", 510, "bytes"),
        optional("upper_bound", 511, "bytes"),
    ];
    let fields = vec![
        required("manifest_path", 500, "string"),
        required("manifest_length", 501, "long"),
        required("partition_spec_id", 502, "int"),
        required("content", 517, "int"),
        required("sequence_number", 515, "long"),
        required("min_sequence_number", 516, "long"),
        required("added_snapshot_id", 503, "long"),
        required("added_files_count", 504, "int"),
        required("existing_files_count", 505, "int"),
        required("deleted_files_count", 506, "int"),
        required("added_rows_count", 512, "long"),
        required("existing_rows_count", 513, "long"),
        required("deleted_rows_count", 514, "long"),
        optional("partitions", 507, json!({ "type": "array", "element-id": 508, "items": record("r508", summary) })),
        optional("key_metadata", 519, "bytes"),
    ];
    let schema = record("manifest_file", fields);
    let (encoder, mut values, mut value) = (AvroSchema::parse([schema.to_string().as_str()])?, Vec::new(), Vec::new());
    for entry in entries {
        value.clear();
        let written = encoder.write(json!(entry).to_string().as_bytes(), None, &mut value);
        written.map_err(|reason| {
            format!("the entry of the manifest {} is not supported: {reason}", json!(entry.manifest_path))
        })?;
        values.extend_from_slice(&value);
    }
    let metadata = [
        ("snapshot-id", snapshot.id.to_string()),
        ("parent-snapshot-id", json!(snapshot.parent).to_string()),
        ("sequence-number", snapshot.sequence_number.to_string()),
        ("format-version", FORMAT_VERSION.to_string()),
    ];
    file_of(&schema, &metadata, entries.len(), &values)
}

#[cfg(test)]
mod tests {
    use millrace_connector_file::format::avro::read_all;

    use super::*;

    #[test]
    fn an_entry_of_format_version_1_is_carried_into_a_new_list() {
        let old = json!({
            "manifest_path": "m.avro", "manifest_length": 9, "partition_spec_id": 0, "added_snapshot_id": 1,
            "added_data_files_count": 2, "existing_data_files_count": 3, "deleted_data_files_count": 0,
            "added_rows_count": 2, "existing_rows_count": 3, "deleted_rows_count": 0,
            "partitions": [{ "contains_null": true, "contains_nan": null, "lower_bound": "AQ==", "upper_bound": "Ag==" }],
        });
        let snapshot = NewSnapshot { id: 2, parent: Some(1), sequence_number: 1 };

        let list = manifest_list(snapshot, &[ManifestFile::deserialize(&old).unwrap()]).unwrap();

        let new = &read_all("list.avro", list).unwrap()[0];
        assert_eq!([&new["added_files_count"], &new["existing_files_count"], &new["sequence_number"]], [2, 3, 0]);
        assert_eq!(new["partitions"], old["partitions"]);
    }
}
