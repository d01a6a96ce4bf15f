//! Uploads in progress. Their bytes are written to disk as they arrive, and read into memory when the form is complete.
//!
//! Invariants:
//! - At most [`UPLOADS_MAX`] uploads are in progress at the same time, until they are compiled and stored. One that
//!   stands still is aborted.
//! - A complete upload is read only when the memory budget has room for it, and for what it inflates to. A tenant has
//!   at most [`WHOLE_PER_TENANT_MAX`] complete uploads, so that others do not wait for its queue.
//! - The files have no names, so that the system frees them however the process ends.

use std::collections::BTreeMap;
use std::io::{BufReader, Error, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::StatusCode;
use bytes::Bytes;
use millrace_jobmanager::{BundleUpload, DispatcherError, Mandate, MemoryBudget, Purpose, Reservation};
use millrace_storage::{BundleLimits, unpacked_bytes};
use millrace_types::{Quota, TenantId};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt, BufWriter};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::error::RestError;
use crate::form::Form;
use crate::form_parts::{Part, interpret};
use crate::limits::{Limit, Share};
use crate::payload::Progress;

/// Maximum number of uploads in progress; more are refused.
const UPLOADS_MAX: usize = 128;

/// Maximum number of uploads per tenant, so that other tenants can still upload. A quota can only lower this limit.
const UPLOADS_PER_TENANT_MAX: u64 = 24;

/// Number of a tenant's complete uploads that are processed at the same time; others wait on disk.
const WHOLE_PER_TENANT_MAX: usize = 2;

/// How long a complete upload waits for its turn.
const TURN_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Besides the upload itself, its unpacked content is in memory this often: as files, and inside a component.
const UNPACKED_COPIES: u64 = 2;

/// Size of the write buffer of an upload.
const BUFFER_BYTES: usize = 256 * 1024;

/// Receives uploads. Clones share their limits.
#[derive(Clone)]
pub(crate) struct Uploads {
    folder: Arc<Path>,
    bytes_max: u64,
    under_way: Arc<Semaphore>,
    /// Number of uploads in progress by tenant.
    by_tenant: Arc<Mutex<BTreeMap<TenantId, u64>>>,
    turns: Arc<Limit>,
    memory: MemoryBudget,
    purpose: Purpose,
}

/// Counts an upload of a tenant while it is in progress.
struct OfTenant(Uploads, TenantId);

impl Drop for OfTenant {
    fn drop(&mut self) {
        let mut by_tenant = self.0.lock_tenants();
        if let Some(count) = by_tenant.get_mut(&self.1) {
            *count -= 1;
            if *count == 0 {
                by_tenant.remove(&self.1);
            }
        }
    }
}

/// A completely received form.
pub(crate) struct Upload {
    pub(crate) content: BundleUpload,
    /// Names the parts that were ignored.
    pub(crate) warning: Option<String>,
    _permit: UploadPermit,
}

/// An upload counts against the limits until this is dropped.
pub(crate) struct UploadPermit {
    counted: OfTenant,
    mandate: Mandate,
    _place: OwnedSemaphorePermit,
    _turn: Share,
    memory_bytes: u64,
    memory: Option<Reservation>,
}

impl Uploads {
    pub(crate) fn new(folder: &Path, bytes_max: u64, memory: MemoryBudget, purpose: Purpose) -> Self {
        Self {
            folder: folder.into(),
            bytes_max,
            under_way: Arc::new(Semaphore::new(UPLOADS_MAX)),
            by_tenant: Arc::default(),
            turns: Arc::new(Limit::new("bundles are being compiled", WHOLE_PER_TENANT_MAX, UPLOADS_MAX)),
            memory,
            purpose,
        }
    }

    /// Returns the number of a tenant's uploads in progress.
    pub(crate) fn count(&self, tenant: &TenantId) -> u64 {
        self.lock_tenants().get(tenant).copied().unwrap_or(0)
    }

    fn lock_tenants(&self) -> MutexGuard<'_, BTreeMap<TenantId, u64>> {
        self.by_tenant.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts another upload of a tenant, unless it would exceed the quota.
    fn begin(&self, tenant: &TenantId, quota: Option<u64>) -> Result<OfTenant, RestError> {
        let max = quota.unwrap_or(UPLOADS_PER_TENANT_MAX).min(UPLOADS_PER_TENANT_MAX);
        let mut by_tenant = self.lock_tenants();
        let count = by_tenant.entry(tenant.clone()).or_default();
        if *count >= max {
            let text = format!("{}: try again when another upload has finished", Quota::Uploads.reached(max));
            return Err(RestError::new(StatusCode::TOO_MANY_REQUESTS, text));
        }
        *count += 1;
        Ok(OfTenant(self.clone(), tenant.clone()))
    }

    /// Receives a form with a bundle and its files. The quota limits the number of the tenant's uploads in progress.
    pub(crate) async fn receive(
        &self,
        tenant: &TenantId,
        mandate: &Mandate,
        quota: Option<u64>,
        form: Form,
    ) -> Result<Upload, RestError> {
        let (parts, permit) = self.receive_parts(tenant, mandate, quota, form).await?;
        let (content, warning) = interpret(parts)?;
        Ok(Upload { content, warning, _permit: permit })
    }

    /// Receives any form, and leaves it to the caller what its parts mean.
    pub(crate) async fn receive_parts(
        &self,
        tenant: &TenantId,
        mandate: &Mandate,
        quota: Option<u64>,
        form: Form,
    ) -> Result<(Vec<Part>, UploadPermit), RestError> {
        if form.exceeds(self.bytes_max) {
            return Err(self.too_large());
        }
        let counted = self.begin(tenant, quota)?;
        let Ok(place) = self.under_way.clone().try_acquire_owned() else {
            let text = format!("{UPLOADS_MAX} uploads are in progress, which is the limit: try again in a while");
            return Err(RestError::new(StatusCode::SERVICE_UNAVAILABLE, text));
        };

        let (file, length, mut parts) = self.write(form).await?;
        let turn = self.turns.take_within(tenant, mandate, 1, TURN_TIMEOUT).await?;
        let mut permit = UploadPermit {
            counted,
            mandate: mandate.clone(),
            _place: place,
            _turn: turn,
            memory_bytes: 0,
            memory: None,
        };

        let ranges = parts.iter().map(|part| part.range.clone()).collect();
        let (file, unpacked) = unpacked_size(file, ranges).await.map_err(|error| self.storage_error(&error))?;
        // Content beyond this limit is rejected before it is inflated.
        let unpacked = unpacked.min(BundleLimits::for_upload_size(self.bytes_max).uncompressed_bytes_max);
        self.reserve(&mut permit, length + UNPACKED_COPIES * unpacked).await?;

        let contents = read(file, length).await.map_err(|error| self.storage_error(&error))?;

        for part in parts.iter_mut().filter(|part| part.is_file()) {
            part.content = contents.slice(part.range.clone());
        }
        Ok((parts, permit))
    }

    /// Counts a stored bundle that a form refers to as part of the upload.
    pub(crate) async fn reserve_more(&self, permit: &mut UploadPermit, bytes: u64) -> Result<(), RestError> {
        self.reserve(permit, bytes + UNPACKED_COPIES * bytes).await
    }

    async fn reserve(&self, permit: &mut UploadPermit, more_bytes: u64) -> Result<(), RestError> {
        // Uploads that waited while they held memory could block each other.
        permit.memory = None;
        permit.memory_bytes += more_bytes;

        let OfTenant(_, tenant) = &permit.counted;
        let reserved =
            permit.mandate.unless_revoked(self.memory.reserve(tenant, self.purpose, permit.memory_bytes)).await;
        permit.memory = Some(reserved.map_err(DispatcherError::from)?.map_err(DispatcherError::from)?);
        Ok(())
    }

    /// Writes all files of a form into one file on disk. Returns it with its length, and the form's parts.
    async fn write(&self, form: Form) -> Result<(File, u64, Vec<Part>), RestError> {
        let Form { parts: mut fields, overhead, .. } = form;
        let broken = |error| overhead.explain(&error);
        let folder = self.folder.clone();
        let file = tokio::task::spawn_blocking(move || tempfile::tempfile_in(folder)).await;
        let file = file.map_err(Error::other).and_then(|file| file).map_err(|error| self.storage_error(&error))?;
        let mut file = File::from_std(file);
        file.set_max_buf_size(BUFFER_BYTES);
        let mut file = BufWriter::with_capacity(BUFFER_BYTES, file);

        let mut progress = Progress::default();
        let mut parts = Vec::new();
        while let Some(mut field) = progress.wait(fields.next_field()).await?.map_err(broken)? {
            overhead.note_parsed(0);
            let mut part = Part::new(&field, progress.bytes as usize);
            while part.is_file()
                && let Some(chunk) = progress.wait(field.chunk()).await?.map_err(broken)?
            {
                overhead.note_parsed(chunk.len());
                progress.add(chunk.len());
                if progress.bytes > self.bytes_max {
                    return Err(self.too_large());
                }
                file.write_all(&chunk).await.map_err(|error| self.storage_error(&error))?;
                part.range.end += chunk.len();
            }
            if !part.is_file() {
                // Text counts as overhead, which limits its size.
                part.content = progress.wait(field.bytes()).await?.map_err(broken)?;
            }
            parts.push(part);
        }

        file.flush().await.map_err(|error| self.storage_error(&error))?;
        Ok((file.into_inner(), progress.bytes, parts))
    }

    fn too_large(&self) -> RestError {
        let text = format!(
            "The bundle is too large: the limit is {} bytes, including its files (set by rest.upload.size-max)",
            self.bytes_max
        );
        RestError::new(StatusCode::PAYLOAD_TOO_LARGE, text)
    }

    fn storage_error(&self, error: &Error) -> RestError {
        let folder = self.folder.display();
        let text = format!("The upload cannot be stored in {folder} (see data.dir): {error}");
        RestError::new(StatusCode::INSUFFICIENT_STORAGE, text)
    }
}

/// Returns the total size of these parts of a file, with each zip among them inflated.
async fn unpacked_size(file: File, parts: Vec<Range<usize>>) -> std::io::Result<(File, u64)> {
    let mut file = file.into_std().await;
    let measuring = tokio::task::spawn_blocking(move || {
        let mut total_bytes = 0u64;
        for part in parts {
            let part_bytes = part.len() as u64;
            file.seek(SeekFrom::Start(part.start as u64))?;
            let unpacked = unpacked_bytes(BufReader::new((&file).take(part_bytes)));
            total_bytes = total_bytes.saturating_add(unpacked.unwrap_or(part_bytes));
        }
        Ok((File::from_std(file), total_bytes))
    });
    measuring.await?
}

/// Reads a file back into memory.
async fn read(mut file: File, length: u64) -> std::io::Result<Bytes> {
    let mut bytes = Vec::with_capacity(usize::try_from(length).map_err(Error::other)?);
    file.seek(SeekFrom::Start(0)).await?;
    file.read_to_end(&mut bytes).await?;
    Ok(bytes.into())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::convert::Infallible;

    use axum::body::Body;
    use axum::extract::{FromRequest, Request};
    use axum::response::IntoResponse;
    use futures::{StreamExt, stream};

    use super::*;

    fn uploads(folder: &Path, bytes_max: u64) -> Uploads {
        Uploads {
            under_way: Arc::new(Semaphore::new(1)),
            ..Uploads::new(folder, bytes_max, MemoryBudget::new(64 << 20), Purpose::Deployment)
        }
    }

    /// Returns a form with one part for each disposition. `body` is the content of the last part.
    async fn form(dispositions: &[&str], body: Body) -> Form {
        let parts: Vec<_> =
            dispositions.iter().map(|part| format!("--x\r\nContent-Disposition: form-data; {part}\r\n\r\n")).collect();
        let start = stream::iter([Ok(Bytes::from(parts.join("text\r\n")))]);
        let body = Body::from_stream(start.chain(body.into_data_stream()));
        let request = Request::post("/").header("content-type", "multipart/form-data; boundary=x").body(body);
        Form::from_request(request.unwrap(), &()).await.unwrap_or_else(|_| panic!("it is a form"))
    }

    async fn receive(uploads: &Uploads, form: Form) -> Result<Upload, RestError> {
        uploads.receive(&TenantId::default_tenant(), &Mandate::CLUSTER, None, form).await
    }

    fn refused(outcome: Result<Upload, RestError>) -> (StatusCode, String) {
        let error = outcome.err().unwrap();
        (error.clone().into_response().status(), format!("{error:?}"))
    }

    #[tokio::test]
    async fn a_file_is_found_whatever_it_is_called() {
        let folder = tempfile::tempdir().unwrap();
        let uploads = uploads(folder.path(), 5);
        let cases: [(&[&str], &str); 5] = [
            (&["name=\"jarfile\"; filename=\"app.mrb\""], "app.mrb"),
            (&["name=\"other\"; filename=\"app.mrb\""], "app.mrb"),
            (&["name=\"note\"", "name=\"jarfile\"; filename=\"a b\""], "a b"),
            (&["name=\"jarfile\"; filename=\"\""], ""),
            (&["name=\"jarfile\""], ""),
        ];
        for (parts, name) in cases {
            let upload = receive(&uploads, form(parts, Body::from("bytes\r\n--x--\r\n")).await).await.unwrap();
            assert_eq!((upload.content.file_name.as_str(), &*upload.content.bytes), (name, &b"bytes"[..]));
        }
        let nothing = receive(&uploads, form(&["name=\"note\""], Body::from("bytes\r\n--x--\r\n")).await).await;
        assert_eq!(refused(nothing).0, StatusCode::BAD_REQUEST);
        let (status, text) =
            refused(receive(&uploads, form(&["name=\"jarfile\""], Body::from("123456\r\n--x--\r\n")).await).await);
        assert!(status == StatusCode::PAYLOAD_TOO_LARGE && text.contains("rest.upload.size-max"), "{text}");
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "nothing is left");
    }

    #[tokio::test]
    async fn every_part_is_used_rejected_or_reported() {
        let folder = tempfile::tempdir().unwrap();
        let uploads = uploads(folder.path(), 10);
        let send = async |parts: &[&str]| receive(&uploads, form(parts, Body::from("bytes\r\n--x--\r\n")).await).await;
        let (bundle, file) = ("name=\"jarfile\"; filename=\"a.wasm\"", "name=\"file\"; filename=\"lib/b\"");

        assert_eq!(refused(send(&[bundle, bundle]).await).0, StatusCode::BAD_REQUEST);
        assert_eq!(refused(send(&[bundle, file, file]).await).0, StatusCode::PAYLOAD_TOO_LARGE);

        let upload = send(&[file, "name=\"note\"", bundle]).await.unwrap();
        assert_eq!(upload.content.bytes, "bytes");
        assert_eq!(upload.content.attached, [("lib/b".to_owned(), Bytes::from("text"))]);
        assert!(upload.warning.unwrap().contains("\"note\""));
    }

    #[tokio::test]
    async fn many_small_files_do_not_count_as_overhead() {
        let folder = tempfile::tempdir().unwrap();
        let part = format!("--x\r\nContent-Disposition: form-data; filename=\"a\"\r\n\r\n{}\r\n", "a".repeat(8_000));
        let chunks = stream::repeat(part.repeat(50)).take(20).chain(stream::iter(["--x--\r\n".to_owned()]));
        let request = Request::post("/").header("content-type", "multipart/form-data; boundary=x");
        let mut request = request.body(Body::from_stream(chunks.map(Ok::<_, Infallible>))).unwrap();
        axum::extract::DefaultBodyLimit::disable().apply(&mut request);

        let form = Form::from_request(request, &()).await.unwrap();
        let upload = receive(&uploads(folder.path(), 8 << 20), form).await.unwrap();
        assert_eq!(upload.content.attached.len(), 999);
    }

    #[tokio::test]
    async fn only_the_file_of_a_form_may_be_large() {
        let folder = tempfile::tempdir().unwrap();
        let uploads = uploads(folder.path(), 8 << 20);
        let receive_from = async |start: &'static str| {
            let filler = stream::repeat(Bytes::from(vec![b'a'; 1 << 20])).take(7);
            let chunks = stream::iter([Bytes::from(start)]).chain(filler).chain(stream::iter(["\r\n--x--\r\n".into()]));
            let request = Request::post("/").header("content-type", "multipart/form-data; boundary=x");
            let mut request = request.body(Body::from_stream(chunks.map(Ok::<_, Infallible>))).unwrap();
            axum::extract::DefaultBodyLimit::disable().apply(&mut request);
            receive(&uploads, Form::from_request(request, &()).await.unwrap_or_else(|_| panic!("it is a form"))).await
        };
        let file = receive_from("--x\r\nContent-Disposition: form-data; name=\"jarfile\"\r\n\r\n").await;
        assert_eq!(file.unwrap().content.bytes.len(), 7 << 20);
        for start in ["no boundary", "--x\r\nEndless-Header: "] {
            let (status, text) = refused(receive_from(start).await);
            assert!(status == StatusCode::PAYLOAD_TOO_LARGE && text.contains("outside of its file"), "{text}");
        }
    }

    #[tokio::test]
    async fn a_zip_needs_memory_for_what_it_inflates_to() {
        let folder = tempfile::tempdir().unwrap();
        let uploads = Uploads::new(folder.path(), 1 << 20, MemoryBudget::new(4 << 20), Purpose::Deployment);
        let send = async |content_bytes: usize| {
            let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
            zip.start_file("table.csv", zip::write::SimpleFileOptions::default()).unwrap();
            std::io::Write::write_all(&mut zip, &vec![b'a'; content_bytes]).unwrap();

            let body = Body::from([zip.finish().unwrap().into_inner(), b"\r\n--x--\r\n".to_vec()].concat());
            let parts = ["name=\"file\"; filename=\"first\"", "name=\"jarfile\"; filename=\"app.zip\""];
            receive(&uploads, form(&parts, body).await).await
        };

        assert!(send(1 << 20).await.is_ok());
        let (_, text) = refused(send(3 << 20).await);
        assert!(text.contains("jobmanager.memory.budget"), "{text}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_that_stands_still_is_given_up_and_gives_its_place_back() {
        let folder = tempfile::tempdir().unwrap();
        let uploads = uploads(folder.path(), 1 << 20);
        let never = || stream::pending::<Result<Bytes, Infallible>>();
        // One byte per second does not count as progress.
        let trickle = stream::unfold((), |()| async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            Some((Ok::<_, Infallible>(Bytes::from_static(b"1")), ()))
        });
        let bodies = [Body::from_stream(never()), Body::from_stream(trickle)];
        for body in bodies {
            let (status, text) = refused(receive(&uploads, form(&["name=\"jarfile\""], body).await).await);
            assert!(status == StatusCode::REQUEST_TIMEOUT && text.contains("aborted"), "{text}");
        }
        let waiting = receive(&uploads, form(&["name=\"jarfile\""], Body::from_stream(never())).await);
        let second = async {
            tokio::task::yield_now().await;
            refused(receive(&uploads, form(&["name=\"jarfile\""], Body::empty()).await).await)
        };
        let (first, second) = tokio::join!(waiting, second);
        assert_eq!((refused(first).0, second.0), (StatusCode::REQUEST_TIMEOUT, StatusCode::SERVICE_UNAVAILABLE));
    }

    #[test]
    fn a_tenant_has_as_many_as_its_quota_allows() {
        let folder = tempfile::tempdir().unwrap();
        let uploads = uploads(folder.path(), 1);
        let own = TenantId::default_tenant();
        let other = TenantId::new("other").unwrap();
        let first = uploads.begin(&own, Some(1)).unwrap();
        assert!(uploads.begin(&own, Some(1)).is_err());
        assert!(uploads.begin(&other, Some(1)).is_ok());
        drop(first);
        assert!(uploads.begin(&own, Some(1)).is_ok());
        assert!(uploads.lock_tenants().is_empty());
    }
}
