//! Writes an object so that no abandoned request for its name can arrive later.
//!
//! A repeated write leaves its first request under way. That request could bring the object back after its deletion, or
//! replace newer content. So a write that is in doubt is repeated under another name.

use std::error::Error as StdError;

use millrace_http::s3::Retries;
use object_store::path::Path;
use object_store::{Error, ObjectStore, PutMode, PutOptions, PutPayload};

use crate::write_counter::count_write;

/// Marks a request that must not be repeated once it may have reached the bucket. Has the retries of earlier names.
#[derive(Debug, Clone, Copy)]
pub(super) struct SendOnce(pub(super) Option<Retries>);

/// The error of a [`SendOnce`] request that would otherwise have been repeated now.
#[derive(Debug, thiserror::Error)]
#[error("the write was abandoned, and may still arrive")]
pub(super) struct Abandoned(pub(super) Retries);

/// Writes an object, and calls `next_key` before each attempt. On success, the object has the last key. Objects with the
/// earlier keys may appear at any time. All attempts together have the time limit of one request.
pub(crate) async fn put_under_new_names(
    store: &dyn ObjectStore,
    mode: PutMode,
    payload: PutPayload,
    mut next_key: impl FnMut() -> Result<Path, Error>,
) -> Result<(), Error> {
    count_write();

    let mut retries = None;
    loop {
        let mut options = PutOptions::from(mode.clone());
        options.extensions.insert(SendOnce(retries));
        let key = next_key()?;
        let Err(error) = store.put_opts(&key, payload.clone(), options).await else { return Ok(()) };

        retries = retries_if_abandoned(&error);
        if retries.is_none() {
            return Err(error);
        }
    }
}

fn retries_if_abandoned(error: &(dyn StdError + 'static)) -> Option<Retries> {
    let mut causes = std::iter::successors(Some(error), |&cause| cause.source());
    causes.find_map(|cause| cause.downcast_ref::<Abandoned>()).map(|abandoned| abandoned.0)
}
