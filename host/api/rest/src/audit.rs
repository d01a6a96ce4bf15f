//! The audit log: a line of JSON for each request that may have changed something.
//!
//! Invariants:
//! - A line has no query, no header and no body, since these may contain secrets.
//! - The file is opened for each line, so that another program can rotate it, too.

use std::convert::Infallible;
use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use aide::OperationInput;
use axum::extract::{FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use millrace_jobmanager::Principal;
use millrace_types::{Role, Timestamp};
use serde::Serialize;

/// Maximum number of characters of a path in the log. Anybody can send a request.
const PATH_CHARS_MAX: usize = 4_096;

/// Returns whether a post only reads, and so ends when its client goes away.
pub(crate) fn is_query(path: &str) -> bool {
    matches!(path.strip_prefix("/v1").unwrap_or(path), "/sql/query" | "/sql/postgres")
}

/// The audit log. Clones write to the same file.
#[derive(Debug, Clone)]
pub struct AuditLog(Arc<Mutex<Files>>);

#[derive(Debug)]
struct Files {
    path: PathBuf,
    bytes_max: u64,
    rotated_max: u32,
}

impl Files {
    fn rotated(&self, number: u32) -> PathBuf {
        let mut name = self.path.clone().into_os_string();
        name.push(format!(".{number}"));
        name.into()
    }

    fn rotate(&self) -> io::Result<()> {
        for number in (1..self.rotated_max).rev() {
            match fs::rename(self.rotated(number), self.rotated(number + 1)) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        fs::rename(&self.path, self.rotated(1))
    }

    fn append(&self, line: &[u8]) -> io::Result<()> {
        // The path may be a link such as `/dev/stdout`, which must keep its name.
        let length = fs::symlink_metadata(&self.path).ok().filter(fs::Metadata::is_file).map_or(0, |file| file.len());
        if length > 0
            && length + line.len() as u64 > self.bytes_max
            && let Err(error) = self.rotate()
        {
            tracing::error!(%error, "the audit log could not be rotated");
        }
        OpenOptions::new().create(true).append(true).open(&self.path)?.write_all(line)
    }
}

/// A request in the log.
#[derive(Debug, Serialize)]
struct Line<'a> {
    /// In milliseconds since 1970.
    at: Timestamp,
    tenant: Option<&'a str>,
    role: Option<Role>,
    token: Option<String>,
    /// The subject at the identity provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a str>,
    method: &'a str,
    path: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    object: Option<&'a String>,
    status: u16,
}

/// Lets a handler name what a request creates or revokes, if its path does not.
#[derive(Debug, Clone, Default)]
pub(crate) struct Audit(Arc<OnceLock<String>>);

impl Audit {
    /// Names the objects, such as `token:ID`.
    pub(crate) fn name<T: std::fmt::Display>(&self, kind: &str, ids: impl IntoIterator<Item = T>) {
        self.0.get_or_init(|| ids.into_iter().map(|id| format!("{kind}:{id}")).collect::<Vec<_>>().join(","));
    }
}

impl OperationInput for Audit {}

impl<S: Send + Sync> FromRequestParts<S> for Audit {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(parts.extensions.get().cloned().unwrap_or_default())
    }
}

/// A request that is not answered yet.
pub(crate) struct Entry {
    log: AuditLog,
    method: Method,
    path: String,
    object: Audit,
}

impl AuditLog {
    /// Creates a log that appends to this file. At `bytes_max` the file becomes the first of `rotated_max` older ones.
    pub fn new(path: PathBuf, bytes_max: u64, rotated_max: u32) -> Self {
        Self(Arc::new(Mutex::new(Files { path, bytes_max, rotated_max })))
    }

    /// Returns the paths of the file and of the older ones.
    pub fn files(&self) -> Vec<PathBuf> {
        let files = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        (1..=files.rotated_max).map(|number| files.rotated(number)).chain([files.path.clone()]).collect()
    }

    pub(crate) fn entry(&self, method: Method, path: &str) -> Entry {
        Entry { log: self.clone(), method, path: path.chars().take(PATH_CHARS_MAX).collect(), object: Audit::default() }
    }

    /// Returns a log entry for a request that may change something.
    pub(crate) fn begin(&self, request: &mut Request) -> Option<Entry> {
        let (method, path) = (request.method().clone(), request.uri().path());
        // Flink can cancel jobs by GET, for tools that support nothing else.
        if matches!(method, Method::GET | Method::HEAD) && !path.ends_with("/yarn-cancel") {
            return None;
        }
        let entry = self.entry(method, path);
        request.extensions_mut().insert(entry.object.clone());
        Some(entry)
    }
}

impl Entry {
    /// Appends and a dashboard's queries would soon push everything else out of the log, even if a quota rejects them.
    fn is_routine(&self, status: StatusCode) -> bool {
        let is_frequent = self.method == Method::POST && (self.path.starts_with("/streams/") || is_query(&self.path));
        is_frequent && (status.is_success() || status == StatusCode::TOO_MANY_REQUESTS)
    }

    /// Writes who made the request, and its result.
    pub(crate) async fn write(self, by: Option<Principal>, status: StatusCode, at: Timestamp) {
        if self.is_routine(status) {
            return;
        }
        let written = tokio::task::spawn_blocking(move || {
            let line = Line {
                at,
                tenant: by.as_ref().map(|by| by.tenant.as_str()),
                role: by.as_ref().map(|by| by.role),
                token: by.as_ref().and_then(|by| by.token).map(|token| token.to_string()),
                subject: by.as_ref().and_then(|by| by.subject.as_deref()),
                method: self.method.as_str(),
                path: &self.path,
                object: self.object.0.get(),
                status: status.as_u16(),
            };
            let mut text = serde_json::to_vec(&line)?;
            text.push(b'\n');
            self.log.0.lock().unwrap_or_else(PoisonError::into_inner).append(&text)
        });
        if let Err(error) = written.await.unwrap_or_else(|error| Err(io::Error::other(error))) {
            tracing::error!(%error, "an audit log entry could not be written");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn appends_that_a_quota_rejects_are_not_logged() {
        let log = AuditLog::new(PathBuf::new(), 0, 0);
        let append = log.entry(Method::POST, "/streams/orders");

        assert!(append.is_routine(StatusCode::TOO_MANY_REQUESTS));
        assert!(!append.is_routine(StatusCode::FORBIDDEN));
        assert!(!log.entry(Method::POST, "/tokens").is_routine(StatusCode::TOO_MANY_REQUESTS));
    }
}
