//! Stores a tenant's kept logs in its part of the cluster's storage, as `logs/KEY.REVISION`.
//!
//! Invariant: a revision is written once, and deleted only after its successor is durable or its log is evicted.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use millrace_metadata_core::JobSubmission;
use millrace_protocol::LogEntry;
use millrace_storage::{CheckpointStore, StoredObject};
use millrace_types::{Timestamp, named};
use xxhash_rust::xxh3::xxh3_128;

use super::entries::merge;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;

/// Limits on the number and the total size of a tenant's logs.
pub(super) const LOGS_MAX: usize = 1_000;
const TENANT_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// How often a read begins again because a newer revision has replaced the listed one.
const READS_MAX: usize = 3;

/// Identifies a log within its tenant. All jobs of one name share a log.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogKey(String);

impl LogKey {
    pub(crate) fn of_name(name: &DeclaredName) -> Self {
        Self(format!("name-{:032x}", xxh3_128(name.to_string().as_bytes())))
    }

    pub(crate) fn of_job(job: &JobSubmission) -> Self {
        match DeclaredName::of_job(job) {
            Some(name) => Self::of_name(&name),
            // A client may reuse the id of a job that has left the history.
            None => Self(format!("job-{}-{}", job.id, job.submitted_at.0)),
        }
    }
}

pub(super) type Logs = BTreeMap<LogKey, Vec<LogEntry>>;

struct Revision {
    key: LogKey,
    number: u64,
    object: StoredObject,
}

async fn list(store: &CheckpointStore) -> Result<Vec<Revision>, DispatcherError> {
    let parse = |object: StoredObject| {
        let (key, number) = object.path.split_once('.')?;
        Some(Revision { key: LogKey(key.to_owned()), number: number.parse().ok()?, object })
    };
    Ok(store.objects(None).await?.into_iter().filter_map(parse).collect())
}

fn newest<'a>(revisions: &'a [Revision], key: &LogKey) -> Option<&'a Revision> {
    revisions.iter().filter(|revision| revision.key == *key).max_by_key(|revision| revision.number)
}

/// Returns `None` if the revision has been deleted.
async fn read_revision(store: &CheckpointStore, revision: &Revision) -> Result<Option<Vec<LogEntry>>, DispatcherError> {
    let path = &revision.object.path;
    let Some(bytes) = store.read_start(path, TENANT_BYTES_MAX).await? else { return Ok(None) };

    // A damaged file must not prevent new lines from being stored.
    let entries = named::decode(&bytes).unwrap_or_else(|error| {
        tracing::warn!(file = %store.full_name(path), %error, "a stored log is damaged and is ignored");
        Vec::new()
    });
    Ok(Some(entries))
}

pub(super) async fn read(store: &CheckpointStore, key: &LogKey) -> Result<Vec<LogEntry>, DispatcherError> {
    for _ in 0..READS_MAX {
        let revisions = list(store).await?;
        let Some(revision) = newest(&revisions, key) else { return Ok(Vec::new()) };
        if let Some(entries) = read_revision(store, revision).await? {
            return Ok(entries);
        }
    }
    Err(DispatcherError::Unavailable("the stored log has just changed: try again".to_owned()))
}

/// Adds entries to logs, and deletes what exceeds the tenant's limits.
pub(super) async fn append(store: &CheckpointStore, logs: &Logs) -> Result<(), DispatcherError> {
    let mut revisions = list(store).await?;
    let written = write_revisions(store, logs, &mut revisions).await;

    // Also after a failure, or each retry could leave more revisions behind.
    store.delete(surplus(revisions)).await?;
    written
}

async fn write_revisions(
    store: &CheckpointStore,
    logs: &Logs,
    revisions: &mut Vec<Revision>,
) -> Result<(), DispatcherError> {
    for (key, entries) in logs {
        let mut stored = Vec::new();
        let mut number = 1;
        if let Some(revision) = newest(revisions, key) {
            stored = read_revision(store, revision).await?.unwrap_or_default();
            number = revision.number.saturating_add(1);
        }

        let mut log = entries.clone();
        merge(&mut log, stored.clone());
        if log == stored {
            continue;
        }

        let bytes = named::encode(&log).map_err(|error| DispatcherError::Internal(error.to_string()))?;
        let path = format!("{}.{number}", key.0);
        // It is the newest, whatever the storage's clock says.
        let object = StoredObject { path, bytes: bytes.len() as u64, modified_at: Timestamp(u64::MAX) };
        store.write_once(&object.path, vec![bytes.into()]).await?;
        revisions.push(Revision { key: key.clone(), number, object });
    }
    Ok(())
}

/// Returns the paths of replaced revisions, and of the least recently written logs beyond the limits.
fn surplus(mut revisions: Vec<Revision>) -> Vec<String> {
    let mut paths = Vec::new();
    let mut current = BTreeMap::new();
    revisions.sort_by_key(|revision| revision.number);
    for revision in revisions {
        if let Some(replaced) = current.insert(revision.key, revision.object) {
            paths.push(replaced.path);
        }
    }

    let mut current: Vec<_> = current.into_values().collect();
    current.sort_by_key(|object| Reverse(object.modified_at));
    let mut total_bytes = 0;
    for (index, object) in current.into_iter().enumerate() {
        total_bytes += object.bytes;
        if index >= LOGS_MAX || total_bytes > TENANT_BYTES_MAX {
            paths.push(object.path);
        }
    }
    paths
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_types::{JobId, VertexId};

    use super::*;

    #[tokio::test]
    async fn a_log_is_one_file_that_only_new_entries_replace() {
        let folder = tempfile::tempdir().unwrap();
        let store = CheckpointStore::open_local(folder.path()).unwrap();
        let key = LogKey("a".to_owned());
        let job = JobId::from_bytes([1; 16]);
        let vertex = VertexId::from_bytes([1; 16]);
        let entry = |number| LogEntry { job, vertex, subtask: 0, number, text: "1 x\n".to_owned() };
        std::fs::write(folder.path().join("a.8"), "damaged").unwrap();

        for number in [1, 2, 1] {
            append(&store, &Logs::from([(key.clone(), vec![entry(number)])])).await.unwrap();
        }

        assert_eq!(read(&store, &key).await.unwrap(), [entry(1), entry(2)]);
        let paths: Vec<_> = store.objects(None).await.unwrap().into_iter().map(|object| object.path).collect();
        assert_eq!(paths, ["a.10"]);
    }

    #[test]
    fn the_oldest_logs_are_deleted_beyond_either_limit() {
        for (count, bytes) in [(LOGS_MAX as u64 + 2, 1), (6, TENANT_BYTES_MAX / 4)] {
            let revisions = (0..count).map(|at| Revision {
                key: LogKey(at.to_string()),
                number: 1,
                object: StoredObject { path: at.to_string(), bytes, modified_at: Timestamp(at) },
            });
            assert_eq!(surplus(revisions.collect()), ["1", "0"]);
        }
    }
}
