//! Deletes folders as a whole.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use futures::{StreamExt, TryStreamExt};
use object_store::ObjectStore;

use super::CheckpointStoreError;
use crate::StorageLocation;

/// Deletes a local folder, unfinished files of dead writers included.
pub(crate) async fn delete_local(folder: &Path) -> Result<(), CheckpointStoreError> {
    let path = folder.to_owned();
    let work = move || match fs::remove_dir_all(&path) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => {
            Err(CheckpointStoreError::Delete { path: path.display().to_string(), cause: Box::new(cause) })
        }
        _ => Ok(()),
    };
    tokio::task::spawn_blocking(work).await.unwrap_or(Err(CheckpointStoreError::Closed))
}

/// Deletes all keys below a prefix.
pub(crate) async fn delete_below(
    store: Arc<dyn ObjectStore>,
    location: &StorageLocation,
    prefix: object_store::path::Path,
) -> Result<(), CheckpointStoreError> {
    let failed = |cause| CheckpointStoreError::Delete { path: location.to_string(), cause: Box::new(cause) };
    let found = store.list(Some(&prefix)).map_ok(|object| object.location).boxed();
    let mut deleted = store.delete_stream(found);
    while let Some(outcome) = deleted.next().await {
        match outcome {
            Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
            Err(cause) => return Err(failed(cause)),
        }
    }
    Ok(())
}
