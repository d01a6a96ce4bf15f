//! SQL statements and their results.

use crate::transport::fresh_id;
use crate::{Client, ClientError, api};

impl Client {
    /// `POST /sql/check`.
    pub async fn check_sql(&self, request: &api::SqlRequest) -> Result<api::SqlDescription, ClientError> {
        self.compiled("/sql/check", request).await
    }

    /// `POST /sql/run`. Sets a job id if the request has none, so that a repeated request starts only one job.
    pub async fn run_sql(&self, request: &api::SqlRequest) -> Result<api::SqlStarted, ClientError> {
        let mut request = request.clone();
        request.jobid.get_or_insert_with(fresh_id);
        self.compiled("/sql/run", &request).await
    }

    /// `GET /jobs/:id/changes`.
    pub async fn changes(&self, id: &str, from: u64, wait_ms: u64) -> Result<api::SqlChanges, ClientError> {
        self.transport.get(&format!("/jobs/{id}/changes?from={from}&wait-ms={wait_ms}")).await
    }
}
