//! The audit log: a line of JSON for each request that may have changed something.
//!
//! Invariants:
//! - A line has no query, no header and no body, since these may contain secrets.
//! - The file is opened for each line, so that it can be rotated at any time.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use axum::extract::Request;
use axum::http::{Method, StatusCode};
use millrace_jobmanager::Principal;
use millrace_types::{Role, Timestamp};
use serde::Serialize;

/// The audit log. Clones write to the same file.
#[derive(Debug, Clone)]
pub struct AuditLog(Arc<Path>);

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
    status: u16,
}

/// A request that is not answered yet.
pub(crate) struct Asked {
    log: AuditLog,
    method: Method,
    path: String,
}

impl AuditLog {
    /// Creates a log that appends to this file. A missing file is created.
    pub fn new(path: PathBuf) -> Self {
        Self(path.into())
    }

    /// Returns a log entry for a request that may change something.
    pub(crate) fn asked(&self, request: &Request) -> Option<Asked> {
        let method = request.method();
        let path = request.uri().path();
        // Flink can cancel jobs by GET, for tools that support nothing else.
        let only_looks = matches!(*method, Method::GET | Method::HEAD) && !path.ends_with("/yarn-cancel");
        (!only_looks).then(|| Asked { log: self.clone(), method: method.clone(), path: path.to_owned() })
    }
}

impl Asked {
    /// Writes who made the request, and its result.
    pub(crate) async fn answered(self, by: Option<Principal>, status: StatusCode, at: Timestamp) {
        let written = tokio::task::spawn_blocking(move || {
            let line = Line {
                at,
                tenant: by.as_ref().map(|by| by.tenant.as_str()),
                role: by.as_ref().map(|by| by.role),
                token: by.as_ref().and_then(|by| by.token).map(|token| token.to_string()),
                subject: by.as_ref().and_then(|by| by.subject.as_deref()),
                method: self.method.as_str(),
                path: &self.path,
                status: status.as_u16(),
            };
            let mut text = serde_json::to_vec(&line)?;
            text.push(b'\n');
            // A single write, so that the lines of concurrent requests do not mix.
            OpenOptions::new().create(true).append(true).open(&self.log.0)?.write_all(&text)
        });
        match written.await {
            Ok(Ok(())) => (),
            Ok(Err(error)) => tracing::error!(%error, "an audit log entry could not be written"),
            Err(error) => tracing::error!(%error, "an audit log entry could not be written"),
        }
    }
}
