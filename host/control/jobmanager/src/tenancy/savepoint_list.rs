//! Finds a tenant's savepoints, and the checkpoints that its ended jobs have left, in the cluster's folders.

use std::os::unix::fs::MetadataExt;

use millrace_metadata_core::MetadataState;
use millrace_storage::{CheckpointStore, METADATA_FILE, StorageLocation, StoredObject};
use millrace_types::{JobId, TenantId, Timestamp, stored_bytes};

use super::folders;
use crate::checkpoints::checkpoint_folders::of_tenant;
use crate::clock;
use crate::error::DispatcherError;
use crate::options::JobManagerOptions;
use crate::tenancy::kept::Notes;

/// Time without a write after which a savepoint without metadata is listed, so that its room can be freed.
const UNFINISHED_AFTER_MS: u64 = 600_000;

/// A savepoint or checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSavepoint {
    pub id: String,
    pub location: StorageLocation,
    pub is_checkpoint: bool,
    /// The job that wrote it, if that is known.
    pub job: Option<JobId>,
    pub bytes: u64,
    pub created_at: Timestamp,
    /// When a kept checkpoint is deleted, unless its tenant is suspended until then.
    pub expires_at: Option<Timestamp>,
}

/// What a tenant has stored.
#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) savepoints: Vec<StoredSavepoint>,
    /// Their size, with that of savepoints that are being written.
    pub(crate) bytes: u64,
    /// The folders of savepoints without metadata, each with the time of its last write.
    pub(crate) unfinished: Vec<(StorageLocation, Timestamp)>,
    /// The ended jobs whose folders have files and no checkpoint.
    pub(crate) without_checkpoint: Vec<(JobId, StorageLocation)>,
}

/// Returns when a local file has last got into its place. `mv` and `cp -a` keep the time of its last write.
async fn last_arrival(root: &StorageLocation, objects: &[StoredObject]) -> Timestamp {
    let mut last = Timestamp(0);
    for object in objects {
        if let StorageLocation::Local(path) = root.join(&object.path) {
            let seconds = tokio::fs::metadata(path).await.ok().and_then(|file| u64::try_from(file.ctime()).ok());
            last = last.max(seconds.map_or_else(clock::now, |seconds| Timestamp(seconds.saturating_mul(1_000))));
        }
    }
    last
}

/// Returns whether a name has the form `savepoint-JOB-RANDOM`.
pub(crate) fn is_savepoint_name(name: &str) -> bool {
    let is_hex = |part: &str| !part.is_empty() && part.bytes().all(|digit| digit.is_ascii_hexdigit());
    let parts = name.strip_prefix("savepoint-").and_then(|rest| rest.split_once('-'));
    parts.is_some_and(|(job, random)| is_hex(job) && is_hex(random))
}

fn size(objects: &[StoredObject]) -> u64 {
    objects.iter().map(|object| stored_bytes(object.bytes)).sum()
}

/// Lists the folders. Reads no metadata.
pub(crate) async fn find(
    options: &JobManagerOptions,
    state: &MetadataState,
    tenant: &TenantId,
) -> Result<Found, DispatcherError> {
    let mut found = Found::default();
    let configured = options.savepoint_dir.as_ref().map(|folder| of_tenant(folder, tenant));
    for folder in configured.into_iter().chain([folders::savepoints(options, tenant)]) {
        if let Some(store) = folders::open(&options.storage, &folder).await? {
            found.add_savepoints(&store).await?;
        }
    }
    if let Some(store) = folders::open(&options.storage, &of_tenant(&options.checkpoint_dir, tenant)).await? {
        let has_ended = |job: &JobId| state.job(tenant, *job).is_none_or(|record| record.status.is_terminal());
        for job in store.folders().await?.iter().filter_map(|name| name.parse().ok()).filter(has_ended) {
            found.add_checkpoints(&store, job).await?;
        }
    }
    found.add_notes(options, state, tenant).await?;
    found.savepoints.sort_by_key(|savepoint| std::cmp::Reverse(savepoint.created_at));
    Ok(found)
}

impl Found {
    /// Returns the size of the kept checkpoints of one job, if a path or id names one of them.
    pub(crate) fn bytes_kept_with(&self, start: &str) -> u64 {
        let start = start.trim_end_matches(METADATA_FILE).trim_end_matches('/');
        let kept = || self.savepoints.iter().filter(|stored| stored.is_checkpoint);
        let named = kept().find(|stored| stored.id == start || start.ends_with(&stored.location.to_string()));
        kept().filter(|stored| named.is_some_and(|named| named.job == stored.job)).map(|stored| stored.bytes).sum()
    }

    /// Adds the checkpoints in folders that jobs have named, and says when each checkpoint expires.
    async fn add_notes(
        &mut self,
        options: &JobManagerOptions,
        state: &MetadataState,
        tenant: &TenantId,
    ) -> Result<(), DispatcherError> {
        let (notes, now) = (Notes::of(options, tenant), clock::now());
        let expired_until = state.expired_until(tenant, now, options.kept_checkpoint_ms);
        let all = notes.all().await?;
        let longest: Vec<_> =
            all.iter().copied().filter(|note| !all.iter().any(|other| other.outlasts(*note))).collect();
        for note in longest {
            let is_its = |stored: &StoredSavepoint| stored.is_checkpoint && stored.job == Some(note.job);
            let has_ended = state.job(tenant, note.job).is_none_or(|record| record.status.is_terminal());
            if has_ended
                && !self.savepoints.iter().any(is_its)
                && let Some(folder) = notes.folder_of(note).await?
                && let Some(store) = folders::open(&options.storage, &folder.parent()).await?
            {
                // These count with the tenant's files.
                let mut elsewhere = Self::default();
                elsewhere.add_checkpoints(&store, note.job).await?;
                self.savepoints.append(&mut elsewhere.savepoints);
            }
            let left_ms =
                |since: Timestamp| expired_until.map_or(options.kept_checkpoint_ms, |until| since.since_ms(until));
            let expires_at = note.expiring_since.map(|since| now.plus_ms(left_ms(since)));
            self.savepoints
                .iter_mut()
                .filter(|stored| is_its(stored))
                .for_each(|stored| stored.expires_at = expires_at);
        }
        Ok(())
    }

    async fn add_savepoints(&mut self, store: &CheckpointStore) -> Result<(), DispatcherError> {
        for id in store.folders().await?.into_iter().filter(|name| is_savepoint_name(name)) {
            let objects = store.objects(Some(&id)).await?;
            let bytes = size(&objects);
            self.bytes += bytes;
            let metadata = objects.iter().find(|object| object.path == format!("{id}/{METADATA_FILE}"));
            let newest = objects.iter().max_by_key(|object| object.modified_at);
            if let Some(newest) = newest.filter(|_| metadata.is_none()) {
                let written_at = newest.modified_at.max(last_arrival(store.location(), &objects).await);
                self.unfinished.push((store.location().join(&id), written_at));
            }
            let abandoned = newest.filter(|newest| clock::now().since_ms(newest.modified_at) > UNFINISHED_AFTER_MS);
            if let Some(last) = metadata.or(abandoned) {
                let (location, created_at) = (store.location().join(&id), last.modified_at);
                self.savepoints.push(StoredSavepoint {
                    id,
                    location,
                    is_checkpoint: false,
                    job: None,
                    bytes,
                    created_at,
                    expires_at: None,
                });
            }
        }
        Ok(())
    }

    /// Adds the checkpoints of a job. They share files, which count for the first one.
    async fn add_checkpoints(&mut self, store: &CheckpointStore, job: JobId) -> Result<(), DispatcherError> {
        let objects = store.objects(Some(&job.to_string())).await?;
        let mut bytes = size(&objects);
        for object in &objects {
            let [_, name, METADATA_FILE] = object.path.split('/').collect::<Vec<_>>()[..] else { continue };
            if name.starts_with("chk-") {
                self.bytes += bytes;
                self.savepoints.push(StoredSavepoint {
                    id: format!("{job}-{name}"),
                    location: store.location().join(&job.to_string()).join(name),
                    is_checkpoint: true,
                    job: Some(job),
                    bytes: std::mem::take(&mut bytes),
                    created_at: object.modified_at,
                    expires_at: None,
                });
            }
        }
        if bytes > 0 {
            self.without_checkpoint.push((job, store.location().join(&job.to_string())));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test]
    async fn an_old_file_that_was_just_moved_in_is_new() {
        let (folder, began) = (tempfile::tempdir().unwrap(), clock::now());
        std::fs::File::create(folder.path().join("state")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        let objects = [StoredObject { path: "state".to_owned(), bytes: 0, modified_at: Timestamp(0) }];
        let arrived_at = last_arrival(&StorageLocation::Local(folder.path().to_owned()), &objects).await;
        assert!(arrived_at.plus_ms(2_000) >= began);
    }
}
