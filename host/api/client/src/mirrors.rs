//! Mirrors. A request for a change returns as soon as the cluster has accepted it.

use reqwest::Method;
use serde::Serialize;

use crate::api::{DeploymentLog, MirrorChange, MirrorDefinition, MirrorInfo, MirrorList, MirrorStart};
use crate::names::{encoded, route};
use crate::transport::Call;
use crate::{COMPILED_WITHIN, Client, ClientError};

fn change_route(name: &str, action: &str) -> Result<String, ClientError> {
    Ok(format!("{}{action}?wait=false", route("mirrors", name)?))
}

impl Client {
    /// `GET /mirrors`.
    pub async fn mirrors(&self) -> Result<MirrorList, ClientError> {
        self.transport.get("/mirrors").await
    }

    /// `GET /mirrors/:name`.
    pub async fn mirror(&self, name: &str) -> Result<MirrorInfo, ClientError> {
        self.transport.get(&route("mirrors", name)?).await
    }

    /// `GET /mirrors/:name/logs`.
    pub async fn mirror_log(&self, name: &str) -> Result<DeploymentLog, ClientError> {
        self.transport.get(&format!("{}/logs", route("mirrors", name)?)).await
    }

    /// `POST /mirrors/:name`.
    pub async fn create_mirror(
        &self,
        name: &str,
        definition: &MirrorDefinition,
        start: &MirrorStart,
    ) -> Result<MirrorInfo, ClientError> {
        let start_from = start.start_from.as_ref().map(|path| format!("&start-from={}", encoded(path)));
        let path =
            format!("{}&overwrite={}{}", change_route(name, "")?, start.overwrite, start_from.unwrap_or_default());
        self.send_to_mirror(Call::keyed_post(&path), definition).await
    }

    /// `PATCH /mirrors/:name`.
    pub async fn alter_mirror(&self, name: &str, change: &MirrorChange) -> Result<MirrorInfo, ClientError> {
        let path = change_route(name, "")?;
        // A repeated request would take its snapshots again, or miss the patterns that it has removed.
        self.send_to_mirror(Call { repeatable: false, ..Call::new(Method::PATCH, &path) }, change).await
    }

    /// `POST /mirrors/:name/stop`.
    pub async fn stop_mirror(&self, name: &str) -> Result<MirrorInfo, ClientError> {
        self.change_mirror(Call::keyed_post(&change_route(name, "/stop")?)).await
    }

    /// `POST /mirrors/:name/resume`.
    pub async fn resume_mirror(&self, name: &str) -> Result<MirrorInfo, ClientError> {
        self.change_mirror(Call::keyed_post(&change_route(name, "/resume")?)).await
    }

    /// `DELETE /mirrors/:name`. This request waits for the outcome, because a later one could not get its warnings.
    pub async fn remove_mirror(&self, name: &str, forget: bool) -> Result<MirrorInfo, ClientError> {
        let path = format!("{}?forget={forget}", route("mirrors", name)?);
        self.change_mirror(Call::new(Method::DELETE, &path)).await
    }

    async fn change_mirror(&self, call: Call<'_>) -> Result<MirrorInfo, ClientError> {
        self.transport.answer(&call, |request| request.timeout(COMPILED_WITHIN)).await
    }

    async fn send_to_mirror(&self, call: Call<'_>, body: &impl Serialize) -> Result<MirrorInfo, ClientError> {
        self.transport.answer(&call, |request| request.json(body).timeout(COMPILED_WITHIN)).await
    }
}
