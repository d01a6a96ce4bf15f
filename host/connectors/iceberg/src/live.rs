//! The files of a table's newest snapshot, and which of their rows are deleted.
//!
//! Manifests and files never change, so each is read once. Any writer may have made them.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use millrace_connector_file::file_system::{FileSystems, in_parallel};
use millrace_connector_file::format::ColumnStatistics;
use millrace_connector_file::format::avro::{plain_schema, read_all, read_plain};
use millrace_formats::typed::Cell;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::data_file::{DataFile, Target};
use super::deletes::{self, Positions};
use super::error::{TryError, unusable};
use super::manifest::{DATA, DELETED, ManifestFile, POSITION_DELETES};
use super::projection::{Projection, StoredFile};
use super::table::Table;

/// Maximum length of a manifest or a manifest list, in bytes.
const MANIFEST_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Maximum number of files in a table that gets changes, and of rows in one of them.
const FILES_MAX: usize = 500_000;
const FILE_ROWS_MAX: u64 = 1 << 31;

pub struct LiveFile {
    /// Has the partition spec of its manifest.
    pub target: Arc<Target>,
    /// Has the statistics of at most one column.
    pub file: DataFile,
    pub content: i64,
    pub format: String,
    pub equality_ids: Vec<i32>,
    /// Its data sequence number, and its file sequence number.
    pub numbers: [i64; 2],
}

#[derive(Default)]
pub struct Live {
    /// The field whose bounds are kept.
    bounded: Option<i32>,
    /// By their paths.
    manifests: HashMap<String, Vec<LiveFile>>,
    /// The files whose positions are in `deleted`.
    applied: HashSet<String>,
    /// By the path of a data file, with the data sequence number that it had then.
    deleted: HashMap<String, (i64, Positions)>,
}

/// Reads a file that a snapshot has named. That may have been replaced and expired just now.
pub fn read(systems: &FileSystems, path: &str, bytes_max: u64) -> Result<Bytes, TryError> {
    systems.of(path).read(path, bytes_max)?.ok_or_else(|| TryError::MissingFile(path.to_owned()))
}

/// Returns the entries of the newest snapshot's manifest list that still have files.
pub fn manifests_of(name: &str, table: &Table, systems: &FileSystems) -> Result<Vec<ManifestFile>, TryError> {
    let Some(snapshot) = table.current_snapshot().map_err(|reason| unusable(name, reason))? else {
        return Ok(Vec::new());
    };
    let path = snapshot.manifest_list.as_ref().ok_or_else(|| unusable(name, "its snapshot has no manifest list"))?;

    let mut entries = Vec::new();
    for entry in read_all(path, read(systems, path, MANIFEST_BYTES_MAX)?).map_err(TryError::Unfit)? {
        let entry: ManifestFile = serde_json::from_value(entry)
            .map_err(|error| unusable(name, format!("its manifest list \"{path}\" is not supported: {error}")))?;
        if entry.may_have_live_files() {
            entries.push(entry);
        }
    }
    Ok(entries)
}

pub fn has_rows(name: &str, table: &Table, systems: &FileSystems) -> Result<bool, TryError> {
    let mut live = Live::default();
    live.list((name, table), &manifests_of(name, table, systems)?, None, systems)?;
    live.apply_deletes(&Projection::new(name, table, systems)?)?;
    let mut data = live.files().filter(|live| live.content == DATA).map(|live| &live.file);
    Ok(data.any(|file| live.deleted(&file.path).map_or(0, |positions| positions.count) < file.rows))
}

/// Works on several files at a time. A file that has gone lets the caller try again.
pub fn for_each<T: Send>(items: Vec<T>, work: impl Fn(T) -> Result<(), TryError> + Sync) -> Result<(), TryError> {
    let failure = Mutex::new(None);
    let worked = in_parallel(items.into_iter(), |item| {
        work(item).map_err(|error| {
            failure.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error);
            ConnectorError::Interrupted
        })
    });
    failure.into_inner().unwrap_or_else(PoisonError::into_inner).map_or_else(|| Ok(worked?), Err)
}

impl LiveFile {
    pub fn stored(&self) -> StoredFile<'_> {
        StoredFile { target: &self.target, file: &self.file, format: &self.format }
    }
}

impl Live {
    pub fn files(&self) -> impl Iterator<Item = &LiveFile> {
        self.manifests.values().flatten()
    }

    pub fn has_equality_deletes(&self) -> bool {
        self.files().any(|file| file.content > POSITION_DELETES)
    }

    pub fn deleted(&self, path: &str) -> Option<&Positions> {
        self.deleted.get(path).map(|(_, positions)| positions)
    }

    /// Reads the manifests that are new in a list.
    pub fn list(
        &mut self,
        (name, table): (&str, &Table),
        entries: &[ManifestFile],
        bounded: Option<i32>,
        systems: &FileSystems,
    ) -> Result<(), TryError> {
        if bounded.is_some() && self.bounded != bounded {
            self.bounded = bounded;
            self.manifests.clear();
        }

        if entries.iter().map(ManifestFile::live_files).fold(0, usize::saturating_add) > FILES_MAX {
            return Err(unusable(name, format!("it has more than {FILES_MAX} files: compact it with another engine")));
        }
        let mut unread: HashMap<&str, &ManifestFile> =
            entries.iter().map(|entry| (entry.manifest_path.as_str(), entry)).collect();
        self.manifests.retain(|path, _| unread.remove(path.as_str()).is_some());
        let manifests = Mutex::new(&mut self.manifests);
        let bounded = self.bounded;
        for_each(unread.into_iter().collect(), |(path, entry)| {
            let files = read_manifest((name, table), (path, entry), bounded, systems)?;
            manifests.lock().unwrap_or_else(PoisonError::into_inner).insert(path.to_owned(), files);
            Ok(())
        })
    }

    /// Reads the position deletes that are new among the files.
    pub fn apply_deletes(&mut self, projection: &Projection<'_>) -> Result<(), TryError> {
        let name = projection.name;
        let of_content = |content| {
            let files = self.manifests.values().flatten().filter(move |live| live.content == content);
            files.map(|live| (live.file.path.as_str(), live)).collect::<HashMap<_, _>>()
        };
        let data = of_content(DATA);
        let mut deletes = of_content(POSITION_DELETES);
        self.deleted.retain(|path, _| data.contains_key(path.as_str()));
        // A rollback brings rows back, and so does a file that is added again.
        let has_lost_deletes = self.applied.iter().any(|path| !deletes.contains_key(path.as_str()))
            || self.deleted.iter().any(|(path, (number, _))| data[path.as_str()].numbers[0] != *number);
        // Files that come back may have deletes that were skipped while they were away.
        let oldest = self.applied.iter().filter_map(|path| Some(deletes.get(path.as_str())?.numbers[0])).max();
        let has_returned =
            |(path, live): (&&str, &&LiveFile)| Some(live.numbers[0]) <= oldest && !self.deleted.contains_key(*path);
        if has_lost_deletes || data.iter().any(has_returned) {
            self.applied.clear();
            self.deleted.clear();
        }
        for (path, live) in &data {
            if !self.deleted.contains_key(*path) {
                self.deleted.insert((*path).to_owned(), (live.numbers[0], Positions::default()));
            }
        }
        deletes.retain(|path, _| !self.applied.contains(*path));
        let schema = deletes::schema().map_err(|reason| unusable(name, reason))?;
        let known = Mutex::new((&mut self.deleted, &mut self.applied));
        let locked = || known.lock().unwrap_or_else(PoisonError::into_inner);
        for_each(deletes.into_values().collect(), |live| {
            let stored_ids = projection.scan(live.stored(), schema.fields(), |_, chunk| {
                let mut known = locked();
                for row in 0..chunk.len() {
                    if let (Cell::Bytes(path), Cell::Integer(position)) = (chunk.get(0, row), chunk.get(1, row))
                        && let Ok(path) = str::from_utf8(path)
                        && let Some((number, positions)) = known.0.get_mut(path)
                        && *number <= live.numbers[0]
                        && position.cast_unsigned() < data[path].file.rows
                    {
                        positions.insert(position.cast_unsigned());
                    }
                }
                Ok(())
            })?;
            if !schema.fields().iter().filter_map(|field| field.of.id).all(|id| stored_ids.contains(&id)) {
                return Err(unusable(name, format!("the delete file \"{}\" has no row positions", live.file.path)));
            }
            locked().1.insert(live.file.path.clone());
            Ok(())
        })
        // Half of a file's deletes must not outlast the file.
        .inspect_err(|_| {
            let mut known = locked();
            known.0.clear();
            known.1.clear();
        })
    }
}

#[derive(Deserialize)]
struct Entry {
    status: i64,
    sequence_number: Option<i64>,
    file_sequence_number: Option<i64>,
    data_file: Described,
}

#[derive(Deserialize)]
struct Described {
    #[serde(default)]
    content: i64,
    file_path: String,
    file_format: String,
    partition: Box<RawValue>,
    record_count: u64,
    file_size_in_bytes: u64,
    lower_bounds: Option<Vec<Bound>>,
    upper_bounds: Option<Vec<Bound>>,
    equality_ids: Option<Vec<i32>>,
}

#[derive(Deserialize)]
struct Bound {
    key: i32,
    /// In base64.
    value: String,
}

fn read_manifest(
    (name, table): (&str, &Table),
    (path, listed): (&str, &ManifestFile),
    bounded: Option<i32>,
    systems: &FileSystems,
) -> Result<Vec<LiveFile>, TryError> {
    let wrong = |reason: &str| unusable(name, format!("its manifest \"{path}\" is not supported: {reason}"));
    let mut entries = Vec::new();
    let schema = read_plain(path, read(systems, path, MANIFEST_BYTES_MAX)?, |json| {
        let mut entry: Entry = serde_json::from_slice(json).map_err(|error| error.to_string())?;
        let Described { lower_bounds, upper_bounds, record_count, .. } = &mut entry.data_file;
        for bounds in [lower_bounds, upper_bounds].into_iter().flatten() {
            *bounds = bounds.drain(..).filter(|bound| Some(bound.key) == bounded).collect();
        }
        if *record_count > FILE_ROWS_MAX || entries.len() > FILES_MAX {
            return Err(format!("it has more than {FILES_MAX} files, or one with more than {FILE_ROWS_MAX} rows"));
        }
        entries.extend((entry.status != DELETED).then_some(entry));
        Ok(())
    })
    .map_err(TryError::Unfit)?;
    let partition = type_of(&schema, "data_file").and_then(|file| type_of(file, "partition"));
    let partition = partition.ok_or_else(|| wrong("its files have no partition"))?;
    let encoder = plain_schema(partition).map_err(|reason| wrong(&reason))?;
    let target = Arc::new(Target {
        name: name.to_owned(),
        uuid: table.table_uuid.clone(),
        schema_id: table.current_schema_id,
        spec_id: listed.partition_spec_id,
        partition_schema: partition.to_string(),
    });
    let inherited = listed.sequence_number;
    let live = |Entry { sequence_number, file_sequence_number, data_file: file, .. }| {
        let mut partition = Vec::new();
        encoder.write(file.partition.get().as_bytes(), None, &mut partition).map_err(|reason| wrong(&reason))?;
        let bound = |bounds: Option<Vec<Bound>>| STANDARD.decode(bounds?.pop()?.value).ok();
        let bounds = bounded.zip(bound(file.lower_bounds).zip(bound(file.upper_bounds)));
        let columns =
            bounds.map(|(id, bounds)| ColumnStatistics { id, nulls: 0, bounds: Some(bounds) }).into_iter().collect();
        Ok(LiveFile {
            target: Arc::clone(&target),
            file: DataFile {
                path: file.file_path,
                bytes: file.file_size_in_bytes,
                rows: file.record_count,
                partition,
                columns,
            },
            content: file.content,
            format: file.file_format,
            equality_ids: file.equality_ids.unwrap_or_default(),
            numbers: [sequence_number, file_sequence_number].map(|number| number.unwrap_or(inherited)),
        })
    };
    entries.into_iter().map(live).collect()
}

/// Returns the type of a field in the schema of an Avro record.
fn type_of<'a>(record: &'a Value, name: &str) -> Option<&'a Value> {
    record["fields"].as_array()?.iter().find(|field| field["name"] == name).map(|field| &field["type"])
}
