//! Declared jobs.

use reqwest::Method;

use crate::names::route;
use crate::transport::Call;
use crate::{COMPILED_WITHIN, Client, ClientError, api};

fn job_route(owner: &str, name: &str) -> Result<String, ClientError> {
    route(route("declarations", owner)?.trim_start_matches('/'), name)
}

impl Client {
    /// `GET /declarations/:owner`.
    pub async fn declared_jobs(&self, owner: &str) -> Result<api::DeclaredJobs, ClientError> {
        self.transport.get(&route("declarations", owner)?).await
    }

    /// `GET /declarations/:owner/:name`.
    pub async fn declared_job(&self, owner: &str, name: &str) -> Result<api::DeclaredJob, ClientError> {
        self.transport.get(&job_route(owner, name)?).await
    }

    /// `POST /declarations/:owner/:name/preview`: changes nothing.
    pub async fn preview_declaration(
        &self,
        owner: &str,
        name: &str,
        request: &api::DeclarationRequest,
    ) -> Result<api::DeclarationPlan, ClientError> {
        self.compiled(&format!("{}/preview", job_route(owner, name)?), request).await
    }

    /// `PUT /declarations/:owner/:name`. The cluster completes the change by itself.
    pub async fn declare(
        &self,
        owner: &str,
        name: &str,
        request: &api::DeclarationRequest,
    ) -> Result<api::DeclaredJob, ClientError> {
        let route = job_route(owner, name)?;
        let call = Call { insists: true, ..Call::new(Method::PUT, &route) };
        self.transport.answer(&call, |call| call.json(request).timeout(COMPILED_WITHIN)).await
    }
}
