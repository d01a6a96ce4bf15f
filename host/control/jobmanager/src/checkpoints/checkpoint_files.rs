//! Writes, reads and deletes the files of checkpoints and savepoints. A description is a checkpoint's `_metadata`.
//!
//! Invariants:
//! - A description is durable before its location is published, and is written only once the JobManager sees all files
//!   that it names.
//! - A description read through a pointer of the metadata store must have the length and checksum that the pointer
//!   states.
//! - This module never decides what to delete: its callers do.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use millrace_job_core::{CompletedCheckpoint, StoredCheckpoint};
use millrace_metadata_core::CheckpointPointer;
use millrace_protocol::SHARED_FOLDER;
use millrace_storage::{CheckpointStore, CheckpointStoreError, METADATA_FILE, StorageAccess, StorageLocation};
use millrace_types::{CheckpointId, Failure, FailureKind, JobId, SnapshotKind};
use xxhash_rust::xxh3::xxh3_64;

use crate::checkpoints::description::Description;

/// A description that was stored durably.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Written {
    pub(crate) folder: String,
    pub(crate) bytes: u64,
    pub(crate) checksum: u64,
}

/// Returns the name of a checkpoint's own folder: `chk-N`, as in Flink.
fn own_folder(id: CheckpointId) -> String {
    format!("chk-{id}")
}

/// Writes the description of a checkpoint of a job whose folder is `job_folder`.
pub(crate) async fn write(
    storage: &StorageAccess,
    job_folder: &StorageLocation,
    description: &Description,
) -> Result<Written, Failure> {
    let payload = description
        .encode()
        .map_err(|error| failed(format!("the metadata of a checkpoint cannot be encoded: {error}")))?;
    let payload = Bytes::from(payload);
    let bytes = payload.len() as u64;
    let checksum = xxh3_64(&payload);
    let checkpoint = &description.checkpoint;
    let (folder, within) = match &checkpoint.folder {
        Some(folder) => (parse(folder)?, None),
        None => (job_folder.clone(), Some(own_folder(checkpoint.id))),
    };
    let store = open(storage, &folder, true).await?;
    find_files(&folder, checkpoint).await?;
    store.write_metadata(within.as_deref(), payload).await.map_err(of_store)?;
    let folder = within.map_or_else(|| folder.clone(), |within| folder.join(&within));
    Ok(Written { folder: folder.to_string(), bytes, checksum })
}

/// Checks that the JobManager sees the files that tasks have written. S3 needs no check, since the tasks and the
/// JobManager use the same bucket.
async fn find_files(folder: &StorageLocation, checkpoint: &CompletedCheckpoint) -> Result<(), Failure> {
    let StorageLocation::Local(folder) = folder else { return Ok(()) };
    let files: BTreeSet<PathBuf> = checkpoint.files().map(|file| folder.join(file)).collect();
    let missing = move || files.into_iter().find(|file| matches!(file.try_exists(), Ok(false)));
    let lost = |error| failed(format!("the search for a checkpoint's files was aborted: {error}"));
    let Some(missing) = tokio::task::spawn_blocking(missing).await.map_err(lost)? else { return Ok(()) };
    let message = format!("a task has written {}, but the JobManager cannot find it there", missing.display());
    Err(failed(message).with_remedy(
        "use a directory that all processes share, or s3://bucket/prefix (for checkpoints, set \
         execution.checkpointing.dir). If the directory is already shared, another program deleted the file: restore \
         it",
    ))
}

/// Reads the checkpoint that a pointer of the metadata store leads to.
pub(crate) async fn read_pointer(
    storage: &StorageAccess,
    job: JobId,
    pointer: &CheckpointPointer,
) -> Result<StoredCheckpoint, Failure> {
    let location = &parse(&pointer.folder)?;
    let payload = read_payload(storage, location).await?;
    if payload.len() as u64 != pointer.metadata_bytes || xxh3_64(&payload) != pointer.metadata_checksum {
        return Err(unreadable(format!("{}/_metadata has changed since it was written", pointer.folder)));
    }
    let Description { mut checkpoint, .. } = Description::decode(&payload).map_err(undecodable(location))?;
    if checkpoint.id != pointer.id {
        return Err(unreadable(format!("{} is checkpoint {}, and not {}", pointer.folder, checkpoint.id, pointer.id)));
    }
    if checkpoint.kind.is_savepoint() {
        checkpoint.folder = Some(pointer.folder.as_str().into());
    }
    tracing::debug!(%job, checkpoint = %pointer.id, folder = pointer.folder, "read a checkpoint's metadata");
    Ok(StoredCheckpoint { checkpoint: Arc::new(checkpoint), location: pointer.folder.as_str().into() })
}

/// Reads a savepoint, or any job's retained checkpoint, at a location that a client named.
pub(crate) async fn read_foreign(storage: &StorageAccess, location: &StorageLocation) -> Result<Description, Failure> {
    let payload = read_payload(storage, location).await?;
    let mut description = Description::decode_foreign(payload).await.map_err(undecodable(location))?;
    let folder = files_folder(location, &description.checkpoint);
    description.checkpoint.folder = Some(folder.to_string().into());
    Ok(description)
}

/// Returns the base folder of a checkpoint's relative paths.
fn files_folder(location: &StorageLocation, checkpoint: &CompletedCheckpoint) -> StorageLocation {
    match checkpoint.kind {
        SnapshotKind::Savepoint { .. } => location.clone(),
        // `chk-N` lies in its job's folder.
        SnapshotKind::Checkpoint | SnapshotKind::Upgrade | SnapshotKind::Move => location.parent(),
    }
}

/// Lists the files that several checkpoints of a job may share, as paths relative to its folder. Includes unfinished
/// files, also those whose writers were killed.
pub(crate) async fn list_shared(
    storage: &StorageAccess,
    job_folder: &StorageLocation,
) -> Result<Vec<Box<str>>, Failure> {
    let store = match opened(storage, job_folder, false).await? {
        Err(CheckpointStoreError::Missing { .. }) => return Ok(Vec::new()),
        store => store.map_err(of_store)?,
    };
    let files = store.list(Some(SHARED_FOLDER)).await.map_err(of_store)?.into_iter().map(|file| file.path);
    let unfinished = store.list_unfinished(SHARED_FOLDER).await.map_err(of_store)?;
    let all: BTreeSet<String> = files.chain(unfinished).collect();
    Ok(all.into_iter().map(String::into_boxed_str).collect())
}

/// Deletes the folders of checkpoints up to `upto` that have no pointer. A JobManager leaves such a folder if it dies
/// before it writes the pointer.
pub(crate) async fn delete_unreferenced(
    storage: &StorageAccess,
    job_folder: &StorageLocation,
    upto: CheckpointId,
    pointed: &BTreeSet<CheckpointId>,
) -> Result<(), Failure> {
    let store = match opened(storage, job_folder, false).await? {
        Err(CheckpointStoreError::Missing { .. }) => return Ok(()),
        store => store.map_err(of_store)?,
    };
    for name in store.folders().await.map_err(of_store)? {
        let id = name.strip_prefix("chk-").and_then(|id| id.parse().ok()).map(CheckpointId);
        if id.is_some_and(|id| id <= upto && !pointed.contains(&id)) {
            store.delete_folder(&name).await.map_err(of_store)?;
        }
    }
    Ok(())
}

/// Deletes files of a job. A missing folder counts as deleted.
pub(crate) async fn delete_files(
    storage: &StorageAccess,
    job_folder: &StorageLocation,
    paths: &[Box<str>],
) -> Result<(), Failure> {
    match opened(storage, job_folder, false).await? {
        Err(CheckpointStoreError::Missing { .. }) => Ok(()),
        store => store.map_err(of_store)?.delete(paths).await.map_err(of_store),
    }
}

/// Deletes a folder and everything in it. A missing folder counts as deleted.
pub(crate) async fn delete_folder(storage: &StorageAccess, folder: &StorageLocation) -> Result<(), Failure> {
    storage.delete_folder(folder).await.map_err(of_store)
}

/// Deletes the folder at `location`, which holds the description of one of a job's checkpoints.
pub(crate) async fn delete_description(
    storage: &StorageAccess,
    job_folder: &StorageLocation,
    id: CheckpointId,
    location: &StorageLocation,
) -> Result<(), Failure> {
    // A checkpoint's own folder has just one file. On S3, naming it saves a listing.
    if matches!(location, StorageLocation::S3 { .. }) && *location == job_folder.join(&own_folder(id)) {
        return delete_files(storage, location, &[METADATA_FILE.into()]).await;
    }
    delete_folder(storage, location).await
}

/// Deletes a savepoint or checkpoint of any job, with its files. Keeps the files that other checkpoints in the same job
/// folder refer to.
pub(crate) async fn delete_foreign(
    storage: &StorageAccess,
    location: &StorageLocation,
    checkpoint: &CompletedCheckpoint,
) -> Result<(), Failure> {
    if !checkpoint.kind.is_savepoint() {
        let folder = files_folder(location, checkpoint);
        let store = open(storage, &folder, false).await?;
        let needed = needed_beside(&store, location).await?;
        let free: Vec<&str> = checkpoint.files().filter(|file| !needed.contains(*file)).collect();
        store.delete(free).await.map_err(of_store)?;
    }
    delete_folder(storage, location).await
}

/// Returns the files that the other checkpoints in a job's folder refer to.
///
/// # Errors
/// If a description cannot be read, since the files of that checkpoint are then unknown. The fault may be temporary. If
/// the description is damaged, the state can only be rescued from those files.
async fn needed_beside(job_folder: &CheckpointStore, without: &StorageLocation) -> Result<BTreeSet<String>, Failure> {
    let mut needed = BTreeSet::new();
    for name in job_folder.folders().await.map_err(of_store)? {
        if Some(name.as_str()) == without.name() || !name.starts_with("chk-") {
            continue;
        }
        let location = job_folder.location().join(&name);
        let described = match job_folder.read_metadata(Some(&name)).await {
            // The checkpoint was never complete, so it needs no files.
            Err(CheckpointStoreError::Missing { .. }) => continue,
            Err(error) => Err(of_store(error)),
            Ok(payload) => Description::decode_foreign(payload).await.map_err(undecodable(&location)),
        };
        let other = described.map_err(|failure| {
            let message = format!("nothing was deleted, since {location} may need the same files: {}", failure.message);
            Failure::new(failure.kind, message)
                .with_remedy(format!("try again; if you no longer need {location}, delete that directory first"))
        })?;
        needed.extend(other.checkpoint.files().map(str::to_owned));
    }
    Ok(needed)
}

async fn read_payload(storage: &StorageAccess, location: &StorageLocation) -> Result<Bytes, Failure> {
    open(storage, location, false).await?.read_metadata(None).await.map_err(of_store)
}

fn undecodable(location: &StorageLocation) -> impl Fn(String) -> Failure {
    move |error| {
        unreadable(format!("{location}/_metadata cannot be read: {error}"))
            .with_remedy("it was written by another version of Millrace, or is damaged: use another snapshot")
    }
}

pub(super) async fn open(
    storage: &StorageAccess,
    folder: &StorageLocation,
    create: bool,
) -> Result<CheckpointStore, Failure> {
    opened(storage, folder, create).await?.map_err(of_store)
}

/// Opens a store on a blocking thread.
pub(super) async fn opened(
    storage: &StorageAccess,
    folder: &StorageLocation,
    create: bool,
) -> Result<Result<CheckpointStore, CheckpointStoreError>, Failure> {
    let storage = storage.clone();
    let folder = folder.clone();
    let opening = move || if create { storage.create(&folder) } else { storage.open(&folder) };
    let lost = |error| failed(format!("opening a directory was aborted: {error}"));
    tokio::task::spawn_blocking(opening).await.map_err(lost)
}

/// Parses the location of a folder that the metadata log or a description names.
pub(crate) fn parse(folder: &str) -> Result<StorageLocation, Failure> {
    StorageLocation::parse(folder).map_err(|error| unreadable(error.to_string()))
}

#[allow(clippy::needless_pass_by_value, reason = "the shape of map_err")]
pub(super) fn of_store(error: CheckpointStoreError) -> Failure {
    let kind = if error.is_state_lost() { FailureKind::StateUnreadable } else { FailureKind::Checkpoint };
    let failure = Failure::new(kind, error.to_string());
    match error.remedy() {
        Some(remedy) => failure.with_remedy(remedy),
        None => failure,
    }
}

fn failed(message: String) -> Failure {
    Failure::new(FailureKind::Checkpoint, message)
}

fn unreadable(message: String) -> Failure {
    Failure::new(FailureKind::StateUnreadable, message)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeMap;
    use std::path::Path;

    use millrace_job_core::{OperatorState, SourceState};
    use millrace_protocol::{OperatorSnapshot, StateBlob};
    use millrace_types::{TenantId, Timestamp};

    use super::*;

    fn storage() -> StorageAccess {
        StorageAccess::default()
    }

    fn at(folder: &Path) -> StorageLocation {
        folder.into()
    }

    const JOB: JobId = JobId::from_bytes([7; 16]);

    /// Returns a checkpoint with one operator whose subtasks have these files.
    fn description(id: u64, kind: SnapshotKind, folder: Option<&Path>, files: &[&str]) -> Description {
        let blob = |path: &&str| StateBlob::File { path: (*path).to_owned(), bytes: 1, checksum: 0 };
        let subtasks = files
            .iter()
            .map(|path| OperatorSnapshot { operator_state: Some(blob(path)), ..OperatorSnapshot::default() });
        let operator = OperatorState { subtasks: (0..).zip(subtasks).collect(), ..OperatorState::default() };
        let checkpoint = CompletedCheckpoint {
            id: CheckpointId(id),
            kind,
            triggered_at: Timestamp(1),
            completed_at: Timestamp(2),
            folder: folder.map(|folder| folder.to_string_lossy().into()),
            operators: BTreeMap::from([("count".to_owned(), operator)]),
            in_flight: Vec::new(),
            stats: BTreeMap::new(),
        };
        Description { tenant: TenantId::default_tenant(), job: JOB, checkpoint }
    }

    fn pointer(description: &Description, written: &Written) -> CheckpointPointer {
        CheckpointPointer {
            id: description.checkpoint.id,
            kind: description.checkpoint.kind,
            folder: written.folder.clone(),
            metadata_bytes: written.bytes,
            metadata_checksum: written.checksum,
            completed_at: description.checkpoint.completed_at,
        }
    }

    fn touch(folder: &Path, files: &[&str]) {
        for file in files {
            let path = folder.join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "x").unwrap();
        }
    }

    #[test]
    fn what_a_source_has_seen_comes_back_and_earlier_releases_had_none() {
        let mut written = description(1, SnapshotKind::Checkpoint, None, &["a"]);
        let source = SourceState { seen: Some(Bytes::from_static(b"a file")), ..SourceState::default() };
        written.checkpoint.operators.get_mut("count").unwrap().source = Some(source);
        assert_eq!(Description::decode(&written.encode().unwrap()).unwrap(), written);
        let before = Description::decode(&postcard::to_stdvec(&written).unwrap()).unwrap();
        assert_eq!(before.checkpoint.operators["count"].source, Some(SourceState::default()));
    }

    #[tokio::test]
    async fn a_pointer_leads_to_what_was_written_and_to_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        touch(folder.path(), &["shared/a"]);
        let described = description(3, SnapshotKind::Checkpoint, None, &["shared/a"]);
        let written = write(&storage(), &at(folder.path()), &described).await.unwrap();
        assert_eq!(Path::new(&written.folder), folder.path().join("chk-3"));
        let pointer = pointer(&described, &written);
        let read = read_pointer(&storage(), JOB, &pointer).await.unwrap();
        assert_eq!((&*read.checkpoint, &*read.location), (&described.checkpoint, written.folder.as_str()));

        let other = CheckpointPointer { metadata_checksum: 1, ..pointer.clone() };
        let failure = read_pointer(&storage(), JOB, &other).await.unwrap_err();
        assert!(failure.kind == FailureKind::StateUnreadable && failure.message.contains("has changed"), "{failure}");
        let file = folder.path().join("chk-3/_metadata");
        let mut bytes = std::fs::read(&file).unwrap();
        bytes[20] ^= 1;
        std::fs::write(&file, bytes).unwrap();
        assert!(read_pointer(&storage(), JOB, &pointer).await.unwrap_err().message.contains("damaged"));
        std::fs::remove_file(&file).unwrap();
        let failure = read_pointer(&storage(), JOB, &pointer).await.unwrap_err();
        assert!(failure.message.contains("missing") && failure.remedy.is_some(), "{failure}");
    }

    #[tokio::test]
    async fn a_savepoint_is_read_wherever_it_was_moved_to() {
        let folder = tempfile::tempdir().unwrap();
        let made = folder.path().join("savepoint-1");
        let moved = folder.path().join("moved");
        let kind = SnapshotKind::Savepoint { stop: true };
        let described = description(4, kind, Some(&made), &["a"]);
        let failure = write(&storage(), &at(&folder.path().join("job")), &described).await.unwrap_err();
        let file = made.join("a").display().to_string();
        assert!(failure.message.contains(&file) && failure.remedy.is_some(), "{failure}");
        assert!(!made.join("_metadata").exists(), "what cannot be read here does not count");
        touch(&made, &["a"]);
        let written = write(&storage(), &at(&folder.path().join("job")), &described).await.unwrap();
        assert_eq!(Path::new(&written.folder), made);
        assert!(!folder.path().join("job").exists());
        std::fs::rename(&made, &moved).unwrap();
        let found = read_foreign(&storage(), &at(&moved)).await.unwrap();
        assert_eq!((found.tenant, found.job), (TenantId::default_tenant(), JOB));
        assert_eq!(found.checkpoint.folder.as_deref(), moved.to_str());
        delete_foreign(&storage(), &at(&moved), &found.checkpoint).await.unwrap();
        assert!(!moved.exists());
    }

    #[tokio::test]
    async fn a_foreign_checkpoint_goes_without_the_files_that_those_beside_it_need() {
        let job = tempfile::tempdir().unwrap();
        touch(job.path(), &["shared/both", "shared/first", "shared/second"]);
        let first = description(1, SnapshotKind::Checkpoint, None, &["shared/both", "shared/first"]);
        let second = description(2, SnapshotKind::Checkpoint, None, &["shared/both", "shared/second"]);
        for described in [&first, &second] {
            write(&storage(), &at(job.path()), described).await.unwrap();
        }
        let location = job.path().join("chk-1");
        let found = read_foreign(&storage(), &at(&location)).await.unwrap();
        assert_eq!(found.checkpoint.folder.as_deref(), job.path().to_str());
        delete_foreign(&storage(), &at(&location), &found.checkpoint).await.unwrap();
        let there = |file: &str| job.path().join(file).exists();
        assert_eq!(
            ["chk-1", "shared/first", "shared/both", "shared/second", "chk-2"].map(there),
            [false, false, true, true, true]
        );
        let listed = list_shared(&storage(), &at(job.path())).await.unwrap();
        assert_eq!(listed, ["shared/both".into(), "shared/second".into()]);
        // Leftover of a writer that was killed.
        touch(job.path(), &["shared/third#1"]);
        assert_eq!(list_shared(&storage(), &at(job.path())).await.unwrap()[2], "shared/third".into());
        delete_files(&storage(), &at(job.path()), &["shared/third".into()]).await.unwrap();
        assert!(!there("shared/third#1"));
        assert_eq!(list_shared(&storage(), &at(&job.path().join("gone"))).await, Ok(Vec::new()));
        delete_files(&storage(), &at(job.path()), &["shared/second".into(), "shared/gone".into()]).await.unwrap();
        assert!(!there("shared/second"));
        delete_folder(&storage(), &at(job.path())).await.unwrap();
        delete_folder(&storage(), &at(job.path())).await.unwrap();
        delete_files(&storage(), &at(job.path()), &["shared/both".into()]).await.unwrap();
    }

    #[tokio::test]
    async fn what_dead_leaders_described_in_vain_goes() {
        let job = tempfile::tempdir().unwrap();
        touch(
            job.path(),
            &["chk-3/_metadata", "chk-4/_metadata#1", "chk-5/_metadata", "chk-9/_metadata", "chk-x/mine"],
        );
        let pointed = BTreeSet::from([CheckpointId(3)]);
        delete_unreferenced(&storage(), &at(job.path()), CheckpointId(8), &pointed).await.unwrap();
        let there = ["chk-3", "chk-4", "chk-5", "chk-9", "chk-x"].map(|name| job.path().join(name).exists());
        assert_eq!(there, [true, false, false, true, true]);
        delete_unreferenced(&storage(), &at(&job.path().join("gone")), CheckpointId(8), &pointed).await.unwrap();
    }

    /// A checkpoint with an unreadable description may need all files; one that was never complete needs none.
    #[tokio::test]
    async fn nothing_is_deleted_beside_a_checkpoint_that_cannot_be_read() {
        let unreadable = |file: &Path| {
            std::fs::remove_file(file).unwrap();
            // A symbolic link to itself cannot be opened.
            std::os::unix::fs::symlink(file, file).unwrap();
        };
        let damaged = |file: &Path| std::fs::write(file, "nothing of the kind").unwrap();
        let missing = |file: &Path| std::fs::remove_file(file).unwrap();
        type Harm<'a> = &'a dyn Fn(&Path);
        let cases: [(Harm<'_>, bool); 3] = [(&unreadable, true), (&damaged, true), (&missing, false)];
        for (harm, kept) in cases {
            let job = tempfile::tempdir().unwrap();
            touch(job.path(), &["shared/both"]);
            for id in [1, 2] {
                let described = description(id, SnapshotKind::Checkpoint, None, &["shared/both"]);
                write(&storage(), &at(job.path()), &described).await.unwrap();
            }
            harm(&job.path().join("chk-2/_metadata"));
            let location = at(&job.path().join("chk-1"));
            let found = read_foreign(&storage(), &location).await.unwrap();
            let deleted = delete_foreign(&storage(), &location, &found.checkpoint).await;
            assert_eq!(job.path().join("shared/both").exists(), kept);
            assert_eq!(job.path().join("chk-1/_metadata").exists(), kept);
            assert_eq!(deleted.is_err_and(|failure| failure.message.contains("chk-2")), kept);
        }
    }
}
