//! The Dispatcher's failed records, and their captures.

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use millrace_inspect::Capture;
use millrace_rest_api::{FailedRecord, FailedRecords};
use millrace_sandbox::{bound_runtime, replace_code};
use millrace_storage::Component;
use millrace_types::{Digest, JobId};

use crate::dispatcher::TenantDispatcher;
use crate::error::{DispatcherError, blocking};
use crate::job::failed_record_store::{JobFolder, Name};

/// Maximum size of the records in one answer, in bytes.
const PAGE_BYTES_MAX: u64 = 8 * 1024 * 1024;

const READS_AT_ONCE: usize = 8;

/// How often a folder is listed while its files are replaced, as in a job that keeps failing.
const LISTINGS_MAX: usize = 3;

fn unreadable(error: impl std::fmt::Display) -> DispatcherError {
    DispatcherError::Internal(format!("a stored failed record cannot be read: {error}"))
}

fn changing() -> DispatcherError {
    DispatcherError::Unavailable(
        "the job is restarting, and its failed records have just changed: try again".to_owned(),
    )
}

impl TenantDispatcher {
    async fn failed_folder(&self, job: JobId) -> Result<Option<JobFolder>, DispatcherError> {
        self.services.calls.failed_records.list(&self.tenant, &self.job(job)?.record).await
    }

    /// Returns a job's failed records from a position on, the oldest first.
    pub async fn failed_records(
        &self,
        job: JobId,
        from: usize,
        limit: usize,
    ) -> Result<FailedRecords, DispatcherError> {
        for _ in 0..LISTINGS_MAX {
            let Some(folder) = self.failed_folder(job).await? else { return Ok(FailedRecords::default()) };
            let all: Vec<_> = folder.files.iter().filter(|(name, _)| !name.is_capture).collect();
            let page = all.iter().skip(from).take(limit).scan(0, |sum, (name, bytes)| {
                *sum += **bytes;
                (*sum <= PAGE_BYTES_MAX).then_some(**name)
            });
            let page: Vec<Name> = page.collect();
            let files: Vec<_> =
                stream::iter(page.clone()).map(|name| folder.read(name)).buffered(READS_AT_ONCE).try_collect().await?;
            if let Some(files) = files.into_iter().collect::<Option<Vec<_>>>() {
                let view = self.job(job)?.view;
                let mut records = Vec::new();
                for (name, json) in page.iter().zip(&files) {
                    let record = serde_json::from_slice(json).map_err(unreadable)?;
                    records.push(FailedRecord { read_again: name.is_read_again(&view), ..record });
                }
                return Ok(FailedRecords { records, total: all.len() as u64 });
            }
        }
        Err(changing())
    }

    /// Returns the parts of the file of `millrace capture`, for the newest record whose id begins with a prefix.
    pub async fn capture(&self, job: JobId, prefix: &str, has_component: bool) -> Result<Vec<Bytes>, DispatcherError> {
        let mut json = self.captured_call(job, prefix).await?;
        let mut capture = Capture::read(&json).map_err(unreadable)?.0;
        let separator = Bytes::from_static(b"\n");
        if !has_component {
            return Ok(vec![json, separator]);
        }

        let digest = capture.digest.parse().map_err(unreadable)?;
        let mut component = self.captured_code(digest).await?;
        // A replay runs without the cluster, so the capture has to contain the runtime.
        if let Some(runtime) = bound_runtime(&component) {
            let runtime = self.captured_code(runtime).await?;
            let joined = blocking(move || Ok(Component::new(replace_code(&component, &runtime).into()))).await?;
            capture.digest = joined.digest.to_string();
            json = serde_json::to_vec(&capture).map_err(unreadable)?.into();
            component = joined.bytes;
        }
        Ok(vec![json, separator, component])
    }

    async fn captured_code(&self, digest: Digest) -> Result<Bytes, DispatcherError> {
        self.services.bundles.component(&self.tenant, digest).await.map_err(|failure| {
            let why = failure.message;
            DispatcherError::Gone(format!(
                "{why}: upload the job's bundle again, or capture the record without its component"
            ))
        })
    }

    async fn captured_call(&self, job: JobId, prefix: &str) -> Result<Bytes, DispatcherError> {
        let missing = || {
            DispatcherError::NotFound(match prefix {
                "" => format!(
                    "no record is known to have failed job {job}. A job identifies the record only after it restarts, \
                     unless you run it with -D execution.failed-records.careful-time=always"
                ),
                _ => format!("job {job} has no failed record \"{prefix:.40}\": `millrace failed` lists them"),
            })
        };
        for _ in 0..LISTINGS_MAX {
            let folder = self.failed_folder(job).await?.ok_or_else(missing)?;
            let is_meant = |name: &&Name| !name.is_capture && format!("{:016x}", name.id).starts_with(prefix);
            let mut name = *folder.files.keys().rfind(is_meant).ok_or_else(missing)?;
            name.is_capture = true;
            if !folder.files.contains_key(&name) {
                return Err(DispatcherError::Gone(format!(
                    "the record {:016x} has no capture. Either the record and its state were too large, they \
                     contained the value of an environment variable, or newer captures evicted it. Choose another \
                     record, or inspect its key with `millrace state`",
                    name.id
                )));
            }
            if let Some(json) = folder.read(name).await? {
                return Ok(json);
            }
        }
        Err(changing())
    }
}
