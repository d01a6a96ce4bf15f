//! Lists, packs, unpacks and deletes the savepoints in a tenant's folders.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;

use bytes::Bytes;
use futures::{Stream, TryStreamExt};
use millrace_job_core::CompletedCheckpoint;
use millrace_protocol::StateBlob;
use millrace_storage::{ArchiveError, SavepointArchive, StorageLocation, check_scratch_room, pack_savepoint};
use millrace_types::{FailureKind, Quota, format_bytes, stored_bytes};
use tokio::io::AsyncWriteExt;

use crate::checkpoints::description::Description;
use crate::checkpoints::{checkpoint_files, start};
use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::error::{DispatcherError, blocking};
use crate::tenancy::folders;
use crate::tenancy::savepoint_list::{self, StoredSavepoint};

impl TenantDispatcher {
    async fn find_savepoints(&self) -> Result<Vec<StoredSavepoint>, DispatcherError> {
        // A full storage must not keep its owner from seeing what to delete.
        let _noted_later = self.note_kept_checkpoints().await;
        Ok(savepoint_list::find(&self.services.options, &self.services.records.state(), &self.tenant).await?.savepoints)
    }

    pub(crate) async fn find_savepoint(&self, id: &str) -> Result<StoredSavepoint, DispatcherError> {
        self.find_savepoints().await?.into_iter().find(|savepoint| savepoint.id == id).ok_or_else(|| {
            let id: String = id.chars().take(200).collect();
            DispatcherError::NotFound(format!("there is no savepoint \"{id}\": `millrace savepoints list` lists them"))
        })
    }

    /// Reads a savepoint or checkpoint, given its path or a savepoint's id.
    pub(crate) async fn read_state(
        &self,
        from: &str,
    ) -> Result<(StorageLocation, CompletedCheckpoint), DispatcherError> {
        let stored = if from.contains('/') { None } else { Some(self.find_savepoint(from).await?.location) };
        let path = stored.map_or_else(|| from.to_owned(), |location| location.to_string());
        let (folder, mut description) = start::named(&self.services.options, &self.tenant, &path).await?;
        self.services.calls.streams.drop_committed_output(&self.tenant, &mut description.checkpoint).await;
        Ok((folder, description.checkpoint))
    }

    /// Returns the tenant's savepoints and left checkpoints, the newest first.
    pub async fn savepoints(&self) -> Result<Vec<StoredSavepoint>, DispatcherError> {
        let mut savepoints = self.find_savepoints().await?;
        for savepoint in savepoints.iter_mut().filter(|savepoint| savepoint.job.is_none()) {
            let described = checkpoint_files::read_foreign(&self.services.options.storage, &savepoint.location).await;
            savepoint.job = described.ok().map(|description| description.job);
        }
        Ok(savepoints)
    }

    /// Returns the most bytes that an archive may have.
    pub fn archive_bytes_max(&self) -> u64 {
        self.services.options.archive_bytes_max
    }

    fn check_archive_size(&self, bytes: u64) -> Result<(), DispatcherError> {
        if bytes <= self.archive_bytes_max() {
            return Ok(());
        }
        Err(DispatcherError::Invalid(format!(
            "the savepoint has {}, but the limit for an archive is {}: ask an admin to raise rest.savepoint-archive.size-max",
            format_bytes(bytes),
            format_bytes(self.archive_bytes_max())
        )))
    }

    /// Returns a savepoint as an archive, in an unnamed file.
    pub async fn pack_savepoint(&self, id: &str) -> Result<File, DispatcherError> {
        let options = &self.services.options;
        let found = self.find_savepoint(id).await?;
        let (location, description) = start::named(options, &self.tenant, &found.location.to_string()).await?;
        if !description.checkpoint.kind.is_savepoint() {
            let text = format!(
                "{id} is a checkpoint, not a savepoint: start a job from it, then take a savepoint of that job"
            );
            return Err(DispatcherError::Conflict(text));
        }
        self.check_archive_size(found.bytes)?;
        check_scratch_room(options.storage.scratch(), found.bytes)?;
        let files: BTreeSet<String> = description.checkpoint.files().map(str::to_owned).collect();
        let gone = || DispatcherError::NotFound(format!("the savepoint {id} was deleted"));
        let store = folders::open(&options.storage, &location).await?.ok_or_else(gone)?;
        Ok(pack_savepoint(&store, files.into_iter().collect(), options.storage.scratch()).await?)
    }

    /// Stores the savepoint in an archive. `length` is what the client has announced.
    pub async fn unpack_savepoint<E: From<DispatcherError>>(
        &self,
        length: Option<u64>,
        mut body: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<StoredSavepoint, E> {
        let scratch = self.services.options.storage.scratch().to_owned();
        let unwritable = |error| DispatcherError::from(ArchiveError::Scratch(error));
        self.quotas().check_savepoint_room(length.unwrap_or(1)).await?;
        let mut room = self.quotas().quota(Quota::SavepointBytes).unwrap_or(u64::MAX);
        let folder = scratch.clone();
        let mut file =
            tokio::fs::File::from(blocking(move || tempfile::tempfile_in(folder).map_err(unwritable)).await?);
        while let Some(chunk) = body.try_next().await? {
            match room.checked_sub(chunk.len() as u64) {
                Some(left) => room = left,
                None => self.quotas().check_savepoint_room(u64::MAX).await?,
            }
            check_scratch_room(&scratch, chunk.len() as u64).map_err(DispatcherError::from)?;
            file.write_all(&chunk).await.map_err(unwritable)?;
        }
        file.flush().await.map_err(unwritable)?;
        Ok(self.store_savepoint(file.into_std().await).await?)
    }

    async fn store_savepoint(&self, archive: File) -> Result<StoredSavepoint, DispatcherError> {
        let options = &self.services.options;
        let archive = SavepointArchive::open(archive).await?;
        let Description { job, checkpoint, .. } = Description::decode_foreign(archive.metadata().clone())
            .await
            .map_err(|reason| ArchiveError::Invalid(format!("its _metadata cannot be read: {reason}")))?;
        if !checkpoint.kind.is_savepoint() {
            return Err(ArchiveError::Invalid("it is a checkpoint".to_owned()).into());
        }
        let described = checkpoint.blobs().filter_map(|blob| match blob {
            StateBlob::File { path, bytes, checksum } => Some((path.clone(), (*bytes, *checksum))),
            StateBlob::Inline(_) => None,
        });
        let files: BTreeMap<String, (u64, u64)> = described.collect();
        let lengths = files.values().map(|(bytes, _)| *bytes).chain([archive.metadata().len() as u64]);
        let bytes = lengths.map(stored_bytes).fold(0, u64::saturating_add);
        self.check_archive_size(bytes)?;
        self.quotas().check_savepoint_room(bytes).await?;
        let id = format!("savepoint-{:.6}-{:012x}", job.to_string(), rand::random::<u64>() >> 16);
        let location = folders::savepoints(options, &self.tenant).join(&id);
        if let Err(error) = archive.unpack(files, &folders::create(&options.storage, &location).await?).await {
            options.storage.delete_folder(&location).await?;
            return Err(error.into());
        }
        self.services.records.touch_storage(&self.tenant);
        Ok(StoredSavepoint {
            id,
            location,
            is_checkpoint: false,
            job: Some(job),
            bytes,
            created_at: clock::now(),
            expires_at: None,
        })
    }

    /// Deletes a savepoint that cannot be read, since it still counts against the quota. Returns whether it was damaged.
    pub(crate) async fn remove_if_damaged(&self, stored: &StoredSavepoint) -> Result<bool, DispatcherError> {
        let storage = &self.services.options.storage;
        let read = checkpoint_files::read_foreign(storage, &stored.location).await;
        let is_damaged = read.is_err_and(|failure| failure.kind == FailureKind::StateUnreadable);
        if stored.is_checkpoint || !is_damaged {
            return Ok(false);
        }

        let _held = self.services.folders.hold_unused(&self.tenant, &stored.location, None).await?;
        storage.delete_folder(&stored.location).await?;
        self.services.records.touch_storage(&self.tenant);
        Ok(true)
    }
}
