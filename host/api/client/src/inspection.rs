//! Failed records, their captures, and the state of operators.

use std::path::Path;

use crate::download::Download;
use crate::names::{encoded, route};
use crate::{Client, ClientError, api};

/// Where state is read.
#[derive(Debug, Clone)]
pub enum StateOf {
    Job(String),
    /// By its id or its path.
    Savepoint(String),
}

impl StateOf {
    fn route(&self) -> Result<String, ClientError> {
        match self {
            Self::Job(id) => route("jobs", id),
            Self::Savepoint(id) => route("savepoints", id),
        }
    }
}

impl Client {
    /// `GET /jobs/:id/failed-records`.
    pub async fn failed_records(&self, job: &str, from: u64, limit: u64) -> Result<api::FailedRecords, ClientError> {
        self.transport.get(&format!("{}/failed-records?from={from}&limit={limit}", route("jobs", job)?)).await
    }

    /// `GET /jobs/:id/capture`. An empty `record` means the newest.
    pub async fn download_capture(
        &self,
        job: &str,
        record: &str,
        has_component: bool,
        local: &Path,
    ) -> Result<(), ClientError> {
        let path = format!("{}/capture?record={}&component={has_component}", route("jobs", job)?, encoded(record));
        Download::begin(&self.transport, &path).await?.save(local, drop).await
    }

    /// `GET …/state`.
    pub async fn state(
        &self,
        of: &StateOf,
        operator: Option<&str>,
        key: Option<&str>,
        limit: usize,
    ) -> Result<api::StateReport, ClientError> {
        let given = [("operator", operator), ("key", key)].into_iter();
        let given: String = given.filter_map(|(name, text)| Some(format!("&{name}={}", encoded(text?)))).collect();
        self.transport.get(&format!("{}/state?limit={limit}{given}", of.route()?)).await
    }

    /// `GET …/state/export`. Passes each line to `write`, until that returns false.
    pub async fn export_state(
        &self,
        of: &StateOf,
        operator: &str,
        mut write: impl FnMut(&str) -> bool,
    ) -> Result<(), ClientError> {
        let path = format!("{}/state/export?operator={}", of.route()?, encoded(operator));
        let mut download = Download::begin(&self.transport, &path).await?;
        let mut line = Vec::new();
        while let Some(piece) = download.piece().await? {
            for part in piece.split_inclusive(|byte| *byte == b'\n') {
                line.extend_from_slice(part);
                if line.pop_if(|last| *last == b'\n').is_some()
                    && !write(&String::from_utf8_lossy(&std::mem::take(&mut line)))
                {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}
